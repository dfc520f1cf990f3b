// The table of messages. Only the rows in view exist. A browser's elements end at some millions of pixels, so the place
// in the table is kept here, in rows, and the scroll bar stands for it in proportion.
import {
  type CSSProperties,
  memo,
  type MouseEvent,
  useEffect,
  useEffectEvent,
  useId,
  useLayoutEffect,
  useRef,
  useState,
} from "react";
import type { Row } from "../api/messages";
import { bytes, preciseTime, zone } from "../format";
import { useKey } from "../ui";
import type { Feed } from "./feeds";
import { placeOf } from "./view";

const ROW = 28;
const TALLEST = 8_000_000;

export type Act = "produce" | "tombstone";

interface Props {
  feed: Feed;
  /** The fields that stand between key and value. */
  columns: string[];
  /** The place of the message that is open. */
  open: string;
  onOpen: (place: string) => void;
  /** Of the buttons that a row has under the pointer. The open message has the same for the keyboard. */
  onAct: (act: Act, place: string) => void;
  isCompacted: boolean;
  selected: ReadonlySet<string>;
  onSelect: (places: string[], on: boolean) => void;
}

/** The first row in view, with its fraction, and how many fit. */
function useScrolling(feed: Feed) {
  const ref = useRef<HTMLDivElement>(null);
  const [wanted, setTop] = useState(0);
  const [height, setHeight] = useState(600);
  /** Where the bar is known to be: a scroll event for that place is our own. */
  const bar = useRef(0);
  const fit = Math.max(1, height / ROW - 1);
  const most = Math.max(0, feed.length - fit);
  const way = Math.min(TALLEST, most * ROW);
  const top = Math.max(0, Math.min(most, wanted));
  useLayoutEffect(() => {
    const place = most && (top / most) * way;
    if (!ref.current || Math.abs(place - bar.current) < 1) return;
    ref.current.scrollTop = place;
    bar.current = ref.current.scrollTop;
  }, [top, most, way]);
  const onScroll = () => {
    const place = ref.current?.scrollTop ?? 0;
    if (place === bar.current || !way) return;
    bar.current = place;
    if (place > 0) feed.hold();
    setTop(place >= way - 1 ? most : (place / way) * most);
  };
  // In proportion, one notch of a wheel would pass over many rows.
  const onWheel = useEffectEvent((event: WheelEvent) => {
    if (way < TALLEST || event.ctrlKey) return;
    event.preventDefault();
    const rows = event.deltaY * ([1 / ROW, 1, fit][event.deltaMode] ?? 1);
    setTop((top) => Math.max(0, Math.min(most, top + rows)));
  });
  useEffect(() => {
    const element = ref.current;
    if (!element) return;
    const observer = new ResizeObserver(() => setHeight(element.clientHeight));
    const wheeled = (event: WheelEvent) => onWheel(event);
    observer.observe(element);
    element.addEventListener("wheel", wheeled, { passive: false });
    feed.onShift = (index, by) => setTop((top) => (top > index ? Math.max(index, top + by) : top));
    return () => {
      observer.disconnect();
      element.removeEventListener("wheel", wheeled);
    };
  }, [feed]);
  return { ref, top, setTop, fit, height, way, onScroll };
}

export function Grid({ feed, columns, open, onOpen, onAct, isCompacted, selected, onSelect }: Props) {
  const { ref, top, setTop, fit, height, way, onScroll } = useScrolling(feed);
  const [active, setActive] = useState(-1);
  const id = useId();
  const [first, last] = [Math.floor(top), Math.min(feed.length, Math.ceil(top + fit))];
  useEffect(() => feed.see(first, last));
  const isInView = active >= first && active < last;
  const go = (to: number) => {
    const index = Math.max(0, Math.min(feed.length - 1, to));
    feed.hold();
    setActive(index);
    setTop(Math.min(index, Math.max(top, index + 1 - fit)));
    ref.current?.focus({ preventScroll: true });
    const row = feed.row(index);
    if (open && row) onOpen(placeOf(row));
  };
  const step = (by: number) => go(isInView ? active + by : Math.ceil(top));
  const toggle = (index: number, from = index) => {
    const [row, low] = [feed.row(index), Math.min(from, index)];
    const rows = Array.from({ length: Math.min(5000, Math.abs(index - from) + 1) }, (_, n) => feed.row(low + n));
    if (row)
      onSelect(
        rows.flatMap((it) => (it ? [placeOf(it)] : [])),
        !selected.has(placeOf(row)),
      );
  };
  const show = (index: number) => {
    const row = feed.row(index);
    if (row) onOpen(placeOf(row));
  };
  useKey("j", () => step(1));
  useKey("k", () => step(-1));
  const keys: Record<string, () => void> = {
    ArrowDown: () => step(1),
    ArrowUp: () => step(-1),
    PageDown: () => step(Math.floor(fit)),
    PageUp: () => step(-Math.floor(fit)),
    Home: () => go(0),
    End: () => go(feed.length),
    Enter: () => show(active),
    " ": () => toggle(active),
  };
  const onClick = (event: MouseEvent) => {
    const target = event.target as Element;
    const index = Number(target.closest("[role=row]")?.getAttribute("aria-rowindex")) - 2;
    if (index < 0) return;
    feed.hold();
    const [act, row] = [target.closest("button")?.value as Act | undefined, feed.row(index)];
    if (act && row) onAct(act, placeOf(row));
    else if (target.closest(".pick")) toggle(index, event.shiftKey && active >= 0 ? active : index);
    else show(index);
    setActive(index);
  };
  const lines = Array.from({ length: Math.max(0, last - first) }, (_, n) => {
    const [index, row] = [first + n, feed.row(first + n)];
    const place = row ? placeOf(row) : "none";
    const marks = `${index === active ? " active" : ""}${place === open ? " open" : ""}`;
    return (
      <Line
        key={index}
        id={id + index}
        index={index}
        row={row}
        marks={marks}
        isSelected={selected.has(place)}
        isCompacted={isCompacted}
      />
    );
  });
  return (
    <div
      ref={ref}
      className="grid"
      style={{ "--fields": columns.length + 1, "--value": `${Math.max(1, 4 - columns.length)}fr` } as CSSProperties}
      role="grid"
      aria-label="Messages"
      aria-rowcount={feed.length + 1}
      aria-multiselectable
      aria-activedescendant={isInView ? id + active : undefined}
      tabIndex={0}
      onScroll={onScroll}
      onClick={onClick}
      onKeyDown={(event) => {
        if (!keys[event.key] || event.altKey) return;
        event.preventDefault();
        keys[event.key]?.();
      }}
    >
      <div style={{ height: way + height }}>
        <div className="grid-view" style={{ height }}>
          <div role="row" aria-rowindex={1} className="line head">
            <div role="columnheader">
              <span className="unseen">Selected</span>
            </div>
            <div role="columnheader" className="time">
              <span className="date">Time, </span>
              {zone()}
            </div>
            {["Partition", "Offset", "Key"].map(title)}
            {columns.map((path, n) => (
              <div key={n} role="columnheader" title={path}>
                {path.replace(/^value\./, "")}
              </div>
            ))}
            {["Value", "Size"].map(title)}
          </div>
          <div style={{ transform: `translateY(${Math.round((first - top) * ROW)}px)` }}>{lines}</div>
        </div>
      </div>
    </div>
  );
}

const title = (name: string) => (
  <div key={name} role="columnheader" className={name.toLowerCase()}>
    {name}
  </div>
);

const act = (act: Act, label: string, outline: string) => (
  <button type="button" className="quiet" tabIndex={-1} value={act} aria-label={label} title={label}>
    <svg className="icon" viewBox="0 0 16 16" aria-hidden>
      <path d={outline} />
    </svg>
  </button>
);

interface LineProps {
  id: string;
  index: number;
  row: Row | undefined;
  marks: string;
  isSelected: boolean;
  isCompacted: boolean;
}

const Line = memo(function Line({ id, index, row, marks, isSelected, isCompacted }: LineProps) {
  const cell = (name: string, text: string | number | null) => (
    <div role="gridcell" className={text === null ? `${name} null` : name}>
      {text ?? "null"}
    </div>
  );
  return (
    <div id={id} role="row" aria-rowindex={index + 2} aria-selected={isSelected} className={`line${marks}`}>
      {row ? (
        <>
          <div role="gridcell" className="pick">
            <input type="checkbox" tabIndex={-1} aria-label={`Select ${placeOf(row)}`} checked={isSelected} readOnly />
          </div>
          <Time ms={row.timestamp} />
          {cell("partition", row.partition)}
          {cell("offset", row.offset)}
          {cell("key", row.key)}
          {row.columns?.map((text, n) => (
            <div key={n} role="gridcell">
              {text}
            </div>
          ))}
          {cell("value", row.value)}
          <div role="gridcell" className="size">
            <span>{bytes(row.size)}</span>
            {act("produce", "Edit and resend this message", "M2.5 13.5l.7-3L11 2.7 13.3 5l-7.8 7.8z")}
            {isCompacted &&
              row.key !== null &&
              act("tombstone", "Produce a tombstone for this key", "M4 4l8 8M12 4l-8 8")}
          </div>
        </>
      ) : (
        cell("awaited", "…")
      )}
    </div>
  );
});

/** Beside an open message there is no space for the date. */
function Time({ ms }: { ms: number }) {
  const text = preciseTime(ms);
  const split = text.indexOf(" ") + 1;
  return (
    <div role="gridcell" className="time">
      <span className="date">{text.slice(0, split)}</span>
      {text.slice(split)}
    </div>
  );
}
