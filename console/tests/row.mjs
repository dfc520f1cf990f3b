// A reporter of the test runner: its counts as one line, which the tab makes a row of the ledger.
export default async function* row(events) {
  const counts = [];
  for await (const { type, data } of events) {
    if (type === "test:diagnostic" && /^(pass|fail|cancelled|skipped) \d+$/.test(data.message))
      counts.push(data.message);
  }
  yield `\t${counts.join(", ")}\n`;
}
