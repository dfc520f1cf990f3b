// Jumps to any topic, group, subject or page.
import { type KeyboardEvent as Pressed, useEffect, useMemo, useState } from "react";
import { useLocation } from "wouter";
import { useGet } from "./api";
import { groupAddress, subjectAddress, topicAddress } from "./links";
import { useHasSql, useMay } from "./permissions";
import { PLACES } from "./places";
import { Dialog } from "./ui";
import { SELDOM, useView } from "./views";

const MOST = 12;
const FOR_OPERATORS = ["Security", "Users", "ACLs", "Quotas", "Quorum", "Disks", "Reassignments"];
const PAGES = new Map([
  ...PLACES.map(({ name, href }) => [name, href] as const),
  ...["Users", "ACLs", "Quotas"].map((name) => [name, `/security?tab=${name.toLowerCase()}`] as const),
  ...["Brokers", "Replicas", "Quorum", "Disks", "Reassignments"].map(
    (name) => [name, `/cluster?tab=${name.toLowerCase()}`] as const,
  ),
]);

export function Palette() {
  const [open, setOpen] = useState(false);
  useEffect(() => {
    const pressed = (event: KeyboardEvent) => {
      if (event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      setOpen(!document.querySelector("dialog[open]"));
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, []);
  return (
    <>
      <button className="jump" onClick={() => setOpen(true)}>
        Jump to… <kbd>Ctrl K</kbd>
      </button>
      {open && <Choices onClose={() => setOpen(false)} />}
    </>
  );
}

/** The very name first, then those that begin so, then those that hold it. */
function useFound(text: string) {
  const topics = useView("/api/topics", undefined, SELDOM).data;
  const groups = useView("/api/groups", undefined, SELDOM).data;
  const subjects = useGet<string[]>("/registry/subjects").data;
  const [hasSql, isOperator] = [useHasSql(), useMay()("describe") !== false];
  return useMemo(() => {
    const isOffered = (name: string) => (name === "SQL" ? hasSql : isOperator || !FOR_OPERATORS.includes(name));
    const sources: [string, Iterable<string> | undefined, (name: string) => string][] = [
      ["page", [...PAGES.keys()].filter(isOffered), (name) => PAGES.get(name) ?? "/"],
      ["topic", topics?.topics, topicAddress],
      ["group", groups?.map((row) => row.group), groupAddress],
      ["subject", subjects, subjectAddress],
      ["topic", topics?.internal, topicAddress],
    ];
    const wanted = text.trim().toLowerCase();
    const ranks: { kind: string; name: string; href: string }[][] = [[], [], []];
    for (const [kind, names, address] of sources) {
      for (const name of names ?? []) {
        const at = name.toLowerCase().indexOf(wanted);
        const rank = ranks[at > 0 ? 2 : name.length === wanted.length ? 0 : 1];
        if (at >= 0 && rank && rank.length < MOST) rank.push({ kind, name, href: address(name) });
      }
    }
    return ranks.flat().slice(0, MOST);
  }, [text, topics, groups, subjects, hasSql, isOperator]);
}

function Choices({ onClose }: { onClose: () => void }) {
  const [, navigate] = useLocation();
  const [text, setText] = useState("");
  const [at, setAt] = useState(0);
  const found = useFound(text);
  const go = (href?: string) => {
    if (!href) return;
    onClose();
    navigate(href);
  };
  const move = (event: Pressed) => {
    const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!by || !found.length) return;
    event.preventDefault();
    setAt((at + by + found.length) % found.length);
  };
  return (
    <Dialog title="Jump to" onClose={onClose} onSubmit={() => go(found[at]?.href)}>
      <input
        role="combobox"
        aria-label="Topic, group, subject or page"
        placeholder="Topic, group, subject or page"
        aria-expanded={found.length > 0}
        aria-controls="choices"
        aria-activedescendant={found[at] && `choice${at}`}
        value={text}
        onKeyDown={move}
        onChange={(event) => {
          setText(event.target.value);
          setAt(0);
        }}
      />
      <ul id="choices" className="choices" role="listbox" aria-label="Results" hidden={!found.length}>
        {found.map(({ kind, name, href }, n) => (
          <li
            key={href}
            id={`choice${n}`}
            role="option"
            aria-selected={n === at}
            onClick={() => go(href)}
            onMouseMove={() => setAt(n)}
          >
            {name}
            <small>{kind}</small>
          </li>
        ))}
      </ul>
      {!found.length && (
        <p className="muted" role="status">
          No results.
        </p>
      )}
    </Dialog>
  );
}
