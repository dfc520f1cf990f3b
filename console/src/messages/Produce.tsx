// Writing messages: one, one a line, or an export again; or one that is there, edited. A plan comes before each.
import { useEffect, useId, useRef, useState } from "react";
import { get, post, useGet } from "../api";
import type { Account, Detail, Draft, DraftHeader, Encoding, Input, Shown, WritePlan } from "../api/messages";
import { bytes, count, plural, sum } from "../format";
import { type Version, versionPath } from "../pages/registry";
import { type Brief, Checkbox, Notice, PlanDialog, PlannedForm, Select, TextArea, TextField } from "../ui";
import { example } from "./example";
import { FileField } from "./FileField";
import { exportedLine, exportedPart, splitWarnings, type Written } from "./lines";
import { hasFields } from "./Pane";
import { packed, pretty } from "./text";
import { messagesOf } from "./view";

const ENCODINGS: [Encoding, string][] = [
  ["text", "Text"],
  ["json", "JSON"],
  ["schema", "Schema registry"],
  ["hex", "Hex"],
  ["base64", "Base64"],
  ["integer", "Integer (64-bit)"],
  ["null", "Null"],
];
const AMOUNTS = [
  ["one", "Single message"],
  ["lines", "One per line of the value"],
  ["export", "JSON lines (export format)"],
] as const;

const input = (encoding: Encoding, text = ""): Input => ({ encoding, text, subject: "", schema_id: null, message: "" });

/** A part of a message as it is edited. What cannot be is left as it is. */
function editable(part: Shown | null): Input {
  if (!part) return input("null");
  if (part.cut || (part.masked && !hasFields(part))) return input("same");
  if (part.schema_id != null) return { ...input("schema", pretty(part.text)), schema_id: part.schema_id };
  if (part.format === "json") return input("json", pretty(part.text));
  if (part.format === "text" || part.format === "hex") return input(part.format, part.text);
  return part.hex?.length === part.size * 2 ? input("hex", part.hex) : input("same");
}

/** Lines as the export and `gracchus consume -o json` write them. */
function imported(text: string, like: Draft): Draft[] {
  const read = (it: Written, like: Input, schema_id?: number, message = ""): Input => {
    if (it == null) return input("null");
    // `gracchus consume` exports encoded bytes, which start with a zero.
    if (typeof it === "string" && it.startsWith("\0")) return input("text", it);
    if (typeof it === "string" && schema_id != null && like.encoding !== "schema")
      return { ...input("schema", it), schema_id, message };
    if (typeof it === "string")
      return like.encoding === "schema" ? { ...like, text: it, message: like.message || message } : input("text", it);
    if (typeof it.base64 === "string" && Object.keys(it).length === 1) return input("base64", it.base64);
    throw new Error('a key or value must be a string, null or {"base64": ".."}');
  };
  return text.split("\n").flatMap((source, n) => {
    if (!source.trim()) return [];
    try {
      const line = exportedLine(source);
      const headers = (line.headers ?? []).map((it) => ({ name: it.key, value: read(it.value, input("text")) }));
      return [
        {
          ...like,
          key: read(exportedPart(line, "key", like.key.encoding), like.key, line.key_schema_id, line.key_message),
          value: read(
            exportedPart(line, "value", like.value.encoding),
            like.value,
            line.value_schema_id,
            line.value_message,
          ),
          headers: [...headers, ...like.headers],
        },
      ];
    } catch (error) {
      throw new Error(`line ${n + 1}: ${(error as Error).message}`);
    }
  });
}

function accounted({ written, last, unwritten, failure }: Account): string {
  const records = sum(written.map((it) => it.records));
  if (!failure)
    return records === 1
      ? `Produced to partition ${last?.partition} at offset ${last?.offset}`
      : `Produced ${plural(records, "message")}`;
  const numbers = unwritten.slice(0, 200).map((it) => `${it.offset + 1}${it.unsure ? " (possibly written)" : ""}`);
  const others = unwritten.length > 200 ? ` and ${count(unwritten.length - 200)} more` : "";
  throw new Error(`${failure}. Written: ${count(records)}. Not written: message ${numbers.join(", ")}${others}`);
}

interface Props {
  topic: string;
  /** The message that is edited. */
  original?: Detail;
  onClose: () => void;
  onDone: () => void;
}

/** A null value with the key of a message, in its partition. */
export function Tombstone({ topic, original, onClose, onDone }: Props & { original: Detail }) {
  const { partition, offset, key } = original;
  const records: Draft[] = [{ key: input("same"), value: input("null"), headers: [], partition }];
  const production = { records, original: { topic, partition, offset } };
  const plan = async () => ({
    steps: [`Write a null value for the key ${key?.text.slice(0, 200)} to ${topic}-${partition}.`],
    warnings: ["Consumers treat the key as deleted. Compaction will remove its earlier values."],
    command: (await post<WritePlan>(`${messagesOf(topic)}/produce/plan`, production)).command,
  });
  const apply = async () => accounted(await post<Account>(`${messagesOf(topic)}/produce`, production));
  return <PlanDialog title="Produce tombstone" verb="Produce" {...{ plan, apply, onClose, onDone }} />;
}

/** Where the topic has subjects, a new message is written by them, and begins as an example of theirs. */
function useSchemas(topic: string | null, setDraft: (change: (draft: Draft) => Draft) => void) {
  useEffect(() => {
    if (topic === null) return;
    for (const part of ["key", "value"] as const) {
      const subject = `${topic}-${part}`;
      const isUntouched = (it: Input) => it.encoding === "text" && !it.text;
      get<string[]>(`${messagesOf(topic)}/subjects`)
        .then((all) => (all.includes(subject) ? get<Version>(versionPath(subject, "latest")) : null))
        .then((latest) => {
          if (!latest) return;
          const begun = { ...input("schema", pretty(example(latest))), subject };
          setDraft((draft) => (isUntouched(draft[part]) ? { ...draft, [part]: begun } : draft));
        })
        .catch(() => {});
    }
  }, [topic]);
}

export function Produce({ topic, original, onClose, onDone, onWritten }: Props & { onWritten: () => void }) {
  const [first] = useState<Draft>(() => ({
    key: original ? editable(original.key) : input("text"),
    value: original ? editable(original.value) : input("text"),
    headers: (original?.headers ?? []).map(({ name }, n) => ({ name, value: input("same", String(n)) })),
    partition: original?.partition ?? null,
  }));
  const [draft, setDraft] = useState(first);
  const [target, setTarget] = useState(topic);
  const [amount, setAmount] = useState<(typeof AMOUNTS)[number][0]>("one");
  const [isPlanning, setPlanning] = useState(false);
  const [stays, setStays] = useState(false);
  useSchemas(original ? null : topic, setDraft);
  const done = stays ? onWritten : onDone;
  const production = () => {
    // What was not touched keeps its bytes; what was laid out for editing is packed again.
    const sent = (now: Input, was: Input) =>
      !original
        ? now
        : now === was
          ? input("same")
          : now.encoding === "json"
            ? { ...now, text: packed(now.text) }
            : now;
    const key =
      draft.key.encoding === "text" && !draft.key.text && amount !== "export" && !original
        ? input("null")
        : sent(draft.key, first.key);
    const one = {
      ...draft,
      key,
      value: sent(draft.value, first.value),
      headers: draft.headers.filter((it) => it.name),
    };
    const lines = () => draft.value.text.split(/\r?\n/).filter((it) => it.trim());
    const many = () =>
      amount === "export"
        ? imported(draft.value.text, { ...one, value: { ...one.value, text: "" } })
        : lines().map((text) => ({ ...one, value: { ...one.value, text } }));
    return {
      records: amount === "one" ? [one] : many(),
      original: original && { topic, partition: original.partition, offset: original.offset },
    };
  };
  const plan = async () => {
    // What is written is what was planned, though an example of the schema may come into the fields later.
    const [path, planned] = [`${messagesOf(target)}/produce`, production()];
    const plan = await post<WritePlan>(`${path}/plan`, planned);
    const steps = plan.targets.map(
      (it) => `Write ${plural(it.records, "message")} (${bytes(plan.bytes)}) to ${it.topic}.`,
    );
    const isTombstone = draft.value.encoding === "null" && amount !== "export";
    const hasBytes =
      amount === "export" && draft.value.encoding !== "schema" && draft.value.text.includes('"value_base64"');
    if (hasBytes) steps.push("Lines with value_base64 are written as those bytes; remove that field after an edit.");
    const ofSplitting = amount === "lines" ? splitWarnings(draft.value.text) : [];
    return {
      steps,
      warnings: isTombstone ? ["In a compacted topic, a null value deletes its key."] : ofSplitting,
      command: plan.command,
      apply: async () => accounted(await post<Account>(path, planned)),
    };
  };
  const reviewed = useRef<Brief>(null);
  const review = async () => (reviewed.current = await plan());
  const apply = async () => (await reviewed.current?.apply()) ?? "";
  const set = (changes: Partial<Draft>) => setDraft((draft) => ({ ...draft, ...changes }));
  const fileBytes = useRef<Input>(null);
  const fillBytes = (base64: string) => {
    set({ value: (fileBytes.current = input("base64", base64)) });
    setAmount("one");
  };
  // Null would drop the text, and Base64 was not chosen for this file.
  const fillText = (text: string) =>
    setDraft(({ value, ...rest }) => ({
      ...rest,
      value: value.encoding === "null" || value === fileBytes.current ? input("text", text) : { ...value, text },
    }));
  // The partition of the original is that of its key in its topic.
  const unpinned = draft.partition === first.partition ? { partition: null } : {};
  const isBegun = original || draft.value.text || draft.value.encoding === "null";
  const fields = isBegun ? JSON.stringify([draft, target, amount]) : null;
  return (
    <>
      <PlannedForm
        title={original ? "Edit and resend" : "Produce"}
        wide
        onClose={onClose}
        verb="Produce"
        fields={isPlanning ? null : fields}
        plan={plan}
        onReview={() => setPlanning(true)}
        onDone={done}
        actions={<Checkbox label="Keep dialog open" value={stays} onChange={setStays} />}
      >
        {(original?.key?.masked || original?.value?.masked) && (
          <Notice>Masked fields that you leave unchanged are produced with their original values.</Notice>
        )}
        <PartField
          name="Key"
          rows={1}
          topic={target}
          value={draft.key}
          hasOriginal={Boolean(original)}
          onChange={(key) => set({ key, ...unpinned })}
        />
        <PartField
          name="Value"
          rows={6}
          topic={target}
          value={draft.value}
          hasOriginal={Boolean(original)}
          onChange={(value) => set({ value })}
        />
        <Headers headers={draft.headers} original={original} onChange={(headers) => set({ headers })} />
        <div className="row fields">
          <TextField label="Topic" required value={target} onChange={(topic) => (setTarget(topic), set(unpinned))} />
          <TextField
            label="Partition"
            type="number"
            min={0}
            placeholder="by key"
            value={String(draft.partition ?? "")}
            onChange={(it) => set({ partition: it ? Number(it) : null })}
          />
          {!original && <Select label="Messages" value={amount} onChange={setAmount} options={AMOUNTS} />}
        </div>
        {!original && <FileField label="Load value from file" onText={fillText} onBytes={fillBytes} />}
      </PlannedForm>
      {isPlanning && (
        <PlanDialog
          title={`Produce to ${target}`}
          verb="Produce"
          plan={review}
          apply={apply}
          onClose={() => setPlanning(false)}
          onDone={done}
        />
      )}
    </>
  );
}

interface PartProps {
  name: string;
  rows: number;
  topic: string;
  value: Input;
  hasOriginal: boolean;
  onChange: (value: Input) => void;
}

function PartField({ name, rows, topic, value, hasOriginal, onChange }: PartProps) {
  const subjects = useGet<string[]>(value.encoding === "schema" ? `${messagesOf(topic)}/subjects` : null);
  const isKnown = subjects.data?.includes(value.subject);
  const latest = useGet<Version>(isKnown ? versionPath(value.subject, "latest") : null).data;
  const mayBeProtobuf = !latest || latest.schemaType === "PROTOBUF";
  const list = useId();
  const options: [Encoding, string][] = hasOriginal ? [...ENCODINGS, ["same", "Unchanged"]] : ENCODINGS;
  const choose = (encoding: Encoding) =>
    onChange({
      ...value,
      encoding,
      subject: value.schema_id == null ? value.subject || `${topic}-${name.toLowerCase()}` : "",
    });
  return (
    <>
      {!["null", "same"].includes(value.encoding) && (
        <TextArea
          label={name}
          rows={rows}
          placeholder={name === "Key" && !hasOriginal ? "none" : undefined}
          value={value.text}
          onChange={(text) => onChange({ ...value, text })}
        />
      )}
      <div className="row">
        <Select label={`${name} encoding`} value={value.encoding} onChange={choose} options={options} />
        {value.encoding === "schema" && (
          <>
            <TextField
              label={`${name} subject`}
              list={list}
              placeholder={value.schema_id == null ? undefined : `schema ${value.schema_id}`}
              value={value.subject}
              onChange={(subject) => onChange({ ...value, subject, schema_id: null })}
            />
            <datalist id={list}>
              {subjects.data?.map((it) => (
                <option key={it} value={it} />
              ))}
            </datalist>
            {mayBeProtobuf && (
              <TextField
                label={`${name} Protobuf message`}
                size={12}
                placeholder="first in schema"
                value={value.message}
                onChange={(message) => onChange({ ...value, message })}
              />
            )}
          </>
        )}
      </div>
    </>
  );
}

function Headers({
  headers,
  original,
  onChange,
}: {
  headers: DraftHeader[];
  original?: Detail;
  onChange: (headers: DraftHeader[]) => void;
}) {
  return (
    <fieldset className="stack">
      <legend>Headers</legend>
      {headers.map((header, n) => {
        const was = header.value.encoding === "same" ? original?.headers[Number(header.value.text)]?.value : undefined;
        const value =
          was === undefined ? header.value : input(!was ? "null" : was.format === "hex" ? "hex" : "text", was?.text);
        const set = (changes: Partial<DraftHeader>) => onChange(headers.with(n, { ...header, value, ...changes }));
        return (
          <div key={n} className="row">
            <input
              aria-label={`Name of header ${n + 1}`}
              placeholder="Name"
              value={header.name}
              onChange={(event) => set({ name: event.target.value })}
            />
            <input
              className="grow"
              aria-label={`Value of header ${n + 1}`}
              placeholder="Value"
              disabled={value.encoding === "null"}
              value={value.text}
              onChange={(event) => set({ value: { ...value, text: event.target.value } })}
            />
            <select
              aria-label={`Encoding of header ${n + 1}`}
              value={value.encoding}
              onChange={(event) => set({ value: { ...value, encoding: event.target.value as Encoding } })}
            >
              {ENCODINGS.filter(([it]) => it !== "schema").map(([encoding, text]) => (
                <option key={encoding} value={encoding}>
                  {text}
                </option>
              ))}
            </select>
            <button
              type="button"
              className="quiet"
              aria-label={`Remove header ${n + 1}`}
              onClick={() => onChange(headers.toSpliced(n, 1))}
            >
              ✕
            </button>
          </div>
        );
      })}
      <div>
        <button
          type="button"
          className="small"
          onClick={() => onChange([...headers, { name: "", value: input("text") }])}
        >
          Add header
        </button>
      </div>
    </fieldset>
  );
}
