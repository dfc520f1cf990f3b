// Parts of the speed campaign: every page and `apply` on a cluster of 10,000 topics and 1,000 groups, and Avro in `consume`.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { newPage } from "./browser.mjs";
import { costOf, median, report, seconds, shown, timed } from "./measure.mjs";
import { Cluster } from "./nodes.mjs";
import { joinGroups } from "./wire.mjs";

const [TOPICS, GROUPS, PLANNED, RECORDS] = [10_000, 1000, 5000, 1_000_000];
const ROUNDS = 3;
const numbered = (prefix, count) => Array.from({ length: count }, (_, n) => `${prefix}-${String(n).padStart(5, "0")}`);

/** Each address, with what the page shows last. */
const PAGES = [
  ["", /Topics10,000.*Timeline/],
  ["topics", /topic-00001.*1 group/],
  ["topics/topic-00001", /3 messages.*third/],
  ["topics/topic-00001?tab=consumers", /group-00001/],
  ["groups", /group-00001classicstable13[\d.]+ (s|min)/],
  ["groups/group-00001", /Time lag[\d.]+ (s|min)/],
  ["flow", /read by 1 group/],
  ["transactions", /No hanging transactions/],
  ["schemas", /No s/],
  ["security", /No .*users/],
  ["cluster", /active controller/],
  ["cluster?tab=replicas", /Point at a replica/],
  ["cluster/1?tab=partitions", /topic-00001/],
];

async function medianOf(measure) {
  const all = [];
  for (let round = 0; round < ROUNDS; round++) all.push(await measure());
  return median(all);
}

async function plans(cluster) {
  const file = (count, retention) =>
    `topics:\n${numbered("topic", count)
      .map(
        (name) =>
          `  - {name: ${name}, partitions: 1, replication_factor: ${cluster.nodes.length}, config: {retention.ms: ${retention}}}\n`,
      )
      .join("")}`;
  const plan = async (what, retention, expected) => {
    const ms = await medianOf(() =>
      timed(async () => assert.match(await cluster.run("apply - --dry-run", file(PLANNED, retention)), expected)),
    );
    report(`apply plans ${shown(PLANNED)} ${what} topics in ${shown(ms)} ms`, "under 3,000", ms < 3000);
  };
  await plan("new", "7d", /^5000 to create/m);
  await cluster.run("apply -", file(TOPICS, "7d"));
  await plan("unchanged", "7d", /^no changes/m);
  await plan("changed", "8d", /5000 to update/);
}

/** The share of a core that the node with the console takes, in percent. */
async function load(cluster) {
  const before = costOf(cluster).ran;
  await sleep(seconds(30) * 1000);
  return (costOf(cluster).ran - before) / seconds(30) / 10;
}

async function open(browser, cluster, [address, pattern]) {
  const page = await newPage(browser, cluster);
  await page.goto(address, { waitUntil: "commit" });
  const drawn = await page.waitForFunction(
    (pattern) => pattern.test(document.querySelector("main")?.textContent) && performance.now(),
    pattern,
  );
  return { page, ms: await drawn.jsonValue() };
}

export async function scale(_, browser) {
  const cluster = await new Cluster().start({
    settings: { "balancer.enable": false, "group.initial.rebalance.delay.ms": 0 },
  });
  await plans(cluster);
  const [topics, groups] = [numbered("topic", GROUPS), numbered("group", GROUPS)];
  for (const [n, topic] of topics.entries()) {
    await cluster.run(`produce ${topic}`, "first\nsecond\nthird\n");
    await cluster.run(`group reset-offsets ${groups[n]} --topic ${topic} --to-earliest --execute`);
  }
  await joinGroups(cluster, groups, topics);
  // Until the new logs have had their first checkpoint.
  await sleep(seconds(70) * 1000);
  const idle = await load(cluster);
  report(
    `${shown(TOPICS)} topics, ${shown(GROUPS)} groups with members, ${cluster.nodes.length} nodes: idle at ${idle.toFixed(2)} % of a core`,
  );
  for (const entry of PAGES) {
    let last;
    const ms = await medianOf(async () => {
      await last?.page.close();
      last = await open(browser, cluster, entry);
      return last.ms;
    });
    await sleep(1000);
    const cost = (await load(cluster)) - idle;
    await last.page.close();
    report(
      `/${entry[0]}: ${shown(ms)} ms with nothing cached, then ${cost.toFixed(2)} % of a core above idle`,
      "under 1,000 and 2 %",
      ms < 1000 && cost < 2,
    );
  }
  await cluster.stop();
}

const ORDER = {
  id: ["long", 9_007_199_254_740],
  placed: [{ type: "long", logicalType: "timestamp-millis" }, "2026-12-17T14:30:00.123Z"],
  total: [{ type: "bytes", logicalType: "decimal", precision: 9, scale: 2 }, "129.90"],
  status: [{ type: "enum", name: "Status", symbols: ["NEW", "PAID"] }, "PAID"],
  weight: ["double", 1.25],
  gift: ["boolean", false],
  customer: ["string", "c-1048576"],
  email: [["null", "string"], "ann.lee@example.org"],
  items: [{ type: "array", items: "string" }, ["sku-100234", "sku-884120", "sku-550019"]],
  note: ["string", "n".repeat(101)],
};

export async function avro(cluster) {
  const fields = Object.entries(ORDER).map(([name, [type]]) => ({ name, type }));
  await cluster.run("schema register avro-value -", JSON.stringify({ type: "record", name: "Order", fields }));
  const line = `${JSON.stringify(Object.fromEntries(Object.entries(ORDER).map(([name, [, value]]) => [name, value])))}\n`;
  writeFileSync(`${cluster.folder}/orders`, line.repeat(RECORDS));
  await cluster.run(`produce avro ${cluster.folder}/orders --encode`);
  assert.equal(await cluster.run("consume avro -e -n 1"), line);
  const counted = (flags, unit) =>
    Number(execFileSync("sh", ["-c", `"$GRACCHUS" consume avro -e -b ${cluster.bootstrap} ${flags} | wc ${unit}`]));
  assert.equal(counted("-n 1 --format %v", "-c"), 200);
  const rate = async (flags, unit, expected) =>
    (1000 * RECORDS) / (await medianOf(() => timed(() => assert.equal(counted(flags, unit), expected))));
  const raw = await rate("--format %v", "-c", 200 * RECORDS);
  for (const flags of ["-o table", "-o json"]) {
    const decoded = await rate(flags, "-l", RECORDS);
    report(
      `consume ${flags} decodes ${shown(decoded)} Avro records of 200 bytes a second, ${(decoded / raw).toFixed(2)} of the raw rate`,
      "200,000",
      decoded >= 200_000,
    );
  }
  await cluster.run("topic delete avro");
}
