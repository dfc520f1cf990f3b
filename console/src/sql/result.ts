// A query that runs, and what has come of it. Cells stay the JSON that they came as: parsing would round their numbers.
import { useEffect, useRef, useState } from "react";
import { ApiError, events } from "../api";

export interface Row {
  index: number;
  cells: string[];
}

export interface Result {
  state: "running" | "done" | "cut" | "cancelled" | "failed";
  columns: string[];
  rows: Row[];
  warnings: string[];
  read: number;
  left: number;
  ms: number;
  error?: Error;
}

const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],]/g;

/** The cells of a list of rows. */
function split(json: string): string[][] {
  const rows: string[][] = [];
  let [depth, from] = [0, 0];
  for (const { 0: token, index } of json.matchAll(TOKENS)) {
    if (depth === 2 && (token === "," || token === "]")) {
      rows.at(-1)?.push(json.slice(from, index).trim());
      from = index + 1;
    }
    if (token === "]" || token === "}") depth--;
    else if ((token === "[" || token === "{") && ++depth === 2) {
      rows.push([]);
      from = index + 1;
    }
  }
  return rows;
}

/** A text as it is, anything else as JSON. */
export const text = (cell = "null") => (cell === "null" ? null : cell[0] === '"' ? (JSON.parse(cell) as string) : cell);
export const isNumber = (cell = "") => /^-?\d/.test(cell);

function heard(result: Result, event: string, data: string): Partial<Result> {
  if (event === "columns") return { columns: distinct(JSON.parse(data) as string[]) };
  if (event === "warning") return { warnings: [...result.warnings, JSON.parse(data) as string] };
  if (event === "progress") return JSON.parse(data) as Pick<Result, "read" | "left">;
  if (event === "rows") {
    const more = split(data).map((cells, n) => ({ cells, index: result.rows.length + n }));
    return { rows: result.rows.concat(more) };
  }
  if (event === "done") {
    const { read, cut } = JSON.parse(data) as { read: number; cut: boolean };
    return { read, state: cut ? "cut" : "done" };
  }
  if (event !== "refused") return {};
  const { error_code, message } = JSON.parse(data) as { error_code: number; message: string };
  throw new ApiError(error_code, error_code, message);
}

/** Both sides of a join may have a column of one name. */
function distinct(names: string[]): string[] {
  const taken = new Set<string>();
  for (let name of names) {
    while (taken.has(name)) name += "_";
    taken.add(name);
  }
  return [...taken];
}

/** Leaving the page, or running another, ends a query. */
export function useResult() {
  const [shown, show] = useState<Result>();
  const latest = useRef<AbortController>(null);
  const cancel = () => latest.current?.abort();
  useEffect(() => cancel, []);
  const run = async (sql: string) => {
    cancel();
    const [own, began] = [(latest.current = new AbortController()), performance.now()];
    let result: Result = { state: "running", columns: [], rows: [], warnings: [], read: 0, left: 0, ms: 0 };
    const change = (news: Partial<Result>) => {
      result = { ...result, ...news, ms: Math.round(performance.now() - began) };
      if (latest.current === own) show(result);
    };
    change({});
    try {
      for await (const { event, data } of events("/sql", own.signal, { sql })) change(heard(result, event, data));
      if (result.state === "running") throw new Error("the node closed the connection; run the query again");
    } catch (error) {
      change(own.signal.aborted ? { state: "cancelled" } : { state: "failed", error: error as Error });
    }
  };
  return { result: shown, run, cancel };
}

export function jsonLine(columns: string[], { cells }: Row): string {
  return `{${columns.map((name, n) => `${JSON.stringify(name)}:${cells[n]}`).join(",")}}`;
}

export const jsonLines = ({ columns, rows }: Result) => rows.map((row) => `${jsonLine(columns, row)}\n`);

export function csv({ columns, rows }: Result): string[] {
  // A spreadsheet would run it. One that divides at semicolons or tabs begins a cell there, whatever the quotes say.
  const harmless = (piece: string) =>
    /^[ "]*[=+\-@]/.test(piece) && Number.isNaN(Number(piece)) ? `'${piece}` : piece;
  const field = (value: string | null) =>
    value === null ? "" : `"${value.replace(/[^;\t\r\n]+/g, harmless).replaceAll('"', '""')}"`;
  const lines = [columns, ...rows.map((row) => row.cells.map((cell) => text(cell)))];
  return lines.map((values) => `${values.map(field).join(",")}\r\n`);
}
