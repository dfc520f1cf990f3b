// The console of real nodes (nodes.mjs) in a real browser. CHROMIUM names the browser, SCREENSHOTS a folder for pictures.
// With FRESH=1 the browser gets the pages of the last `npm run build`, so that the binary need not be built again.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import axe from "axe-core";
import { launch, newPage } from "./browser.mjs";
import { Cluster, PATIENCE } from "./nodes.mjs";

const { SCREENSHOTS } = process.env;
const SETTINGS = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
  "offsets.topic.num.partitions": 3,
  "transaction.state.log.num.partitions": 3,
  "share.coordinator.state.topic.num.partitions": 3,
};

export const cluster = new Cluster();
let browser;

/** Starts the nodes and the browser for the tests of a file, and then has the cluster prepared. */
export function onCluster({ settings, secured, count, prepare } = {}) {
  before(async () => {
    [browser] = await Promise.all([
      launch(),
      cluster.start({ settings: { ...SETTINGS, ...settings }, secured, count }),
    ]);
    await prepare?.();
  });
  after(() => Promise.all([browser?.close(), cluster.stop()]));
}

/** A test with a page of its own. It fails if the page throws, or does what its content security policy forbids. */
export function drive(name, steps, options = {}) {
  test(name, options, async () => {
    const page = await newPage(browser, cluster);
    const errors = [];
    page.setDefaultTimeout(PATIENCE);
    page.on("pageerror", (error) => errors.push(error.message));
    page.on("console", (message) => message.text().includes("Content Security Policy") && errors.push(message.text()));
    try {
      await steps(page);
      assert.deepEqual(errors, []);
    } catch (error) {
      await picture(page, `failed-${name.replace(/\W+/g, "-")}`);
      console.error(await page.locator("body").innerText());
      throw error;
    } finally {
      await page.close();
    }
  });
}

/** A name that no earlier run has left behind. */
export const unique = (name) => `${name}-${Math.random().toString(36).slice(2, 7)}`;

/** Plans and applies a change without the pages. */
export async function change(wanted) {
  const plan = await cluster.post("/api/plan", wanted);
  assert.deepEqual((await cluster.post("/api/apply", plan.change)).failures, []);
}

export const press = (within, name) => within.getByRole("button", { name, exact: true }).click();
export const follow = (within, name) => within.getByRole("link", { name, exact: true }).click();
export const tab = (page, name) => follow(page.getByRole("navigation", { name: "Tabs" }), name);
export const fact = (page, name, value) =>
  page.locator(".facts > div", { hasText: new RegExp(`^${name}${value}$`) }).waitFor();
export const row = (page, text) => page.getByRole("row").filter({ hasText: text });
export const dialog = (page) => page.getByRole("dialog").last();

/** Fills the fields of the open dialog by their labels. */
export async function fill(page, fields) {
  for (const [label, value] of Object.entries(fields)) {
    const field = dialog(page).getByLabel(label, { exact: true });
    await ((await field.evaluate((it) => it.tagName)) === "SELECT" ? field.selectOption(value) : field.fill(value));
  }
}

/** Applies the plan that is open, or that of the open form. `name` is typed for one that cannot be undone. Gives its text. */
export async function apply(page, name) {
  const review = dialog(page).getByRole("button", { name: "Review" });
  await dialog(page).waitFor();
  if (await review.count()) await review.click();
  const preview = dialog(page).getByRole("group", { name: "Preview" });
  if (await preview.count()) {
    await preview.and(page.locator("[aria-busy=false]")).locator("p:not(.muted)").first().waitFor();
    const submit = dialog(page).locator("[type=submit]");
    const [text, label] = [await preview.textContent(), await submit.textContent()];
    await submit.click();
    if (!label.endsWith("…")) {
      assert(!name, "the change was applied without a confirmation");
      await preview.waitFor({ state: "detached" });
      return text;
    }
  }
  await page.getByText("What will happen").waitFor();
  const text = await dialog(page).innerText();
  if (name) {
    assert(await dialog(page).getByRole("button", { name: "Apply" }).isDisabled());
    await dialog(page).getByLabel("This cannot be undone").fill(name);
  }
  await dialog(page).locator("[type=submit]").click();
  await page.getByText("What will happen").waitFor({ state: "detached" });
  return text;
}

async function picture(page, name) {
  if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/${name}.png` });
}

/** Holds what is shown to axe's rules, light and dark, and takes its pictures. */
export async function look(page, name) {
  await page.locator(".loading").first().waitFor({ state: "detached" });
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    await picture(page, `${name}-${colorScheme}`);
    const only = colorScheme === "dark" ? { runOnly: ["color-contrast"] } : {};
    const { violations } = await page.evaluate(
      (only) => window.axe.run({ ...only, preload: false, resultTypes: ["violations"] }),
      only,
    );
    assert.deepEqual(
      violations.map(({ id, nodes }) => `${name}, ${colorScheme}: ${id}: ${nodes[0].html}`),
      [],
    );
  }
}
