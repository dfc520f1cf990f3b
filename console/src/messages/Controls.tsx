// What is asked for: where to begin, which partitions, the filter, the formats. Fields count from Enter or Search on.
import { useEffect, useRef, useState } from "react";
import { createPortal, flushSync } from "react-dom";
import { preciseTime } from "../format";
import { Checkbox, Dialog, Select, TextField, useKey } from "../ui";
import { type Change, FORMATS, useSaved, type View } from "./view";

const BEGINNINGS = [
  ["", "Newest"],
  ["oldest", "Oldest"],
  ["oldest offset", "Offset, forward"],
  ["offset", "Offset, backward"],
  ["oldest time", "Timestamp, forward"],
  ["time", "Timestamp, backward"],
] as const;
const FORMAT_OPTIONS = Object.entries(FORMATS).map(([name, text]) => [name === "auto" ? "" : name, text] as const);
const EXAMPLES = [
  "value.total > 100 && value.customer.country in ['DE', 'FR']",
  "value.items.exists(item, item.sku.startsWith('A-'))",
  "key.matches('^order-[0-9]+$') && !has(value.paid)",
  "headers['trace-id'] == 'abc' || value == null",
  "timestamp > now - duration('15m') && partition == 0 && offset % 2 == 0",
];

/** What begins as a condition on a message is taken for one. */
const LIKE_CEL =
  /^[\s!(]*(has\(|(key|value|headers)[.[].*([=<>(]| in )|(key|value|timestamp|partition|offset) *([=!]=|[<>])|[a-zA-Z_]\w* *([=!]=|[<>]=?) *(-?[\d.]+( |$)|['"]))/;

const local = (ms: string) => (ms ? preciseTime(Number(ms)).slice(0, 19).replace(" ", "T") : "");
const millis = (text: string) => (Date.parse(text) >= 0 ? String(Date.parse(text)) : "");

export function Controls({ view, change, onSearch }: { view: View; change: Change; onSearch: () => void }) {
  const [typed, setTyped] = useState<Partial<View>>({});
  const [more, setMore] = useState(Boolean(view.key_format || view.value_format || view.committed || view.until));
  const [isChosen, setChosen] = useState(false);
  const shown = { ...view, ...typed };
  const input = useRef<HTMLInputElement>(null);
  const applied = JSON.stringify({ ...view, at: "" });
  useEffect(() => setTyped({}), [applied]);
  useKey("/", () => input.current?.select());
  const type = (name: keyof View) => (text: string) => setTyped({ ...typed, [name]: text });
  const typeFilter = (filter: string) => {
    // Once a kind was chosen by hand, it stays.
    const language = isChosen || !filter ? shown.language : LIKE_CEL.test(filter) ? "cel" : view.language;
    setTyped({ ...typed, filter, language });
  };
  const choose = (changes: Partial<View>) => change({ ...typed, ...changes });
  // A text, a time and an offset count as they are typed; half a condition, or half of another field, would only be refused.
  useEffect(() => {
    const isWhole = ([name, text]: [string, string]) =>
      name === "offset" || name === "time" ? /^\d{1,16}$/.test(text) : name === "language" ? !text : name === "filter";
    if (!Object.keys(typed).length || !Object.entries(typed).every(isWhole)) return;
    const timer = setTimeout(() => flushSync(() => change(typed)), 600);
    return () => clearTimeout(timer);
  }, [typed]);
  const by = view.offset ? "offset" : view.time ? "time" : "";
  const begin = (way: string) =>
    choose({
      order: way.startsWith("oldest") ? "oldest" : "",
      offset: way.endsWith("offset") ? shown.offset || "0" : "",
      time: way.endsWith("time") ? shown.time || String(Math.floor(Date.now() / 1000 - 3600) * 1000) : "",
      live: "",
    });
  const timeField = (name: "time" | "until", label: string) => (
    <TextField
      label={label}
      type="datetime-local"
      step={1}
      value={local(shown[name])}
      onChange={(it) => type(name)(millis(it))}
    />
  );
  const isCel = shown.language === "cel";
  return (
    <form
      className="stack controls"
      role="search"
      aria-label="Messages"
      onSubmit={(event) => {
        event.preventDefault();
        if (JSON.stringify({ ...shown, at: "" }) === applied) onSearch();
        else choose({});
      }}
    >
      <div className="row">
        <select
          aria-label="Filter type"
          value={shown.language}
          onChange={(event) => (setChosen(true), type("language")(event.target.value))}
        >
          <option value="">Text</option>
          <option value="cel">CEL</option>
        </select>
        <input
          ref={input}
          className={isCel ? "grow mono" : "grow"}
          aria-label="Filter"
          placeholder={
            isCel
              ? "value.total > 100 && key.startsWith('a')"
              : "Text in key, value or headers, or a condition such as value.total > 100"
          }
          spellCheck={false}
          value={shown.filter}
          onChange={(event) => typeFilter(event.target.value)}
          onKeyDown={(event) => event.key === "Escape" && event.currentTarget.blur()}
        />
        <button type="submit">Search</button>
        {(view.filter || view.key) && (
          <button type="button" onClick={() => change({ filter: "", key: "" })}>
            Clear
          </button>
        )}
        <SavedFilters view={shown} change={choose} />
      </div>
      {isCel && (
        <details>
          <summary className="muted">CEL examples</summary>
          <pre className="mono">{EXAMPLES.join("\n")}</pre>
        </details>
      )}
      <div className="row">
        <Select<string> label="Start from" value={`${view.order} ${by}`.trim()} onChange={begin} options={BEGINNINGS} />
        {by === "offset" && (
          <TextField
            label="Offset"
            size={10}
            required
            pattern="\d{1,16}"
            value={shown.offset}
            onChange={type("offset")}
          />
        )}
        {by === "time" && timeField("time", "Timestamp")}
        <TextField
          label="Partitions"
          size={8}
          placeholder="all"
          title="For example 0,2,5-9"
          value={shown.partitions}
          onChange={type("partitions")}
        />
        <TextField label="Key" size={14} placeholder="any" value={shown.key} onChange={type("key")} />
        <TextField
          label="Columns"
          size={24}
          placeholder="value.total, headers.trace-id"
          value={shown.columns}
          onChange={type("columns")}
        />
        <button type="button" className="quiet" aria-expanded={more} onClick={() => setMore(!more)}>
          More options
        </button>
      </div>
      {more && (
        <div className="row">
          <Select
            label="Key format"
            value={view.key_format}
            onChange={(key_format) => choose({ key_format })}
            options={FORMAT_OPTIONS}
          />
          <Select
            label="Value format"
            value={view.value_format}
            onChange={(value_format) => choose({ value_format })}
            options={FORMAT_OPTIONS}
          />
          {timeField("until", "End timestamp")}
          <Checkbox
            label="Read committed"
            value={Boolean(view.committed)}
            onChange={(on) => choose({ committed: on ? "1" : "" })}
          />
        </div>
      )}
    </form>
  );
}

function SavedFilters({ view, change }: { view: View; change: Change }) {
  const [saved, keep] = useSaved();
  const [name, setName] = useState<string | null>(null);
  const isShown = (it: Partial<View>) => Object.entries(it).every(([key, value]) => view[key as keyof View] === value);
  const current = saved.find(([, it]) => isShown(it))?.[0];
  const close = () => setName(null);
  return (
    <>
      {saved.length > 0 && (
        <select
          aria-label="Saved filters"
          value={current ?? ""}
          onChange={(event) => change(saved.find(([it]) => it === event.target.value)?.[1] ?? {})}
        >
          <option value="">Saved filters</option>
          {saved.map(([name]) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
      )}
      <button
        type="button"
        disabled={!current && !view.filter && !view.key}
        onClick={() => (current ? keep(current, null) : setName(""))}
      >
        {current ? "Delete filter" : "Save filter"}
      </button>
      {name !== null &&
        createPortal(
          <Dialog
            title="Save filter"
            onClose={close}
            onSubmit={() => (keep(name.trim(), view), close())}
            actions={
              <button type="submit" className="primary" disabled={!name.trim()}>
                Save
              </button>
            }
          >
            <TextField
              label="Name"
              hint="Saved in this browser. To share the filter, copy the page URL."
              value={name}
              onChange={setName}
            />
          </Dialog>,
          // A form cannot stand in a form.
          document.body,
        )}
    </>
  );
}
