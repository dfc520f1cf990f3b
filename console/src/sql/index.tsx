// SQL over topics. The address holds the query, but only a person runs it: anybody can send a link.
import { useMemo, useState } from "react";
import { query, useGet } from "../api";
import { NONE, count, duration, plural } from "../format";
import { pretty } from "../messages/text";
import {
  Code,
  type Column,
  CopyButton,
  Dialog,
  Failure,
  Loaded,
  Notice,
  Page,
  Prose,
  Table,
  TextArea,
  useParameter,
} from "../ui";
import { type Result, type Row, csv, isNumber, jsonLine, jsonLines, text, useResult } from "./result";

interface Offer {
  installed: boolean;
  advice: string | null;
  bootstrap_option: string;
  rows: number;
  seconds: number;
}

const table = (topic: string) => `"${topic.replaceAll('"', '""')}"`;
const first = (from: string) => `select partition, offset, timestamp, key, value\nfrom ${from}\nlimit 100`;

export const sqlAddress = (topic: string) => `/sql${query({ q: first(table(topic)) })}`;

const EXAMPLES: Record<string, (from: string) => string> = {
  "Sample records": first,
  Columns: (from) => `describe ${from}`,
  "Records per minute": (from) =>
    `select date_trunc('minute', timestamp) as minute, count(*) as records\nfrom ${from}\n` +
    `where timestamp > now() - interval '1 hour'\ngroup by 1 order by 1`,
  "Top keys": (from) => `select key, count(*) as records\nfrom ${from}\ngroup by 1 order by 2 desc\nlimit 20`,
  "Find text": (from) => `select partition, offset, value\nfrom ${from}\nwhere value_text like '%error%'\nlimit 100`,
};

/** A link chooses the query, and control characters in it would steer the terminal that it is pasted into. */
function commandLine(sql: string, offer: Offer): string {
  const printable = sql.trim().replace(/[^\P{Cc}\n]/gu, " ");
  return `gracchus sql ${offer.bootstrap_option} -- '${printable.replaceAll("'", "'\\''")}'`;
}

export function SqlPage() {
  const offer = useGet<Offer>("/sql");
  return (
    <Page title="SQL">
      <Loaded query={offer}>{(offer) => <Workbench offer={offer} />}</Loaded>
    </Page>
  );
}

function Workbench({ offer }: { offer: Offer }) {
  const [linked, setLinked] = useParameter("q");
  // Browsers refuse an address that changes with each key.
  const [typed, setTyped] = useState<string>();
  const sql = typed ?? linked;
  const keep = (sql: string) => {
    setLinked(sql);
    setTyped(undefined);
  };
  const { result, run, cancel } = useResult();
  const canRun = offer.installed && sql.trim() !== "";
  const start = () => {
    if (!canRun) return;
    keep(sql);
    void run(sql);
  };
  const from = /\bfrom\s+("[^"]+"|\w+)|^describe\s+(\S+)/i.exec(sql);
  return (
    <>
      {!offer.installed && (
        <Notice tone="warn">
          SQL is not available on this node: <Prose text={offer.advice ?? ""} />.
        </Notice>
      )}
      <TextArea
        label="Query"
        hint={`Each topic is a table with the columns partition, offset, timestamp, key, value, headers and value_text. Select a field as value.name. Limits: ${count(offer.rows)} rows and ${duration(offer.seconds * 1000)}.`}
        placeholder={first("orders")}
        value={sql}
        onChange={setTyped}
        onBlur={() => keep(sql)}
        onKeyDown={(event) => {
          if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
          event.preventDefault();
          start();
        }}
      />
      <div className="row">
        <button type="button" className="primary" disabled={!canRun} onClick={start}>
          Run
        </button>
        <button type="button" disabled={result?.state !== "running"} onClick={cancel}>
          Cancel
        </button>
        <small>
          <kbd>Ctrl</kbd> <kbd>Enter</kbd> to run
        </small>
        <CopyButton label="Copy as command" text={commandLine(sql, offer)} />
        <div className="row end" role="group" aria-label="Examples">
          <small>Examples</small>
          {Object.entries(EXAMPLES).map(([name, example]) => (
            <button
              key={name}
              type="button"
              className="small"
              onClick={() => keep(example(from?.[1] ?? from?.[2] ?? "orders"))}
            >
              {name}
            </button>
          ))}
        </div>
      </div>
      {result && <Outcome result={result} />}
    </>
  );
}

function save(name: string, lines: string[]) {
  const href = URL.createObjectURL(new Blob(lines));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

function Outcome({ result }: { result: Result }) {
  const { state, rows, read, left } = result;
  const [opened, open] = useState<Row>();
  const columns = useMemo(() => columnsOf(result, open), [result.columns, rows[0]]);
  const words = { running: "Running", done: "Done", cut: "Truncated", cancelled: "Cancelled", failed: "Failed" };
  return (
    <>
      <div className="row">
        <strong role="status">{words[state]}</strong>
        <span className="muted">
          {plural(rows.length, "row")} · {plural(read, "record")} read
          {state === "running" && left > 0 && `, ${count(left)} remaining`} · {duration(result.ms)}
        </span>
        {state !== "running" && rows.length > 0 && (
          <div className="row end">
            <button type="button" className="small" onClick={() => save("result.csv", csv(result))}>
              Export CSV
            </button>
            <button type="button" className="small" onClick={() => save("result.jsonl", jsonLines(result))}>
              Export JSON lines
            </button>
          </div>
        )}
      </div>
      <Failure error={result.error ?? null} />
      {state === "cut" && (
        <Notice tone="warn">
          The result is truncated. Use <code>gracchus sql -o json</code> to get all rows.
        </Notice>
      )}
      {result.warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {warning}
        </Notice>
      ))}
      {(rows.length > 0 || state === "done") && (
        <Table
          fill
          label="Result"
          rows={rows}
          columns={columns}
          rowKey={(row) => `${row.index}`}
          onOpen={open}
          empty="No rows."
        />
      )}
      {opened && (
        <Dialog wide title={`Row ${opened.index + 1}`} onClose={() => open(undefined)}>
          <Code text={pretty(jsonLine(result.columns, opened))} />
        </Dialog>
      )}
    </>
  );
}

/** They are not sorted here: `order by` sees all rows. */
function columnsOf({ columns, rows }: Result, open: (row: Row) => void): Column<Row>[] {
  const number = (row: Row) => (
    <button type="button" className="small quiet" aria-label={`Open row ${row.index + 1}`} onClick={() => open(row)}>
      {row.index + 1}
    </button>
  );
  const named = columns.map((title, n) => {
    const numeric = isNumber(rows[0]?.cells[n]);
    const cell = (row: Row) => text(row.cells[n])?.slice(0, 300) ?? NONE;
    return { title, numeric, width: numeric ? 170 : undefined, cell };
  });
  return [{ title: "Row number", untitled: true, width: 80, cell: number }, ...named];
}
