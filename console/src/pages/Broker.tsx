// One broker: its state, traffic, partitions, disks, clients and configuration.
import type { ReactNode } from "react";
import type { BrokerClient, BrokerPage as View, BrokerReplica } from "../api/views";
import { NONE, bytes, count, duration, plural, sum, words } from "../format";
import { BrokerLink, TopicLink } from "../links";
import { useMay } from "../permissions";
import { Badge, type Column, Facts, Loaded, Notice, Page, Search, Table, Tabs, type Tone, numbers } from "../ui";
import { SAMPLED, useView } from "../views";
import { Chart } from "./Chart";
import { DISKS, NodeFacts } from "./disks";
import { Counted, Missing, useSearched } from "./lists";
import { Settings } from "./Settings";

export function BrokerPage({ id }: { id: string }): ReactNode {
  const page = useView("/api/broker", { id }, SAMPLED);
  return (
    <Page title={`Broker ${id}`} parent={["Cluster", "/cluster"]} badges={page.data && <State view={page.data} />}>
      <Loaded query={page}>
        {(view) => (
          <>
            {!view.responds && <Outage view={view} />}
            <Summary view={view} />
            <Missing parts={view.left_out} />
            <Details view={view} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function State({ view: { broker, responds, quorum_role: role } }: { view: View }): ReactNode {
  return (
    <>
      <Badge tone={responds ? "good" : "bad"}>
        {broker.fenced ? "offline (fenced)" : responds ? "online" : "not responding"}
      </Badge>
      {role && role !== "observer" && <Badge>{role === "leader" ? "active controller" : "standby controller"}</Badge>}
    </>
  );
}

function Outage({ view: { broker, replicas } }: { view: View }): ReactNode {
  const unavailable = replicas.filter(({ leader }) => leader == null || leader === broker.id).length;
  return (
    <Notice tone="bad">
      {broker.fenced
        ? "The controller has fenced this broker."
        : "This broker does not respond, and is not fenced yet."}{" "}
      Of its {plural(replicas.length, "partition")}, other brokers lead {count(replicas.length - unavailable)}
      {unavailable > 0 && `, and ${count(unavailable)} cannot be read or written`}.
    </Notice>
  );
}

function Summary({ view: { broker, replicas, log_dirs, report } }: { view: View }): ReactNode {
  const behind = replicas.filter(({ state }) => state === "offline" || state === "out_of_sync").length;
  return (
    <Facts
      facts={{
        Address: broker.address,
        Rack: broker.rack ?? undefined,
        Leaders: count(broker.leads),
        Replicas: count(broker.copies),
        "Out of sync": behind ? <span className="toned warn">{count(behind)}</span> : 0,
        Size: log_dirs.length ? bytes(sum(log_dirs.map((dir) => dir.bytes))) : undefined,
        Version: report?.version,
        Uptime: report ? duration(report.now_ms - report.started_ms) : undefined,
      }}
    />
  );
}

function Details({ view: { broker, responds, replicas, log_dirs, report, clients } }: { view: View }): ReactNode {
  const may = useMay();
  const disks = (
    <>
      <Table label="Disks" rows={log_dirs} columns={DISKS.slice(1)} rowKey={(dir) => dir.path} />
      {report?.open_files != null && (
        <p className="muted">
          {count(report.open_files)} open files, of at most {count(report.open_files_max)}.
        </p>
      )}
      {report && <NodeFacts report={report} />}
    </>
  );
  return (
    <Tabs
      tabs={{
        ...(report && {
          Traffic: (
            <div className="charts">
              {report.charts.map((chart) => (
                <Chart key={chart.title} times={report.times_ms} chart={chart} />
              ))}
            </div>
          ),
        }),
        Partitions: <Partitions replicas={replicas} />,
        ...(log_dirs.length > 0 && { Disks: disks }),
        ...(clients && { Clients: <Clients clients={clients} /> }),
        ...(responds &&
          may("describe-configs") && {
            Configuration: <Settings owner={{ kind: "broker", name: String(broker.id) }} />,
          }),
      }}
    />
  );
}

const TONES: Record<BrokerReplica["state"], Tone> = {
  leader: "good",
  follower: "plain",
  out_of_sync: "warn",
  offline: "bad",
};
const REPLICAS: Column<BrokerReplica>[] = [
  { title: "Topic", value: (row) => row.topic, cell: (row) => <TopicLink name={row.topic} /> },
  numbers("Partition", (row) => row.partition, count, 100),
  {
    title: "Replica",
    width: 140,
    value: (row) => row.state,
    cell: (row) => <Badge tone={TONES[row.state]}>{words(row.state)}</Badge>,
  },
  {
    title: "Leader",
    width: 130,
    value: (row) => row.leader,
    cell: (row) => (row.leader == null ? <Badge tone="bad">none</Badge> : <BrokerLink id={row.leader} />),
  },
  numbers("Size", (row) => row.bytes, bytes),
];
const replicaText = (row: BrokerReplica): string => `${row.topic}-${row.partition} ${row.state}`;

function Partitions({ replicas }: { replicas: BrokerReplica[] }): ReactNode {
  const { found, search, nothing } = useSearched(replicas, replicaText);
  return (
    <>
      <div className="row">
        <Search label="Search partitions" {...search} />
        <Counted found={found.length} of={replicas.length} kind="replica" />
      </div>
      <Table
        fill
        label="Partitions"
        rows={found}
        columns={REPLICAS}
        rowKey={replicaText}
        empty={nothing ?? "No replicas."}
      />
    </>
  );
}

const CLIENTS: Column<BrokerClient>[] = [
  { title: "Client ID", value: (row) => row.client_id },
  { title: "Principal", width: 160, value: (row) => row.principal },
  { title: "Host", width: 125, value: (row) => row.host },
  { title: "Software", width: 150, value: (row) => row.software },
  numbers("Connections", (row) => row.connections),
  numbers(
    "Produced",
    (row) => row.produced_bytes,
    (size) => (size ? bytes(size) : NONE),
    105,
  ),
  { title: "To topics", value: (row) => Object.keys(row.produced_ms).join(", ") },
];
const clientText = (row: BrokerClient): string =>
  [row.client_id, row.principal, row.host, row.software, ...Object.keys(row.produced_ms)].join("\n");

function Clients({ clients }: { clients: BrokerClient[] }): ReactNode {
  const { found, search, nothing } = useSearched(
    clients.toSorted((one, other) => other.produced_bytes - one.produced_bytes),
    clientText,
  );
  return (
    <>
      <div className="row">
        <Search label="Search clients" {...search} />
        <span className="muted">Connected now or within the last hour</span>
      </div>
      <Table fill label="Clients" rows={found} columns={CLIENTS} rowKey={clientText} empty={nothing} />
    </>
  );
}
