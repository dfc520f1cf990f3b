// All topics. Their names come at once, their figures for the rows in sight.
import { useMemo } from "react";
import { Link, useLocation } from "wouter";
import type { TopicNames, TopicRow, TopicUse } from "../api/views";
import { Deletes, Opens, Proposes } from "../changes";
import { NONE, ago, bytes, count, plural, rate, sum } from "../format";
import { TopicLink, topicAddress } from "../links";
import { useMay } from "../permissions";
import { Badge, Checkbox, type Column, Csv, Loaded, Page, Search, Table, buttons, numbers, useParameter } from "../ui";
import { SELDOM, ask, useView } from "../views";
import { Lag } from "./lag";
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

/** The columns that take more work than the others, and are asked for more seldom. */
const OF_USE = ["Last record", "Groups", "Lag"];

function Groups({ of }: { of?: TopicUse }) {
  if (!of?.groups.length) return NONE;
  const lags = of.groups.slice(0, 20).map((row) => `${row.group}: lag ${count(row.lag)}`);
  return (
    <Link href={`${topicAddress(of.topic)}?tab=consumers`} title={lags.join("\n")}>
      {plural(of.groups.length, "group")}
    </Link>
  );
}

/** The schema registry's topic. Brokers do not count it as internal. */
const SCHEMAS = "_schemas";

/** Only the worst, for lack of space. */
function Trouble({ of }: { of?: TopicRow }) {
  if (of?.offline) return <Badge tone="bad">{count(of.offline)} offline</Badge>;
  if (of?.under_min_isr) return <Badge tone="bad">{count(of.under_min_isr)} under min ISR</Badge>;
  return !!of?.under_replicated && <Badge tone="warn">{count(of.under_replicated)} under-replicated</Badge>;
}

function lagOf(use?: TopicUse) {
  const lags = use?.groups.map((row) => row.lag) ?? [];
  return lags.some((lag) => lag != null) ? sum(lags) : null;
}

function columns(figures: ReadonlyMap<string, TopicRow>, uses: ReadonlyMap<string, TopicUse>): Column<string>[] {
  const isInternal = (topic: string) => topic === SCHEMAS || figures.get(topic)?.internal;
  const name = (topic: string) => (
    <div className="with-badges">
      <TopicLink name={topic} />
      {isInternal(topic) && <Badge>internal</Badge>}
      <Trouble of={figures.get(topic)} />
    </div>
  );
  return [
    { title: "Topic", value: itself, cell: name },
    numbers("Partitions", (topic) => figures.get(topic)?.partitions, count, 86),
    numbers("Replication", (topic) => figures.get(topic)?.replication_factor, count, 96),
    numbers("Records", (topic) => figures.get(topic)?.records, count, 108),
    numbers("Size", (topic) => figures.get(topic)?.bytes, bytes, 78),
    numbers("Rate", (topic) => figures.get(topic)?.rate, rate, 68),
    numbers("Last record", (topic) => uses.get(topic)?.latest_ms, ago, 98),
    {
      ...numbers<string>("Groups", (topic) => uses.get(topic)?.groups.length, count, 82),
      cell: (topic) => <Groups of={uses.get(topic)} />,
    },
    {
      ...numbers<string>("Lag", (topic) => lagOf(uses.get(topic)), count, 88),
      cell: (topic) => (
        <Lag of={{ lag: lagOf(uses.get(topic)), lag_is_partial: uses.get(topic)?.groups[0]?.lag_is_partial }} />
      ),
    },
    buttons(
      46,
      (topic) =>
        !isInternal(topic) &&
        !uses.get(topic)?.delete_denied && <Deletes name={topic} change={{ kind: "delete_topics", topics: [topic] }} />,
    ),
  ];
}

function Topics({ names }: { names: TopicNames }) {
  const [, navigate] = useLocation();
  const mayElect = useMay()("alter");
  const [internal, setInternal] = useParameter("internal");
  const all = useMemo(() => {
    const own = names.topics.filter((name) => name !== SCHEMAS);
    return internal ? own.concat(names.internal, own.length < names.topics.length ? SCHEMAS : []) : own;
  }, [names, internal]);
  const { found, search, nothing } = useSearched(all, itself);
  const { chosen, clear, selection } = useSelection(found);
  const { figures, figure, onVisible, notice, load } = useFigures<TopicRow>({
    kind: "topics",
    names: found,
    bare: ["Topic", ...OF_USE],
    fetch: async (names, signal) =>
      (await ask("/api/topics/figures", { names }, signal)).map((row) => [row.topic, row]),
  });
  const uses = useFigures<TopicUse>({
    kind: "topics",
    names: found,
    only: OF_USE,
    // This describes every group.
    every: all.length > 1000 ? SELDOM : SELDOM / 2,
    fetch: async (names, signal) => (await ask("/api/topics/uses", { names }, signal)).map((row) => [row.topic, row]),
  });
  const shown = useMemo(
    () => columns(figures, uses.figures).map((column) => (column.numeric && column.value ? figure(column) : column)),
    [figures, uses.figures, found],
  );
  return (
    <>
      <div className="row">
        <Search label="Search topics" {...search} />
        <Checkbox label="Show internal" value={!!internal} onChange={(shown) => setInternal(shown ? "1" : "")} />
        <div className="row end">
          {chosen.length > 0 && mayElect && (
            <Proposes label="Elect leaders" change={{ kind: "elect_leaders", topics: chosen }} />
          )}
          {chosen.some((topic) => !uses.figures.get(topic)?.delete_denied) && (
            <>
              <Proposes
                danger
                label={`Purge ${plural(chosen.length, "topic")}`}
                change={chosen.map((topic) => ({ kind: "empty_topic", topic }))}
                onDone={clear}
              />
              <Proposes
                danger
                label={`Delete ${plural(chosen.length, "topic")}`}
                change={{ kind: "delete_topics", topics: chosen }}
                onDone={clear}
              />
            </>
          )}
          <Counted found={found.length} of={all.length} kind="topic" />
          <Csv
            name="topics"
            rows={async () => (await load(found)).map(({ written, rate, offline, under_min_isr, ...row }) => row)}
          />
        </div>
      </div>
      {notice || uses.notice}
      <Table
        fill
        label="Topics"
        rows={found}
        columns={shown}
        rowKey={itself}
        {...selection}
        onVisible={(names) => (onVisible(names), uses.onVisible(names))}
        onOpen={(topic) => navigate(topicAddress(topic))}
        empty={nothing ?? "No topics, or none that you are authorized to describe."}
      />
    </>
  );
}
