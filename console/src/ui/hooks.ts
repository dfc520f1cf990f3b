// State that lives in the address, and keys that act anywhere on a page.
import { useEffect, useEffectEvent, useState } from "react";
import { useSearchParams } from "wouter";
import { navigate } from "wouter/use-browser-location";

/** A parameter of the address. Setting it leaves the others alone and adds nothing to the history. */
export function useParameter(name: string, otherwise = ""): [string, (value: string) => void] {
  const [parameters] = useSearchParams();
  const set = (value: string) => {
    const next = new URL(location.href);
    if (value === otherwise) next.searchParams.delete(name);
    else next.searchParams.set(name, value);
    navigate(next.pathname + next.search, { replace: true });
  };
  return [parameters.get(name) ?? otherwise, set];
}

/** Acts on a single key, unless it is typed into a field or a dialog is open. */
export function useKey(key: string, act: () => void) {
  const pressed = useEffectEvent((event: KeyboardEvent) => {
    if (event.key !== key || event.ctrlKey || event.metaKey || event.altKey || !isFree(event)) return;
    event.preventDefault();
    act();
  });
  useEffect(() => {
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, []);
}

/** Whether nothing else wants this key. */
export function isFree(event: KeyboardEvent): boolean {
  const typed = event.target instanceof Element && event.target.matches("input:not([type=checkbox]), textarea, select");
  return !typed && !event.defaultPrevented && !document.querySelector("dialog[open]");
}

/** `value`, once it has stood still for `ms`. */
export function useSettled<T>(value: T, ms: number): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), ms);
    return () => clearTimeout(timer);
  }, [value, ms]);
  return settled;
}
