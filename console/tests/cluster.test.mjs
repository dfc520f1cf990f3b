// Groups of every kind, transactions, and the nodes themselves, each in a state that was really brought about.
import assert from "node:assert/strict";
import { apply, cluster, dialog, drive, fact, fill, follow, look, onCluster, press, row, tab } from "./drive.mjs";
import { NODES, eventually } from "./nodes.mjs";
import { hang, joinStreams } from "./wire.mjs";

const SEVERAL = { skip: NODES === 1 && "it takes three nodes" };
const records = (count) => Array.from({ length: count }, (_, n) => ({ value: `record ${n}` }));

onCluster({
  settings: {
    "transaction.partition.verification.enable": false,
    "auto.leader.rebalance.enable": false,
    "balancer.enable": false,
  },
});

drive("the overview tells of health, and the cluster's page of quorum, disks, journals and recovery", async (page) => {
  await page.goto(cluster.origin);
  await page.getByText("Healthy", { exact: true }).waitFor();
  await fact(page, "Brokers", NODES);
  await follow(page, "Cluster");
  for (const [name, text, count] of [
    ["Brokers", "127.0.0.1", NODES],
    ["Quorum", /leader|voter/, NODES],
    ["Disks", "online", NODES],
  ]) {
    await tab(page, name);
    await eventually(async () => assert.equal(await row(page, text).count(), count));
    await look(page, name.toLowerCase());
  }
  await tab(page, "This node");
  await fact(page, "Journal", ".+");
  await fact(page, "Corrupt segments", "0");
  await look(page, "this-node");
});

drive("a setting says where its value comes from", async (page) => {
  await cluster.run("config set --all-brokers log.retention.ms=7200000");
  await cluster.run("topic create kept -c segment.ms=3600000");
  await page.goto("topics/kept?tab=configuration");
  await row(page, /^retention\.ms.*7200000.*dynamic cluster default/).waitFor();
  await row(page, /^segment\.ms.*3600000.*topic/i).waitFor();
  await row(page, /^cleanup\.policy.*default/).waitFor();
});

drive("groups of every kind show members and lag, and a reset is previewed", async (page) => {
  await cluster.run("topic create work -p 1");
  await cluster.produce("work", records(30));
  await cluster.run("consume work -g resting -f -n 10");
  await cluster.run("config set -g queue share.auto.offset.reset=earliest");
  const groups = { old: "classic", new: "consumer", queue: "share", counter: "streams" };
  const members = ["old -X group.protocol=classic", "new -X group.protocol=consumer", "queue --share"].map((group) =>
    cluster.spawn(`consume work -g ${group}`),
  );
  for (const [group, kind] of Object.entries(groups)) {
    if (kind === "streams") await joinStreams(cluster, group, "work");
    await page.goto(`groups?kind=${kind}`);
    await follow(page, group);
    await page.locator(".page-head").getByText(kind, { exact: true }).waitFor();
    await fact(page, "Members", "1");
    await tab(page, "Members");
    await row(page, kind === "streams" ? "counter-1" : "work-0").waitFor();
  }
  await look(page, "members");
  await tab(page, "Topology");
  await row(page, "work").waitFor();
  await page.goto("topics/work?tab=consumers");
  await row(page, /queue.*share/).waitFor();
  await look(page, "consumers");
  await follow(page, "resting");
  await fact(page, "Lag", "20");
  await press(page, "Reset offsets");
  await fill(page, { "Reset to": "shift", Records: "-4" });
  await press(page, "Apply…");
  await page.getByText("What will happen").waitFor();
  await row(dialog(page), /^work-01062024$/).waitFor();
  await look(page, "reset");
  await apply(page, "resting");
  await fact(page, "Lag", "24");
  await page.getByRole("img", { name: "Lag over time" }).locator("canvas").waitFor();

  members.forEach((member) => member.kill());
  await follow(page.getByRole("navigation", { name: "Main" }), "Groups");
  await follow(page, "queue");
  await fact(page, "Members", "0");
  await press(page, "Reset offsets");
  await fill(page, { "Reset to": "offset", Offset: "25" });
  await apply(page, "queue");
  await fact(page, "Lag", "5");
});

drive("a transaction that hangs is aborted where it begins, an open one by its id", async (page) => {
  await cluster.run("topic create books -p 1");
  await cluster.produce("books", records(2));
  await hang(cluster, "books");
  cluster.spawn("produce books -X transactional.id=slow -X transaction.timeout.ms=600000").stdin.write("open\n");
  await eventually(async () => assert.equal((await cluster.consume("books")).length, 4));
  await cluster.produce("books", [{ value: "behind" }]);
  const committed = () => cluster.run("consume books --committed --until-end");
  assert.doesNotMatch(await committed(), /behind/);
  await page.goto("transactions");
  await row(page, "4711").waitFor();
  await look(page, "hanging");
  await press(row(page, "4711"), "Abort");
  assert.match(await apply(page, "books"), /gracchus txn abort/);
  await page.getByText("No hanging transactions").waitFor();
  await press(row(page, "slow"), "Abort");
  await apply(page, "slow");
  await eventually(async () => assert.equal(await committed(), "record 0\nrecord 1\nbehind\n"));
});

drive("the node draws its last hour, and a topic its rate", async (page) => {
  await cluster.run("topic create busy -p 1");
  const load = cluster.spawn("perf produce busy -r 50");
  await page.goto("");
  await page.getByRole("img", { name: "Records over time" }).locator("canvas").waitFor();
  await page.getByText(/^produced [1-9]/).waitFor();
  await look(page, "overview");
  await follow(page.getByRole("navigation", { name: "Main" }), "Topics");
  await row(page, /^busy.*KiB[1-9][\d.]*\/s/).waitFor();
  load.kill();
});

drive(
  "a move is throttled, watched and cancelled",
  async (page) => {
    await cluster.run("topic create heavy -p 1 -r 1");
    await cluster.run("perf produce heavy -n 1500 -s 100000");
    await page.goto("topics/heavy?tab=partitions");
    await press(page.getByRole("table"), "Reassign");
    await fill(page, { Brokers: "1, 2, 3", "Throttle per broker (MiB/s)": "1024KiB" });
    assert.match(await apply(page), /per.second=1048576/);
    await page.getByText("· adding").first().waitFor();
    await page.goto("cluster?tab=reassignments");
    await row(page, "1 MiB/s").first().waitFor();
    await row(page, "heavy").waitFor();
    await look(page, "moves");
    await press(row(page, "heavy"), "Cancel");
    await apply(page);
    await page.getByText("No reassignments in progress").waitFor();
    await follow(page, "Broker 1");
    await press(row(page, "reassignment.max.bytes.per.second"), "Unset");
    await apply(page);
    await page.goto("cluster?tab=reassignments");
    await row(page, "Broker 2").waitFor();
    assert.equal(await row(page, "Broker 1").count(), 0);
    await page.goto("topics/heavy");
    await fact(page, "In-sync replicas", "1 of 1");
    await cluster.run("topic delete heavy");
  },
  SEVERAL,
);

drive(
  "a node that is away is missed, and leads again after an election",
  async (page) => {
    await cluster.run("topic create spread -p 3 -r 3");
    await cluster.stopNode(cluster.nodes[2]);
    await cluster.produce(
      "spread",
      records(5).map((it) => ({ ...it, partition: 0 })),
    );
    await page.goto("");
    await page.getByText("Unhealthy").waitFor();
    await page.getByText("1 of 3 brokers offline (id 3)").waitFor();
    await fact(page, "Brokers", "2 of 3 online");
    await page.getByText(/partitions? under-replicated/).waitFor();
    await look(page, "attention");
    await page.goto("topics/spread?tab=partitions");
    await fact(page, "In-sync replicas", "6 of 9");
    await page
      .getByText(/^3 · (offline|out of sync)/)
      .first()
      .waitFor();
    await look(page, "out-of-sync");
    cluster.startNode(cluster.nodes[2]);
    await fact(page, "In-sync replicas", "9 of 9");
    await page.getByText("not preferred").waitFor();
    await press(page, "Elect leaders");
    assert.match(await apply(page), /gracchus partition elect/);
    await page.getByText("not preferred").waitFor({ state: "detached" });
  },
  SEVERAL,
);
