// A console in a real browser. CONSOLE_URL names one that runs, whose cluster the tests may change;
// otherwise GRACCHUS names a binary, which is started as `dev`. CHROMIUM names the browser, SCREENSHOTS a folder for pictures.
// With FRESH=1 the browser gets the pages of the last `npm run build`, so that the binary need not be built again.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { PassThrough } from "node:stream";
import { after, before, test } from "node:test";
import { gunzipSync } from "node:zlib";
import axe from "axe-core";
import { chromium } from "playwright-core";

const { CONSOLE_URL, GRACCHUS, CHROMIUM = "/usr/bin/chromium", SCREENSHOTS, FRESH } = process.env;
const WITH_ACLS = [
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users=User:ANONYMOUS",
];
const PATIENCE = 30_000;

let [origin, node, browser] = [];

async function startNode() {
  assert(GRACCHUS, "set CONSOLE_URL or GRACCHUS");
  node = spawn(GRACCHUS, [
    "dev",
    "--ephemeral",
    "--port",
    "0",
    ...WITH_ACLS.flatMap((setting) => ["--override", setting]),
  ]);
  const output = new PassThrough();
  node.stdout.pipe(output, { end: false });
  node.stderr.pipe(output, { end: false });
  return new Promise((resolve, reject) => {
    createInterface(output).on("line", (line) => {
      const url = /http:\/\/\S+\/ui\//.exec(line);
      if (url) resolve(url[0]);
    });
    node.on("error", reject).on("exit", () => reject(new Error("the node ended before it named its console")));
    setTimeout(reject, PATIENCE, new Error("the node named no console")).unref();
  });
}

before(async () => {
  origin = new URL(CONSOLE_URL ?? (await startNode())).origin;
  browser = await chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox"] });
});

after(async () => {
  await browser?.close();
  node?.kill();
});

function fromDisk(route) {
  const name = route.request().url().split("/").pop();
  const body = gunzipSync(readFileSync(new URL(`../../crates/console/pages/${name}.gz`, import.meta.url)));
  return route.fulfill({ body, contentType: name.endsWith(".js") ? "text/javascript" : "text/css" });
}

/** A test with a page of its own. It fails if the page throws, or does what its content security policy forbids. */
export function drive(name, steps) {
  test(name, async () => {
    const page = await browser.newPage({ baseURL: `${origin}/ui/`, viewport: { width: 1360, height: 860 } });
    const errors = [];
    page.setDefaultTimeout(PATIENCE);
    page.on("pageerror", (error) => errors.push(error.message));
    page.on("console", (message) => message.text().includes("Content Security Policy") && errors.push(message.text()));
    if (FRESH) await page.route(/\/ui\/app\.(js|css)$/, fromDisk);
    try {
      await steps(page);
      assert.deepEqual(errors, []);
    } catch (error) {
      await picture(page, `failed-${name.replace(/\W+/g, "-")}`);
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
  const post = async (route, body) => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${origin}/api/${route}`, { method: "POST", headers, body: JSON.stringify(body) });
    assert(response.ok, await response.clone().text());
    return response.json();
  };
  assert.deepEqual((await post("apply", (await post("plan", wanted)).change)).failures, []);
}

export const press = (within, name) => within.getByRole("button", { name, exact: true }).click();
export const follow = (within, name) => within.getByRole("link", { name, exact: true }).click();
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
  await page.getByText("What will happen").waitFor();
  const text = await dialog(page).innerText();
  if (name) {
    assert(await dialog(page).getByRole("button", { name: "Apply" }).isDisabled());
    await dialog(page).getByLabel("This cannot be undone").fill(name);
  }
  await press(dialog(page), "Apply");
  await dialog(page).waitFor({ state: "detached" });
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
