// The keys that work on every page, and the list of them.
import { useEffect, useState } from "react";
import { useLocation } from "wouter";
import { PLACES } from "./places";
import { Dialog, isFree, useKey } from "./ui";

const KEYS = [
  ["Ctrl K", "Jump to a topic, a group or a page"],
  ["/", "Search in this page"],
  ["n", "Create what this page lists"],
  ["↓ ↑ j k", "The next or the previous row of a table"],
  ["Esc", "Close a dialog"],
  ...PLACES.map(({ key, name }) => [`g ${key}`, `Go to ${name}`]),
  ["?", "This list"],
];

export function Keys() {
  const [open, setOpen] = useState(false);
  const [, navigate] = useLocation();
  useKey("?", () => setOpen(true));
  useEffect(() => {
    let until = 0;
    const pressed = (event: KeyboardEvent) => {
      if (!isFree(event) || event.ctrlKey || event.metaKey || event.altKey) return;
      const place = event.timeStamp < until && PLACES.find(({ key }) => key === event.key);
      until = !place && event.key === "g" ? event.timeStamp + 1500 : 0;
      if (!place) return;
      event.preventDefault();
      navigate(place.href);
    };
    addEventListener("keydown", pressed, true);
    return () => removeEventListener("keydown", pressed, true);
  }, [navigate]);
  return (
    <>
      <button className="quiet keys" onClick={() => setOpen(true)}>
        Keyboard
      </button>
      {open && (
        <Dialog title="Keyboard" onClose={() => setOpen(false)}>
          <ul className="choices">
            {KEYS.map(([key, what]) => (
              <li key={key}>
                {what}
                <kbd>{key}</kbd>
              </li>
            ))}
          </ul>
        </Dialog>
      )}
    </>
  );
}
