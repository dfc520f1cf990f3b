// The fields of the changes to a subject.
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { useLocation } from "wouter";
import { path, post } from "../api";
import { ChangeForm, type Closes, propose } from "../changes";
import { subjectAddress } from "../links";
import { Failure, Notice, Select, TextArea, TextField } from "../ui";
import { LEVELS, type Version, indented, reasons } from "./registry";

const TYPES = [
  ["AVRO", "Avro"],
  ["PROTOBUF", "Protobuf"],
  ["JSON", "JSON Schema"],
] as const;

/** A new subject, or with `from` a new version that begins as that one. */
export function Register({ from, suggested, onClose }: Closes & { from?: Version; suggested?: string }) {
  const [, navigate] = useLocation();
  const [subject, setSubject] = useState(from?.subject ?? suggested ?? "");
  const [type, setType] = useState<string>(from?.schemaType ?? "AVRO");
  const [schema, setSchema] = useState(() => (from ? indented(from) : ""));
  const [imports, setImports] = useState(
    from?.references?.map((to) => `${to.name} ${to.subject} ${to.version}`).join("\n") ?? "",
  );
  const lines = imports
    .split("\n")
    .filter((line) => line.trim())
    .map((line) => /^\s*(\S+)\s+(.+?)\s+(\d+)\s*$/.exec(line));
  const references = lines.map((line) => ({
    name: line?.[1] ?? "",
    subject: line?.[2] ?? "",
    version: Number(line?.[3]),
  }));
  const check = useMutation({
    mutationFn: () =>
      post<{ is_compatible: boolean; messages?: string[] }>(
        path`/registry/compatibility/subjects/${subject}/versions?verbose=true`,
        { schema, schemaType: type, references },
      ),
  });
  const edit = (set: (value: string) => void) => (value: string) => {
    check.reset();
    set(value);
  };
  return (
    <ChangeForm
      wide
      title={from ? `New version of ${subject}` : "Create subject"}
      onClose={onClose}
      onDone={() => navigate(subjectAddress(subject))}
      change={lines.includes(null) ? null : { kind: "register_schema", subject, schema_type: type, schema, references }}
    >
      {!from && (
        <TextField
          label="Subject"
          required
          hint="For example, orders-value for the values of topic orders"
          value={subject}
          onChange={setSubject}
        />
      )}
      <TextArea label="Schema" required rows={14} value={schema} onChange={edit(setSchema)} />
      <div className="row fields">
        <Select label="Type" options={TYPES} value={type} onChange={edit(setType)} />
        <TextArea
          label="References"
          rows={1}
          hint="One per line: name subject version"
          value={imports}
          onChange={edit(setImports)}
        />
      </div>
      {from && (
        <div>
          <button type="button" disabled={check.isPending} onClick={() => check.mutate()}>
            Check compatibility
          </button>
        </div>
      )}
      <Failure error={check.error} />
      <div role="status" ref={(element) => void (check.data && element?.scrollIntoView({ block: "nearest" }))}>
        {check.data &&
          (check.data.is_compatible ? (
            <Notice tone="good">Schema is compatible.</Notice>
          ) : (
            <Notice tone="warn">{["Schema is incompatible:", ...reasons(check.data.messages ?? [])].join("\n")}</Notice>
          ))}
      </div>
    </ChangeForm>
  );
}

/** The level of a subject, or without one of all that have none of their own. */
export function LevelSelect({ subject, level }: { subject?: string; level: string }) {
  const choose = (level: string) => propose("Set compatibility", { kind: "set_compatibility", subject, level });
  return (
    <Select
      label={subject === undefined ? "Default compatibility" : "Compatibility"}
      options={LEVELS}
      value={level}
      onChange={choose}
    />
  );
}
