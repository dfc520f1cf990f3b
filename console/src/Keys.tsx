// The keys that work on every page, and the list of them.
import { useEffect, useState } from "react";
import { useLocation } from "wouter";
import { usePlaces } from "./permissions";
import { PLACES } from "./places";
import { Dialog, isFree, useKey } from "./ui";

const keys = (places: typeof PLACES) => [
  ["Ctrl K", "Jump to a topic, a group or a page"],
  ["/", "Search this page"],
  ["n", "Create an item on this page"],
  ["↓ ↑ j k", "Next or previous table row"],
  ["Esc", "Close a dialog"],
  ...places.map(({ key, name }) => [`g ${key}`, `Go to ${name}`]),
  ["?", "Show keyboard shortcuts"],
];

export function Keys() {
  const [open, setOpen] = useState(false);
  const places = usePlaces();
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
        Shortcuts
      </button>
      {open && (
        <Dialog title="Keyboard shortcuts" onClose={() => setOpen(false)}>
          <ul className="choices">
            {keys(places).map(([key, what]) => (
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
