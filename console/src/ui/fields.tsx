// Fields with their labels. Each gives its value, not an event.
import { type ComponentProps, type ReactNode, useId, useRef } from "react";
import { useKey } from "./hooks";

interface Labelled<T> {
  label: string;
  hint?: ReactNode;
  value: T;
  onChange: (value: T) => void;
}

type Own<Tag extends "input" | "textarea"> = Labelled<string> & Omit<ComponentProps<Tag>, "value" | "onChange">;
type Link = { id: string; "aria-describedby"?: string };

export function Field({
  label,
  hint,
  children,
}: {
  label: string;
  hint?: ReactNode;
  children: (link: Link) => ReactNode;
}) {
  const id = useId();
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {children({ id, "aria-describedby": hint ? `${id}hint` : undefined })}
      {hint && <small id={`${id}hint`}>{hint}</small>}
    </div>
  );
}

export function TextField({ label, hint, onChange, ...rest }: Own<"input">) {
  return (
    <Field label={label} hint={hint}>
      {(link) => (
        <input
          autoComplete="off"
          spellCheck={false}
          {...link}
          {...rest}
          onChange={(event) => onChange(event.target.value)}
        />
      )}
    </Field>
  );
}

export function TextArea({ label, hint, onChange, ...rest }: Own<"textarea">) {
  return (
    <Field label={label} hint={hint}>
      {(link) => (
        <textarea rows={6} spellCheck={false} {...link} {...rest} onChange={(event) => onChange(event.target.value)} />
      )}
    </Field>
  );
}

/** An option is a value, or a value and what is shown for it. */
export function Select<T extends string>({
  label,
  hint,
  value,
  onChange,
  options,
}: Labelled<T> & { options: readonly (T | readonly [T, string])[] }) {
  return (
    <Field label={label} hint={hint}>
      {(link) => (
        <select {...link} value={value} onChange={(event) => onChange(event.target.value as T)}>
          {options.map((option) => {
            const [value, text] = typeof option === "string" ? [option, option] : option;
            return (
              <option key={value} value={value}>
                {text}
              </option>
            );
          })}
        </select>
      )}
    </Field>
  );
}

export function Checkbox({ label, value, onChange }: Labelled<boolean>) {
  return (
    <label className="checkbox">
      <input type="checkbox" checked={value} onChange={(event) => onChange(event.target.checked)} />
      {label}
    </label>
  );
}

/** A page's search field, which `/` goes to. */
export function Search({ label, value, onChange }: Labelled<string>) {
  const ref = useRef<HTMLInputElement>(null);
  useKey("/", () => ref.current?.select());
  return (
    <input
      ref={ref}
      type="search"
      className="search"
      onKeyDown={(event) => {
        if (event.key !== "ArrowDown") return;
        event.preventDefault();
        document.querySelector<HTMLElement>(".table.fill tbody :is(a, button)")?.focus();
      }}
      aria-label={label}
      placeholder={label}
      spellCheck={false}
      value={value}
      onChange={(event) => onChange(event.target.value)}
    />
  );
}
