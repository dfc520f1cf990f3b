// Daily work on a real cluster, each change through its plan.
import assert from "node:assert/strict";
import { apply, change, dialog, drive, fill, follow, look, onCluster, press, row, tab, unique } from "./drive.mjs";

onCluster();

drive("a topic is created, altered, emptied, cloned and deleted", async (page) => {
  const topic = unique("parcels");
  await page.goto("topics");
  await look(page, "topics");
  await press(page, "Create topic");
  await fill(page, { Name: topic, Partitions: "2", Retention: "1 day" });
  await look(page, "create-topic");
  assert.match(await apply(page), /gracchus topic create/);

  await tab(page, "Configuration");
  await row(page, "86400000")
    .filter({ hasText: /^retention\.ms/ })
    .waitFor();
  await look(page, "configuration");
  await press(page, "Edit retention.ms");
  await fill(page, { Value: "7200000" });
  await apply(page, topic);
  await row(page, "2 h").waitFor();

  await press(page, "Add partitions");
  await apply(page, topic);
  await tab(page, "Partitions");
  await page.locator('table[aria-rowcount="4"]').waitFor();

  await press(page.locator(".page-head"), "Purge");
  await apply(page, topic);

  await press(page, "Clone");
  await apply(page);
  await page.getByRole("heading", { name: `${topic}-copy` }).waitFor();
  await page.goto(`topics?q=${topic}`);
  await page.getByLabel("Select all").check();
  await press(page, "Delete 2 topics");
  await look(page, "plan");
  await apply(page, "2 topics");
  await page.getByText("No results for").waitFor();
});

drive("a group of any name is found, reset and deleted", async (page) => {
  const [topic, group] = [unique("visits"), unique("a/../100% <b>")];
  await change({ kind: "create_topic", topic, partitions: 2 });
  await change({ kind: "reset_offsets", group, topics: [topic], to: { kind: "earliest" } });
  await page.goto("groups");
  await look(page, "groups");
  await page.keyboard.press("Control+k");
  await page.keyboard.type(group);
  await page.getByRole("option", { name: group }).waitFor();
  await look(page, "palette");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: group }).waitFor();
  await page.reload();
  await page.getByLabel(`Select ${topic}:1`).check();
  await look(page, "group");
  await press(page, "Reset 1 partition");
  await fill(page, { "Reset to": "latest" });
  const plan = await apply(page);
  assert(plan.includes(`${topic}-1`) && !plan.includes(`${topic}-0`), plan);
  await press(page, "Delete");
  await apply(page, group);
  await page.getByRole("heading", { name: "Groups" }).waitFor();
});

drive("a subject gets versions, which are checked, compared and deleted", async (page) => {
  const subject = unique("parcel");
  const record = (...fields) =>
    JSON.stringify({ type: "record", name: "Parcel", fields: [{ name: "id", type: "long" }, ...fields] });
  await page.goto("schemas");
  await press(page, "Create subject");
  await fill(page, { Subject: subject, Schema: record() });
  await apply(page);
  await press(page, "New version");
  await fill(page, { Schema: record({ name: "weight", type: "int" }) });
  await press(page, "Check compatibility");
  await page.getByText("Schema is incompatible").waitFor();
  await look(page, "new-version");
  await fill(page, { Schema: record({ name: "weight", type: "int", default: 0 }) });
  await apply(page);
  await page.getByRole("button", { name: "Delete version 2" }).waitFor();
  await page.getByLabel("Compare with").selectOption("1");
  await page.locator("ins", { hasText: "weight" }).waitFor();
  await look(page, "subject");
  await page.getByLabel("Compatibility").selectOption("FULL");
  await apply(page);
  await page.goto(`schemas?q=${subject}`);
  await row(page, "FULL").waitFor();
  await look(page, "schemas");
  await follow(page, subject);
  await press(page, "Delete version 2");
  await apply(page, subject);
  await page.getByRole("button", { name: "Delete version 2" }).waitFor({ state: "detached" });
  await press(page, "Delete");
  await apply(page, subject);
  await page.getByRole("heading", { name: "Schemas" }).waitFor();
  await row(page, subject).waitFor({ state: "detached" });
  assert.deepEqual(await (await page.request.get("/subjects")).json(), []);
});

drive("a user gets a password and a quota", async (page) => {
  const user = unique("carol");
  await page.goto("security");
  await press(page, "Create user");
  await fill(page, { Name: user, Password: "a long secret" });
  assert.doesNotMatch(await apply(page), /a long secret/);
  await row(page, user).waitFor();
  await look(page, "users");
  await tab(page, "Quotas");
  await press(page, "Create quota");
  await fill(page, { User: user, "Produce rate (bytes/s)": "1MiB" });
  await apply(page);
  await row(page, user).getByText("1 MiB/s").waitFor();
  await look(page, "quotas");
  await press(row(page, user), "Delete");
  await apply(page);
  await row(page, user).waitFor({ state: "detached" });
});

drive("a topic gets a copy on each broker", async (page) => {
  const topic = unique("ledger");
  await change({ kind: "create_topic", topic, partitions: 2, replication_factor: 1 });
  await page.goto(`topics/${topic}?tab=partitions`);
  await press(page.locator(".page-head"), "Reassign");
  await dialog(page).getByRole("checkbox").first().waitFor();
  const brokers = await dialog(page).getByRole("checkbox").count();
  if (brokers === 1) return assert(await dialog(page).getByRole("button", { name: "Apply" }).isDisabled());
  await fill(page, { "Replication factor": String(brokers) });
  await apply(page);
  await page.getByText(`${2 * brokers} of ${2 * brokers}`).waitFor();
  await look(page, "partitions");
});

drive("a consumer is granted a topic and a group", async (page) => {
  const user = unique("dave");
  await page.goto(`security?tab=acls&q=${user}`);
  await press(page, "Create ACLs");
  await fill(page, { Principal: user, Topic: `${user}.`, Group: user, "Pattern type": "prefixed" });
  await look(page, "create-acls");
  await apply(page);
  await page.locator('table[aria-rowcount="4"]').waitFor();
  await look(page, "acls");
  await page.getByLabel("Select all").check();
  await press(page, "Delete 3 ACLs");
  await apply(page, "3 ACLs");
  await page.getByText("No results for").waitFor();
});

drive("a plan that is cancelled leads back to its form", async (page) => {
  await page.goto("topics");
  await press(page, "Create topic");
  await fill(page, { Name: "never-made" });
  await page.keyboard.press("Enter");
  await page.getByText("What will happen").waitFor();
  await page.keyboard.press("Escape");
  assert.equal(await dialog(page).getByLabel("Name", { exact: true }).inputValue(), "never-made");
});
