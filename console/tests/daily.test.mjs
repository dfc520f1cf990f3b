// Shortcuts for daily tasks.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { change, cluster, dialog, drive, fact, fill, look, onCluster, press, row, unique } from "./drive.mjs";

onCluster();

const input = (text) => ({ encoding: "text", text, subject: "", schema_id: null, message: "" });

/** A topic of one partition with five orders. */
async function orders(settings = {}) {
  const topic = unique("orders");
  await change({ kind: "create_topic", topic, partitions: 1, settings });
  const records = [0, 1, 2, 3, 4].map((n) => ({
    key: input(`order-${n}`),
    value: input(JSON.stringify({ note: "x".repeat(300), total: n * 111 })),
    headers: [],
    partition: null,
  }));
  await cluster.post(`/api/messages/${topic}/produce`, { records });
  return topic;
}

async function confirm(page, name) {
  await dialog(page).getByLabel("This cannot be undone").fill(name);
  await press(dialog(page), "Apply");
  await dialog(page).waitFor({ state: "detached" });
}

drive("a form applies what can be undone, and nothing else", async (page) => {
  await page.goto(`topics/${await orders()}`);
  await page.getByTitle("Change retention.ms").click();
  await fill(page, { Value: "1M" });
  await dialog(page).getByText("invalid value for retention.ms").waitFor();
  await fill(page, { Value: "1 h" });
  await page.getByText("→ 3600000").waitFor();
  assert.equal(await dialog(page).locator("[type=submit]").textContent(), "Apply…");
  await look(page, "brief-plan");
  await fill(page, { Value: "30d" });
  await press(page, "Apply");
  await fact(page, "Retention", "30 d");
});

drive("a text is searched as it is typed, and a condition is known for one", async (page) => {
  await page.goto(`topics/${await orders()}`);
  const filter = page.getByLabel("Filter", { exact: true });
  await filter.fill("order-3");
  await page.getByText("1 match in").waitFor();
  await filter.fill("value.total > 200");
  await filter.press("Enter");
  await page.getByText("3 matches in").waitFor();
});

drive("a new message begins as an example of the topic's schema", async (page) => {
  const fields = [{ name: "cents", type: ["null", "long"] }];
  for (const [schema_type, schema] of Object.entries({
    AVRO: JSON.stringify({ type: "record", name: "Bill", fields }),
    JSON: JSON.stringify({ type: "object", properties: { cents: { type: "integer" } } }),
    PROTOBUF: 'syntax = "proto3"; message Bill { int32 cents = 1; }',
  })) {
    const topic = await orders();
    await change({ kind: "register_schema", subject: `${topic}-value`, schema_type, schema, references: [] });
    await page.goto(`topics/${topic}`);
    await press(page, "Produce");
    await page.getByText("Write 1 message").waitFor();
    assert.deepEqual(JSON.parse(await dialog(page).getByLabel("Value", { exact: true }).inputValue()), { cents: 0 });
    await press(dialog(page), "Produce");
    await page.getByText("6 messages").waitFor();
  }
});

drive("a key is deleted from its row", async (page) => {
  await page.goto(`topics/${await orders({ "cleanup.policy": "compact" })}`);
  await row(page, "order-2").hover();
  await press(page, "Produce a tombstone for this key");
  await press(dialog(page), "Produce");
  await row(page, "order-2").filter({ hasText: "null" }).waitFor();
});

drive("topics are saved as CSV, and emptied together", async (page) => {
  const topics = [await orders(), await orders()];
  await page.goto("topics");
  const [download] = await Promise.all([page.waitForEvent("download"), press(page, "Export as CSV")]);
  assert.match(readFileSync(await download.path(), "utf8"), new RegExp(`^"${topics[0]}",1,\\d,5,`, "m"));
  for (const topic of topics) await page.getByLabel(`Select ${topic}`).click();
  await press(page, "Purge 2 topics");
  await confirm(page, "2 topics");
  for (const topic of topics) {
    await page.goto(`topics/${topic}`);
    await fact(page, "Records", "0");
  }
});

drive("the list of topics counts their groups", async (page) => {
  const [topic, group] = [await orders(), unique("billing")];
  await change({ kind: "reset_offsets", group, topics: [topic], to: { kind: "offset", offset: 2 } });
  await page.goto("topics");
  await row(page, topic)
    .filter({ hasText: /ago1 group3$/ })
    .waitFor();
});

drive("a field is a column, and records are deleted up to one", async (page) => {
  const topic = await orders();
  await page.goto(`topics/${topic}`);
  await page.getByLabel("Columns").fill("value.total");
  await page.keyboard.press("Enter");
  await page.getByRole("gridcell", { name: "111", exact: true }).click();
  await press(page, "Delete up to and including this offset");
  await confirm(page, topic);
  await page.getByText("3 messages").waitFor();
});

drive("a plan that somebody has overtaken is made anew, and not applied", async (page) => {
  const topic = await orders();
  await page.goto(`topics/${topic}`);
  await page.getByTitle("Change retention.ms").click();
  await fill(page, { Value: "30d" });
  await page.getByText("→ 2592000000").waitFor();
  await change({ kind: "alter_settings", owner: { kind: "topic", name: topic }, settings: { "retention.ms": "-1" } });
  const kept = async () => (await (await page.request.get(`/api/topic?name=${topic}`)).json()).topic.settings;
  while ((await kept())["retention.ms"] !== "-1");
  await press(page, "Apply");
  await page.getByText("No changes applied").waitFor();
  await page.getByText("permanently deleted").waitFor();
  assert.equal(await dialog(page).locator("[type=submit]").textContent(), "Apply…");
  assert.equal((await kept())["retention.ms"], "-1");
});

drive("a click before the preview still asks for a confirmation of a loss", async (page) => {
  await page.goto(`topics/${await orders()}`);
  await page.getByTitle("Change retention.ms").click();
  await fill(page, { Value: "1h" });
  await dialog(page).locator("[type=submit]").click();
  await page.getByLabel("This cannot be undone").waitFor();
});

drive("a double click produces once", async (page) => {
  const topic = await orders();
  await page.goto(`topics/${topic}`);
  await press(page, "Produce");
  await fill(page, { Value: "once" });
  await page.getByLabel("Keep dialog open").check();
  await dialog(page).locator("[type=submit]").dblclick({ delay: 300 });
  await page.getByText("6 messages").waitFor();
  assert.equal((await cluster.consume(topic)).length, 6);
});

drive("the metadata version is named by its release", async (page) => {
  await page.goto("cluster");
  await page.getByText("4.4-IV2 (33)").waitFor();
});
