// Chromium, and a page of it on the console of a cluster.
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { chromium } from "playwright-core";

const { CHROMIUM = "/usr/bin/chromium", FRESH } = process.env;

export const launch = (...flags) => chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox", ...flags] });

function fromDisk(route) {
  const name = route.request().url().split("/").pop();
  const body = gunzipSync(readFileSync(new URL(`../../services/console/pages/${name}.gz`, import.meta.url)));
  return route.fulfill({ body, contentType: name.endsWith(".js") ? "text/javascript" : "text/css" });
}

export async function newPage(browser, { origin }) {
  const viewport = { width: 1280, height: 720 };
  const page = await browser.newPage({ baseURL: `${origin}/ui/`, viewport, timezoneId: "UTC" });
  if (FRESH) await page.route(/\/ui\/app\.(js|css)$/, fromDisk);
  return page;
}
