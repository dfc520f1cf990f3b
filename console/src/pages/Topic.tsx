// One topic, and all that can be done to it.
import { useMemo, useState } from "react";
import { Link, useLocation } from "wouter";
import type { GroupRow, Partition, Producer, Replica, Topic, TopicPage as View } from "../api/views";
import { Opens, Proposes } from "../changes";
import { NONE, ago, bytes, count, plural, rate, sum } from "../format";
import { GroupLink } from "../links";
import { Messages } from "../messages";
import { useHasSql, useMay } from "../permissions";
import { sqlAddress } from "../sql";
import { Badge, type Column, Facts, Loaded, Notice, Page, Table, Tabs, buttons, numbers } from "../ui";
import { SELDOM, useView } from "../views";
import { Acls } from "./Acls";
import { HistoryChart } from "./Chart";
import { TopicFlowTab } from "./Flow";
import { Lag } from "./lag";
import { Missing, State } from "./lists";
import { TopicSchemas } from "./Schemas";
import { SettingButton, Settings } from "./Settings";
import { AddPartitions, CloneTopic, MovePartition, MoveTopic } from "./topicForms";

export function TopicPage({ name }: { name: string }) {
  const page = useView("/api/topic", { name });
  const topic = page.data?.topic;
  const isOperator = useMay()("describe") !== false;
  return (
    <Page
      title={name}
      parent={["Topics", "/topics"]}
      badges={topic?.internal && <Badge>internal</Badge>}
      actions={page.data && <Actions view={page.data} />}
    >
      <Loaded query={page}>
        {(view) => (
          <>
            <Summary view={view} />
            <Offline topic={view.topic} />
            <UnderMinIsr topic={view.topic} />
            <Tabs
              tabs={{
                Messages: (
                  <Messages
                    topic={name}
                    online={online(view.topic)}
                    mayWrite={allows(view, "write")}
                    isCompacted={isCompacted(view.topic)}
                  />
                ),
                Partitions: <Partitions view={view} />,
                Consumers: <Readers name={name} />,
                Producers: (
                  <>
                    <p className="muted">
                      Partitions know producers by ID. <Link href="?tab=data-flow">Data flow</Link> has client IDs and
                      users.
                    </p>
                    <Table
                      fill
                      label="Producers"
                      rows={view.producers}
                      columns={PRODUCERS}
                      rowKey={(row) => `${row.partition} ${row.producer_id}`}
                      empty="No active idempotent or transactional producers."
                    />
                  </>
                ),
                "Data flow": <TopicFlowTab name={name} />,
                ...(allows(view, "describe-configs") && {
                  Configuration: <Settings owner={{ kind: "topic", name }} />,
                }),
                Schemas: <TopicSchemas topic={name} />,
                ...(isOperator && { ACLs: <Acls about={{ resource: "topic", name }} /> }),
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  );
}

const allows = ({ operations }: View, operation: string) =>
  !operations || operations.includes(operation) || operations.includes("all");

function Actions({ view }: { view: View }) {
  const { topic } = view;
  const [, navigate] = useLocation();
  const may = (operation: string) => allows(view, operation);
  const name = topic.topic;
  const [hasSql, mayOnCluster] = [useHasSql(), useMay()];
  return (
    <>
      {hasSql && may("read") && <Link href={sqlAddress(name)}>Query in SQL</Link>}
      {may("describe-configs") && (
        <Opens label="Clone" form={(close) => <CloneTopic topic={topic} onClose={close} />} />
      )}
      {may("alter") && (
        <Opens label="Add partitions" form={(close) => <AddPartitions topic={topic} onClose={close} />} />
      )}
      {mayOnCluster("alter") && (
        <>
          <Opens label="Reassign" form={(close) => <MoveTopic topic={topic} onClose={close} />} />
          <Proposes label="Elect leaders" change={{ kind: "elect_leaders", topics: [name] }} />
        </>
      )}
      {may("delete") && (
        <>
          <Proposes danger label="Purge" title={`Purge ${name}`} change={{ kind: "empty_topic", topic: name }} />
          <Proposes
            danger
            label="Delete"
            title={`Delete ${name}`}
            change={{ kind: "delete_topics", topics: [name] }}
            onDone={() => navigate("/topics")}
          />
        </>
      )}
    </>
  );
}

const isCompacted = ({ settings }: Topic) => !!settings["cleanup.policy"]?.includes("compact");

const isTiered = ({ partitions }: Topic) => partitions.some((row) => row.upload_lag_bytes != null);

/** A sum is not known if a part of it is not. */
function total({ partitions }: Topic, figure: "records" | "bytes" | "remote_bytes" | "upload_lag_bytes") {
  const parts = partitions.map((partition) => partition[figure]);
  return parts.includes(null) ? null : sum(parts);
}

function Summary({ view }: { view: View }) {
  const { partitions, settings } = view.topic;
  const [inSync, copies] = [
    sum(partitions.map((row) => row.isr.length)),
    sum(partitions.map((row) => row.replicas.length)),
  ];
  // Who may not see the settings is not refused again and again.
  const isSeen = allows(view, "describe-configs");
  const setting = (name: string) =>
    isSeen ? <SettingButton owner={{ kind: "topic", name: view.topic.topic }} name={name} /> : undefined;
  const share = `${count(inSync)} of ${count(copies)}`;
  return (
    <Facts
      facts={{
        Partitions: count(partitions.length),
        "Replication factor": count(partitions[0]?.replicas.length),
        "In-sync replicas": inSync < copies ? <Badge tone="warn">{share}</Badge> : share,
        Records: count(total(view.topic, "records")),
        ...(isTiered(view.topic)
          ? {
              "Local size": bytes(total(view.topic, "bytes")),
              "Remote size": bytes(total(view.topic, "remote_bytes")),
              "Upload lag": bytes(total(view.topic, "upload_lag_bytes")),
            }
          : { Size: bytes(total(view.topic, "bytes")) }),
        "Produce rate": rate(view.rate),
        "Cleanup policy": setting("cleanup.policy"),
        Retention: settings["cleanup.policy"] === "compact" ? undefined : setting("retention.ms"),
      }}
    />
  );
}

function online({ partitions }: Topic): string | undefined {
  const led = partitions.filter((row) => row.leader != null).map((row) => row.partition);
  return led.length > 0 && led.length < partitions.length ? led.join() : undefined;
}

function UnderMinIsr({ topic: { partitions, settings } }: { topic: Topic }) {
  const required = (row: Partition) =>
    Math.min(Number(settings["min.insync.replicas"] ?? 1), row.replicas.length - row.adding_replicas.length);
  const under = partitions.filter((row) => row.leader != null && row.isr.length < required(row)).length;
  return under > 0 && <Notice tone="bad">{plural(under, "partition")} under min ISR: acks=all writes fail.</Notice>;
}

function Offline({ topic }: { topic: Topic }) {
  const offline = topic.partitions.filter((row) => row.leader == null).length;
  return (
    offline > 0 && (
      <Notice tone="bad">
        {count(offline)} of {plural(topic.partitions.length, "partition")} offline. Records there cannot be read or
        written, and are not shown. <Link href="/">The overview</Link> has the cause.
      </Notice>
    )
  );
}

function Copies({ of, replicas }: { of: Partition; replicas: ReadonlyMap<string, Replica> }) {
  const badges = of.replicas.map((id) => {
    const lag = replicas.get(`${of.partition} ${id}`)?.lag;
    const [offline, inSync] = [of.offline_replicas?.includes(id), of.isr.includes(id)];
    const notes = [
      offline ? "offline" : of.adding_replicas.includes(id) ? "adding" : !inSync && "out of sync",
      of.removing_replicas.includes(id) && "removing",
      of.eligible_leader_replicas?.includes(id) && "ELR",
      !!lag && `lag ${count(lag)}`,
    ];
    return (
      <Badge key={id} tone={offline ? "bad" : inSync ? "good" : "warn"}>
        {[String(id), ...notes].filter(Boolean).join(" · ")}
      </Badge>
    );
  });
  return <div className="badges">{badges}</div>;
}

function Leader({ of: { leader, replicas } }: { of: Partition }) {
  if (leader == null) return <Badge tone="bad">none</Badge>;
  return (
    <>
      <span>{leader}</span>
      {leader !== replicas[0] && <Badge>not preferred</Badge>}
    </>
  );
}

const SIZES: Column<Partition>[] = [
  numbers("Records", (row) => row.records, count, 110),
  numbers("Size", (row) => row.bytes, bytes, 95),
];

/** A third column would push the buttons out of view. */
const TIERED_SIZES: Column<Partition>[] = [
  numbers("Local", (row) => row.bytes, bytes, 95),
  numbers("Remote", (row) => row.remote_bytes, bytes, 95),
];

function Partitions({ view }: { view: View }) {
  const { topic, partitions } = view.topic;
  const [moved, setMoved] = useState<Partition>();
  const mayReassign = useMay()("alter");
  const replicas = useMemo(
    () => new Map(view.replicas.map((row) => [`${row.partition} ${row.broker}`, row])),
    [view.replicas],
  );
  const columns: Column<Partition>[] = [
    { title: "Partition", width: 85, value: (row) => row.partition },
    { title: "Leader", width: 145, value: (row) => row.leader, cell: (row) => <Leader of={row} /> },
    {
      title: "Replicas",
      value: (row) => row.isr.length - row.replicas.length,
      cell: (row) => <Copies of={row} replicas={replicas} />,
    },
    numbers("Start offset", (row) => row.start, count, 110),
    numbers("End offset", (row) => row.end, count, 110),
    ...(isTiered(view.topic) ? TIERED_SIZES : SIZES),
    buttons(180, (row) => (
      <>
        {mayReassign && <button onClick={() => setMoved(row)}>Reassign</button>}
        {allows(view, "delete") && (
          <Proposes
            danger
            label="Purge"
            title={`Purge ${topic}-${row.partition}`}
            change={{ kind: "empty_topic", topic, partitions: [row.partition] }}
          />
        )}
      </>
    )),
  ];
  return (
    <>
      <HistoryChart of="topic" name={topic} />
      <Missing parts={view.left_out} />
      <Table fill label="Partitions" rows={partitions} columns={columns} rowKey={(row) => String(row.partition)} />
      {moved && <MovePartition topic={topic} of={moved} onClose={() => setMoved(undefined)} />}
    </>
  );
}

const PRODUCERS: Column<Producer>[] = [
  { title: "Producer ID", value: (row) => row.producer_id },
  { title: "Host", value: (row) => row.host },
  numbers("Epoch", (row) => row.producer_epoch),
  numbers("Partition", (row) => row.partition),
  numbers("Last write", (row) => row.last_timestamp, ago, 140),
  numbers("Transaction start offset", (row) => row.start_offset, count, 200),
];

const READERS: Column<GroupRow>[] = [
  { title: "Group", value: (row) => row.group, cell: (row) => <GroupLink name={row.group} /> },
  { title: "Type", width: 120, value: (row) => row.type },
  {
    title: "State",
    width: 190,
    value: (row) => row.state,
    cell: (row) => (row.state ? <State state={row.state} /> : NONE),
  },
  numbers("Members", (row) => row.members),
  { ...numbers<GroupRow>("Lag in this topic", (row) => row.lag, count, 160), cell: (row) => <Lag of={row} /> },
];

function Readers({ name }: { name: string }) {
  return (
    <Loaded query={useView("/api/topic/readers", { name }, SELDOM)}>
      {({ groups, left_out }) => (
        <>
          <Missing parts={left_out} />
          <Table
            fill
            label="Consumers"
            rows={groups}
            columns={READERS}
            rowKey={(row) => row.group}
            empty="No groups consume this topic."
          />
        </>
      )}
    </Loaded>
  );
}
