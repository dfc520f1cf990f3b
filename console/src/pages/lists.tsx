// What the lists share: searching, figures for the rows in sight, and saying what is missing.
import { useQuery } from "@tanstack/react-query";
import { useDeferredValue, useMemo, useState } from "react";
import type { LeftOut } from "../api/views";
import { count, plural, words } from "../format";
import { Badge, type Column, Notice, type Tone, useParameter, useSettled } from "../ui";
import { OFTEN, SELDOM } from "../views";

/** The rows whose text holds each word of `?q=`. For many rows, keep `text` the same from one rendering to the next. */
export function useSearched<T>(rows: readonly T[], text: (row: T) => string) {
  const [value, onChange] = useParameter("q");
  const deferred = useDeferredValue(value);
  const found = useMemo(() => {
    const wanted = deferred.toLowerCase().split(" ").filter(Boolean);
    return wanted.length ? rows.filter((row) => wanted.every((word) => text(row).toLowerCase().includes(word))) : rows;
  }, [rows, text, deferred]);
  return { found, search: { value, onChange }, nothing: value ? `No results for “${value}”.` : undefined };
}

export const itself = (name: string) => name;

export function Counted({ found, of, kind }: { found: number; of: number; kind: string }) {
  return (
    <span className="muted" role="status">
      {found < of && `${count(found)} of `}
      {plural(of, kind)}
    </span>
  );
}

const unknown = () => null;
const AT_ONCE = 200;
const MOST_SORTED = 5000;

interface Wanted<T> {
  kind: string;
  /** All that the list shows. */
  names: readonly string[];
  /** The columns that can be sorted without figures. */
  bare?: string[];
  /** Or else: the only columns that are sorted by these figures. */
  only?: string[];
  every?: number;
  fetch: (names: string[], signal?: AbortSignal) => Promise<[string, T][]>;
}

/** Figures cost the cluster something, so they are asked for the rows in sight, and for all only to sort by them. */
export function useFigures<T>({ kind, names, bare = [], only, every = OFTEN, fetch }: Wanted<T>) {
  const [figures, setFigures] = useState<ReadonlyMap<string, T>>(new Map());
  const [visible, setVisible] = useState<string[]>([]);
  const [order] = useParameter("sort");
  const by = order.replace(/^-/, "");
  const needsAll = only ? only.includes(by) : by !== "" && !bare.includes(by);
  const all = useSettled(needsAll && names.length <= MOST_SORTED ? names : null, 200);
  const load = async (names: readonly string[], signal?: AbortSignal) => {
    const rows: [string, T][] = [];
    for (let at = 0; at < names.length; at += AT_ONCE)
      rows.push(...(await fetch(names.slice(at, at + AT_ONCE), signal)));
    setFigures((known) => new Map([...known, ...rows]));
    return rows.map(([, row]) => row);
  };
  const seen = useQuery({
    queryKey: [kind, only, visible],
    queryFn: ({ signal }) => load(visible, signal),
    refetchInterval: every,
    gcTime: 0,
  });
  const rest = useQuery({
    queryKey: [kind, only, "all", all],
    queryFn: ({ signal }) => load(all ?? [], signal),
    refetchInterval: SELDOM,
    gcTime: 0,
  });
  const onVisible = (names: string[]) =>
    setVisible((before) => {
      const next = names.toSorted();
      return next.join() === before.join() ? before : next;
    });
  const error = seen.error ?? rest.error;
  const notice = error ? (
    <Notice tone="warn">Cannot load statistics: {error.message}</Notice>
  ) : (
    needsAll &&
    names.length > MOST_SORTED && (
      <Notice tone="warn">
        To sort by this column, narrow the search to {count(MOST_SORTED)} {kind} or fewer.
      </Notice>
    )
  );
  /** A column of figures. Sorted by those of some rows only, others would come into sight without end. */
  const figure = <Row,>(column: Column<Row>) => (names.length > MOST_SORTED ? { ...column, value: unknown } : column);
  return { figures, figure, onVisible, notice, load };
}

/** What is selected and still listed: nothing that a search hides is acted on. */
export function useSelection(names: readonly string[]) {
  const [selected, onSelect] = useState<ReadonlySet<string>>(new Set());
  const chosen = useMemo(() => (selected.size ? names.filter((name) => selected.has(name)) : []), [names, selected]);
  return { chosen, clear: () => onSelect(new Set()), selection: { selected, onSelect } };
}

const PARTS: Record<string, string> = {
  log_dirs: "log directories",
  moves: "reassignments",
  report: "metrics",
  settings: "configuration",
  hanging: "hanging transactions",
};

/** A missing permission is no fault: it gets one quiet line. */
export function Missing({ parts }: { parts: LeftOut[] }) {
  const name = ({ part }: LeftOut) => PARTS[part] ?? words(part);
  const denied = parts.filter((it) => it.denied);
  return (
    <>
      {parts.map(
        (it) =>
          !it.denied && (
            <Notice key={it.part + it.reason} tone="warn">
              Cannot load {name(it)}: {it.reason}
            </Notice>
          ),
      )}
      {denied.length > 0 && (
        <p className="muted" title={denied[0]?.reason}>
          Your permissions do not include {denied.map(name).join(", ")}.
        </p>
      )}
    </>
  );
}

const TONES: Record<string, Tone> = {
  stable: "good",
  empty: "plain",
  dead: "plain",
  "complete commit": "good",
  "complete abort": "plain",
};

/** The state of a group or of a transaction. */
export const State = ({ state }: { state: string }) => (
  <Badge tone={TONES[words(state)] ?? "warn"}>{words(state)}</Badge>
);

export function Meter({ part, of, tone = "good" }: { part: number; of: number; tone?: Tone }) {
  const percent = Math.min(100, Math.round((100 * part) / Math.max(1, of)));
  return (
    <>
      <span className={`meter ${tone}`}>
        <span style={{ width: `${percent}%` }} />
      </span>
      {percent} %
    </>
  );
}
