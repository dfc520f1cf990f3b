// What is looked at. It lives in the address, so that a link shows the same; saved ones live in the browser.
import { useState } from "react";
import { useSearchParams } from "wouter";
import { navigate } from "wouter/use-browser-location";
import { path } from "../api";
import type { Format, Row, Wanted } from "../api/messages";

const OF_FILTER = [
  "filter",
  "language",
  "key",
  "partitions",
  "key_format",
  "value_format",
  "committed",
  "columns",
] as const;
const NAMES = [...OF_FILTER, "order", "offset", "time", "until", "live", "at"] as const;

export type View = Record<(typeof NAMES)[number], string>;
export type Asked = Partial<Wanted>;
export type Change = (changes: Partial<View>) => void;

export function useView(): [View, Change] {
  const [parameters] = useSearchParams();
  return [Object.fromEntries(NAMES.map((name) => [name, parameters.get(name) ?? ""])) as View, change];
}

function change(changes: Partial<View>) {
  const next = new URL(location.href);
  for (const [name, value] of Object.entries(changes)) {
    if (value) next.searchParams.set(name, value);
    else next.searchParams.delete(name);
  }
  navigate(next.pathname + next.search, { replace: true });
}

export function asked(view: View): Asked {
  const number = (text: string) => (/^\d{1,16}$/.test(text) && !view.live ? Number(text) : undefined);
  return {
    order: view.order === "oldest" && !view.live ? "oldest" : "newest",
    partitions: view.partitions || undefined,
    offset: number(view.offset),
    time: number(view.time),
    until: number(view.until),
    key: view.key || undefined,
    [view.language === "cel" ? "cel" : "text"]: view.filter || undefined,
    key_format: (view.key_format || undefined) as Format | undefined,
    value_format: (view.value_format || undefined) as Format | undefined,
    columns: view.columns || undefined,
    committed: view.committed ? true : undefined,
  };
}

export const columnsOf = (view: View) =>
  view.columns
    .split(",")
    .map((it) => it.trim())
    .filter(Boolean);
export const isFiltered = (wanted: Asked) => Boolean(wanted.key || wanted.text || wanted.cel);
export const messagesOf = (topic: string) => path`/messages/${topic}`;
export const placeOf = (row: Pick<Row, "partition" | "offset">) => `${row.partition}:${row.offset}`;

export const FORMATS: Record<Format, string> = {
  auto: "Automatic",
  json: "JSON",
  text: "Text",
  avro: "Avro",
  protobuf: "Protobuf",
  json_schema: "JSON Schema",
  raw_protobuf: "Protobuf, no schema",
  integer: "Integer",
  hex: "Hex",
};

const STORE = "gracchus.filters";
type Saved = [name: string, view: Partial<View>][];

function stored(): Saved {
  try {
    const saved: unknown = JSON.parse(localStorage.getItem(STORE) ?? "[]");
    return Array.isArray(saved) ? saved.filter((it) => typeof it?.[0] === "string" && it[1]) : [];
  } catch {
    return [];
  }
}

/** Filters by name, for all topics. To keep `null` forgets one. */
export function useSaved(): [Saved, (name: string, view: View | null) => void] {
  const [saved, setSaved] = useState(stored);
  const keep = (name: string, view: View | null) => {
    const next = stored().filter(([other]) => other !== name);
    if (view) next.push([name, Object.fromEntries(OF_FILTER.map((it) => [it, view[it]]))]);
    next.sort(([a], [b]) => a.localeCompare(b));
    setSaved(next);
    localStorage.setItem(STORE, JSON.stringify(next));
  };
  return [saved, keep];
}
