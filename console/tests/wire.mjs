// What no tool does, in the protocol itself: a transaction that no coordinator knows, and a member of a streams group.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { eventually } from "./nodes.mjs";

const join = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
const int = (bytes, value) =>
  Buffer.from(
    BigInt.asUintN(8 * bytes, BigInt(value))
      .toString(16)
      .padStart(2 * bytes, "0"),
    "hex",
  );
const string = (text) => join(int(2, text.length), text);
const compact = (text) => join([text.length + 1], text);
const list = (...items) => join([items.length + 1], ...items);
const [NULL, NO_TAGS] = [[0], [0]];

function crc32c(bytes) {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc;
}

/** The answer behind its correlation id. */
async function ask(port, key, version, body) {
  const request = join(int(2, key), int(2, version), int(4, 1), string("tests"), body);
  const socket = connect(port, "127.0.0.1");
  socket.write(join(int(4, request.length), request));
  let answer = Buffer.alloc(0);
  for await (const piece of socket) {
    answer = join(answer, piece);
    if (answer.length >= 4 && answer.length >= 4 + answer.readInt32BE()) return answer.subarray(8);
  }
  throw new Error("the node closed the connection");
}

/** Asks one node after the other, until one is the leader or coordinator: its error code at that place is 0. */
function askWhoServes(cluster, key, version, body, codeAt) {
  let turn = 0;
  return eventually(async () => {
    const answer = await ask(cluster.nodes[turn++ % cluster.nodes.length].port, key, version, body);
    assert.equal(answer.readInt16BE(codeAt), 0);
  });
}

/** Writes a transactional record to partition 0. It needs transaction.partition.verification.enable=false. */
export function hang(cluster, topic) {
  const record = join([14, 0, 0, 0, 1, 2], "x", [0]);
  const [isTransactional, now, producer] = [int(2, 0x10), int(8, Date.now()), join(int(8, 4711), int(2, 0), int(4, 0))];
  const checked = join(isTransactional, int(4, 0), now, now, producer, int(4, 1), record);
  const batch = join(int(8, 0), int(4, checked.length + 9), int(4, -1), [2], int(4, crc32c(checked)), checked);
  const topics = join(int(4, 1), string(topic), int(4, 1), int(4, 0), int(4, batch.length), batch);
  return askWhoServes(cluster, 0, 7, join(string("lost"), int(2, -1), int(4, 30_000), topics), 14 + topic.length);
}

/** Joins with a topology that reads one topic. The member stays until its session ends. */
export async function joinStreams(cluster, group, topic) {
  const findCoordinator = 10;
  await askWhoServes(cluster, findCoordinator, 0, string(group), 0);
  const subtopology = join(compact("0"), list(compact(topic)), list(), list(), list(), list(), list(), NO_TAGS);
  const member = join(compact(group), compact("counter-1"), int(4, 0), int(4, 0), NULL, NULL, int(4, 300_000));
  const topology = join([1], int(4, 0), list(subtopology), NO_TAGS);
  const rest = join(list(), list(), list(), compact("process-1"), [0xff], list(), NULL, NULL, [0], NO_TAGS);
  await askWhoServes(cluster, 88, 0, join(NO_TAGS, member, topology, rest), 5);
}

/** Gives each classic group one member, which has partition 0 of its topic and stays for half an hour without a heartbeat. */
export async function joinGroups(cluster, groups, topics) {
  const bytes = (...parts) => join(int(4, join(...parts).length), ...parts);
  for (const [n, group] of groups.entries()) {
    const topic = join(int(2, 0), int(4, 1), string(topics[n]));
    const found = await ask(cluster.nodes[0].port, 10, 0, string(group));
    const port = found.readInt32BE(found.length - 4);
    const protocols = join(string("consumer"), int(4, 1), string("range"), bytes(topic, int(4, -1)));
    const joined = await ask(
      port,
      11,
      2,
      join(string(group), int(4, 1_800_000), int(4, 60_000), string(""), protocols),
    );
    assert.equal(joined.readInt16BE(4), 0);
    const [generation, leader] = [joined.subarray(6, 10), joined.subarray(17, 19 + joined.readInt16BE(17))];
    const assignment = bytes(topic, int(4, 1), int(4, 0), int(4, -1));
    assert.equal(
      (await ask(port, 14, 0, join(string(group), generation, leader, int(4, 1), leader, assignment))).readInt16BE(),
      0,
    );
  }
}
