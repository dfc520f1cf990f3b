// Checks of a text that is produced as one message a line.

export type Written = string | { base64: string } | null | undefined;
type Line = {
  key?: Written;
  value?: Written;
  headers?: { key: string; value: Written }[];
  key_schema_id?: number;
  value_schema_id?: number;
  key_message?: string;
  value_message?: string;
  key_base64?: string;
  value_base64?: string;
};

const OF_SCHEMAS = ["key", "value"].flatMap((part) =>
  ["schema_id", "json", "base64", "message"].map((it) => `${part}_${it}`),
);

/** An export has the bytes of a decoded key or value where encoding it would give others. A chosen subject overrides them. */
export function exportedPart(line: Line, name: "key" | "value", encoding: string): Written {
  const base64 = line[`${name}_base64`];
  return base64 && encoding !== "schema" && line[name] != null ? { base64 } : line[name];
}

function checkFields(object: unknown, known: string[], others: string[] = []) {
  const expected = `expected an object with ${known.join(", ")}`;
  if (typeof object !== "object" || !object || Array.isArray(object)) throw new Error(expected);
  const unknown = Object.keys(object).find((name) => !known.includes(name) && !others.includes(name));
  if (unknown !== undefined) throw new Error(`unknown field "${unknown}"; ${expected}`);
}

/** A line of an export. A misspelt field is an error, since the message would lose its key or its headers. */
export function exportedLine(source: string): Line {
  if (source.trimStart().startsWith("[")) throw new Error("this is a JSON array; expected one object on each line");
  const line = JSON.parse(source) as Line;
  checkFields(line, ["key", "value", "headers", "topic", "partition", "offset", "timestamp"], OF_SCHEMAS);
  if (line.value === undefined) throw new Error("missing field `value`");
  if (!Array.isArray(line.headers ?? [])) throw new Error("`headers` must be an array");
  for (const header of line.headers ?? []) checkFields(header, ["key", "value"]);
  return line;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Why the lines of a text may not be the messages that were meant. */
export function splitWarnings(text: string): string[] {
  const [first = "", second] = text.trim().split("\n", 2);
  if ((second !== undefined || first.startsWith("[")) && isJson(text))
    return ["The value is one JSON document. It is split into lines, not into its elements."];
  const cells = (line: string, separator: string) => line.replace(/"[^"]*("|$)/g, "").split(separator).length;
  const isSeparator = (it: string) => cells(first, it) > 1 && cells(first, it) === cells(second ?? "", it);
  return !isJson(first) && [",", ";", "\t"].some(isSeparator)
    ? ["The value looks like CSV. A header row becomes a message, and a line break in a quoted cell splits its row."]
    : [];
}
