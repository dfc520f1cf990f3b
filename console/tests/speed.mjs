// A campaign for a quiet machine: what the console costs and how fast it is, beside the goals. A miss ends it with 1.
// Arguments name the parts to run. SHORT shortens every measurement to about so long, to see that it works.
import { execFileSync } from "node:child_process";
import { get } from "node:http";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { launch, newPage } from "./browser.mjs";
import { costOf, median, report, seconds, shown, timed } from "./measure.mjs";
import { Cluster, PATIENCE } from "./nodes.mjs";
import { avro, scale } from "./scale.mjs";

const RATE = 10_000;
const ROUNDS = 5;
/** A browser draws 60 at most. */
const FRAMES = 58;

/** Scrolls at each frame, by the wheel at 6,000 pixels a second or by the bar from top to bottom. Runs in the page. */
async function scroll(table, { by, ms }) {
  const frame = () => new Promise(requestAnimationFrame);
  const began = await frame();
  let [last, frames, longest, awaited] = [began, 0, 0, 0];
  while (last - began < ms) {
    if (by === "bar") table.scrollTop = ((last - began) / ms) * table.scrollHeight;
    else if (table.dispatchEvent(new WheelEvent("wheel", { deltaY: 100, cancelable: true }))) table.scrollTop += 100;
    const now = await frame();
    [last, frames, longest] = [now, frames + 1, Math.max(longest, now - last)];
    if (table.querySelector(".awaited")) awaited++;
  }
  const reached = Number([...table.querySelectorAll("[aria-rowindex]")].at(-1).ariaRowIndex);
  return { rate: (frames * 1000) / (last - began), longest, awaited: (100 * awaited) / frames, reached };
}

async function scrolled(what, table) {
  for (const by of ["wheel", "bar"]) {
    const { rate, longest, awaited, reached } = await table.evaluate(scroll, { by, ms: seconds(4) * 1000 });
    const waits = awaited ? `, ${shown(awaited)} % with rows still on their way` : "";
    const frames = `${shown(rate)} frames a second, the longest ${shown(longest)} ms${waits}`;
    report(
      `${what}, by the ${by} to row ${shown(reached)}: ${frames}`,
      `${FRAMES} of 60`,
      rate >= FRAMES && reached > 40,
    );
  }
}

/** The heap may get huge pages of 2 MiB, which hide what is used of them: a second pair of nodes goes without. */
async function idle() {
  const clusters = [];
  for (const variables of [{}, { MIMALLOC_ALLOW_THP: "0" }]) {
    for (const flags of [[], ["--no-console"]]) clusters.push(await new Cluster(variables).start({ count: 1, flags }));
  }
  await sleep(seconds(3) * 1000);
  const before = clusters.map(costOf);
  await sleep(seconds(20) * 1000);
  const costs = clusters.map(costOf).map((it, n) => ({ ...it, ran: (it.ran - before[n].ran) / seconds(20) }));
  const both = (name, n) => `${costs[n][name].toFixed(2)} with the console, ${costs[n + 1][name].toFixed(2)} without`;
  report(`idle, MiB of its own: ${both("own", 0)}; resident: ${both("resident", 0)}`);
  report(`idle, MiB of its own in small pages: ${both("own", 2)}`, "1 more at most", costs[2].own <= costs[3].own + 1);
  report(`idle, ms of CPU a second: ${both("ran", 0)}`, "0.5 more at most", costs[0].ran <= costs[1].ran + 0.5);
  await Promise.all(clusters.map((it) => it.stop()));
}

async function firstPage(cluster, browser) {
  const [times, sizes] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    const page = await newPage(browser, cluster);
    await page.goto(cluster.origin, { waitUntil: "commit" });
    const drawn = await page.waitForFunction(() => document.querySelector(".facts") && performance.now());
    times.push(await drawn.jsonValue());
    await page.locator(".chart").first().waitFor();
    sizes.push(
      await page.evaluate(() => performance.getEntries().reduce((sum, it) => sum + (it.transferSize ?? 0), 0)),
    );
    await page.close();
  }
  const [slowest, size] = [Math.max(...times), Math.max(...sizes) / 1000];
  report(
    `first page, nothing cached: ${shown(median(times))} ms, at most ${shown(slowest)}`,
    "under 1,000",
    slowest < 1000,
  );
  report(`first page: ${shown(size)} KB on the wire`, "under 300", size < 300);
}

async function million(cluster, browser) {
  await cluster.run("topic create million -p 6");
  await cluster.run("perf produce million -n 1000000 -k 1000");
  const page = await newPage(browser, cluster);
  await page.goto("topics/million");
  await page.getByText("1,000,000 messages").waitFor();
  await page.locator(".grid .pick").first().waitFor();
  await scrolled("1,000,000 messages", page.getByRole("grid"));
  await page.close();
  await cluster.run("topic delete million");
}

/** Each begins to read a tail, and gives what tells how many it has received, and what ends it. */
const READERS = {
  nobody: async () => ({ end() {} }),
  async "a socket"(cluster) {
    const response = await new Promise((resolve) => get(`${cluster.origin}/api/messages/live/tail`, resolve));
    let last = "";
    const lines = createInterface(response).on("error", () => {});
    await new Promise((resolve) => lines.on("line", (line) => line.startsWith("data:") && resolve((last = line))));
    return { received: async () => JSON.parse(last.slice(5)).matched, end: () => response.destroy() };
  },
  async "a browser"(cluster, browser) {
    const page = await newPage(browser, cluster);
    await Promise.all([page.waitForResponse(/\/tail/), page.goto("topics/live?live=1")]);
    const received = async () => parseInt((await page.getByText(/\d received/).innerText()).replaceAll(",", ""));
    return { received, end: () => page.close() };
  },
};

/** Produces at the rate while a tail is read: the producer's p99, and how many the reader has two seconds later. */
async function tailed(cluster, browser, reader, length) {
  const { received, end } = await READERS[reader](cluster, browser);
  await sleep(500);
  const sent = RATE * length;
  const result = JSON.parse(await cluster.run(`perf produce live -n ${sent} -r ${RATE} -k 1000 -o json`));
  for (let tries = 0; received && tries < 20 && (await received()) < sent; tries++) await sleep(100);
  const got = await received?.();
  await end();
  return { p99: result.latency_ms.p99, rate: result.records_per_second, sent, got };
}

async function tail(cluster, browser) {
  await cluster.run("topic create live -p 6");
  const { rate, sent, got } = await tailed(cluster, browser, "a browser", seconds(20));
  const text = `live tail: ${shown(got)} of ${shown(sent)} received, produced at ${shown(rate)} a second`;
  report(text, `all, at ${shown(RATE)}`, got === sent && rate >= 0.98 * RATE);
  const readers = Object.keys(READERS);
  const p99s = Object.fromEntries(readers.map((reader) => [reader, []]));
  for (let round = 0; round < ROUNDS; round++) {
    for (const turn of readers.keys()) {
      const reader = readers[(round + turn) % readers.length];
      const { p99, sent, got = sent } = await tailed(cluster, browser, reader, seconds(5));
      if (got !== sent) report(`${reader} received ${shown(got)} of ${shown(sent)}`, "all", false);
      p99s[reader].push(p99);
    }
  }
  for (const [reader, all] of Object.entries(p99s)) {
    const text = `produce p99 while ${reader} reads a tail: ${shown(median(all))} ms (of ${all.map(shown).join(", ")})`;
    const more = 100 * (median(all) / median(p99s.nobody) - 1);
    if (reader === "nobody") report(text);
    else report(`${text}, ${shown(more)} % more`, "10 % at most", more <= 10);
  }
}

async function topicsPage(what, page) {
  const table = page.getByRole("group", { name: "Topics" });
  const opened = await timed(async () => {
    await page.goto("topics");
    await table.getByRole("cell", { name: "0 B" }).first().waitFor({ timeout: PATIENCE });
  });
  await scrolled(what, table);
  const searched = await timed(async () => {
    await page.getByLabel("Search topics").fill("topic-00001");
    await page.getByText(/^10 of/).waitFor();
  });
  report(
    `${what}: with figures after ${shown(opened)} ms, searched in ${shown(searched)} ms`,
    "each under 1,000",
    Math.max(opened, searched) < 1000,
  );
  await page.close();
}

async function topics(cluster, browser) {
  const name = (n) => `topic-${String(n).padStart(6, "0")}`;
  const page = await newPage(browser, cluster);
  const names = Array.from({ length: 100_000 }, (_, n) => name(n));
  const body = JSON.stringify({ topics: names, internal: [] });
  await page.route("**/api/topics", (route) => route.fulfill({ body, contentType: "application/json" }));
  await page.route("**/api/topics/figures", (route) =>
    route.fulfill({
      json: route
        .request()
        .postDataJSON()
        .names.map((topic) => ({ topic, partitions: 1, bytes: 0 })),
    }),
  );
  await page.route("**/api/topics/uses", (route) => route.fulfill({ json: [] }));
  await topicsPage("100,000 topics that are made up", page);

  // Each takes a descriptor or two of the node.
  const most = Math.min(names.length, Number(execFileSync("sh", ["-c", "ulimit -Hn"])) / 2 - 1000);
  const end = Date.now() + seconds(60) * 1000;
  const { cluster: id } = JSON.parse(await cluster.run("cluster info -o json"));
  let made = 0;
  const make = async () => {
    while (made < most && Date.now() < end)
      await cluster.post(`/v3/clusters/${id}/topics`, { topic_name: names[made++] });
  };
  await Promise.all(Array.from({ length: 32 }, make));
  await topicsPage(`${shown(made)} real topics`, await newPage(browser, cluster));
}

try {
  execFileSync("prlimit", ["--pid", String(process.pid), "--nofile=262144"], { stdio: "ignore" });
} catch {
  // Only root may; there will be fewer topics.
}
const [cluster, browser] = await Promise.all([new Cluster().start({ count: 1 }), launch()]);
const chosen = process.argv.slice(2);
try {
  for (const [name, part] of Object.entries({ idle, first: firstPage, million, tail, avro, scale, topics })) {
    if (!chosen.length || chosen.includes(name)) await part(cluster, browser);
  }
} finally {
  await Promise.all([browser.close(), cluster.stop()]);
}
