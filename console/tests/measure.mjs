// What the speed campaigns share. SHORT shortens every measurement to about so many seconds.
import { readFileSync, readdirSync } from "node:fs";

export const seconds = (usual) => Math.min(usual, Number(process.env.SHORT ?? usual));
export const median = (figures) => figures.toSorted((a, b) => a - b)[figures.length >> 1];
export const shown = (figure) => figure.toLocaleString("en", { maximumFractionDigits: figure < 100 ? 1 : 0 });

/** The tab makes it a row of the ledger. */
export function report(text, goal, isMet = true) {
  console.log(`\t${text}${goal ? `; goal: ${goal}` : ""}${isMet ? "" : "; MISSED"}`);
  if (!isMet) process.exitCode = 1;
}

export async function timed(work) {
  const began = performance.now();
  await work();
  return performance.now() - began;
}

/** Whole processes: what their threads have run in milliseconds, and their memory in MiB. */
export function costOf({ nodes: [{ process }] }) {
  const read = (name) => readFileSync(`/proc/${process.pid}/${name}`, "utf8");
  const threads = readdirSync(`/proc/${process.pid}/task`);
  const ran = threads.reduce((sum, thread) => sum + parseInt(read(`task/${thread}/schedstat`)), 0) / 1e6;
  const memory = (name) => Number(read("status").match(`${name}:\\s+(\\d+)`)[1]) / 1024;
  return { ran, own: memory("RssAnon"), resident: memory("VmRSS") };
}
