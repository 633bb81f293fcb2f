// Two clients share a key, and their callers follow the README, while the network, the stores and the clock fail at random.
// With an even seed they also share a store, as two tabs do. The variable SEEDS sets the number of runs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, NotSentError, type Outcome, type PendingStore } from "../src/index.js";
import { connect, payloadOf, problem } from "./mock.js";
import { day, isOperation, nonceIn, type Reply, Simulation, signer } from "./simulation.js";

const draw = (n: number) => Math.floor(Math.random() * n);
const pick = <T>(list: readonly T[]) => list[draw(list.length)];
const never = () => new Promise<never>(() => {});
const weathers = ["fine", "fine", "fine", "lossy", "lossy", "down", "unauthorized", "rejecting"] as const;

/** A client from its start to its crash. Afterwards it reaches neither its store, the network nor its caller. */
interface Process {
  readonly client: Client;
  readonly disk: Map<string, string>;
  readonly unresolved: Set<string>;
  /** The envelopes that it may send only once their nonces are used. */
  readonly barred: Set<string>;
  alive: boolean;
}

function verdictOf(outcome: Outcome): string {
  if (outcome.status === "unknown") return outcome.resolvable ? "resolvable" : "dropped";
  return outcome.status === "refused" && outcome.withdrawn ? "withdrawn" : outcome.status;
}

class Model {
  readonly processes: Process[] = [];
  readonly reports: { note: string; envelope: string; verdict: string }[] = [];
  readonly violations: string[] = [];
  /** The nonces for which the cluster has replied "taken". */
  readonly #taken = new Set<bigint>();
  #weather: (typeof weathers)[number] = "fine";
  #healed = false;
  #operations = 0;

  constructor(readonly sim: Simulation) {
    sim.gateway = (body, url) => this.#relay(body, this.processes[Number(url.pathname.split("/")[1])]);
  }

  async run(shared: boolean): Promise<void> {
    const disk = new Map();
    this.#start(disk);
    this.#start(shared ? disk : new Map());
    for (let i = 0; i < 80; i++) {
      this.#step(pick(this.#running) ?? assert.fail());
      await this.sim.sleep(pick([0, 10, 100, 3000]) ?? 0);
    }

    this.#healed = true;
    this.#weather = "fine";
    for (const process of this.#running) this.#restart(process);
    await this.sim.sleep(60_000);
    for (const { client } of this.#running) {
      const outcome = await client.submit("pay", { note: String(this.#operations++) });
      assert.equal(outcome.status, "succeeded", "the key is locked out");
    }
  }

  get #running(): Process[] {
    return this.processes.filter((process) => process.alive);
  }

  #step(process: Process): void {
    const envelope = pick([...process.unresolved]);
    const n = draw(100);
    if (n < 30) this.#submit(process);
    else if (n < 40) for (const each of this.#running) this.#submit(each);
    else if (n < 55) this.#weather = pick(weathers) ?? "fine";
    else if (n < 65) this.#restart(process);
    else if (n < 70) this.sim.skew = pick([0, -360_000, -day, day, 365 * day]) ?? 0;
    else if (n < 71) this.sim.crowd(day);
    else if (envelope && n < 85) void process.client.resolve(envelope);
    else if (envelope) {
      process.barred.add(envelope);
      void process.client.withdraw(envelope);
    }
  }

  /** Payloads are equal, so a shared nonce would merge two operations. Only their notes tell them apart. */
  #submit({ client }: Process): void {
    const note = String(this.#operations++);
    const stop = new AbortController();
    if (draw(4) === 0) setTimeout(() => stop.abort(), draw(100));
    client.submit(draw(8) === 0 ? "bad" : "pay", { note, signal: stop.signal }).catch((error) => {
      assert.ok(error instanceof NotSentError);
      this.reports.push({ note, envelope: "", verdict: "unsent" });
    });
  }

  #restart(process: Process): void {
    process.alive = false;
    this.#start(process.disk);
  }

  #start(disk: Map<string, string>): void {
    const dropped = this.reports.filter((report) => report.verdict === "dropped").map((report) => report.envelope);
    const state = { disk, alive: true, unresolved: new Set<string>(), barred: new Set(dropped) };
    const onOutcome = async (outcome: Outcome, { note }: { note: string }) => {
      const envelope = Buffer.from(outcome.envelope).toString();
      const verdict = verdictOf(outcome);
      if (verdict === "resolvable") state.unresolved.add(envelope);
      else state.unresolved.delete(envelope);
      if (verdict === "dropped") state.barred.add(envelope);
      await this.#unreliably(state, () => this.reports.push({ note, envelope, verdict }));
    };
    const store: PendingStore = {
      keys: () => this.#unreliably(state, () => [...disk.keys()]),
      get: (key) => this.#unreliably(state, () => disk.get(key)),
      set: (key, value) => this.#unreliably(state, () => disk.set(key, value)),
      delete: (key) => this.#unreliably(state, () => disk.delete(key)),
    };
    const url = `http://localhost/${this.processes.length}`;
    const client = connect([url], { signer, timeout: 2000, pending: { store, onOutcome } });
    this.processes.push(Object.assign(state, { client }));
  }

  /** Acts after a delay, and may fail before or after it. */
  async #unreliably<T>(process: { alive: boolean }, act: () => T): Promise<T> {
    await this.sim.sleep(draw(20));
    if (!process.alive) await never();
    if (!this.#healed && draw(20) === 0) throw new Error("failed before");
    const result = act();
    if (!this.#healed && draw(20) === 0) throw new Error("failed after");
    return result;
  }

  async #relay(body: string, process: Process | undefined): Promise<Reply> {
    if (!process?.alive) return never();
    if (process.barred.has(body) && !this.#taken.has(nonceIn(body))) this.violations.push(body);
    const weather = this.#weather;
    await this.sim.sleep(draw(weather === "lossy" ? 2000 : 30));
    if (weather === "down") throw new Error("lost request");
    if (weather === "unauthorized") return problem(401, "unauthorized");
    if (weather === "rejecting" && isOperation(body)) return problem(403, "rejected");
    const reply = this.sim.serve(body);
    if (String(reply.text).endsWith(" taken")) this.#taken.add(nonceIn(body));
    if (weather === "lossy" && draw(3) > 0) throw new Error("lost reply");
    return reply;
  }
}

function check({ sim, reports, violations, processes }: Model): void {
  assert.deepEqual(violations, [], "a dropped or withdrawn envelope was sent");
  for (const { disk } of processes) assert.equal(disk.size, 0, "an envelope is still pending");
  for (const { note, envelope, verdict } of reports) {
    const effects = sim.effects.filter((effect) => effect === envelope).length;
    if (verdict === "succeeded") assert.equal(effects, 1, `operation ${note} has succeeded`);
    if (verdict === "refused" || verdict === "withdrawn") assert.equal(effects, 0, `operation ${note} was ${verdict}`);
    if (verdict === "unsent") continue;
    const consistent = reports.every((other) => (other.note === note) === (other.envelope === envelope));
    assert.ok(consistent, `operation ${note} was called unsent, was signed twice, or shares its envelope`);
  }
  for (const effect of sim.effects) {
    const seen = reports.some(({ envelope, verdict }) => envelope === effect && verdict !== "resolvable");
    assert.ok(seen, `no caller has seen the outcome of ${payloadOf(effect)} with the nonce ${nonceIn(effect)}`);
  }
}

test("callers who follow the guide have one effect for each success, and none for a failure", async (t) => {
  const counts = new Map<string, number>();
  for (let seed = 0; seed < Number(process.env.SEEDS ?? 20); seed++) {
    await t.test(`seed ${seed}`, async (t) => {
      const model = new Model(new Simulation(t, seed));
      await model.sim.run(model.run(seed % 2 === 0));
      check(model);
      for (const { verdict } of model.reports) counts.set(verdict, (counts.get(verdict) ?? 0) + 1);
    });
  }
  t.diagnostic([...counts].join(" "));
  assert.deepEqual([...counts.keys()].sort(), ["dropped", "refused", "resolvable", "succeeded", "unsent", "withdrawn"]);
});
