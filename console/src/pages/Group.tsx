// One group: how far it is, who is in it, and moving its offsets.
import { useState } from "react";
import { useLocation } from "wouter";
import type { Group, GroupPartition, Member, ResetTo, Subtopology } from "../api/views";
import { ChangeForm, type Closes, Opens, Proposes } from "../changes";
import { NONE, count, plural, sum, time } from "../format";
import { TopicLink } from "../links";
import { useMay } from "../permissions";
import {
  Badge,
  type Column,
  Csv,
  Facts,
  Loaded,
  Notice,
  Page,
  Search,
  Select,
  Table,
  Tabs,
  TextField,
  buttons,
  numbers,
} from "../ui";
import { useView } from "../views";
import { Acls } from "./Acls";
import { HistoryChart } from "./Chart";
import { Lag, Trend, caughtUp, lagTime } from "./lag";
import { State, useSearched, useSelection } from "./lists";
import { Settings } from "./Settings";

export function GroupPage({ name }: { name: string }) {
  const [, navigate] = useLocation();
  const page = useView("/api/group", { name });
  const { data: group } = page;
  const isOperator = useMay()("describe") !== false;
  const actions = group && (
    <>
      {allows(group, "read") && (
        <Opens label="Reset offsets" form={(close) => <Reset group={group} onClose={close} />} />
      )}
      {allows(group, "delete") && (
        <Proposes
          danger
          label="Delete"
          title={`Delete ${name}`}
          change={{ kind: "delete_groups", groups: [name] }}
          onDone={() => navigate("/groups")}
        />
      )}
    </>
  );
  return (
    <Page
      title={name || "(no name)"}
      parent={["Groups", "/groups"]}
      badges={
        group && (
          <>
            <Badge>{group.type}</Badge>
            <State state={group.state} />
          </>
        )
      }
      actions={actions}
    >
      <Loaded query={page}>
        {(group) => (
          <>
            <Facts
              facts={{
                Lag: <Lag of={group} />,
                "Time lag": (
                  <span title="The age of the oldest unread record. It needs Read on the topics.">
                    {lagTime(group.lag_ms)}
                  </span>
                ),
                Trend: <Trend of={group} />,
                "Caught up": caughtUp(group),
                Members: count(group.members.length),
                Partitions: count(group.partitions.length),
                Assignor: group.assignor || NONE,
                Coordinator: group.coordinator,
              }}
            />
            {group.not_ready && <Notice tone="warn">{group.not_ready}</Notice>}
            <Tabs
              tabs={{
                Offsets: <Offsets group={group} />,
                Topics: <Topics group={group} />,
                Members: <Members group={group} />,
                ...(group.subtopologies && {
                  Topology: (
                    <Table
                      fill
                      label="Topology"
                      rows={Object.entries(group.subtopologies)}
                      columns={TOPOLOGY}
                      rowKey={([id]) => id}
                    />
                  ),
                }),
                ...(allows(group, "describe-configs") && {
                  Configuration: <Settings owner={{ kind: "group", name }} />,
                }),
                ...(isOperator && { ACLs: <Acls about={{ resource: "group", name }} /> }),
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  );
}

const allows = (group: Group, operation: string) => !group.denied?.includes(operation);
const topicsOf = (group: Group) => [...new Set(group.partitions.map((row) => row.topic))];
const keyOf = (row: GroupPartition) => `${row.topic}:${row.partition}`;
const readersOf = (row: GroupPartition) => row.member ?? row.members?.join(", ");

/** `a:0`, `a:1` as `a:0,1`. */
function joined(keys: string[]): string[] {
  const topics = new Map<string, string>();
  for (const [topic = "", partition] of keys.map((key) => key.split(":"))) {
    topics.set(topic, topics.has(topic) ? `${topics.get(topic)},${partition}` : `${topic}:${partition}`);
  }
  return [...topics.values()];
}

const OFFSETS: Column<GroupPartition>[] = [
  { title: "Topic", value: (row) => row.topic, cell: (row) => <TopicLink name={row.topic} /> },
  numbers("Partition", (row) => row.partition, count, 100),
  numbers("Current offset", (row) => row.offset, count, 140),
  numbers("End offset", (row) => row.end),
  numbers("Lag", (row) => row.lag),
  numbers("Time lag", (row) => row.lag_ms, lagTime, 105),
  { title: "Member", value: readersOf },
];

function Offsets({ group }: { group: Group }) {
  const { found, search, nothing } = useSearched(group.partitions, (row) => `${row.topic} ${readersOf(row) ?? ""}`);
  const { chosen, clear, selection } = useSelection(found.map(keyOf));
  return (
    <>
      <HistoryChart of="group" name={group.group} />
      <div className="row">
        <Search label="Search topics and members" {...search} />
        <Csv
          name="offsets"
          rows={() =>
            found.map(({ members, lag_ms, ...row }) => ({ ...row, member: row.member ?? members?.join(" "), lag_ms }))
          }
        />
        {chosen.length > 0 && (
          <div className="row end">
            {allows(group, "read") && (
              <Opens
                label={`Reset ${plural(chosen.length, "partition")}`}
                form={(close) => <Reset group={group} only={joined(chosen)} onClose={close} />}
              />
            )}
            {allows(group, "delete") && (
              <Proposes
                danger
                label={`Delete ${plural(chosen.length, "offset")}`}
                change={{ kind: "delete_offsets", group: group.group, topics: joined(chosen) }}
                onDone={clear}
              />
            )}
          </div>
        )}
      </div>
      <Table
        fill
        label="Offsets"
        rows={found}
        columns={OFFSETS}
        rowKey={keyOf}
        {...selection}
        empty={nothing ?? "No committed offsets or assigned partitions."}
      />
    </>
  );
}

function Topics({ group }: { group: Group }) {
  const of = (topic: string) => group.partitions.filter((row) => row.topic === topic);
  const columns: Column<string>[] = [
    { title: "Topic", value: (topic) => topic, cell: (topic) => <TopicLink name={topic} /> },
    numbers("Partitions", (topic) => of(topic).length),
    numbers("Lag", (topic) => (of(topic).some((row) => row.lag != null) ? sum(of(topic).map((row) => row.lag)) : null)),
    buttons(
      150,
      (topic) =>
        allows(group, "delete") && (
          <Proposes
            danger
            label="Delete offsets"
            change={{ kind: "delete_offsets", group: group.group, topics: [topic] }}
          />
        ),
    ),
  ];
  return (
    <Table
      fill
      label="Topics"
      rows={topicsOf(group)}
      columns={columns}
      rowKey={(topic) => topic}
      empty="This group consumes no topics."
    />
  );
}

function Members({ group }: { group: Group }) {
  const lags = new Map(group.partitions.map((row) => [`${row.topic}-${row.partition}`, row.lag]));
  const tasks = ({ tasks }: Member) =>
    Object.entries(tasks ?? {})
      .filter(([, ids]) => ids.length)
      .map(([role, ids]) => `${role} ${ids.join(", ")}`)
      .join("; ");
  const columns: Column<Member>[] = [
    { title: "Member ID", value: (row) => row.member },
    { title: "Instance ID", width: 130, value: (row) => row.instance },
    { title: "Client ID", width: 160, value: (row) => row.client },
    { title: "Host", width: 140, value: (row) => row.host },
    group.type === "streams"
      ? { title: "Tasks", value: tasks }
      : { title: "Partitions", value: (row) => row.partitions.join(", ") },
    numbers("Lag", (row) => sum(row.partitions.map((name) => lags.get(name)))),
  ];
  return (
    <Table
      fill
      label="Members"
      rows={group.members}
      columns={columns}
      rowKey={(row) => row.member}
      empty="No active members."
    />
  );
}

const TOPOLOGY: Column<[string, Subtopology | undefined]>[] = [
  { title: "Subtopology", width: 130, value: ([id]) => id },
  { title: "Source topics", value: ([, part]) => part?.reads.join(", ") },
  { title: "Changelog topics", value: ([, part]) => part?.changelogs.join(", ") },
];

const TARGETS = [
  ["earliest", "Earliest"],
  ["latest", "Latest"],
  ["time", "Timestamp"],
  ["offset", "Specific offset"],
  ["shift", "Shift by"],
] as const;

function Reset({ group, only, onClose }: Closes & { group: Group; only?: string[] }) {
  const [kind, setKind] = useState<(typeof TARGETS)[number][0]>("earliest");
  const [topics, setTopics] = useState(only?.join(" ") ?? "");
  const [moment, setMoment] = useState(() => time(Date.now() - 3_600_000).replace(" ", "T"));
  const [number, setNumber] = useState("");
  const to: ResetTo =
    kind === "time"
      ? { kind, ms: new Date(moment).getTime() }
      : kind === "offset"
        ? { kind, offset: Number(number) }
        : kind === "shift"
          ? { kind, by: Number(number) }
          : { kind };
  return (
    <ChangeForm
      wide
      title={`Reset offsets of ${group.group}`}
      change={{ kind: "reset_offsets", group: group.group, topics: topics.split(" ").filter(Boolean), to }}
      onClose={onClose}
    >
      {group.members.length > 0 && (
        <Notice tone="warn">
          The group has {plural(group.members.length, "active member")}. Stop all consumers before resetting offsets.
        </Notice>
      )}
      <Select label="Reset to" options={TARGETS} value={kind} onChange={setKind} />
      {kind === "time" && (
        <TextField
          label="Timestamp"
          type="datetime-local"
          step={1}
          required
          hint="In this browser's time zone"
          value={moment}
          onChange={setMoment}
        />
      )}
      {kind === "offset" && (
        <TextField label="Offset" type="number" min={0} required value={number} onChange={setNumber} />
      )}
      {kind === "shift" && (
        <TextField
          label="Records"
          type="number"
          required
          hint="A negative number rewinds"
          value={number}
          onChange={setNumber}
        />
      )}
      <TextField
        label="Topics"
        list="topics-read"
        placeholder="All topics of the group"
        hint="Space-separated, for example: orders payments:0,1"
        value={topics}
        onChange={setTopics}
      />
      <datalist id="topics-read">
        {topicsOf(group).map((topic) => (
          <option key={topic} value={topic} />
        ))}
      </datalist>
    </ChangeForm>
  );
}
