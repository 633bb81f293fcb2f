// TestTypeScriptClientProvesReads in internal/dev/heavytests runs this test against its replicas, and defines their rules.

import assert from "node:assert/strict";
import { createPrivateKey, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { type Client, GatewayError, keySigner, readCluster, verifyAnswer } from "../src/index.js";
import { ByzantineGateway } from "./byzantine.js";
import { connect, mock, take } from "./mock.js";

const [dir = "", member, size, ...urls] = process.argv.slice(2);
const [gateway = "", upstream = "", banned = "", killPrimary = "", replace = ""] = urls;
const count = Number(size);
const genesis = readCluster(readFileSync(`${dir}/genesis.toml`, "utf8"));
const means = { member: Number(member), key: createPrivateKey(readFileSync(`${dir}/stolen.pem`)), upstream, banned };
const options = { genesis, timeout: 120_000, signer: keySigner(randomBytes(32)) };

interface Value {
  id: number;
  payload: string;
}

/**
 * The history of a register whose writes return their positions. It is linearizable if no call sees less than one that
 * had ended before it began, and each read sees a write that has begun.
 */
class History {
  /** The payloads of the writes, in the order of their execution. */
  readonly writes: string[] = [];
  readonly reads: Value[] = [];
  refusals = 0;
  #begun = 0;
  #seen = 0;

  async write(client: Client): Promise<void> {
    const floor = this.#seen;
    const payload = String(++this.#begun);
    const outcome = await client.submit(payload);
    assert.ok(outcome.status === "succeeded", outcome.status);
    const id = Number(outcome.value?.replace("id ", ""));
    assert.ok(id > floor, `write ${id} follows ${floor}`);
    this.writes[id - 1] = payload;
    this.#seen = Math.max(this.#seen, id);
  }

  /** The rules refuse the query "refuse", with the register's value as the reason. */
  async read(client: Client, query: "latest" | "refuse", anonymous: boolean): Promise<void> {
    const floor = this.#seen;
    const value = await client.query<Value>(query, { anonymous }).catch((error) => {
      if (query !== "refuse" || error.problem !== "query-failed") throw error;
      this.refusals++;
      return JSON.parse(/\{.*?\}/.exec(error.message)?.[0] ?? assert.fail(error));
    });
    assert.ok(value.id >= floor, `a read returns ${value.id} after ${floor}`);
    assert.ok(Number(value.payload) <= this.#begun, `nobody has written ${value.payload}`);
    this.reads.push(value);
    this.#seen = Math.max(this.#seen, value.id);
  }
}

/** Follows all events up to "end". A client soon avoids the faulty gateway, so a new one takes over after each turn. */
async function follow(gateways: string[], turn: number, signal: AbortSignal): Promise<string[]> {
  const texts: string[] = [];
  let after = "0";
  for (;;) {
    for await (const event of connect(gateways, options).events({ after, signal })) {
      if (event.text === "end") return texts;
      texts.push(event.text);
      after = event.cursor;
      assert.equal(after, `${genesis.id}:${texts.length}`);
      if (texts.length % turn === 0) break;
    }
  }
}

async function currentEpoch(): Promise<bigint> {
  const challenge = randomBytes(32);
  const url = `${gateway}/v1/queries?challenge=${challenge.toString("hex")}`;
  const response = await fetch(url, { method: "POST", body: "latest" });
  return verifyAnswer(genesis, (await response.json()).proof, { query: "latest", challenge }).epoch;
}

/** Runs while the primary is killed and then replaced. The last tenth of the reads waits for the new members. */
async function readAndWrite(history: History, user: Client, gateways: string[], signal: AbortSignal): Promise<void> {
  const order = async (url: string) => assert.ok((await fetch(url)).ok);
  const writes: Promise<void>[] = [];
  let started = 0;
  let changed = Promise.resolve();
  const reader = async () => {
    const regular = connect(gateways, options);
    while (started < count && !signal.aborted) {
      const n = started++;
      if (n === Math.floor(count / 4)) changed = order(killPrimary);
      if (n === Math.floor(count / 2)) changed = changed.then(() => order(replace));
      if (n >= count * 0.9) await changed;
      if (n % 4 === 0) writes.push(history.write(user));
      // Only a new client is sure to ask the faulty gateway first.
      const client = n % 5 === 0 ? regular : connect(gateways, options);
      await history.read(client, n % 11 === 0 ? "refuse" : "latest", n % 7 !== 0);
    }
  };
  await Promise.all(Array.from({ length: 12 }, reader));
  await Promise.all(writes);
}

test("beside a correct gateway", async (t) => {
  const byzantine = new ByzantineGateway(means);
  const gateways = [(await mock(t, byzantine.handle)).url, gateway];
  const history = new History();
  const user = connect([gateway], options);
  await history.write(user);

  const load = readAndWrite(history, user, gateways, t.signal).then(() => user.submit("end"));
  const followers = [20, Infinity].map((turn) => follow(gateways, turn, t.signal));
  const [, ...followed] = await Promise.all([load, ...followers]);

  const values = new Set(history.reads.map((read) => read.id)).size;
  t.diagnostic(`${count} reads with ${history.refusals} refusals saw ${values} of ${history.writes.length} writes`);
  t.diagnostic(`the faulty gateway got ${byzantine.turns.query} queries and ${byzantine.turns.stream} streams`);
  for (const [name, times] of byzantine.counts) t.diagnostic(`${name}: ${times} times`);

  assert.equal(history.reads.length, count);
  assert.equal(history.refusals, Math.ceil(count / 11));
  for (const { id, payload } of history.reads) assert.equal(payload, history.writes[id - 1]);
  for (const texts of followed) assert.deepEqual(texts, history.writes);
  assert.equal(await currentEpoch(), 3n);
  assert.ok(byzantine.turns.query >= count / 2);
  for (const [name, times] of byzantine.counts) assert.ok(times >= Math.floor(count / 2500), name);
});

test("with only the faulty gateway", async (t) => {
  const byzantine = new ByzantineGateway(means);
  const client = connect([(await mock(t, byzantine.handle)).url], { ...options, hedgeDelay: 50 });
  for (let i = 0; i < 15; i++) {
    await assert.rejects(client.query("latest"), GatewayError);
    await assert.rejects(take(client.events({ after: "1" }), 1), GatewayError);
  }
  for (const [name, times] of byzantine.counts) assert.ok(times > 0, name);
});
