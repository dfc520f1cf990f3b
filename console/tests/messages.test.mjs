// Finding, reading and writing messages. What was written is read back by the tools, not by the console.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { apply, cluster, dialog, drive, fact, fill, look, onCluster, press, row } from "./drive.mjs";

const MIDNIGHT = Math.floor(Date.now() / 86_400_000 - 1) * 86_400_000;
const order = (n) => ({
  key: `customer-${n % 10}`,
  value: JSON.stringify({ id: n, total: n * 10 }),
  partition: n % 3,
  timestamp: MIDNIGHT + n * 60_000,
});

onCluster({
  settings: { "console.masks": "pay*:value.card.number,*:header.authorization" },
  async prepare() {
    await cluster.run("topic create orders -p 3");
    await cluster.produce("orders", [...Array(600).keys()].map(order));
  },
});

const pane = (page) => page.getByRole("region", { name: "Message" });
const status = (page, text) => page.getByRole("status").filter({ hasText: text }).waitFor();
const first = (page, text) => page.locator('[role=row][aria-rowindex="2"]', { hasText: text }).waitFor();
const values = async (topic) => (await cluster.consume(topic)).map((it) => it.value);
const bytes = (...numbers) => ({ base64: Buffer.from(numbers).toString("base64") });
const headers = (named) => Object.entries(named).map(([key, value]) => ({ key, value }));

async function topicWith(page, topic, records) {
  await cluster.run(`topic create ${topic} -p 1`);
  if (records) await cluster.produce(topic, records);
  await page.goto(`topics/${topic}`);
}

async function search(page, label, text) {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press("Enter");
}

async function exported(page, as) {
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByLabel(`Export as ${as}`).click()]);
  return text(await download.createReadStream());
}

drive("messages are found by offset, time, partition and key", async (page) => {
  await page.goto("topics/orders");
  await fact(page, "Records", "600");
  await status(page, "600 messages");
  await first(page, '"id":599,');
  await page.getByLabel("Start from").selectOption("Oldest");
  await first(page, '"id":0,');
  await search(page, "Partitions", "1");
  await status(page, "200 messages");
  await page.getByLabel("Start from").selectOption("Offset, forward");
  await search(page, "Offset", "150");
  await status(page, /^50 messages/);
  await first(page, '"id":451,');
  await search(page, "Partitions", "");
  await page.getByLabel("Start from").selectOption("Timestamp, forward");
  await search(page, "Timestamp", new Date(MIDNIGHT + 500 * 60_000).toISOString().slice(0, 16));
  await status(page, "100 messages");
  await first(page, '"id":500,');
  await search(page, "Key", "customer-7");
  await status(page, /^10 matches/);
  await row(page, '"id":507,').click();
  await pane(page).getByText("Partition 0, offset 169").waitFor();
  await press(page, "More options");
  await look(page, "messages");
  assert.equal((await exported(page, "JSON lines")).trim().split("\n").length, 10);
});

drive("a filter in CEL is saved, and shared by its link", async (page) => {
  await page.goto("topics/orders");
  await search(page, "Filter", '"total":4710');
  await status(page, /^1 match in 600/);
  await page.getByLabel("Filter type").selectOption("CEL");
  await search(page, "Filter", "value.total >");
  await page.getByRole("alert").waitFor();
  await look(page, "wrong-filter");
  await search(page, "Filter", "value.total >= 5000 && key.endsWith('-3')");
  await status(page, /^10 matches/);
  await press(page, "Save filter");
  await fill(page, { Name: "large" });
  await press(page, "Save");
  await page.goto("topics/orders");
  await page.getByLabel("Saved filters").selectOption("large");
  await status(page, /^10 matches/);
  await row(page, '"id":593,').click();
  await pane(page).waitFor();
  const link = page.url();
  await page.evaluate(() => localStorage.clear());
  await page.goto(link);
  await status(page, /^10 matches/);
  await pane(page).getByText("5930").waitFor();
});

drive("a tail shows what comes, filtered, and stands still when paused", async (page) => {
  await topicWith(page, "clicks", [{ value: "hit before" }]);
  await search(page, "Filter", "hit");
  await press(page, "Live");
  await first(page, "hit before");
  await cluster.produce("clicks", [{ value: "hit one" }, { value: "miss" }]);
  await first(page, "hit one");
  await press(page, "Pause");
  await cluster.produce("clicks", [{ value: "hit two" }]);
  await status(page, "2 received, 1 while paused");
  assert.equal(await row(page, /hit two|miss/).count(), 0);
  await look(page, "live");
  await press(page, "Resume");
  await first(page, "hit two");
});

drive("formats are recognised by themselves, and a schema encodes what is produced", async (page) => {
  const register = async (subject, schemaType, schema) =>
    (await cluster.post(`/subjects/${subject}/versions`, { schemaType, schema })).id;
  const fields = [{ name: "city", type: "string" }];
  const avro = await register("mixed-value", "AVRO", JSON.stringify({ type: "record", name: "Place", fields }));
  const protobuf = await register("place", "PROTOBUF", 'syntax = "proto3"; message Place { string city = 1; }');
  const json = await register("object", "JSON", '{"type":"object"}');
  const framed = (id, before, text) => bytes(0, 0, 0, 0, id, ...before, ...Buffer.from(text));
  const script = "<img src=x onerror=\"throw new Error('ran')\">";
  const cases = [
    [framed(avro, [8], "Roma"), '{"city":"Roma"}', `Avro, schema ${avro}`],
    [framed(protobuf, [0, 10, 5], "Capua"), '{"city":"Capua"}', `Protobuf, schema ${protobuf}`],
    [framed(json, [], '{"city":"Ostia"}'), '{"city":"Ostia"}', `JSON Schema, schema ${json}`],
    ['{"id":9007199254740993}', "9007199254740993", "JSON"],
    [script, script, "Text"],
    [bytes(255, 254, 253), /ff ?fe ?fd/, "Hex"],
  ];
  await topicWith(
    page,
    "mixed",
    cases.map(([value]) => ({ value })),
  );
  for (const [offset, [, shown, format]] of cases.entries()) {
    await row(page, shown).click();
    await pane(page).getByText(`offset ${offset}`).waitFor();
    await pane(page).locator(".badge").getByText(format, { exact: true }).waitFor();
    if (format === "JSON") await pane(page).getByText(shown).waitFor();
  }
  await look(page, "hex");
  await press(page, "Produce");
  await fill(page, { "Value encoding": "schema", Value: '{"city":"Nola"}' });
  await apply(page);
  await first(page, '{"city":"Nola"}');
  const [last] = (await values("mixed")).slice(-1);
  assert.deepEqual(
    Buffer.from(last.base64 ?? last, last.base64 ? "base64" : "utf8"),
    Buffer.from([0, 0, 0, 0, avro, 8, ...Buffer.from("Nola")]),
  );
});

drive("messages are produced: one, again, edited, and many", async (page) => {
  await topicWith(page, "notes");
  await press(page, "Produce");
  await fill(page, { Key: "k", Value: '{"n":1}' });
  await press(page, "Add header");
  await fill(page, { "Name of header 1": "trace", "Value of header 1": "abc" });
  await look(page, "produce");
  assert.match(await apply(page), /gracchus produce/);
  await row(page, '{"n":1}').click();
  await press(pane(page), "Produce again");
  await apply(page);
  await status(page, "2 messages");
  await press(pane(page), "Edit and resend");
  await fill(page, { Value: '{\n  "n": 2\n}' });
  await apply(page);
  await first(page, '{"n":2}');
  assert.deepEqual(
    (await cluster.consume("notes")).map((it) => [it.key, it.value, it.headers]),
    [1, 1, 2].map((n) => ["k", `{"n":${n}}`, headers({ trace: "abc" })]),
  );
  await press(page, "Produce");
  await fill(page, { Value: "a\nb\nc", Messages: "lines" });
  assert.match(await apply(page), /Write 3 messages/);
  await page.getByLabel("Select 0:3").click();
  await page.getByLabel("Select 0:5").click({ modifiers: ["Shift"] });
  await press(page, "Produce selected again");
  await apply(page);
  assert.deepEqual((await values("notes")).slice(3), [..."abcabc"]);
});

drive("dead letters are redriven to where they came from, with a plan first", async (page) => {
  const letter = (value, writer, topic) => ({
    value,
    headers: headers({ [`${writer}topic`]: topic, [`${writer}exception.message`]: "no", trace: value }),
  });
  for (const topic of ["mails", "bills"]) await cluster.run(`topic create ${topic} -p 1`);
  await topicWith(page, "dead", [
    letter("a", "__connect.errors.", "mails"),
    letter("b", "__streams.errors.", "bills"),
    letter("c", "kafka_dlt-original-", "mails"),
    { value: "of nowhere" },
  ]);
  await press(page, "Redrive or copy");
  await press(page, "Review");
  await page.getByText("Write 2 messages to mails").waitFor();
  await page.getByText("1 message skipped").waitFor();
  await look(page, "redrive");
  assert.deepEqual(await values("mails"), []);
  await apply(page);
  assert.deepEqual(await values("mails"), ["a", "c"]);
  assert.deepEqual((await cluster.consume("bills"))[0].headers, headers({ trace: "b" }));
});

drive("what is masked reaches no browser, and outlives an edit", async (page) => {
  const payment = (amount) => JSON.stringify({ amount, card: { number: "4111-1111" } });
  await topicWith(page, "payments", [{ value: payment(5), headers: headers({ Authorization: "sesame" }) }]);
  await row(page, '"number":"******"').click();
  await pane(page).getByText("masked").waitFor();
  await look(page, "masked");
  const detail = await (await page.request.get("/api/messages/payments/at/0/0")).text();
  for (const seen of [await page.content(), detail, await exported(page, "CSV")]) {
    assert.match(seen, /\*{6}/);
    assert.doesNotMatch(seen, /4111-|sesame/);
  }
  await press(pane(page), "Edit and resend");
  const value = dialog(page).getByLabel("Value", { exact: true });
  await value.fill((await value.inputValue()).replace("5", "6"));
  assert.doesNotMatch(await apply(page), /4111-|sesame/);
  assert.deepEqual(await values("payments"), [payment(5), payment(6)]);
  await search(page, "Filter", "4111");
  await status(page, "0 matches in 2 scanned");
});

drive(
  "a topic is queried in SQL",
  async (page) => {
    await page.goto("topics/orders");
    await page.getByRole("link", { name: "Query in SQL" }).click();
    await press(page, "Run");
    await page.getByText("100 rows").waitFor();
    await page.getByLabel("Query").fill("select sum(value.total) as total from orders where key = 'customer-0'");
    await page.keyboard.press("Control+Enter");
    await row(page, "177000").waitFor();
    await look(page, "sql");
    await page.getByLabel("Query").fill("selec 1");
    await press(page, "Run");
    await page.getByRole("alert").getByText("SQL error").waitFor();
  },
  { skip: !process.env.GRACCHUS_SQL && "GRACCHUS_SQL names no engine" },
);

drive("the keyboard alone leads to a message, and produces one", async (page) => {
  const keys = async (...names) => {
    for (const name of names) await page.keyboard.press(name);
  };
  await cluster.run("topic create typed -p 1");
  await page.goto("");
  await page.getByRole("heading", { name: "Overview" }).waitFor();
  await keys("?");
  await look(page, "keys");
  await keys("Escape");
  await dialog(page).waitFor({ state: "detached" });
  await keys("g", "t");
  await row(page, "typed").waitFor();
  await keys("/", ..."typed");
  await row(page, "orders").waitFor({ state: "detached" });
  await keys("ArrowDown", "Enter");
  await page.getByText("No messages").waitFor();
  await keys("n", "k", "Tab", "Tab", ..."by hand");
  for (let n = 0; n < 20 && !(await page.locator("button:focus", { hasText: "Produce" }).count()); n++)
    await keys("Tab");
  await keys("Enter");

  await first(page, "by hand");
  await keys("j", "Enter");
  await pane(page).getByText("by hand").waitFor();
  await keys("Escape");
  await pane(page).waitFor({ state: "detached" });
});

drive("a small screen has room for every page", async (page) => {
  await page.setViewportSize({ width: 390, height: 760 });
  const fits = async (name) => {
    await look(page, `small-${name}`);
    const widths = await page.locator("html, main, dialog").evaluateAll((all) => all.map((it) => it.scrollWidth));
    assert(Math.max(...widths) <= 390, `${name} is ${widths} wide`);
  };
  for (const name of ["", "topics", "groups", "cluster"]) {
    await page.goto(name);
    await page.locator(".frame").waitFor();
    await fits(name);
  }
  await page.goto("topics/orders");
  await row(page, '"id":599,').click();
  await pane(page).getByText("5990").waitFor();
  await fits("message");
  await press(page.locator(".page-head"), "Purge");
  await fits("plan");
});
