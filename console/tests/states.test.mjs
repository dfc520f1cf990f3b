// What a small and young cluster never shows. The node serves the pages; these answers are made up.
import assert from "node:assert/strict";
import { change, drive, look, onCluster, press, row } from "./drive.mjs";

onCluster();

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
  await answer(page, "activity", () => ({
    json: {
      brokers: [1],
      missing_brokers: [],
      versions: ["1.0.0"],
      events_since_ms: times_ms[0],
      times_ms,
      charts,
      events: [],
    },
  }));
  await page.goto("");
  await page.getByText("out 4 MiB/s").waitFor();
  await page.getByRole("img", { name: "Traffic over time" }).locator("canvas").waitFor();
  await look(page, "charts");
});

drive("a tiered topic shows its local size, its remote size and its upload lag", async (page) => {
  await change({ kind: "create_topic", topic: "tiered", partitions: 2 });
  await page.route("**/api/topic?*", async (asked) => {
    const json = await (await asked.fetch()).json();
    for (const partition of json.topic.partitions) {
      Object.assign(partition, { remote_bytes: 3 * 2 ** 30, upload_lag_bytes: 5 * 2 ** 20 });
    }
    await asked.fulfill({ json });
  });
  await page.goto("topics/tiered?tab=partitions");
  for (const text of ["Local size", "6 GiB", "10 MiB"]) await page.getByText(text, { exact: true }).waitFor();
  await page.getByText("3 GiB", { exact: true }).last().waitFor();
  const table = await page.getByRole("table", { name: "Partitions" }).locator("..").boundingBox();
  const purge = await page.getByRole("button", { name: "Purge" }).last().boundingBox();
  assert.ok(purge.x + purge.width <= table.x + table.width, "the buttons are clipped");
  await look(page, "tiered-topic");
});
