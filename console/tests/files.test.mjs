// Files as people save them, in the Produce dialog. What was written is read back by the tools.
import assert from "node:assert/strict";
import { apply, cluster, dialog, drive, fill, look, onCluster, press } from "./drive.mjs";
import { eventually } from "./nodes.mjs";

onCluster();

const CLEAN = "id;name\n1;Zoë\n";
const WINDOWS = CLEAN.replaceAll("\n", "\r\n");
const utf16 = (text) => Buffer.from(text, "utf16le");
const values = async (topic) => (await cluster.consume(topic)).map((it) => it.value);
const shown = (page) => dialog(page).getByLabel("Value", { exact: true }).inputValue();
const upload = (page, name, content) =>
  page.getByLabel("Load value from file").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from(content) });

async function produceTo(page, topic) {
  await cluster.run(`topic create ${topic} -p 1`);
  await page.goto(`topics/${topic}`);
  await press(page, "Produce");
}

drive("a re-saved file gives the messages of the clean one", async (page) => {
  await produceTo(page, "saved");
  for (const [name, content] of Object.entries({
    bom: `\ufeff${WINDOWS}`,
    "utf-16le": utf16(`\ufeff${WINDOWS}`),
    "utf-16be": utf16(`\ufeff${CLEAN}`).swap16(),
    "utf-16-without-bom": utf16(CLEAN),
    "blank-last-lines": `${CLEAN}\n \n`,
    cr: CLEAN.replaceAll("\n", "\r"),
  })) {
    await fill(page, { Value: "", "Value encoding": "null" });
    await upload(page, name, content);
    await eventually(async () => assert.equal(await shown(page), CLEAN, name));
  }
  await fill(page, { Messages: "lines" });
  assert.match(await apply(page), /looks like CSV/);
  assert.deepEqual(await values("saved"), ["id;name", "1;Zoë"]);
});

drive("a file that is not text is refused with the cause, and its bytes can be produced", async (page) => {
  const cp1252 = Buffer.from(WINDOWS, "latin1");
  await produceTo(page, "refused");
  for (const [name, content, cause] of [
    ["large", Buffer.alloc(17 << 20), "file size 17 MiB exceeds the limit of 16 MiB"],
    ["utf-32", [255, 254, 0, 0, 97, 0, 0, 0], "UTF-32 is unsupported"],
    ["truncated", [255, 254, 97, 0, 98], "line 1 is not valid UTF-16LE"],
    ["binary", [0, 0, 0, 0, 1, 2], "the file contains NUL bytes"],
    ["empty", "\ufeff", "the file is empty"],
    ["excel.csv", cp1252, "line 2 is not valid UTF-8"],
  ]) {
    await upload(page, name, content);
    await page.getByRole("alert").getByText(`Cannot read ${name}: ${cause}`).waitFor();
    assert.equal(await shown(page), "");
  }
  await look(page, "refused-file");
  await press(page, "Use raw bytes");
  await apply(page);
  assert.deepEqual(await values("refused"), [{ base64: cp1252.toString("base64") }]);
});

drive("lines of the wrong shape are named before anything is produced", async (page) => {
  await produceTo(page, "shapes");
  for (const [Messages, Value, message] of [
    ["lines", '[\n{"a":1}\n]', "one JSON document"],
    ["export", '[\n{"value":"v"}\n]', "line 1: this is a JSON array"],
    ["export", '{"value":"v"}\n{"Key":"k","value":"v"}', 'line 2: unknown field "Key"'],
    ["export", '{"value":"v","headers":[{"key":"h","val":"x"}]}', 'unknown field "val"'],
  ]) {
    await fill(page, { Messages, Value });
    await dialog(page).getByText(message).waitFor();
  }
  await upload(page, "export", utf16('\ufeff{"topic":"t","offset":3,"key":"k","value":"é"}\r{"value":null}\r\r'));
  await dialog(page).getByText("Write 2 messages").waitFor();
  await apply(page);
  assert.deepEqual(await values("shapes"), ["é", null]);
});

drive("the example of an Avro decimal is valid", async (page) => {
  const fields = [{ name: "amount", type: { type: "bytes", logicalType: "decimal", precision: 5, scale: 2 } }];
  await cluster.post("/subjects/sums-value/versions", {
    schema: JSON.stringify({ type: "record", name: "R", fields }),
  });
  await produceTo(page, "sums");
  await dialog(page).getByText("Write 1 message (7 B)").waitFor();
});
