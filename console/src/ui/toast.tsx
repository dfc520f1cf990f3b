// Short notes that something was done. They are read aloud and go by themselves.
import { useSyncExternalStore } from "react";

let shown: { id: number; text: string; tone: "good" | "bad" }[] = [];
let last = 0;
let changed = () => {};

export function toast(text: string, tone: "good" | "bad" = "good") {
  const id = ++last;
  shown = [...shown.slice(-3), { id, text, tone }];
  changed();
  setTimeout(
    () => {
      shown = shown.filter((note) => note.id !== id);
      changed();
    },
    tone === "bad" ? 10_000 : 4000,
  );
}

function subscribe(listener: () => void) {
  changed = listener;
  return () => {};
}

export function Toasts() {
  const notes = useSyncExternalStore(subscribe, () => shown);
  return (
    <div className="toasts" role="status">
      {notes.map((note) => (
        <div key={note.id} className={`toast ${note.tone}`}>
          {note.text}
        </div>
      ))}
    </div>
  );
}
