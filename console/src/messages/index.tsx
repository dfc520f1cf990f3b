// The messages of a topic: what is asked for, the table, one message in full, and what can be done with them.
import { useCallback, useEffect, useMemo, useState, useSyncExternalStore } from "react";
import { get, query } from "../api";
import type { Detail } from "../api/messages";
import { count, plural } from "../format";
import { Failure, Notice, toast, useKey } from "../ui";
import { Controls } from "./Controls";
import { CopyPlan, Redrive } from "./Copy";
import { type Feed, LiveFeed, SearchFeed, TableFeed } from "./feeds";
import { type Act, Grid } from "./Grid";
import "./messages.css";
import { Pane } from "./Pane";
import { Produce, Tombstone } from "./Produce";
import { type Asked, asked, columnsOf, isFiltered, messagesOf, useView } from "./view";

/** They have to fit into the address of an export. */
const SELECTED = 2000;

type Task =
  | { kind: "produce"; original?: Detail }
  | { kind: "redrive" }
  | { kind: "again"; places: string }
  | { kind: "tombstone"; original: Detail };

interface Props {
  topic: string;
  isCompacted: boolean;
  mayWrite: boolean;
  /** The partitions to show while others are offline. An export or a copy still needs all. */
  online?: string;
}

export const Messages = (props: Props) => <OfTopic key={props.topic} {...props} />;

function OfTopic({ topic, isCompacted, mayWrite, online }: Props) {
  const [view, change] = useView();
  const [round, setRound] = useState(0);
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set());
  const [task, setTask] = useState<Task | null>(null);
  const wanted = asked(view);
  const shown = { ...wanted, partitions: wanted.partitions ?? online };
  const identity = JSON.stringify([wanted, view.live, round]);
  const feed = useMemo(
    () => new (view.live ? LiveFeed : isFiltered(wanted) ? SearchFeed : TableFeed)(topic, shown),
    [identity],
  );
  useEffect(() => {
    feed.start();
    return () => feed.stop();
  }, [feed]);
  const refresh = () => setRound((round) => round + 1);
  // A tail or a search of all partitions outlasts an election. Any other view follows what is online.
  const onlineAtStart = useMemo(() => online, [feed]);
  useEffect(() => {
    if (online !== onlineAtStart && (onlineAtStart || feed instanceof TableFeed)) refresh();
  }, [online]);
  const places = [...selected].join(",");
  const scope: Asked = places ? { places, key_format: wanted.key_format, value_format: wanted.value_format } : wanted;
  const select = (places: string[], on: boolean) => {
    const next = new Set(selected);
    for (const place of places) next[on ? "add" : "delete"](place);
    if (next.size > SELECTED) toast(`Cannot select more than ${count(SELECTED)} messages; use a filter`, "bad");
    else setSelected(next);
  };
  useKey("Escape", () => (view.at ? change({ at: "" }) : setSelected(new Set())));
  useKey("n", () => setTask({ kind: "produce" }));
  const onAgain = useCallback((places: string) => setTask({ kind: "again", places }), []);
  const onEdit = useCallback((original: Detail) => setTask({ kind: "produce", original }), []);
  const onTombstone = useCallback((original: Detail) => setTask({ kind: "tombstone", original }), []);
  const onDeleted = useCallback(() => (change({ at: "" }), refresh()), []);
  const onAct = (kind: Act, place: string) => {
    const formats = query({ key_format: view.key_format, value_format: view.value_format });
    get<Detail>(`${messagesOf(topic)}/at/${place.replace(":", "/")}${formats}`).then(
      (original) => setTask({ kind, original }),
      (error: Error) => toast(error.message, "bad"),
    );
  };
  const ends = {
    topic,
    onClose: () => setTask(null),
    onDone: () => (setTask(null), setSelected(new Set()), view.live || refresh()),
  };
  const exported = (csv?: true) => `/api${messagesOf(topic)}/export${query({ ...scope, csv })}`;
  return (
    <div className="messages stack">
      <Controls view={view} change={change} onSearch={refresh} />
      <div className="row">
        <button type="button" aria-pressed={Boolean(view.live)} onClick={() => change({ live: view.live ? "" : "1" })}>
          Live
        </button>
        <button type="button" onClick={refresh}>
          Refresh
        </button>
        <Status feed={feed} />
        <div className="row end">
          {selected.size > 0 && (
            <>
              <button type="button" className="quiet" onClick={() => setSelected(new Set())}>
                Deselect {count(selected.size)}
              </button>
              <button type="button" onClick={() => onAgain(places)}>
                Produce selected again
              </button>
            </>
          )}
          <span className="muted">Export{places && " selected"}:</span>
          <a href={exported()} download aria-label="Export as JSON lines">
            JSON lines
          </a>
          <a href={exported(true)} download aria-label="Export as CSV">
            CSV
          </a>
          <button type="button" onClick={() => setTask({ kind: "redrive" })}>
            Redrive or copy
          </button>
          {mayWrite && (
            <button type="button" className="primary" onClick={() => setTask({ kind: "produce" })}>
              Produce
            </button>
          )}
        </div>
      </div>
      <Troubles feed={feed} />
      <div className="beside">
        <Table
          key={identity}
          feed={feed}
          columns={columnsOf(view)}
          open={view.at}
          onOpen={(at) => change({ at })}
          onAct={onAct}
          isCompacted={isCompacted}
          selected={selected}
          onSelect={select}
        />
        {/^\d+:\d+$/.test(view.at) && (
          <Pane
            topic={topic}
            place={view.at}
            keyFormat={view.key_format}
            valueFormat={view.value_format}
            change={change}
            onAgain={onAgain}
            onEdit={onEdit}
            onTombstone={isCompacted ? onTombstone : undefined}
            onDeleted={onDeleted}
          />
        )}
      </div>
      {task?.kind === "produce" && (
        <Produce {...ends} original={task.original} onWritten={() => view.live || refresh()} />
      )}
      {task?.kind === "tombstone" && <Tombstone {...ends} original={task.original} />}
      {task?.kind === "redrive" && <Redrive {...ends} wanted={scope} />}
      {task?.kind === "again" && (
        <CopyPlan {...ends} verb="Produce again" order={{ target: topic, wanted: { places: task.places } }} />
      )}
    </div>
  );
}

const useFeed = (feed: Feed) => useSyncExternalStore(feed.subscribe, feed.snapshot);

function Table(props: Parameters<typeof Grid>[0]) {
  const { feed } = props;
  useFeed(feed);
  const waiting = feed instanceof LiveFeed ? "Waiting for messages…" : "Loading…";
  return (
    <div className="listing">
      <Grid {...props} />
      {feed.length === 0 && !feed.error && <p className="nothing muted">{feed.busy ? waiting : "No messages"}</p>}
    </div>
  );
}

function Status({ feed }: { feed: Feed }) {
  useFeed(feed);
  const { found } = feed;
  if (feed instanceof LiveFeed) {
    const told = [`${count(found?.matched ?? 0)} received`];
    if (feed.isPaused) told.push(`${count(feed.waiting)} while paused`);
    if (found?.missed) told.push(`${count(found.missed)} skipped to keep up`);
    return (
      <>
        <button type="button" onClick={() => (feed.isPaused ? feed.resume() : feed.hold())}>
          {feed.isPaused ? "Resume" : "Pause"}
        </button>
        <span className="muted" role="status" aria-live="off">
          {told.join(", ")}
        </span>
      </>
    );
  }
  if (!(feed instanceof SearchFeed)) {
    return (
      <span className="muted" role="status">
        {plural(feed.length, "message")}
      </span>
    );
  }
  return (
    <>
      {(feed.busy || (found?.cursor && !feed.isFull)) && (
        <button type="button" onClick={() => (feed.busy ? feed.stop() : feed.start())}>
          {feed.busy ? "Stop" : "Continue search"}
        </button>
      )}
      {found && found.left > 0 && <progress aria-label="Scanned" max={found.total} value={found.total - found.left} />}
      <span className="muted" role="status" aria-busy={feed.busy}>
        {plural(feed.length, "match", "matches")} in {count(found?.scanned ?? 0)} scanned
        {found?.left ? `, ${count(found.left)} remaining` : ""}
        {feed.isFull && "; export to get all matches"}
      </span>
    </>
  );
}

function Troubles({ feed }: { feed: Feed }) {
  useFeed(feed);
  const { found } = feed;
  return (
    <>
      <Failure error={feed.error} />
      {found?.failure && (
        <Notice>
          The filter failed on {plural(found.failed, "message")}: {found.failure}
        </Notice>
      )}
    </>
  );
}
