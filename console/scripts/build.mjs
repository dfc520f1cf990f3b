// Builds the pages that the binary embeds. With --check it only says whether those committed are what the sources give.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { gunzipSync, gzipSync } from "node:zlib";
import { build } from "vite";

const MOST_BYTES = 300_000;
const EMBEDDED = { "index.html": "index.html", "app.js": "app.js.gz", "app.css": "app.css.gz" };
const pages = new URL("../../services/console/pages/", import.meta.url);

function fail(why) {
  console.error(why);
  process.exit(1);
}

function pack(bytes) {
  const packed = gzipSync(bytes, { level: 9 });
  packed[9] = 255; // The header names the operating system; this says "unknown".
  return packed;
}

const root = fileURLToPath(new URL("..", import.meta.url));
const { output } = await build({ root, logLevel: "warn", build: { write: false } });
const files = output.map((file) => {
  const name = EMBEDDED[file.fileName] ?? fail(`the build made ${file.fileName}, which the binary does not embed`);
  const plain = Buffer.from(file.code ?? file.source);
  return { name, plain, stored: name.endsWith(".gz") ? pack(plain) : plain };
});

const total = files.reduce((sum, file) => sum + file.stored.length, 0);
if (total > MOST_BYTES) fail(`the pages take ${total} bytes packed; ${MOST_BYTES} are allowed`);

mkdirSync(pages, { recursive: true });
for (const { name, plain, stored } of files) {
  const path = new URL(name, pages);
  if (process.argv.includes("--check")) {
    // Unpacked, because versions of zlib pack differently.
    const committed = name.endsWith(".gz") ? gunzipSync(readFileSync(path)) : readFileSync(path);
    if (!committed.equals(plain)) fail(`services/console/pages/${name} is out of date: run npm run build`);
  } else {
    writeFileSync(path, stored);
  }
}
console.log(`${total} bytes packed`);
