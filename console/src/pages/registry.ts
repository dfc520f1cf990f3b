// The schema registry's protocol as far as the pages read it, and schemas as text to compare.
import { path } from "../api";
import type { SchemaReference } from "../api/views";

export interface Version {
  subject: string;
  version: number;
  id: number;
  /** Left out for Avro. */
  schemaType?: string;
  schema: string;
  references?: SchemaReference[];
}

export interface Level {
  compatibilityLevel: string;
}

export const LEVELS = ["NONE", ...["BACKWARD", "FORWARD", "FULL"].flatMap((level) => [level, `${level}_TRANSITIVE`])];

export const versionPath = (subject: string, version: string | number) =>
  path`/registry/subjects/${subject}/versions/${version}`;
export const levelPath = (subject: string) => path`/registry/config/${subject}?defaultToGlobal=true`;

/** JSON is indented by its tokens, since parsing would round large numbers and sort some keys. */
export function indented({ schema, schemaType }: Version): string {
  if (schemaType === "PROTOBUF") return schema.trimEnd();
  let depth = 0;
  const line = () => `\n${"  ".repeat(Math.max(0, Math.min(depth, 40)))}`;
  return schema.replace(/"(?:[^"\\]|\\.)*"|\[\s*\]|\{\s*\}|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return (depth++, token + line());
    if (token === "}" || token === "]") return (depth--, line() + token);
    return token === "," ? token + line() : token === ":" ? ": " : token.trim();
  });
}

/** The sentences in a registry's messages, without the old schema and the settings that it sends along. */
export function reasons(messages: string[]): string[] {
  const told = messages.filter((message) => !/^\{(oldSchema|validateFields)/.test(message));
  return told.map((message) => {
    const [, description, more] = /description: ?['"](.*?)['"](?:, additionalInfo: ?'(.*)')?\}$/s.exec(message) ?? [];
    return description ? description + (more ? ` (${more})` : "") : message;
  });
}

export type Line = [sign: " " | "+" | "-", text: string];

const MOST_CELLS = 16_000_000;

/** By the longest common subsequence of lines. A middle too large for that is shown as replaced whole. */
export function difference(before: string, after: string): Line[] {
  const [all, others] = [before.split("\n"), after.split("\n")];
  const shorter = Math.min(all.length, others.length);
  let [head, tail] = [0, 0];
  while (head < shorter && all[head] === others[head]) head++;
  while (head + tail < shorter && all.at(-1 - tail) === others.at(-1 - tail)) tail++;
  const [a, b] = [all.slice(head, all.length - tail), others.slice(head, others.length - tail)];
  const width = b.length + 1;
  const lengths = new Uint16Array(a.length * width > MOST_CELLS ? 0 : a.length * width);
  const common = (i: number, j: number) => lengths[i * width + j] ?? 0;
  for (let i = lengths.length / width - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      lengths[i * width + j] = a[i] === b[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }
  const lines = all.slice(0, head).map((text): Line => [" ", text]);
  for (let [i, j] = [0, 0]; i < a.length || j < b.length;) {
    if (a[i] === b[j]) lines.push([" ", (j++, a[i++]) ?? ""]);
    else if (j === b.length || (i < a.length && common(i + 1, j) >= common(i, j + 1))) lines.push(["-", a[i++] ?? ""]);
    else lines.push(["+", b[j++] ?? ""]);
  }
  return lines.concat(all.slice(all.length - tail).map((text): Line => [" ", text]));
}
