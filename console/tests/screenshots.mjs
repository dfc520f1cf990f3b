// Writes the pictures of docs/services/console.md: a small shop on three nodes, after some minutes of work for the charts.
import { mkdirSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { launch, newPage } from "./browser.mjs";
import { Cluster } from "./nodes.mjs";

const FOLDER = fileURLToPath(new URL("../../docs/services/console/", import.meta.url));
const SECONDS = Number(process.env.SHORT ?? 180);
const TOPICS = {
  orders: 6,
  "orders.dead-letters": 1,
  payments: 3,
  shipments: 3,
  customers: 3,
  "page-views": 6,
  "stock-levels": 3,
  invoices: 2,
};

const one = (...all) => all[Math.floor(Math.random() * all.length)];
const upTo = (most) => 1 + Math.floor(Math.random() * most);
let orders = 48_000;

function order() {
  const customer = { id: `c-${1000 + upTo(8999)}`, country: one("DE", "FR", "IT", "NL", "ES") };
  const value = {
    id: ++orders,
    status: one("placed", "paid", "paid", "shipped"),
    total: upTo(30_000) / 100,
    customer,
    card: { brand: one("visa", "mastercard"), number: "4111111111111111" },
  };
  const headers = [{ key: "source", value: one("web", "app") }];
  return `${JSON.stringify({ key: customer.id, value: JSON.stringify(value), headers })}\n`;
}

async function work(cluster) {
  for (const [topic, partitions] of Object.entries(TOPICS)) {
    await cluster.run(`topic create ${topic} -p ${partitions}`);
    if (topic !== "orders")
      await cluster.run(`perf produce ${topic} -k 500 -s 240 -n ${upTo(partitions * 400)} -X client.id=import`);
  }
  await cluster.run("topic alter invoices -c min.insync.replicas=3");
  const writer = cluster.spawn("produce orders -i json -X client.id=checkout");
  cluster.spawn("perf produce page-views -r 240 -s 400 -k 500 -X client.id=storefront");
  cluster.spawn("perf produce payments -r 25 -s 240 -k 500 -X client.id=checkout");
  cluster.spawn("consume page-views payments -g analytics -X group.protocol=consumer");
  let tick = 0;
  const some = () => Array.from({ length: 40 + 25 * Math.sin(tick++ / 12) + upTo(10) }, order).join("");
  setInterval(() => writer.stdin.write(some()), 1000).unref();
}

const settings = {
  "console.masks": "orders:value.card.number",
  "offsets.topic.num.partitions": 6,
};
// Letters without coloured edges make smaller files.
const [cluster, browser] = await Promise.all([
  new Cluster().start({ count: 3, settings }),
  launch("--disable-lcd-text"),
]);
try {
  await work(cluster);
  // A group that falls behind and catches up. Its lag is noted once somebody has looked at it.
  for (const end = Date.now() + SECONDS * 1000; Date.now() < end; await sleep(20_000)) {
    await cluster.run(`consume orders -g billing -f -t 2 -n ${300 + upTo(900)}`);
    await fetch(`${cluster.origin}/api/group/history?name=billing`);
  }
  const page = await newPage(browser, cluster);
  const devtools = await page.context().newCDPSession(page);
  const press = (name) => page.getByRole("button", { name, exact: true }).click();
  mkdirSync(FOLDER, { recursive: true });
  for (const [name, address, steps] of [
    ["topics", "topics", () => page.getByText(/\d\/s/).first().waitFor()],
    [
      "messages",
      `topics/orders?language=cel&filter=${encodeURIComponent("value.total > 250 && value.customer.country == 'IT'")}`,
      () => page.locator('[aria-rowindex="4"] .key').click(),
    ],
    ["group", "groups/billing", () => page.locator("canvas").waitFor()],
    ["plan", "groups/billing", () => press("Reset offsets").then(() => press("Apply…"))],
    ["flow", "flow", () => page.getByText("storefront").waitFor()],
    ["broker", "cluster/2", () => page.locator("canvas").first().waitFor()],
    [
      "overview",
      "",
      () =>
        cluster
          .stopNode(cluster.nodes[2], "SIGKILL")
          .then(() => Promise.all(["Broker 3 fenced", "offline (id 3)"].map((text) => page.getByText(text).waitFor()))),
    ],
    ["cluster", "cluster?tab=replicas", () => page.getByText("Rack zone-a").waitFor()],
  ]) {
    await page.goto(address);
    await steps();
    await page.locator("[aria-busy=true]").waitFor({ state: "detached" });
    await page.mouse.move(0, 0);
    for (const colorScheme of ["light", "dark"]) {
      await page.emulateMedia({ colorScheme });
      await sleep(1000);
      const { data } = await devtools.send("Page.captureScreenshot", { format: "webp", quality: 90 });
      writeFileSync(`${FOLDER}${name}-${colorScheme}.webp`, data, "base64");
    }
  }
} finally {
  await Promise.all([browser.close(), cluster.stop()]);
}
