// What a small, open and healthy cluster never shows. The node serves the pages; these answers are made up.
import assert from "node:assert/strict";
import { apply, drive, look, press, row } from "./drive.mjs";

const answer = (page, route, give) => page.route(`**/api/${route}`, (asked) => asked.fulfill(give(asked.request())));

drive("of 100,000 topics only those in sight are rendered and asked for", async (page) => {
  const topics = Array.from({ length: 100_000 }, (_, n) => `topic-${String(n).padStart(6, "0")}`);
  const asked = [];
  await answer(page, "topics", () => ({ json: { topics, internal: [] } }));
  await answer(page, "topics/figures", (request) => {
    const { names } = request.postDataJSON();
    asked.push(names.length);
    return { json: names.map((topic) => ({ topic, partitions: 777, bytes: Number(topic.slice(6)) })) };
  });
  await page.goto("topics");
  await page.getByRole("group", { name: "Topics" }).evaluate((table) => table.scrollTo(0, 1e9));
  await row(page, "topic-099999").getByText("777").waitFor();
  assert((await page.getByRole("row").count()) < 100 && Math.max(...asked) < 100);
  await page.keyboard.press("/");
  await page.keyboard.type("topic-042");
  await page.getByText("1,000 of 100,000 topics").waitFor();
  await press(page, "Size");
  await page.locator('[aria-rowindex="2"]', { hasText: "topic-042999" }).waitFor();
  assert.match(page.url(), /q=topic-042&sort=-Size/);
});

drive("signing in leads on to the page asked for, and a session that ends leads back", async (page) => {
  let user = null;
  const refused = { status: 401, json: { error_code: 401, message: "wrong user or password" } };
  await answer(page, "session", (request) => {
    if (request.method() === "POST" && request.postDataJSON().password !== "right") return refused;
    if (request.method() === "POST") user = request.postDataJSON().user;
    return { json: { user, mechanisms: ["password", "token"], needs_sign_in: true } };
  });
  await answer(page, "users", () =>
    user ? { status: 403, json: { error_code: 403, message: "ask for describe" } } : refused,
  );
  await page.goto("security");
  await page.getByLabel("User").fill("alice");
  await page.getByLabel("Password").fill("wrong");
  await press(page, "Sign in");
  await page.getByText("wrong user or password").waitFor();
  await look(page, "sign-in");
  await page.getByLabel("Password").fill("right");
  await press(page, "Sign in");
  await page.getByText("Not allowed: ask for describe").waitFor();
  await look(page, "denied");
  user = null;
  await press(page, "Try again");
  await page.getByLabel("Password").waitFor();
});

drive("an hour of figures is drawn", async (page) => {
  const times_ms = Array.from({ length: 360 }, (_, n) => Date.now() - (360 - n) * 10_000);
  const series = (name, size) => ({
    name,
    values: times_ms.map((_, n) => (n === 359 ? size : size * (1 + Math.sin(n / 20) / 3))),
  });
  const charts = [
    { title: "Traffic", unit: "bytes_per_second", series: [series("in", 2 ** 20), series("out", 2 ** 22)] },
    { title: "Produce time", unit: "milliseconds", series: [series("p99", 4)] },
  ];
  await answer(page, "node", () => ({
    json: { node: 1, version: "1.0.0", started_ms: times_ms[0], times_ms, charts, facts: [] },
  }));
  await page.goto("");
  await page.getByText("out 4 MiB/s").waitFor();
  await page.getByRole("img", { name: "Traffic over time" }).locator("canvas").waitFor();
  await look(page, "charts");
});

drive("a transaction that hangs is aborted where it begins", async (page) => {
  const hanging = [
    { topic: "orders", partition: 3, start_offset: 4711, producer_id: 9, last_timestamp: Date.now() - 7_200_000 },
  ];
  const transactions = [
    {
      id: "billing-1",
      state: "Ongoing",
      open: true,
      started_ms: Date.now(),
      timeout_ms: 60_000,
      producer_id: 12,
      coordinator: 1,
      partitions: ["orders-0"],
    },
  ];
  let applied;
  await answer(page, "transactions", () => ({ json: { hanging: applied ? [] : hanging, transactions, left_out: [] } }));
  await answer(page, "plan", (request) => ({
    json: {
      title: "Abort",
      steps: [],
      offsets: [],
      warnings: [],
      is_destructive: true,
      change: request.postDataJSON(),
    },
  }));
  await answer(page, "apply", (request) => {
    applied = request.postDataJSON();
    return { json: { message: "aborted", failures: [] } };
  });
  await page.goto("transactions");
  await row(page, "4,711").waitFor();
  await look(page, "hanging");
  await press(row(page, "4,711"), "Abort");
  await apply(page, "orders");
  await page.getByText("None hangs").waitFor();
  assert.deepEqual(applied, { kind: "abort_hanging", topic: "orders", partition: 3, start_offset: 4711 });
});
