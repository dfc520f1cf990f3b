// Messages, schemas and previews on a screen of 1280 by 720.
import assert from "node:assert/strict";
import { apply, cluster, dialog, drive, fill, look, onCluster, press, row } from "./drive.mjs";

const decimal = { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 };
const FIELDS = [
  { name: "zone", type: "string" },
  { name: "amount", type: decimal },
  { name: "fee", type: decimal, default: "\0" },
  { name: "hash", type: { type: "fixed", name: "Hash", size: 4 } },
  { name: "either", type: ["int", "long"], default: 0 },
  ...Array.from({ length: 25 }, (_, n) => ({ name: `field${n}`, type: "int", default: n })),
];
const register = (fields) =>
  cluster.run("schema register payments-value -", JSON.stringify({ type: "record", name: "Payment", fields }));

/** Whether nothing covers or clips an element. */
const isInSight = (locator) =>
  locator.evaluate((it) => {
    const { left, bottom } = it.getBoundingClientRect();
    return it.contains(document.elementFromPoint(left + 8, bottom - 3));
  });

onCluster({
  async prepare() {
    await cluster.run("topic create payments -p 6");
    await register(FIELDS);
    await register([...FIELDS, { name: "coupon", type: "string", default: "" }]);
    const lines = [1, { long: 1 }].map((either) =>
      JSON.stringify({ zone: "eu", amount: "19.90", hash: "AAAAAA==", either }),
    );
    await cluster.run("produce payments --encode -p 0 -k p-1", lines.join("\n"));
  },
});

drive("an open message shows 15 lines in schema order, and the list keeps its times", async (page) => {
  await page.goto("topics/payments?at=0:0");
  const names = page.locator(".pane .json-name");
  assert(await isInSight(names.nth(13)));
  assert.deepEqual((await names.allTextContents()).slice(0, 2), ['"zone"', '"amount"']);
  await page.getByRole("columnheader", { name: "UTC" }).waitFor();
  await page
    .getByRole("gridcell", { name: /^\d\d:\d\d:\d\d\.\d+$/ })
    .first()
    .waitFor();
  await look(page, "laptop-message");
  await press(page, "Expand");
  assert(await isInSight(names.nth(28)));
  await look(page, "laptop-message-expanded");
});

drive("the command line and the console produce each other's exports, byte for byte", async (page) => {
  const exported = await (await page.request.get("/api/messages/payments/export")).text();
  assert.equal(exported.match(/value_base64/g).length, 1, "only the union is ambiguous");
  await cluster.run("produce restored -i json", exported);
  const records = async (topic) => (await cluster.consume(topic)).map((it) => ({ ...it, topic: "" }));
  assert.deepEqual(await records("restored"), await records("payments"));
  const values = async (topic) => (await records(topic)).map((it) => it.value);
  const exports = { "from-console": exported, "from-tool": await cluster.run("consume payments -e -o json") };
  for (const [topic, text] of Object.entries(exports)) {
    await cluster.run(`topic create ${topic} -p 1`);
    await page.goto(`topics/${topic}`);
    await press(page, "Produce");
    await fill(page, { Value: text, Messages: "export" });
    await apply(page);
    assert.deepEqual(await values(topic), await values("payments"));
  }
});

drive("the example of an Avro schema is valid, and its command names the cluster", async (page) => {
  await page.goto("topics/payments");
  await press(page, "Produce");
  await page.getByText("Write 1 message").waitFor();
  assert.deepEqual(await dialog(page).locator(".dialog-foot button").allTextContents(), ["Copy command", "Produce"]);
  await look(page, "laptop-produce");
  await page.getByText("Equivalent command").click();
  await page.getByText(`--bootstrap-server 127.0.0.1:${cluster.nodes[0].port}`).waitFor();
  await page.getByText('"value_json":{').waitFor();
});

drive("a diff opens on its change, in colour", async (page) => {
  await page.goto("schemas/payments-value");
  await press(page, "Show diff");
  assert(await isInSight(page.locator("ins .json-string", { hasText: "coupon" })));
  await page
    .getByText(/^\d+ unchanged lines$/)
    .first()
    .waitFor();
  await look(page, "laptop-diff");
});

drive("the preview of a reset is a table of all six partitions, above one footer", async (page) => {
  await cluster.run("group reset-offsets billing --topic payments --to-latest --execute");
  await page.goto("groups/billing");
  await press(page, "Reset offsets");
  assert(await isInSight(row(dialog(page), "payments-5")));
  assert.deepEqual(await dialog(page).locator(".dialog-foot button").allTextContents(), [
    "Copy command",
    "Cancel",
    "Apply…",
  ]);
  await look(page, "laptop-reset");
});

drive("the registry's topic is internal, and SQL is not offered unless it is installed", async (page) => {
  await page.route("**/api/sql", (route) => route.fulfill({ json: { installed: false } }));
  await page.goto("topics");
  await row(page, "payments").waitFor();
  assert.equal(await row(page, "_schemas").count(), 0);
  await page.getByLabel("Show internal").check();
  await row(page, "_schemas").getByText("internal").waitFor();
  assert.equal(await row(page, "_schemas").getByRole("button").count(), 0);
  await page.goto("topics/payments");
  await page.getByText("2 messages").waitFor();
  assert.equal(await page.getByText("SQL").count(), 0);
});

drive("a comparison of a bare field is a filter, as on the command line", async (page) => {
  await page.goto("topics/payments");
  await page.getByText("2 messages").waitFor();
  await page.keyboard.press("/");
  await page.keyboard.type("field3>2\n");
  await page.getByText("2 matches in 2 scanned").waitFor();
});
