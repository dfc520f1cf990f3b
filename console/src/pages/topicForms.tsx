// The fields of the changes to a topic.
import { useState } from "react";
import { useLocation } from "wouter";
import type { Change, Partition, Topic } from "../api/views";
import { ChangeForm, type Closes, quantity } from "../changes";
import { topicAddress } from "../links";
import { Checkbox, Failure, Select, TextArea, TextField } from "../ui";
import { useView } from "../views";
import { spread } from "./placement";

const NAME = {
  required: true,
  maxLength: 249,
  pattern: "[a-zA-Z0-9._\\-]+",
  hint: "Letters, digits, dots, dashes and underscores",
};
const POSITIVE = { type: "number", min: 1 };
const DEFAULT = ["", "Default"] as const;
const RETENTIONS = [
  DEFAULT,
  ["3600000", "1 hour"],
  ["86400000", "1 day"],
  ["604800000", "7 days"],
  ["2592000000", "30 days"],
  ["-1", "Unlimited"],
] as const;

const optional = (text: string) => (text ? Number(text) : undefined);

export function CreateTopic({ onClose }: Closes) {
  const [, navigate] = useLocation();
  const [topic, setTopic] = useState("");
  const [partitions, setPartitions] = useState("");
  const [copies, setCopies] = useState("");
  const [policy, setPolicy] = useState<string>("");
  const [retention, setRetention] = useState<string>("");
  const [more, setMore] = useState("");
  const lines = more
    .split("\n")
    .filter((line) => line.trim())
    .map((line) => /^\s*([^=\s]+)\s*=\s*(.*?)\s*$/.exec(line));
  const settings: Record<string, string> = Object.fromEntries([
    ...[
      ["cleanup.policy", policy],
      ["retention.ms", retention],
    ].filter(([, value]) => value),
    ...lines.map((line) => [line?.[1], line?.[2]]),
  ]);
  const change: Change = {
    kind: "create_topic",
    topic,
    partitions: optional(partitions),
    replication_factor: optional(copies),
    settings,
  };
  return (
    <ChangeForm
      title="Create topic"
      change={lines.includes(null) ? null : change}
      onClose={onClose}
      onDone={() => navigate(topicAddress(topic))}
    >
      <TextField label="Name" {...NAME} value={topic} onChange={setTopic} />
      <div className="row fields">
        <TextField label="Partitions" {...POSITIVE} placeholder="Default" value={partitions} onChange={setPartitions} />
        <TextField label="Replication factor" {...POSITIVE} placeholder="Default" value={copies} onChange={setCopies} />
      </div>
      <div className="row fields">
        <Select
          label="Cleanup policy"
          options={[DEFAULT, "delete", "compact", "compact,delete"]}
          value={policy}
          onChange={setPolicy}
        />
        <Select label="Retention" options={RETENTIONS} value={retention} onChange={setRetention} />
      </div>
      <TextArea
        label="Additional configuration"
        rows={3}
        hint="One key=value per line"
        placeholder="min.insync.replicas=2"
        value={more}
        onChange={setMore}
      />
    </ChangeForm>
  );
}

type Of = Closes & { topic: Topic };

export function CloneTopic({ topic: { topic: from }, onClose }: Of) {
  const [, navigate] = useLocation();
  const [topic, setTopic] = useState(`${from}-copy`);
  return (
    <ChangeForm
      title={`Clone ${from}`}
      change={{ kind: "clone_topic", from, topic }}
      onClose={onClose}
      onDone={() => navigate(topicAddress(topic))}
    >
      <p>The new topic gets the same partition count, replication factor and configuration, but no records.</p>
      <TextField label="Name" {...NAME} value={topic} onChange={setTopic} />
    </ChangeForm>
  );
}

export function AddPartitions({ topic: { topic, partitions }, onClose }: Of) {
  const [wanted, setWanted] = useState(String(partitions.length + 1));
  return (
    <ChangeForm
      title={`Add partitions to ${topic}`}
      change={{ kind: "add_partitions", topic, partitions: Number(wanted) }}
      onClose={onClose}
    >
      <TextField
        label="Total partitions"
        type="number"
        required
        min={partitions.length + 1}
        hint={`Currently ${partitions.length}`}
        value={wanted}
        onChange={setWanted}
      />
    </ChangeForm>
  );
}

function useThrottle() {
  const [text, setText] = useState("");
  const hint = "Or with a unit, such as 500KB. Leave empty for automatic throttling";
  const field = (
    <TextField
      label="Throttle per broker (MiB/s)"
      pattern="[1-9]\d*|[\d.]+ ?[a-zA-Z\/]+"
      hint={hint}
      value={text}
      onChange={setText}
    />
  );
  return { field, throttle: text ? quantity(text, 2 ** 20) : undefined };
}

/** Also the way to another replication factor. */
export function MoveTopic({ topic: { topic, partitions }, onClose }: Of) {
  const overview = useView("/api/overview", undefined);
  const brokers = overview.data?.cluster.brokers ?? [];
  const [ticked, setTicked] = useState<Record<number, boolean>>({});
  const [copies, setCopies] = useState(String(partitions[0]?.replicas.length ?? 1));
  const { field, throttle } = useThrottle();
  const chosen = brokers.filter((broker) => ticked[broker.id] ?? !broker.fenced);
  const possible = Number(copies) >= 1 && Number(copies) <= chosen.length;
  const placed = possible ? spread(partitions, chosen, Number(copies)) : [];
  const moves = partitions.flatMap(({ partition, replicas: now }, n) => {
    const replicas = placed[n] ?? now;
    return replicas.join() === now.join() ? [] : [{ topic, partition, replicas }];
  });
  return (
    <ChangeForm
      title={`Reassign ${topic}`}
      change={moves.length ? { kind: "move_replicas", moves, throttle } : null}
      onClose={onClose}
    >
      <Failure error={overview.error} />
      <fieldset className="row">
        <legend>Target brokers</legend>
        {brokers.map((broker) => (
          <Checkbox
            key={broker.id}
            label={`Broker ${broker.id}${broker.rack ? ` (${broker.rack})` : ""}`}
            value={chosen.includes(broker)}
            onChange={(on) => setTicked({ ...ticked, [broker.id]: on })}
          />
        ))}
      </fieldset>
      <TextField label="Replication factor" {...POSITIVE} required value={copies} onChange={setCopies} />
      {field}
      <p className="muted" role="status">
        {possible
          ? `${moves.length} of ${partitions.length} partitions will be reassigned.`
          : "Select at least as many brokers as the replication factor."}
      </p>
    </ChangeForm>
  );
}

export function MovePartition({ topic, of, onClose }: Closes & { topic: string; of: Partition }) {
  const [text, setText] = useState(of.replicas.join(", "));
  const { field, throttle } = useThrottle();
  const moves = [{ topic, partition: of.partition, replicas: text.match(/\d+/g)?.map(Number) ?? [] }];
  return (
    <ChangeForm
      title={`Reassign ${topic}-${of.partition}`}
      change={{ kind: "move_replicas", moves, throttle }}
      onClose={onClose}
    >
      <TextField
        label="Brokers"
        required
        pattern="[0-9, ]+"
        hint="Broker IDs; the first is the preferred leader"
        value={text}
        onChange={setText}
      />
      {field}
    </ChangeForm>
  );
}
