// A graph of the clients that write topics and the groups that read them.
import { type ReactNode, useMemo, useState } from "react";
import type { Flows, TopicFlow } from "../api/views";
import { ago, count, plural, words } from "../format";
import { GroupLink, TopicLink } from "../links";
import { Empty, Loaded, Page, Search } from "../ui";
import { SELDOM, useView } from "../views";
import { Counted, Missing, useSearched } from "./lists";

const TOPICS_MAX = 30;
const NODES_MAX = 100;
/** The height of a node with its margins, as in operations.css. */
const ROW = 56;

interface Node {
  key: string;
  name: ReactNode;
  note: string;
  isIdle?: boolean;
  /** The rows of its topics. */
  topics: number[];
}

export function FlowPage(): ReactNode {
  const flows = useView("/api/flows", undefined, SELDOM / 2);
  return (
    <Page title="Data flow">
      <Loaded query={flows}>{(flows) => <AllTopics flows={flows} />}</Loaded>
    </Page>
  );
}

export function TopicFlowTab({ name }: { name: string }): ReactNode {
  const flows = useView("/api/flows", undefined, SELDOM / 2);
  return (
    <Loaded query={flows}>
      {(flows) => <Graph flows={flows} topics={flows.topics.filter((it) => it.topic === name)} />}
    </Loaded>
  );
}

const text = ({ topic, producers, groups }: TopicFlow): string =>
  [topic, ...producers.flatMap((it) => [it.client_id, it.principal]), ...groups.map((it) => it.group)].join(" ");

function AllTopics({ flows }: { flows: Flows }): ReactNode {
  const own = useMemo(() => flows.topics.filter((it) => it.topic !== "_schemas"), [flows]);
  const { found, search, nothing } = useSearched(own, text);
  const topics = found.slice(0, TOPICS_MAX);
  return (
    <>
      <div className="row">
        <Search label="Search topics, clients and groups" {...search} />
        <Counted found={topics.length} of={own.length} kind="topic" />
      </div>
      <Graph flows={flows} topics={topics} empty={nothing} />
    </>
  );
}

/** One node for each key, ordered by the mean row of its topics, so that few edges cross. */
function merged(nodes: Node[]): Node[] {
  const byKey = new Map<string, Node>();
  for (const node of nodes)
    byKey.set(node.key, { ...node, topics: [...(byKey.get(node.key)?.topics ?? []), ...node.topics] });
  const centre = ({ topics }: Node): number => topics.reduce((total, row) => total + row) / topics.length;
  return [...byKey.values()].sort((one, other) => centre(one) - centre(other));
}

function columns(topics: TopicFlow[]): [Node[], Node[], Node[]] {
  const writes = topics
    .flatMap((flow, row) => flow.producers.map((it) => ({ ...it, row })))
    .sort((one, other) => one.last_ms - other.last_ms);
  const producers = writes.map(({ client_id, principal, last_ms, row }) => ({
    key: `${client_id} (${principal})`,
    name: client_id || "(no client ID)",
    note: `wrote ${ago(last_ms)}${principal === "User:ANONYMOUS" ? "" : ` as ${principal}`}`,
    topics: [row],
  }));
  const groups = topics.flatMap((flow, row) =>
    flow.groups.map(({ group, state, members }) => ({
      key: group,
      name: <GroupLink name={group} />,
      note: members == null ? words(state) : `${words(state)}, ${plural(members, "member")}`,
      isIdle: members === 0,
      topics: [row],
    })),
  );
  const middle = topics.map(({ topic, groups }, row) => ({
    key: topic,
    name: <TopicLink name={topic} />,
    note: `read by ${plural(groups.length, "group")}`,
    topics: [row],
  }));
  return [merged(producers), middle, merged(groups)];
}

function Graph({ flows, topics, empty }: { flows: Flows; topics: TopicFlow[]; empty?: string }): ReactNode {
  const [marked, mark] = useState<number[]>([]);
  const [producers, middle, groups] = columns(topics);
  const column = (title: string, nodes: Node[], verb?: string): ReactNode => (
    <section>
      <h2>{title}</h2>
      <ul aria-label={title}>
        {nodes.slice(0, NODES_MAX).map((node) => (
          <li
            key={node.key}
            title={node.key}
            className={node.topics.some((row) => marked.includes(row)) ? "marked" : undefined}
            onMouseEnter={() => mark(node.topics)}
            onFocus={() => mark(node.topics)}
            onMouseLeave={() => mark([])}
          >
            <div>{node.name}</div>
            <small>{node.note}</small>
            {verb && (
              <span className="unseen">
                {verb} {node.topics.map((row) => topics[row]?.topic).join(", ")}
              </span>
            )}
          </li>
        ))}
      </ul>
      {nodes.length > NODES_MAX && <small>and {count(nodes.length - NODES_MAX)} more</small>}
    </section>
  );
  return (
    <>
      <Missing parts={flows.left_out} />
      {!flows.has_all_producers && !flows.left_out.length && (
        <p className="muted">Some brokers do not report all their clients, so producers may be missing.</p>
      )}
      {topics.length ? (
        <div className="flow">
          {column("Producers in the last hour", producers, "writes")}
          <Edges nodes={producers} from={0} marked={marked} />
          {column("Topics", middle)}
          <Edges nodes={groups} from={100} marked={marked} />
          {column("Groups", groups, "reads")}
        </div>
      ) : (
        <Empty>{empty ?? "No groups, and no producers in the last hour."}</Empty>
      )}
    </>
  );
}

/** Curves from nodes at the left (0) or the right (100) to their topics. */
function Edges({ nodes, from, marked }: { nodes: Node[]; from: number; marked: number[] }): ReactNode {
  const y = (row: number): number => (row + 0.5) * ROW;
  return (
    <svg viewBox={`0 0 100 ${ROW}`} height={ROW} preserveAspectRatio="none" aria-hidden>
      {nodes
        .slice(0, NODES_MAX)
        .flatMap(({ topics, isIdle }, own) =>
          topics.map((row) => (
            <path
              key={`${own} ${row}`}
              className={marked.includes(row) ? "marked" : undefined}
              strokeDasharray={isIdle ? "4 4" : undefined}
              d={`M${from} ${y(own)}C50 ${y(own)} 50 ${y(row)} ${100 - from} ${y(row)}`}
            />
          )),
        )}
    </svg>
  );
}
