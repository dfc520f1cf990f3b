// A message that fits a schema, to be filled in. What another subject defines is left null or out.
import type { Version } from "../pages/registry";

/** The keywords of Avro and JSON Schema that say what a value looks like. */
interface Node {
  type?: Schema;
  name?: string;
  fields?: Node[];
  symbols?: string[];
  logicalType?: string;
  size?: number;
  default?: unknown;
  properties?: Record<string, Node>;
  enum?: unknown[];
  const?: unknown;
  minimum?: number;
  oneOf?: Node[];
  anyOf?: Node[];
}
type Schema = string | Node | Schema[];

const DEEPEST = 8;
const MOST_FIELDS = 500;

function scalar(type: string): unknown {
  if (/^(number|integer|long|float|double|(u|s)?int\d*|s?fixed\d+)$/.test(type)) return 0;
  if (type === "bool" || type === "boolean") return false;
  return type === "string" || type === "bytes" ? "" : type === "array" ? [] : type === "map" ? {} : null;
}

function ofJson(root: Schema): unknown {
  const named = new Map<string, Node>();
  let fields = 0;
  const of = (schema: Schema | undefined, depth: number): unknown => {
    if (schema == null || depth > DEEPEST || fields++ > MOST_FIELDS) return null;
    if (typeof schema === "string") {
      const known = named.get(schema.split(".").pop() ?? "");
      return known ? of(known, depth + 1) : scalar(schema);
    }
    if (Array.isArray(schema))
      return of(
        schema.find((it) => it !== "null"),
        depth,
      );
    // Avro writes the default of bytes and decimals in an encoding of its own.
    const isBinary =
      schema.default != null &&
      /"(bytes|fixed)"/.test(
        JSON.stringify(typeof schema.type === "string" ? (named.get(schema.type) ?? schema.type) : schema.type) ?? "",
      );
    if (schema.type === "fixed" && schema.name) named.set(schema.name.split(".").pop() ?? "", schema);
    const said = (isBinary ? null : schema.default) ?? schema.const ?? schema.enum?.[0] ?? schema.minimum;
    if (said != null) return said;
    if (schema.logicalType === "decimal") return "0";
    if (schema.logicalType === "uuid") return "00000000-0000-0000-0000-000000000000";
    if (schema.logicalType === "timestamp-millis") return Date.now();
    if (schema.logicalType === "duration") return { months: 0, days: 0, milliseconds: 0 };
    if (schema.type === "fixed") return btoa("\0".repeat(Math.min(schema.size ?? 0, 4096)));
    const members = schema.fields?.map((it) => [it.name, it] as const) ?? Object.entries(schema.properties ?? {});
    if (!schema.symbols && !members.length && schema.type !== "record" && schema.type !== "object")
      return of(schema.type ?? schema.oneOf ?? schema.anyOf, depth);
    const made = schema.symbols?.[0] ?? Object.fromEntries(members.map(([name, it]) => [name, of(it, depth + 1)]));
    if (schema.name) named.set(schema.name.split(".").pop() ?? "", schema);
    return made;
  };
  return of(root, 0);
}

/** The first message's own fields, from the text as the registry prints it: a field a line, indented by two. */
function ofProtobuf(text: string): unknown {
  const body = /^message \w+ \{$([^]*?)^\}/m.exec(text)?.[1] ?? "";
  const fields = [...body.matchAll(/^ {2}(repeated |optional |required )?(map<.*>|[\w.]+) (\w+) = \d/gm)];
  return Object.fromEntries(
    fields.map(([, label, type = "", name]) => [name, label === "repeated " ? [] : scalar(type.replace(/<.*/, ""))]),
  );
}

export const example = ({ schema, schemaType }: Version): string =>
  JSON.stringify(schemaType === "PROTOBUF" ? ofProtobuf(schema) : ofJson(JSON.parse(schema) as Schema));
