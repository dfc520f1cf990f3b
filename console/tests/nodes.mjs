// Real nodes of the binary that GRACCHUS names: one by `dev`, or as many as NODES says by `server`, on free ports.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

const { GRACCHUS } = process.env;
export const NODES = Number(process.env.NODES ?? 1);
export const PATIENCE = Number(process.env.PATIENCE ?? 60_000);

/** Tries until an attempt does not throw, and gives what that gave. */
export async function eventually(attempt) {
  for (const end = Date.now() + PATIENCE; ; await sleep(200)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

/** Below the ports that the system gives to connections, which could take one before its node does. */
async function freePorts(count) {
  const ports = new Set();
  while (ports.size < count) {
    const port = 12_000 + Math.floor(Math.random() * 18_000);
    const server = createServer().listen(port, "127.0.0.1");
    if (await once(server, "listening").catch(() => false)) ports.add(port);
    await new Promise((closed) => server.close(closed));
  }
  return [...ports];
}

export class Cluster {
  folder = mkdtempSync(`${tmpdir()}/gracchus-console-`);
  /** Each with `id`, `port` and `process`. */
  nodes = [];
  #children = new Set();

  /** `variables` go into the environment of nodes and tools. */
  constructor(variables = {}) {
    this.variables = variables;
    process.on("exit", () => {
      for (const child of this.#children) child.kill("SIGKILL");
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
    });
    for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
  }

  /** With `secured` there is a second listener, with SASL, through which the console goes. The tools keep the open one. */
  async start({ settings = {}, secured = false, flags = [], count = NODES } = {}) {
    assert(GRACCHUS, "GRACCHUS has to name the binary");
    const ports = await freePorts(4 * count);
    this.nodes = Array.from({ length: count }, (_, n) => {
      const [port, sasl, controller, web] = ports.slice(4 * n);
      const listeners = `PLAINTEXT://127.0.0.1:${port}${secured ? `,SASL_PLAINTEXT://127.0.0.1:${sasl}` : ""}`;
      const audit = settings["authorizer.class.name"] && { "audit.log.file": `${this.folder}/audit-${n + 1}` };
      return { id: n + 1, port, controller, web, settings: { listeners, ...audit, ...settings } };
    });
    this.bootstrap = this.nodes.map(({ port }) => `127.0.0.1:${port}`).join();
    await (count === 1 ? this.#dev(flags) : this.#servers());
    return this;
  }

  async #dev(flags) {
    const [node] = this.nodes;
    const overrides = Object.entries(node.settings).flatMap((pair) => ["--override", pair.join("=")]);
    const port = flags.includes("--no-console") ? [] : ["--console-port", "0"];
    node.process = this.spawn(["dev", "-d", `${this.folder}/data`, ...port, ...overrides, ...flags]);
    await eventually(() => assert.match(node.process.said, /try in another terminal/));
    this.origin = /http:\/\/[\w.]+:\d+/.exec(node.process.said)?.[0];
  }

  async #servers() {
    for (const node of this.nodes) {
      const settings = {
        "node.id": node.id,
        "process.roles": "broker,controller",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": this.nodes.map((it) => `${it.id}@127.0.0.1:${it.controller}`).join(),
        "log.dirs": `${this.folder}/data-${node.id}`,
        "default.replication.factor": 3,
        "group.initial.rebalance.delay.ms": 0,
        "console.listener": `http://127.0.0.1:${node.web}`,
        "schema.registry.listener": `http://127.0.0.1:${node.web}`,
        "broker.rack": `zone-${"abc"[node.id - 1]}`,
        ...node.settings,
        "advertised.listeners": node.settings.listeners,
        listeners: `${node.settings.listeners},CONTROLLER://127.0.0.1:${node.controller}`,
      };
      node.file = `${this.folder}/${node.id}.properties`;
      const lines = Object.entries(settings).map((pair) => `${pair.join("=")}\n`);
      writeFileSync(node.file, lines.join(""));
      await this.run(["storage", "format", "--config", node.file, "--cluster-id", "Y29uc29sZS10ZXN0cy0wMQ"]);
    }
    this.nodes.forEach((node) => this.startNode(node));
    this.origin = `http://127.0.0.1:${this.nodes[0].web}`;
    await eventually(async () => {
      const { brokers } = JSON.parse(await this.run("cluster info -o json"));
      assert.equal(brokers.filter((it) => !it.fenced).length, this.nodes.length);
      await fetch(this.origin);
    });
  }

  startNode(node) {
    node.process = this.spawn(["server", node.file]);
  }

  async stopNode(node, signal) {
    node.process.kill(signal);
    await once(node.process, "exit");
  }

  #call(words) {
    const env = { ...process.env, ...this.variables, GRACCHUS_BOOTSTRAP_SERVER: this.bootstrap };
    return [GRACCHUS, Array.isArray(words) ? words : words.split(" "), { env, maxBuffer: 1 << 28 }];
  }

  /** Runs a tool to its end, and gives what it printed. */
  run(words, input = "") {
    return new Promise((resolve, reject) => {
      const child = execFile(...this.#call(words), (error, said) => (error ? reject(error) : resolve(said)));
      child.stdin.on("error", () => {}).end(input);
      this.#children.add(child);
    });
  }

  /** Starts what goes on until it is killed, or the cluster stops. `said` is the end of its output. */
  spawn(words) {
    const child = Object.assign(spawn(...this.#call(words)), { said: "" });
    const hear = (text) => (child.said = (child.said + text).slice(-8000));
    child.stdout.on("data", hear);
    child.stderr.on("data", hear);
    this.#children.add(child);
    return child;
  }

  /** Records as `gracchus consume -o json` prints them. */
  produce(topic, records) {
    return this.run(`produce ${topic} -i json`, records.map((it) => `${JSON.stringify(it)}\n`).join(""));
  }

  async consume(topic) {
    const lines = (await this.run(`consume ${topic} --until-end -o json`)).split("\n");
    return lines.filter(Boolean).map((line) => JSON.parse(line));
  }

  /** The lines of all nodes' audit logs. */
  audited() {
    return this.nodes.flatMap((node) => readFileSync(node.settings["audit.log.file"], "utf8").split("\n"));
  }

  async post(path, body) {
    const headers = { "content-type": "application/json" };
    const response = await fetch(this.origin + path, { method: "POST", headers, body: JSON.stringify(body) });
    assert(response.ok, await response.clone().text());
    return response.json();
  }

  async stop() {
    const running = [...this.#children].filter((child) => child.kill("SIGKILL"));
    await Promise.all(running.map((child) => once(child, "exit")));
  }
}
