// A schema with syntax colours, and the difference of two with unchanged lines folded. Schemas only ever become text nodes.
import { type ReactNode, useMemo, useState } from "react";
import { plural } from "../format";
import { Checkbox, Code } from "../ui";
import { type Version, difference, indented } from "./registry";

const CONTEXT = 3;
const COLOURED_MAX = 100_000;
const TOKENS = /("(?:[^"\\\n]|\\.)*"?:?|\/\/.*|[\w.-]+)/;
const KEYWORDS =
  /^(syntax|package|import|option|message|enum|oneof|map|repeated|optional|required|reserved|extend)$|":$/;

function colour(token: string): string | undefined {
  if (token.startsWith("//")) return "muted";
  if (KEYWORDS.test(token)) return "json-name";
  if (token.startsWith('"')) return "json-string";
  return /^(-?\d|true$|false$|null$)/.test(token) ? "json-scalar" : undefined;
}

function coloured(text: string, { schema }: Version): ReactNode {
  if (schema.length > COLOURED_MAX) return text;
  return text.split(TOKENS).map((token, n) =>
    colour(token) ? (
      <span key={n} className={colour(token)}>
        {token}
      </span>
    ) : (
      token
    ),
  );
}

export function SchemaText({ version }: { version: Version }): ReactNode {
  const text = indented(version);
  return <Code text={text}>{coloured(text, version)}</Code>;
}

export function Difference({ before, after }: { before: Version; after: Version }): ReactNode {
  const [showsAll, setShowsAll] = useState(false);
  const lines = useMemo(() => difference(indented(before), indented(after)), [before, after]);
  const isShown = lines.map(
    (_, n) => showsAll || lines.slice(Math.max(0, n - CONTEXT), n + CONTEXT + 1).some(([sign]) => sign !== " "),
  );
  const total = (wanted: string): number => lines.filter(([sign]) => sign === wanted).length;
  return (
    <>
      <div className="row">
        <h2>
          Changes from version {before.version} to version {after.version}
        </h2>
        <span className="muted">
          {plural(total("+"), "line")} added, {total("-")} removed
        </span>
        <div className="end">
          <Checkbox label="Show unchanged lines" value={showsAll} onChange={setShowsAll} />
        </div>
      </div>
      <pre className="card difference">
        {lines.map(([sign, text], n) => {
          const Line = sign === "+" ? "ins" : sign === "-" ? "del" : "span";
          if (isShown[n])
            return (
              <Line key={n}>
                {sign} {coloured(text, after)}
              </Line>
            );
          if (n > 0 && !isShown[n - 1]) return null;
          const next = isShown.indexOf(true, n);
          return (
            <span key={n} className="fold">
              {plural((next < 0 ? lines.length : next) - n, "unchanged line")}
            </span>
          );
        })}
      </pre>
    </>
  );
}
