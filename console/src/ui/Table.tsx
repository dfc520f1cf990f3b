// A sortable table that renders only the rows in sight. All rows are of one height, so none is measured.
import { useVirtualizer } from "@tanstack/react-virtual";
import { type KeyboardEvent, type MouseEvent, type ReactNode, memo, useEffect, useMemo, useRef, useState } from "react";
import { NONE, count } from "../format";
import { useParameter } from "./hooks";
import { Empty } from "./parts";

type Value = string | number | null | undefined;

export interface Column<T> {
  title: string;
  /** What it is sorted by, and shown unless there is a `cell`. */
  value?: (row: T) => Value;
  cell?: (row: T) => ReactNode;
  /** In pixels. Columns without one share what is left. */
  width?: number;
  numeric?: boolean;
  /** The title is only read aloud. */
  untitled?: boolean;
}

/** A column of numbers. */
export function numbers<T>(
  title: string,
  value: (row: T) => number | null | undefined,
  show = count,
  width = 120,
): Column<T> {
  return { title, value, cell: (row) => show(value(row)), numeric: true, width };
}

/** The column of a row's buttons. */
export function buttons<T>(width: number, cell: (row: T) => ReactNode): Column<T> {
  return { title: "Actions", untitled: true, numeric: true, width, cell };
}

interface Props<T> {
  label: string;
  rows: readonly T[];
  /** For many rows, keep these the same from one rendering to the next: others are sorted anew. */
  columns: Column<T>[];
  rowKey: (row: T) => string;
  empty?: ReactNode;
  /** It takes the rest of the page's height, and its order is `?sort=` of the address. */
  fill?: boolean;
  selected?: ReadonlySet<string>;
  onSelect?: (keys: Set<string>) => void;
  /** A click on a row. Give the row a link or a button that does the same, for the keyboard. */
  onOpen?: (row: T) => void;
  /** The rows in sight, once scrolling rests. */
  onVisible?: (rows: T[]) => void;
}

const ROW_HEIGHT = 34;

/** Beyond the rows in sight, on either side. In a table of no more than these, rows may be of any height. */
export const ALWAYS_RENDERED = 10;

function sorted<T>(rows: readonly T[], value: Column<T>["value"], sign: number): readonly T[] {
  if (!value) return rows;
  const keyed = rows.map((row) => ({ row, key: value(row) }));
  keyed.sort(({ key: a }, { key: b }) => (a == b ? 0 : a == null ? 1 : b == null ? -1 : a < b ? -sign : sign));
  return keyed.map(({ row }) => row);
}

/** The arrows, or j and k, move the focus to the next row's link. */
function step(event: KeyboardEvent<HTMLElement>) {
  const down = ["ArrowDown", "j"].includes(event.key);
  if ((!down && !["ArrowUp", "k"].includes(event.key)) || event.ctrlKey || event.metaKey) return;
  const row = (event.target as Element).closest("tbody tr");
  const next = row
    ? down
      ? row.nextElementSibling
      : row.previousElementSibling
    : event.currentTarget.querySelector("tbody tr[aria-rowindex]");
  const target = next?.querySelector<HTMLElement>("a, button");
  if (target) event.preventDefault();
  target?.focus();
}

/**
 * Whether scrolling has passed over most of a screen at once, as by dragging the bar, and goes on. Each frame has new rows then, too
 * many to make in time: they show only their names.
 */
function useLeaping(first: number, shown: number, isScrolling: boolean) {
  const before = useRef({ first, isLeaping: false });
  const isLeaping = isScrolling && (before.current.isLeaping || Math.abs(first - before.current.first) > shown / 2);
  useEffect(() => void (before.current = { first, isLeaping }));
  return isLeaping;
}

export function Table<T>(props: Props<T>) {
  const { label, columns, rowKey, fill, onSelect, onVisible } = props;
  const [inAddress, local] = [useParameter("sort"), useState("")];
  const [order, setOrder] = fill ? inAddress : local;
  const by = columns.find((column) => column.title === order.replace(/^-/, ""))?.value;
  const rows = useMemo(() => sorted(props.rows, by, order.startsWith("-") ? -1 : 1), [props.rows, by, order]);
  const scroller = useRef<HTMLDivElement>(null);
  const virtual = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => ROW_HEIGHT,
    overscan: ALWAYS_RENDERED,
    useFlushSync: false,
  });
  const items = virtual.getVirtualItems();
  const [first, end] = [items[0]?.index ?? 0, (items.at(-1)?.index ?? -1) + 1];
  useEffect(() => {
    const timer = setTimeout(() => onVisible?.(rows.slice(first, end)), 80);
    return () => clearTimeout(timer);
  }, [rows, first, end]);
  const isLeaping = useLeaping(first, end - first, virtual.isScrolling);
  const [searched] = useParameter("q");
  useEffect(() => {
    scroller.current?.scrollTo({ top: 0 });
  }, [order, searched]);

  if (!rows.length) return <Empty>{props.empty ?? "No data."}</Empty>;
  const minWidth = columns.reduce((total, column) => total + (column.width ?? 180), onSelect ? 38 : 0);
  const gap = (rows: number) => rows > 0 && <tr aria-hidden style={{ height: rows * ROW_HEIGHT }} />;
  return (
    <div
      ref={scroller}
      className={fill ? "table fill" : "table"}
      tabIndex={0}
      role="group"
      aria-label={label}
      onKeyDown={step}
    >
      <table aria-label={label} aria-rowcount={rows.length + 1} style={{ minWidth }}>
        <Head {...props} order={order} setOrder={setOrder} />
        <tbody>
          {gap(first)}
          {rows.slice(first, end).map((row, n) =>
            isLeaping ? (
              <tr key={`\0${n}`} aria-rowindex={first + n + 2}>
                {onSelect && <td />}
                <td colSpan={columns.length}>{columns[0]?.value?.(row)}</td>
              </tr>
            ) : (
              <KeptRow key={rowKey(row)} {...props} row={row} index={first + n} />
            ),
          )}
          {gap(rows.length - end)}
        </tbody>
      </table>
    </div>
  );
}

function Head<T>({
  rows,
  columns,
  rowKey,
  selected,
  onSelect,
  order,
  setOrder,
}: Props<T> & { order: string; setOrder: (order: string) => void }) {
  const all = !!selected?.size && rows.every((row) => selected.has(rowKey(row)));
  return (
    <thead>
      <tr aria-rowindex={1}>
        {onSelect && (
          <th className="select" scope="col">
            <input
              type="checkbox"
              aria-label="Select all"
              checked={all}
              onChange={() => onSelect(new Set(all ? [] : rows.map(rowKey)))}
            />
            <span className="unseen">Selected</span>
          </th>
        )}
        {columns.map(({ title, width, numeric, value, untitled }) => {
          const turns = numeric ? [`-${title}`, title] : [title, `-${title}`];
          const sort = order === title ? "ascending" : order === `-${title}` ? "descending" : undefined;
          return (
            <th key={title} scope="col" style={{ width }} className={numeric ? "numeric" : undefined} aria-sort={sort}>
              {value ? (
                <button type="button" onClick={() => setOrder(turns[turns.indexOf(order) + 1] ?? "")}>
                  {title}
                </button>
              ) : (
                <span className={untitled ? "unseen" : undefined}>{title}</span>
              )}
            </th>
          );
        })}
      </tr>
    </thead>
  );
}

function Row<T>({ row, index, columns, rowKey, selected, onSelect, onOpen }: Props<T> & { row: T; index: number }) {
  const key = rowKey(row);
  const toggle = () => {
    const next = new Set(selected);
    if (!next.delete(key)) next.add(key);
    onSelect?.(next);
  };
  const open = (event: MouseEvent) => {
    if (!(event.target as Element).closest("a, button, .select") && getSelection()?.isCollapsed) onOpen?.(row);
  };
  return (
    <tr
      aria-rowindex={index + 2}
      className={`${onOpen ? "opens" : ""} ${selected?.has(key) ? "selected" : ""}`}
      onClick={open}
    >
      {onSelect && (
        <td className="select">
          <input type="checkbox" aria-label={`Select ${key}`} checked={!!selected?.has(key)} onChange={toggle} />
        </td>
      )}
      {columns.map(({ title, cell, value, numeric }) => {
        const whole = value?.(row);
        return (
          <td
            key={title}
            className={numeric ? "numeric" : undefined}
            title={typeof whole === "string" && whole.length > 20 ? whole : undefined}
          >
            {cell ? cell(row) : whole === "" ? NONE : (whole ?? NONE)}
          </td>
        );
      })}
    </tr>
  );
}

/** Scrolling renders only the rows that come into sight. */
const KeptRow = memo(Row) as typeof Row;
