// The small parts of a page: its frame, tabs, badges, facts, and what stands where data is missing.
import type { UseQueryResult } from "@tanstack/react-query";
import { type ReactNode, useEffect, useState } from "react";
import { Link } from "wouter";
import { ApiError } from "../api";
import { useParameter } from "./hooks";
import { toast } from "./toast";

export type Tone = "good" | "warn" | "bad" | "plain";

interface PageProps {
  title: string;
  /** The list that this page is one of: its name and address. */
  parent?: [string, string];
  badges?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
}

export function Page({ title, parent, badges, actions, children }: PageProps) {
  useEffect(() => {
    document.title = `${title} · Gracchus`;
  }, [title]);
  return (
    <>
      <div className="page-head">
        {parent && (
          <Link className="parent" href={parent[1]}>
            {parent[0]}
          </Link>
        )}
        <h1>{title}</h1>
        {badges}
        <div className="row end">{actions}</div>
      </div>
      {children}
    </>
  );
}

export function Section({ title, actions, children }: { title: string; actions?: ReactNode; children: ReactNode }) {
  return (
    <section className="stack">
      <div className="row">
        <h2>{title}</h2>
        <div className="row end">{actions}</div>
      </div>
      {children}
    </section>
  );
}

/** Tabs by their names. The one chosen is `?tab=` of the address, and only it is rendered. */
export function Tabs({ tabs }: { tabs: Record<string, ReactNode> }) {
  const names = Object.keys(tabs);
  const slug = (name: string) => name.toLowerCase().replaceAll(" ", "-");
  const [wanted] = useParameter("tab");
  const chosen = names.find((name) => slug(name) === wanted) ?? names[0] ?? "";
  return (
    <>
      <nav className="tabs" aria-label="Tabs">
        {names.map((name) => (
          <Link
            key={name}
            href={`~${location.pathname}?tab=${slug(name)}`}
            aria-current={name === chosen ? "page" : undefined}
          >
            {name}
          </Link>
        ))}
      </nav>
      <div key={chosen} className="tab">
        {tabs[chosen]}
      </div>
    </>
  );
}

export function Badge({ tone = "plain", children }: { tone?: Tone; children: ReactNode }) {
  return <span className={`badge ${tone}`}>{children}</span>;
}

export function Notice({ tone = "plain", children }: { tone?: Tone; children: ReactNode }) {
  return (
    <div className={`notice ${tone}`} role={tone === "bad" ? "alert" : undefined}>
      {children}
    </div>
  );
}

/** Figures side by side, each under its name. Those that are `undefined` are left out. */
export function Facts({ facts }: { facts: Record<string, ReactNode> }) {
  return (
    <dl className="facts">
      {Object.entries(facts).map(
        ([name, value]) =>
          value !== undefined && (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

export function Empty({ children }: { children: ReactNode }) {
  return <div className="empty">{children}</div>;
}

const isDenial = (error: Error) => error instanceof ApiError && error.status === 403;

export function Failure({ error }: { error: Error | null }) {
  if (!error) return null;
  const denied = isDenial(error);
  return (
    <Notice tone={denied ? "warn" : "bad"}>
      {denied && <strong>Access denied: </strong>}
      {error.message}
    </Notice>
  );
}

/** What a query gave; until then, that it loads or why it failed. Old data stays, under the reason why it is old. */
export function Loaded<T>({ query, children }: { query: UseQueryResult<T, Error>; children: (data: T) => ReactNode }) {
  return (
    <>
      {query.error && (
        <div className="row failure">
          <Failure error={query.error} />
          {!isDenial(query.error) && (
            <button type="button" onClick={() => query.refetch()}>
              Retry
            </button>
          )}
        </div>
      )}
      {query.data !== undefined
        ? children(query.data)
        : !query.error && (
            <div className="empty loading" role="status">
              Loading…
            </div>
          )}
    </>
  );
}

export function CopyButton({ text, label = "Copy" }: { text: string | (() => string); label?: string }) {
  const [copied, setCopied] = useState(false);
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(typeof text === "string" ? text : text());
      setCopied(true);
      setTimeout(() => setCopied(false), 1500);
    } catch {
      toast("The browser blocked clipboard access. Copy the text manually.", "bad");
    }
  };
  return (
    <button type="button" className="small" aria-live="polite" onClick={copy}>
      {copied ? "Copied" : label}
    </button>
  );
}

/** A sentence whose `commands` stand in backticks. */
export const Prose = ({ text }: { text: string }) =>
  text.split("`").map((part, n) => (n % 2 ? <code key={n}>{part}</code> : part));

/** `children` is the text with colours. */
export function Code({ text, children }: { text: string; children?: ReactNode }) {
  return (
    <div className="code">
      <pre tabIndex={0}>{children ?? text}</pre>
      <CopyButton text={text} />
    </div>
  );
}
