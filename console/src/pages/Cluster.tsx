// The nodes: brokers, the quorum, disks, what moves between them, and what this node knows of itself.
import { Link } from "wouter";
import type { Broker, ClusterPage as View, Move, Quorum, QuorumReplica, Throttle } from "../api/views";
import { METADATA_VERSIONS } from "../api/views";
import { Proposes } from "../changes";
import { ago, byteRate, bytes, count, plural, sum, time, ids } from "../format";
import { BrokerLink, TopicLink } from "../links";
import { useMay } from "../permissions";
import { Badge, type Column, Empty, Facts, Loaded, Notice, Page, Section, Table, Tabs, buttons, numbers } from "../ui";
import { useView } from "../views";
import { DISKS, NodeFacts } from "./disks";
import { Meter, Missing } from "./lists";
import { ReplicaMap } from "./ReplicaMap";
import { Settings } from "./Settings";

export function ClusterPage() {
  const page = useView("/api/cluster", undefined);
  const may = useMay();
  return (
    <Page
      title="Cluster"
      actions={
        may("alter") && <Proposes label="Elect preferred leaders" change={{ kind: "elect_leaders", topics: [] }} />
      }
    >
      <Loaded query={page}>
        {(view) => (
          <>
            <Missing parts={view.left_out} />
            <Offline brokers={view.cluster.brokers} />
            <Tabs
              tabs={{
                Brokers: <Brokers view={view} />,
                Replicas: <ReplicaMap />,
                ...(may("describe") !== false && {
                  Quorum: view.quorum ? <Voters quorum={view.quorum} /> : <Empty>Quorum is unavailable.</Empty>,
                  Disks: (
                    <Table
                      fill
                      label="Disks"
                      rows={view.log_dirs}
                      columns={DISKS}
                      rowKey={(dir) => `${dir.broker} ${dir.path}`}
                      empty="No log directories reported."
                    />
                  ),
                  Reassignments: <Moves view={view} />,
                  Configuration: <Settings owner={{ kind: "cluster", name: "" }} />,
                  "This node": <ThisNode />,
                }),
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Offline({ brokers }: { brokers: Broker[] }) {
  const offline = brokers.filter((it) => it.fenced).map((it) => it.id);
  return (
    offline.length > 0 && (
      <Notice tone="bad">
        {plural(offline.length, "broker")} offline ({ids(offline)}), with no report of disks or sizes.
      </Notice>
    )
  );
}

function withReleaseName(features: View["cluster"]["features"]) {
  const level = features["metadata.version"] ?? 0;
  const name = METADATA_VERSIONS[level];
  return name ? { ...features, "metadata.version": `${name} (${level})` } : features;
}

function Brokers({ view: { cluster, quorum, log_dirs } }: { view: View }) {
  const state = ({ id, fenced }: Broker) => (
    <>
      <Badge tone={fenced ? "bad" : "good"}>{fenced ? "offline (fenced)" : "online"}</Badge>
      {quorum?.leader === id && <Badge>active controller</Badge>}
    </>
  );
  const size = ({ id }: Broker) => {
    const dirs = log_dirs.filter((dir) => dir.broker === id);
    return dirs.length ? sum(dirs.map((dir) => dir.bytes)) : null;
  };
  const columns: Column<Broker>[] = [
    {
      title: "Broker",
      width: 130,
      value: (row) => row.id,
      cell: (row) => <BrokerLink id={row.id} />,
    },
    { title: "State", width: 210, value: (row) => +row.fenced, cell: state },
    { title: "Address", value: (row) => row.address },
    { title: "Rack", width: 120, value: (row) => row.rack },
    numbers("Leaders", (row) => row.leads),
    numbers("Replicas", (row) => row.copies),
    numbers("Size", size, bytes),
  ];
  return (
    <>
      <Table label="Brokers" rows={cluster.brokers} columns={columns} rowKey={(row) => String(row.id)} />
      <Section title="Feature levels">
        <Facts facts={withReleaseName(cluster.features)} />
      </Section>
    </>
  );
}

const FETCH_TIMEOUT_MS = 10_000;

const voters = (latest: number): Column<QuorumReplica>[] => [
  { title: "Node", width: 80, value: (row) => row.node },
  {
    title: "Role",
    width: 190,
    value: (row) => row.role,
    cell: (row) => (
      <>
        <Badge tone={row.role === "leader" ? "good" : "plain"}>{row.role}</Badge>
        {row.role !== "leader" && (row.last_fetch_ms ?? 0) < latest - FETCH_TIMEOUT_MS && (
          <Badge tone="bad">not fetching</Badge>
        )}
      </>
    ),
  },
  { title: "Endpoints", value: (row) => row.endpoints.join(", ") },
  numbers("Log end offset", (row) => row.log_end_offset, count, 140),
  numbers("Lag", (row) => row.lag, count, 90),
  numbers("Last fetch", (row) => row.last_fetch_ms, ago, 115),
  numbers("Last caught up", (row) => row.last_caught_up_ms, ago, 130),
];

function Voters({ quorum }: { quorum: Quorum }) {
  return (
    <>
      <Facts
        facts={{
          Leader: quorum.leader,
          "Leader epoch": count(quorum.leader_epoch),
          "High watermark": count(quorum.high_watermark),
        }}
      />
      <Table
        fill
        label="Quorum"
        rows={quorum.replicas}
        columns={voters(Math.max(...quorum.replicas.map((it) => it.last_fetch_ms ?? 0)))}
        rowKey={(row) => `${row.node} ${row.directory}`}
      />
    </>
  );
}

function route({ adding_replicas: adding, removing_replicas: removing, log_dirs }: Move): string {
  const dirs = log_dirs.map(({ broker, from, to }) => `on broker ${broker} from ${from} to ${to}`);
  return [adding.length && `add broker ${ids(adding)}`, removing.length && `remove broker ${ids(removing)}`, ...dirs]
    .filter(Boolean)
    .join("; ");
}

const MOVES: Column<Move>[] = [
  { title: "Topic", value: (move) => move.topic, cell: (move) => <TopicLink name={move.topic} /> },
  numbers("Partition", (move) => move.partition, count, 100),
  { title: "Change", value: route },
  numbers("Size", (move) => move.bytes, bytes, 100),
  { title: "Progress", width: 160, cell: (move) => <Meter part={move.bytes_copied} of={move.bytes} /> },
  { title: "Blocked by", value: (move) => move.held_up_by },
  buttons(95, (move) => (
    <Proposes
      label="Cancel"
      title="Cancel reassignment"
      change={{ kind: "cancel_moves", topics: [`${move.topic}:${move.partition}`] }}
    />
  )),
];

const THROTTLES: Column<Throttle>[] = [
  {
    title: "Broker",
    width: 130,
    value: (row) => row.broker,
    cell: (row) => <Link href={`/cluster/${row.broker}?tab=configuration&q=${row.name}`}>Broker {row.broker}</Link>,
  },
  { title: "Configuration key", value: (row) => row.name },
  numbers("Limit", (row) => Number(row.value), byteRate),
  { title: "Source", value: (row) => row.source_name },
];

function Moves({ view: { moves, throttles } }: { view: View }) {
  return (
    <>
      <Section
        title="Reassignments in progress"
        actions={moves.length > 0 && <Proposes label="Cancel all" change={{ kind: "cancel_moves", topics: [] }} />}
      >
        <Table
          label="Reassignments"
          rows={moves}
          columns={MOVES}
          rowKey={(move) => `${move.topic}-${move.partition}`}
          empty="No reassignments in progress. Start one from a topic's page."
        />
      </Section>
      <Section title="Throttles">
        <Table
          label="Throttles"
          rows={throttles}
          columns={THROTTLES}
          rowKey={(row) => `${row.broker} ${row.name}`}
          empty="No throttles are set."
        />
      </Section>
    </>
  );
}

function ThisNode() {
  return (
    <Loaded query={useView("/api/node", undefined)}>
      {(report) =>
        report ? (
          <>
            <Facts facts={{ Node: report.node, Version: report.version, Started: time(report.started_ms) }} />
            <NodeFacts report={report} />
          </>
        ) : (
          <Empty>
            This console runs outside the cluster. Open a node's console to see its journal and recovery status.
          </Empty>
        )
      }
    </Loaded>
  );
}
