import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { type ClientOptions, keySigner, type Outcome, type PendingOperation } from "../src/index.js";
import { connect, payloadOf, problem, repeat } from "./mock.js";
import { type Reply, Simulation, signer } from "./simulation.js";

const down = () => problem(503, "unavailable");

function start(store = new Map<string, string>(), options: Partial<ClientOptions> = {}) {
  const seen: string[] = [];
  const onOutcome = ({ status }: Outcome, { payload, note }: PendingOperation) =>
    seen.push(`${status}/${payload}/${note}`);
  const client = connect(["http://localhost"], { signer, pending: { store, onOutcome }, ...options });
  return { client, seen, store };
}

/** Runs a call while the gateway has a fault, and forgets its requests. */
async function during<T>(sim: Simulation, fault: Simulation["gateway"], call: () => Promise<T>): Promise<T> {
  sim.gateway = fault;
  const result = await sim.run(call());
  sim.gateway = (body) => sim.serve(body);
  sim.requests.length = 0;
  return result;
}

test("a restart resolves the user's envelopes, and reports a damaged one", async (t) => {
  const sim = new Simulation(t);
  const { client, store } = start();
  await during(sim, down, () => Promise.all([client.submit("pay 1"), client.submit("pay 2", { note: "rent" })]));
  store.set([...store.keys()][0] ?? "", "{");

  const stranger = start(store, { signer: keySigner(randomBytes(32)) });
  const { seen } = start(store);
  await sim.run();
  assert.deepEqual(seen, ["unknown//", "succeeded/pay 2/rent"]);
  assert.deepEqual(stranger.seen, []);
  assert.equal(store.size, 0);
});

test("a withdrawal outlasts a rejection and a restart", async (t) => {
  const sim = new Simulation(t);
  const { client, store } = start();
  const { envelope } = await during(sim, down, () => client.submit("pay"));
  const reject = () => problem(403, "rejected");
  await during(sim, reject, () => client.withdraw(envelope));

  const { seen } = start(store);
  await sim.run();
  assert.deepEqual(seen, ["refused/pay/"]);
  assert.deepEqual(sim.sent, ["twothirds-withdrawal"]);
});

test("a withdrawal says which of the two has won, also without a store", async (t) => {
  const sim = new Simulation(t);
  const { client } = start(undefined, { pending: undefined });
  const executed = await sim.run(client.submit("pay"));
  const late = await sim.run(client.withdraw(executed.envelope));
  assert.equal(late.status, "succeeded");

  const { envelope } = await during(sim, down, () => client.submit("pay"));
  const leaveUnused = () => ({ text: "-signed: the signature is invalid" });
  const unsure = await during(sim, leaveUnused, () => client.withdraw(envelope));
  assert.ok(unsure.status === "unknown" && unsure.resolvable);

  const won = await sim.run(client.withdraw(envelope));
  assert.ok(won.status === "refused" && won.withdrawn);
  assert.deepEqual(sim.sent, ["twothirds-withdrawal"]);
});

const isExecuted = (outcome: Outcome) =>
  outcome.status === "refused" && outcome.withdrawn === true && outcome.withdrawalExecuted === true;

/** Answers as a cluster does after its rules have executed a withdrawal. */
const afterWithdrawal = (body: string) =>
  repeat(body, payloadOf(body) === "twothirds-withdrawal" ? "succeeded 1 counted" : "taken");

test("a withdrawal says whether the rules have executed it", async (t) => {
  const sim = new Simulation(t);
  const replies: [boolean, (body: string) => Reply][] = [
    [true, () => ({ text: "+counted" })],
    [true, (body) => repeat(body, "succeeded 1 counted")],
    [true, (body) => repeat(body, "succeeded 1")],
    [false, () => ({ text: "-malformed" })],
    [false, (body) => repeat(body, "refused 1")],
  ];
  for (const [executed, reply] of replies) {
    const { client } = start();
    const { envelope } = await during(sim, down, () => client.submit("pay"));

    const outcome = await during(sim, reply, () => client.withdraw(envelope));
    assert.ok(outcome.status === "refused" && outcome.withdrawn);
    assert.equal(isExecuted(outcome), executed, outcome.reason);
  }
});

test("a restart reports an executed withdrawal whose reply was lost", async (t) => {
  const sim = new Simulation(t);
  const { client, store } = start();
  const { envelope } = await during(sim, down, () => client.submit("pay"));
  await during(sim, down, () => client.withdraw(envelope));

  const seen: Outcome[] = [];
  const pending = { store, onOutcome: (outcome: Outcome) => seen.push(outcome) };
  await during(sim, afterWithdrawal, async () => start(store, { pending }));
  assert.deepEqual(seen.map(isExecuted), [true]);
});

test("a tab reports a withdrawal that another has made while the envelope was in flight", async (t) => {
  const sim = new Simulation(t);
  const { client, store } = start();
  const { envelope } = await during(sim, down, () => client.submit("pay"));
  const markWithdrawn = (body: string) => {
    for (const [key, value] of store) store.set(key, JSON.stringify({ ...JSON.parse(value), withdrawn: true }));
    return afterWithdrawal(body);
  };

  const outcome = await during(sim, markWithdrawn, () => client.resolve(envelope));
  assert.ok(isExecuted(outcome));
});

test("only a withdrawal asks what has taken a nonce", async (t) => {
  const sim = new Simulation(t);
  const { client } = start();
  const { envelope } = await during(sim, down, () => client.submit("pay"));
  sim.gateway = afterWithdrawal;

  const taken = await sim.run(client.resolve(envelope));
  assert.ok(taken.status === "refused" && !taken.withdrawn);
  assert.deepEqual(sim.sent, ["pay"]);

  const outcome = await sim.run(client.withdraw(envelope));
  assert.ok(isExecuted(outcome));
});

test("a nonce stays taken if a withdrawal learns nothing", async (t) => {
  const sim = new Simulation(t);
  const forgotten = (body: string) => repeat(body, "too-old");
  for (const gateway of [forgotten, down]) {
    const { client, store } = start();
    const { envelope } = await during(sim, down, () => client.submit("pay"));
    const taken = await during(sim, afterWithdrawal, () => client.resolve(envelope));

    assert.deepEqual(await during(sim, gateway, () => client.withdraw(envelope)), taken);
    assert.deepEqual(await during(sim, gateway, () => client.resolve(envelope)), taken);
    assert.equal(store.size, 0);
  }
});

test("an envelope stays resolvable while the store cannot record that it is dropped", async (t) => {
  const sim = new Simulation(t);
  const { client, store } = start();
  const { envelope } = await during(sim, down, () => client.submit("pay"));
  store.set = () => assert.fail("the disk is full");
  sim.gateway = (body) => repeat(body, "too-old");

  for (const call of ["resolve", "withdraw"] as const) {
    const outcome = await sim.run(client[call](envelope));
    assert.ok(outcome.status === "unknown" && outcome.resolvable, call);
  }
});

test("an envelope that is withdrawn during its save is not sent, whatever words the rules refuse with", async (t) => {
  const sim = new Simulation(t);
  const { client } = start(undefined, { pending: undefined });
  const reason = "signed: the operation is not a signed envelope";
  sim.gateway = (body) => (sim.sent.length > 1 ? repeat(body, `refused 1 ${reason}`) : { text: `-${reason}` });

  const outcome = await sim.run(client.submit("pay", { save: (envelope) => client.withdraw(envelope) }));
  assert.ok(outcome.status === "refused" && outcome.withdrawn);
  assert.ok(!sim.sent.includes("pay"));
});

test("a tab does not send an envelope that another has dropped", async (t) => {
  const sim = new Simulation(t);
  const { client, store } = start();
  await during(sim, down, () => client.submit("pay 1"));
  const reject = () => problem(403, "rejected");
  await during(sim, reject, async () => start(store));

  await sim.run(client.submit("pay 2"));
  assert.ok(!sim.sent.includes("pay 1"));
});

test("a wrong token at any gateway leaves an envelope resolvable", async (t) => {
  const sim = new Simulation(t);
  sim.gateway = (_, url) => (url.port === "1" ? problem(413, "too-large") : problem(401, "unauthorized"));
  const outcome = await sim.run(connect(["http://localhost:1", "http://localhost:2"]).submit("pay"));
  assert.ok(outcome.status === "unknown" && outcome.resolvable);
});

test("onOutcome may wait for another operation", async (t) => {
  const sim = new Simulation(t);
  const first = start();
  await during(sim, down, () => first.client.submit("pay 1"));
  const began = sim.now;

  const onOutcome = async (_: Outcome, { payload }: PendingOperation): Promise<void> => {
    if (payload === "pay 1") await client.submit("pay 2");
  };
  const { client } = start(undefined, { pending: { store: first.store, onOutcome } });
  await sim.run();
  assert.deepEqual(sim.sent, ["pay 1", "pay 2"]);
  assert.ok(sim.now - began < 30_000, "a timeout has passed in virtual time");
});

test("the option pending is never ignored", () => {
  const onOutcome = () => {};
  for (const pending of [true, null, { onOutcome }, { onOutcome, store: {} }]) {
    assert.throws(() => start(undefined, Object({ pending })), TypeError);
  }
});

test("a write that finishes after its timeout does not bring back a dropped envelope", async (t) => {
  const sim = new Simulation(t);
  const { client, store } = start();
  const set = store.set.bind(store);
  store.set = (key, value) => {
    store.set = set;
    return Object(sim.sleep(40_000).then(() => set(key, value)));
  };
  const reject = () => problem(403, "rejected");
  const outcome = await during(sim, reject, async () => {
    const { envelope } = await client.submit("pay");
    return client.resolve(envelope);
  });
  assert.ok(outcome.status === "unknown" && !outcome.resolvable);

  start(store);
  await sim.run();
  assert.deepEqual(sim.effects, []);
});

test("an entry that cannot be read holds up nothing, and is read again at the next submit", async (t) => {
  const sim = new Simulation(t);
  const { client: first, store } = start();
  await during(sim, down, () => first.submit("pay 1"));
  const [unreadable] = store.keys();
  const get = store.get.bind(store);
  store.get = (key) => (key === unreadable ? assert.fail("the disk is busy") : get(key));

  const seen: string[] = [];
  const onOutcome = (_: Outcome, { payload }: PendingOperation) => seen.push(payload);
  const onRestore = t.mock.fn();
  const { client } = start(store, { pending: { store, onOutcome, onRestore } });
  await sim.run(client.submit("pay 2"));
  assert.equal(onRestore.mock.callCount(), 1);

  store.get = get;
  await sim.run(client.submit("pay 3"));
  assert.deepEqual(seen.sort(), ["pay 1", "pay 2", "pay 3"]);
});
