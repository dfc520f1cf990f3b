// The page SQL. The engine is not part of the binary, so its answers are made up.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { change, dialog, drive, follow, look, onCluster, press, row, unique } from "./drive.mjs";

onCluster();

const OFFER = { installed: true, advice: null, bootstrap_option: "--bootstrap-server b:1", rows: 10_000, seconds: 120 };

/** Answers each query with the next list of events, and gives the queries. One without a list is never answered. */
async function engine(page, offer, ...answers) {
  const asked = [];
  await page.route("**/api/sql", (route) => {
    if (route.request().method() === "GET") return route.fulfill({ json: offer });
    const events = answers[asked.push(route.request().postDataJSON().sql) - 1];
    if (events) route.fulfill({ body: events.map(([name, data]) => `event: ${name}\ndata: ${data}\n\n`).join("") });
  });
  return asked;
}

async function exported(page, button) {
  const [download] = await Promise.all([page.waitForEvent("download"), press(page, button)]);
  return readFileSync(await download.path(), "utf8").split(/\r?\n/);
}

drive("a link fills in a query, a person runs it, and its numbers keep their digits", async (page) => {
  const topic = unique("orders");
  await change({ kind: "create_topic", topic });
  const more = Array.from({ length: 9999 }, (_, n) => [n, null, "plain"]);
  const result = [
    ["columns", '["n","key","key"]'],
    ["rows", '[[9007199254740993,"=a\\"],",{"b":[1,{"c":2}]}]]'],
    ["rows", JSON.stringify(more)],
    ["done", '{"read":12345,"cut":true}'],
  ];
  const asked = await engine(page, OFFER, result, [["refused", '{"error_code":400,"message":"no such field"}']]);
  await page.goto(`topics/${topic}`);
  await follow(page, "Query in SQL");
  await page.reload();
  const field = page.getByLabel("Query", { exact: true });
  assert((await field.inputValue()).includes(`from "${topic}"`));
  assert.deepEqual(asked, []);
  await field.fill("select * from a");
  await field.press("Control+Enter");
  await page.getByText("10,000 rows · 12,345 records read").waitFor();
  assert.equal(new URL(page.url()).searchParams.get("q"), "select * from a");
  assert((await page.getByRole("row").count()) < 100);
  await look(page, "sql");
  assert.equal((await exported(page, "Export CSV"))[1], `"9007199254740993","'=a""],","{""b"":[1,{""c"":2}]}"`);
  assert.equal((await exported(page, "Export JSON lines"))[1], '{"n":0,"key":null,"key_":"plain"}');
  await row(page, "9007199254740993").getByRole("button").click();
  await dialog(page).getByText('"c": 2').waitFor();
  await page.keyboard.press("Escape");
  await press(page, "Columns");
  await press(page, "Run");
  await page.getByRole("alert").getByText("no such field").waitFor();
  assert.deepEqual(asked, ["select * from a", "describe a"]);
  await press(page, "Run");
  await press(page, "Cancel");
  await page.getByText("Cancelled").waitFor();
});

drive("without the engine the page says how to get it", async (page) => {
  await engine(page, { ...OFFER, installed: false, advice: "cargo install" });
  await page.goto("sql?q=select+1");
  await page.getByText("cargo install").waitFor();
  assert(await page.getByRole("button", { name: "Run" }).isDisabled());
});

drive("nothing of a link steers a terminal, and no cell is a formula after a semicolon", async (page) => {
  await engine(page, OFFER, [
    ["columns", '["a"]'],
    ["rows", '[["a;=1;-2; @b"]]'],
    ["done", '{"read":1,"cut":false}'],
  ]);
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.goto("sql?q=select%1b[201~%03id%0a%7f'");
  await press(page, "Copy as command");
  await page.getByRole("button", { name: "Copied" }).waitFor();
  assert.equal(
    await page.evaluate(() => navigator.clipboard.readText()),
    "gracchus sql --bootstrap-server b:1 -- 'select [201~ id\n '\\'''",
  );
  await press(page, "Run");
  await row(page, "@b").waitFor();
  assert.equal((await exported(page, "Export CSV"))[1], `"a;'=1;-2;' @b"`);
});
