// Three nodes in three racks: healthy, with one killed, and without a majority. The tests run in this order.
import assert from "node:assert/strict";
import { cluster, drive, fact, follow, look, onCluster, press, row, tab } from "./drive.mjs";
import { eventually } from "./nodes.mjs";

const LONG = "shop.warehouse.europe-west.inventory-reservations.by-customer-and-article.v2";
const CLIENT = "<b>checkout</b>";
const timeline = (page) => page.getByRole("list", { name: "Timeline" });

async function prepare(secured) {
  if (secured) {
    for (const user of ["alice", "watcher"]) await cluster.run(`user add ${user} --password-file -`, "secret\n");
    await cluster.run("acl add watcher --cluster --operation describe");
  }
  for (const topic of ["orders -p 3", `${LONG} -p 3`, "ledger -p 1 -c min.insync.replicas=3", "clicks -p 3 -r 1"])
    await cluster.run(`topic create ${topic}`);
  // One batch of records that are 100 to 1 minutes old.
  const old = Array.from({ length: 100 }, (_, n) => ({ value: "x", timestamp: Date.now() - (100 - n) * 60_000 }));
  await cluster.produce("ledger", old);
  await cluster.produce(
    "clicks",
    [0, 1, 2].map((partition) => ({ partition, value: "click" })),
  );
  await cluster.run("consume ledger -g audit -f -n 10");
  cluster.spawn(`perf produce orders -r 30 -k 1000 -X client.id=${CLIENT}`);
  await cluster.run("consume orders -g billing -f -n 1");
  cluster.spawn("consume orders clicks -g shipping -f");
}

async function healthy(page) {
  await page.getByText("Healthy", { exact: true }).waitFor();
  // Each broker leads a third of the 30 records a second.
  await page.getByText(/^produced (2[6-9]|3[0-4])[\d.]*\/s/).waitFor();
  await page.getByText("The last hour of 3 brokers.").waitFor();
  await look(page, "healthy-overview");
  await page.goto("cluster?tab=replicas&q=orders");
  const rack = page.locator(".rack", { hasText: "Rack zone-b" });
  await rack.getByRole("img", { name: "Broker 2: 1 leader, 2 follower, 0 out of sync, 0 offline" }).waitFor();
  await page.getByLabel("Search topics").fill("");
  await rack.getByTitle("ledger-0").hover();
  await eventually(async () => assert.equal(await page.locator(".replica.marked").count(), 3));
  await look(page, "healthy-replicas");
  await follow(page, "Broker 2");
  await page.getByText(/^produced ([5-9]|1[0-5])(\.\d+)?\/s/).waitFor();
  await broker(page, "healthy");
}

async function broker(page, state) {
  await fact(page, "Rack", "zone-b");
  for (const [name, shown] of [
    ["Traffic", page.getByText(/^produced \d/)],
    ["Partitions", row(page, /^orders\dleaderBroker 2.*KiB/)],
    ["Disks", row(page, /data-2online/)],
    ["Clients", row(page, CLIENT).filter({ hasText: /User:ANONYMOUS127.0.0.1.*KiBorders$/ })],
  ]) {
    await tab(page, name);
    await shown.first().waitFor();
    await look(page, `${state}-broker-${name.toLowerCase()}`);
  }
}

async function flow(page, state) {
  await page.goto("flow");
  await page.getByRole("listitem").filter({ hasText: CLIENT }).getByText("writes orders").waitFor();
  await page.getByRole("listitem").filter({ hasText: "shipping" }).getByText("reads clicks, orders").waitFor();
  await page.getByRole("listitem").filter({ hasText: "audit" }).getByText("reads ledger").waitFor();
  await look(page, `${state}-flow`);
}

async function lag(page) {
  await flow(page, "healthy");
  await page.goto("topics/ledger?tab=data-flow");
  await page.getByText("read by 1 group").waitFor();
  assert.equal(await page.locator(".flow path").count(), 2);
  await page.goto("groups");
  await row(page, /^audit.*901\.[56] hunchanged/).waitFor();
  await row(page, /^billing.*growing [23]\d/).waitFor();
  await row(page, /^shipping.*keeping up/).waitFor();
  await look(page, "healthy-groups");
  // A member that has read half of the backlog, and commits no more.
  await cluster.run("consume ledger -g audit -n 45");
  cluster.spawn("consume ledger -g audit -X enable.auto.commit=false");
  await follow(page, "audit");
  await fact(page, "Time lag", "4[5-9] min");
  await fact(page, "Trend", "shrinking .*/s");
  await fact(page, "Caught up", "in about [\\d.]+ (s|min)");
  await look(page, "healthy-group");
}

async function outage(page) {
  await cluster.run("topic create moved -p 1 -r 1");
  await cluster.run("partition move moved --replication-factor 3");
  await cluster.stopNode(cluster.nodes[2], "SIGKILL");
  const incident = page.getByRole("region", { name: "1 of 3 brokers offline (id 3)" });
  await incident.waitFor();
  const effects = await incident.getByRole("listitem").allTextContents();
  assert.deepEqual(effects.slice(0, 2), [
    "1 partition offline: reads and writes failclicks",
    "1 more partition under min ISR: acks=all writes failledger",
  ]);
  assert.match(effects[2], /under-replicatedmovedorders.*__consumer_offsets$/);
  await page.locator(".facts .bad", { hasText: "2 of 3 online" }).waitFor();
  for (const text of [
    "Broker 3 fenced without",
    "Leader election in",
    "1 partition went offline",
    "Reassignment of 1 partition completed",
  ])
    await timeline(page).getByText(text).first().waitFor();
  await page.getByText("The last hour of 2 brokers, without id 3.").waitFor();
  await look(page, "outage-overview");
  await follow(incident, "Broker 3");
  await page.getByRole("alert").getByText("1 cannot be read or written").waitFor();
  await look(page, "outage-broker");
  await page.goto("cluster/2");
  await broker(page, "outage");
  await page.goto("cluster?tab=replicas");
  await page.getByRole("img", { name: /^Broker 3: 0 leader, 0 follower/ }).waitFor();
  await look(page, "outage-replicas");
  await page.goto("topics");
  await row(page, "clicks").locator(".bad", { hasText: "1 offline" }).waitFor();
  await row(page, "ledger").locator(".bad", { hasText: "1 under min ISR" }).waitFor();
  await row(page, LONG).getByText("3 under-replicated").waitFor();
  await row(page, "orders").getByText("2 groups").waitFor();
  await row(page, "orders").getByText(/\d\/s/).waitFor();
  const clipped = (cells) => cells.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.textContent);
  assert.deepEqual(await page.locator(".table, td, th").evaluateAll(clipped), []);
  await look(page, "outage-topics");
  await page.goto("topics/clicks");
  await page.getByRole("alert").getByText("1 of 3 partitions offline").waitFor();
  await page.getByText("2 messages").waitFor();
  await look(page, "outage-topic");
  await page.goto("topics/ledger?tab=partitions");
  await row(page, "3 · offline").waitFor();
  await page.getByText("1 partition under min ISR").waitFor();
  assert.deepEqual(await page.locator(".table, td, .badges").evaluateAll(clipped), []);
  await look(page, "outage-partitions");
  await page.goto("groups");
  await row(page, /^shipping.*≥ \d+.*partitions offline/).waitFor();
  await row(page, /^audit.*\d min/).waitFor();
  await look(page, "outage-groups");
  await page.goto("cluster?tab=quorum");
  await row(page, /^3voternot fetching/).waitFor();
  await flow(page, "outage");
  await page.goto("groups/billing");
  await fact(page, "Time lag", "[\\d.]+ (s|min)");
  await look(page, "outage-group");
}

async function hidden(page) {
  await timeline(page).getByText("Leader election in").first().waitFor();
  for (const route of ["activity", "flows", "broker?id=1", "placement", "overview", "node"]) {
    const response = await page.request.get(`/api/${route}`);
    assert.equal(response.status(), 200);
    assert.doesNotMatch(await response.text(), /orders|ledger|billing/);
  }
  await cluster.run("acl add watcher --topic orders --group billing --operation describe");
  for (const [address, shown] of [
    ["topics", /^orders.*1 group/],
    ["groups", /^billing.*\d/],
    ["groups/billing", /^orders0/],
  ]) {
    await page.goto(address);
    await row(page, shown).waitFor();
    assert.equal(await page.getByRole("button", { name: /^(Delete|Reset)/ }).count(), 0, address);
  }
}

async function noMajority(page) {
  cluster.nodes[1].process.kill("SIGSTOP");
  const incident = page.getByRole("region", { name: "offline (id 3), and 1 of 3 brokers not responding (id 2)" });
  await incident.getByText("No active controller").waitFor();
  await incident.getByText("with an unreachable leader").waitFor();
  await fact(page, "Brokers", "1 of 3 online");
  await fact(page, "Offline", "≥ 1");
  await look(page, "outage-majority");
  await follow(incident, "Broker 2");
  await page.getByText("does not respond, and is not fenced yet").waitFor();
}

export function operatorPages({ secured }) {
  const settings = {
    "balancer.enable": false,
    "super.users": "User:ANONYMOUS;User:alice",
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
  };
  onCluster({ count: 3, secured, settings, prepare: () => prepare(secured) });
  const as = (user, steps) => async (page) => {
    await page.goto("");
    if (secured) {
      await page.getByLabel("User").fill(user);
      await page.getByLabel("Password").fill("secret");
      await press(page, "Sign in");
    }
    await page.getByRole("heading", { name: "Overview" }).waitFor();
    await steps(page);
  };
  drive("clients and groups are drawn, and lag has an age, a trend and an end", as("alice", lag));
  drive("charts cover the cluster, and a broker has traffic, partitions, disks and clients", as("alice", healthy));
  drive("an outage shows its cause, its effects and its events", as("alice", outage));
  if (secured) drive("Describe on the cluster reveals no topic or group", as("watcher", hidden));
  drive("a lost majority is blamed on the brokers that are down", as("alice", noMajority));
}
