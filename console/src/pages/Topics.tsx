// All topics. Their names come at once, their figures for the rows in sight.
import { useMemo } from "react";
import { useLocation } from "wouter";
import type { TopicNames, TopicRow } from "../api/views";
import { Opens, Proposes } from "../changes";
import { bytes, count, plural, rate } from "../format";
import { TopicLink, topicAddress } from "../links";
import { Badge, Checkbox, type Column, Loaded, Page, Search, Table, numbers, useParameter } from "../ui";
import { SELDOM, ask, useView } from "../views";
import { Counted, itself, useFigures, useSearched, useSelection } from "./lists";
import { CreateTopic } from "./topicForms";

export function TopicsPage() {
  const names = useView("/api/topics", undefined, SELDOM);
  return (
    <Page
      title="Topics"
      actions={<Opens main label="Create topic" form={(close) => <CreateTopic onClose={close} />} />}
    >
      <Loaded query={names}>{(names) => <Topics names={names} />}</Loaded>
    </Page>
  );
}

function columns(figures: ReadonlyMap<string, TopicRow>): Column<string>[] {
  const name = (topic: string) => {
    const row = figures.get(topic);
    return (
      <>
        <TopicLink name={topic} />
        {row?.internal && <Badge>internal</Badge>}
        {!!row?.under_replicated && <Badge tone="warn">{count(row.under_replicated)} out of sync</Badge>}
      </>
    );
  };
  return [
    { title: "Topic", value: itself, cell: name },
    numbers("Partitions", (topic) => figures.get(topic)?.partitions),
    numbers("Copies", (topic) => figures.get(topic)?.replication_factor, count, 90),
    numbers("Records", (topic) => figures.get(topic)?.records, count, 150),
    numbers("Size", (topic) => figures.get(topic)?.bytes, bytes),
    numbers("Written", (topic) => figures.get(topic)?.rate, rate),
  ];
}

function Topics({ names }: { names: TopicNames }) {
  const [, navigate] = useLocation();
  const [internal, setInternal] = useParameter("internal");
  const all = useMemo(() => (internal ? names.internal.concat(names.topics) : names.topics), [names, internal]);
  const { found, search, nothing } = useSearched(all, itself);
  const { chosen, clear, selection } = useSelection(found);
  const { figures, figure, onVisible, notice } = useFigures<TopicRow>({
    kind: "topics",
    names: found,
    bare: ["Topic"],
    fetch: async (names, signal) =>
      (await ask("/api/topics/figures", { names }, signal)).map((row) => [row.topic, row]),
  });
  const shown = useMemo(
    () => columns(figures).map((column) => (column.numeric ? figure(column) : column)),
    [figures, found],
  );
  return (
    <>
      <div className="row">
        <Search label="Search topics" {...search} />
        <Checkbox label="Show internal" value={!!internal} onChange={(shown) => setInternal(shown ? "1" : "")} />
        <div className="row end">
          {chosen.length > 0 && (
            <>
              <Proposes label="Elect leaders" change={{ kind: "elect_leaders", topics: chosen }} />
              <Proposes
                danger
                label={`Delete ${plural(chosen.length, "topic")}`}
                change={{ kind: "delete_topics", topics: chosen }}
                onDone={clear}
              />
            </>
          )}
          <Counted found={found.length} of={all.length} kind="topic" />
        </div>
      </div>
      {notice}
      <Table
        fill
        label="Topics"
        rows={found}
        columns={shown}
        rowKey={itself}
        {...selection}
        onVisible={onVisible}
        onOpen={(topic) => navigate(topicAddress(topic))}
        empty={nothing ?? "There are no topics that you may see. Create the first."}
      />
    </>
  );
}
