// JSON and bytes, laid out. JSON is never parsed here, which would round its numbers, and only ever becomes text nodes.
import type { ReactNode } from "react";

const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
/** Longer texts are not coloured. */
const COLOURED = 100_000;

function tokens(json: string): string[] {
  let depth = 0;
  const line = () => `\n${"  ".repeat(Math.max(0, Math.min(24, depth)))}`;
  return (json.match(TOKENS) ?? []).map((token) => {
    if (token === "{" || token === "[") return (depth++, token + line());
    if (token === "}" || token === "]") return (depth--, line() + token);
    return token === "," ? token + line() : token === ":" ? ": " : token;
  });
}

export const pretty = (json: string) => tokens(json).join("");

/** Without the room that `pretty` made. */
export const packed = (json: string) => (isJson(json) ? (json.match(TOKENS) ?? []).join("") : json);

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

export function coloured(json: string): ReactNode {
  if (json.length > COLOURED) return pretty(json);
  return tokens(json).map((token, n, all) => {
    const kind = all[n + 1] === ": " ? "name" : token[0] === '"' ? "string" : /^[-\w]/.test(token) ? "scalar" : null;
    if (!kind) return token;
    return (
      <span key={n} className={`json-${kind}`}>
        {token}
      </span>
    );
  });
}

/** Sixteen bytes a line: where they are, their digits, their letters. */
export function dump(hex: string): string {
  const lines = (hex.match(/.{1,32}/g) ?? []).map((line, n) => {
    const pairs = line.match(/../g) ?? [];
    const letters = pairs.map((it) => parseInt(it, 16)).map((it) => (it > 31 && it < 127 ? it : 46));
    return `${(n * 16).toString(16).padStart(4, "0")}  ${pairs.join(" ").padEnd(47)}  ${String.fromCharCode(...letters)}`;
  });
  return lines.join("\n");
}
