// Signing in to a cluster with SASL and ACLs, as people with different rights.
import assert from "node:assert/strict";
import { generateKeyPairSync, sign } from "node:crypto";
import { writeFileSync } from "node:fs";
import { apply, cluster, dialog, drive, fill, follow, look, onCluster, press, row } from "./drive.mjs";
import { eventually } from "./nodes.mjs";

const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const keys = `${cluster.folder}/keys.json`;
writeFileSync(keys, JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "1", alg: "RS256" }] }));

function token(sub, aud) {
  const now = Math.floor(Date.now() / 1000);
  const parts = [
    { alg: "RS256", kid: "1" },
    { sub, aud, iss: "tests", iat: now, exp: now + 3600 },
  ];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
}

onCluster({
  secured: true,
  settings: {
    "super.users": "User:ANONYMOUS;User:alice",
    "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url": `file:${keys}`,
    "sasl.oauthbearer.expected.issuer": "tests",
    "sasl.oauthbearer.expected.audience": "gracchus",
  },
  async prepare() {
    for (const user of ["alice", "bob"]) await cluster.run(`user add ${user} --password-file -`, `${user}'s secret\n`);
    for (const topic of ["news", "salaries"]) await cluster.run(`topic create ${topic} -p 1`);
    await cluster.run("acl add bob carol --topic news --operation read");
    await cluster.produce("news", [{ value: "for all" }]);
  },
});

async function signIn(page, user, password = `${user}'s secret`) {
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(password);
  await press(page, "Sign in");
}

const audited = (...words) =>
  eventually(() => {
    const lines = cluster.audited();
    assert(
      lines.some((line) => words.every((word) => line.includes(word))),
      lines.join("\n"),
    );
  });

drive("a password leads on to the page asked for, and the audit log has the change", async (page) => {
  await page.goto("topics");
  await signIn(page, "alice", "wrong");
  await page.getByRole("alert").waitFor();
  await look(page, "sign-in");
  await signIn(page, "alice");
  await row(page, "salaries").waitFor();
  await press(page, "Create topic");
  await fill(page, { Name: "by-alice" });
  await apply(page);
  await audited("User:alice", "by-alice");
  await page.getByText("No messages").waitFor();
  await page.context().clearCookies();
  await signIn(page, "alice");
  await page.getByRole("heading", { name: "by-alice" }).waitFor();
  await press(page, "Sign out alice");
  await page.getByLabel("Password").waitFor();
  assert.equal((await page.request.get("/api/topics")).status(), 401);
});

drive("who may read one topic sees no other, and changes nothing", async (page) => {
  await page.goto("topics");
  await signIn(page, "bob");
  await row(page, "news").waitFor();
  for (const name of ["Overview", "Groups", "Transactions", "Schemas", "Data flow", "Cluster", "Topics"]) {
    await follow(page.getByRole("navigation", { name: "Main" }), name);
    await page.getByRole("heading", { name, level: 1 }).waitFor();
    await page.locator(".loading").first().waitFor({ state: "detached" });
    if (["Overview", "Cluster"].includes(name)) await look(page, `denied-${name.toLowerCase()}`);
    assert.doesNotMatch(
      await page.content(),
      /salaries|alice|Page failed to load|Access denied|AUTHORIZATION|Retry|Elect/,
    );
  }
  assert.equal(await page.getByRole("link", { name: "Security" }).count(), 0);
  await follow(page, "news");
  await row(page, "for all").waitFor();
  assert.equal(await page.getByRole("button", { name: /^(Delete|Produce)$/ }).count(), 0);
  await page.keyboard.press("Control+k");
  await dialog(page).getByText("Brokers").waitFor();
  assert.doesNotMatch(await dialog(page).textContent(), /Security|ACLs|Quorum/);
  await page.keyboard.press("Escape");
  await page.keyboard.press("n");
  await fill(page, { Value: "by bob" });
  await press(dialog(page), "Produce");
  await page.getByText("requires Write on topic").waitFor();

  await page.goto("topics/salaries");
  await page.getByText("Access denied").waitFor();
  await audited("User:bob", "salaries");
});

drive("a token signs in whom it names, if it was made for this cluster", async (page) => {
  await page.goto("topics/news");
  await press(page, "Use a token instead");
  await page.getByLabel("Token").fill(token("carol", "another service"));
  await press(page, "Sign in");
  await page.getByRole("alert").waitFor();
  await look(page, "token");
  await page.getByLabel("Token").fill(token("carol", "gracchus"));
  await press(page, "Sign in");
  await row(page, "for all").waitFor();
  await page.getByRole("button", { name: "Sign out carol" }).waitFor();
});
