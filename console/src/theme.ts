// Light or dark: the system's choice, unless this browser was told otherwise.
import { useSyncExternalStore } from "react";

const system = matchMedia("(prefers-color-scheme: dark)");
const root = document.documentElement;
const bySystem = () => (system.matches ? "dark" : "light");
const current = () => root.dataset.theme || bySystem();

try {
  root.dataset.theme = localStorage.getItem("theme") ?? "";
} catch {
  // A browser that keeps nothing follows the system.
}

/** Switches to the other one. Switching back to the system's follows the system again. */
export function switchTheme() {
  const next = current() === "dark" ? "light" : "dark";
  root.dataset.theme = next === bySystem() ? "" : next;
  dispatchEvent(new Event("theme"));
  localStorage.setItem("theme", root.dataset.theme);
}

function subscribe(changed: () => void) {
  system.addEventListener("change", changed);
  addEventListener("theme", changed);
  return () => {
    system.removeEventListener("change", changed);
    removeEventListener("theme", changed);
  };
}

export const useTheme = () => useSyncExternalStore(subscribe, current);
