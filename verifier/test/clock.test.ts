import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Nonces } from "../src/clock.js";
import { coded, genesis, prove } from "./forge.js";
import { connect, problem } from "./mock.js";
import { day, isOperation, nonceIn, Simulation, signer } from "./simulation.js";

const start = (options = {}) => connect(["http://localhost"], { signer, ...options });

test("a client asks for the highest nonce at first and after too-old, and never signs again", async (t) => {
  const sim = new Simulation(t);
  const client = start();
  const statuses = [];
  for (const ahead of [day, 0, 2 * day, 0]) {
    sim.crowd(ahead);
    const outcome = await sim.run(client.submit("pay"));
    statuses.push(outcome.status);
  }
  assert.deepEqual(statuses, ["succeeded", "succeeded", "unknown", "succeeded"]);
  assert.deepEqual(sim.requests.map(isOperation), [false, true, true, true, false, true]);
});

test("a client does not wait for a late answer, but takes it", async (t) => {
  const sim = new Simulation(t);
  sim.crowd(day);
  sim.gateway = (body) => (isOperation(body) ? { text: "+" } : sim.sleep(10_000).then(() => sim.serve(body)));
  const client = start();
  await sim.run(client.submit("pay"));
  await sim.run(client.submit("pay"));
  const ahead = sim.requests.filter(isOperation).map((body) => nonceIn(body) > (sim.now + day / 2) * 1000);
  assert.deepEqual(ahead, [false, true]);
});

const claims = [
  { name: "over 100 years ahead without a genesis", nonce: 10n ** 16n, signers: 0, believed: false },
  { name: "with too few signatures", nonce: 2n * 10n ** 15n, signers: 2, believed: false },
  { name: "with a proof", nonce: 10n ** 16n, signers: 3, believed: true },
  { name: "that leaves too few others", nonce: 2n ** 63n, signers: 3, believed: false },
];

for (const { name, nonce, signers, believed } of claims) {
  test(`a highest nonce ${name} is ${believed ? "believed" : "ignored"}`, async (t) => {
    const sim = new Simulation(t);
    sim.gateway = (body, url) => {
      if (isOperation(body)) return problem(403, "rejected");
      const text = `${body} ${nonce}`;
      const challenge = Buffer.from(url.searchParams.get("challenge") ?? "", "hex");
      return { text, proof: prove({ challenge, query: Buffer.from(body), answer: coded(0, text) }, signers) };
    };
    await sim.run(start(signers ? { genesis } : {}).submit("pay"));
    assert.equal(sim.requests.length, 2);
    assert.equal(nonceIn(sim.requests[1] ?? "") > nonce, believed);
  });
}

test("a slow clock costs one question, and its correction does not prolong queries", async (t) => {
  const sim = new Simulation(t);
  const client = start();
  for (const skew of [-day, -day, 0]) {
    sim.skew = skew;
    sim.now += 3_600_000;
    assert.equal(await sim.run(client.query("balance")), 1);
  }
  assert.equal(sim.requests.length, 5);
  assert.ok(Number(sim.requests[4]?.split(" ")[3]) <= sim.now / 1000 + 300);

  sim.skew = -3 * day;
  await assert.rejects(sim.run(start().query("balance")), /has expired/);
});

test("two busy clients neither share a nonce nor outrun the clock", async (t) => {
  const sim = new Simulation(t);
  const sources = [0, 1].map(() => new Nonces("user", { ask: async () => 0n, proved: true, patience: 1 }));
  for (const source of sources) source.ready(() => {});
  await sim.run();

  const nonces = new Set<bigint>();
  for (let i = 0; i < 4000; i++) {
    if (i % 4 === 0) sim.now++;
    for (const source of sources) nonces.add(source.next());
  }
  assert.equal(nonces.size, 8000);
  assert.ok([...nonces].every((nonce) => nonce <= (sim.now + 1) * 1000));
});

const expiry = { ...problem(422, "query-failed"), detail: "signed: the query has expired" };
const faults = [
  { name: "is silent while the clock is slow", skew: -day, reply: new Promise<never>(() => {}), signed: 2 },
  { name: "invents an expiry", skew: 0, reply: expiry, signed: 1 },
];

for (const { name, skew, reply, signed } of faults) {
  test(`a gateway that ${name} does not hold up a query`, async (t) => {
    const sim = new Simulation(t);
    sim.skew = skew;
    sim.gateway = async (body, url) => {
      if (url.port === "1") return reply;
      if (!body.includes("?time")) return sim.sleep(100).then(() => sim.serve(body));
      const challenge = Buffer.from(url.searchParams.get("challenge") ?? "", "hex");
      const answer = coded(0, String(sim.serve(body).text));
      return { proof: prove({ challenge, query: Buffer.from(body), answer }, 3) };
    };
    const sign = t.mock.method(signer, "sign");
    const client = connect(["http://localhost:1", "http://localhost:2"], { signer, genesis, proveReads: false });
    const began = sim.now;
    const ended = await sim.run(client.query("balance").then(() => sim.now));
    assert.ok(ended - began < 30_000, "a timeout has passed in virtual time");
    assert.equal(sign.mock.callCount(), signed);
  });
}

/** Provides a browser's Web Locks and page events. */
function browse(t: TestContext): { held: Set<string>; page: EventTarget } {
  const held = new Set<string>();
  const request = async (name: string, _: unknown, hold: (lock: object | null) => unknown) => {
    if (held.has(name)) return hold(null);
    held.add(name);
    await hold({});
    return held.delete(name);
  };
  const page = new EventTarget();
  const globals = {
    isSecureContext: true,
    navigator: { locks: { request } },
    addEventListener: page.addEventListener.bind(page),
    removeEventListener: page.removeEventListener.bind(page),
  };
  for (const [name, value] of Object.entries(globals)) {
    const original = Object.getOwnPropertyDescriptor(globalThis, name);
    Object.defineProperty(globalThis, name, { value, configurable: true });
    t.after(() => Object.defineProperty(globalThis, name, original ?? { value: undefined }));
  }
  return { held, page };
}

test("an idle client releases its lane, and asks for the highest nonce with the next one", async (t) => {
  const sim = new Simulation(t);
  const { held } = browse(t);
  const client = start();
  const locks: number[] = [];
  sim.gateway = async (body) => {
    await sim.sleep(1000);
    locks.push(held.size);
    return sim.serve(body);
  };
  const payOften = async () => {
    for (let i = 0; i < 8; i++) await client.submit("pay");
  };

  await sim.run(payOften());
  assert.equal(held.size, 0);
  await sim.run(client.submit("pay"));

  assert.deepEqual(new Set(locks), new Set([1]));
  assert.equal(sim.requests.filter((body) => !isOperation(body)).length, 2);
});

test("an unresolved envelope keeps the lane until the page is hidden", async (t) => {
  const sim = new Simulation(t);
  const { held, page } = browse(t);
  sim.gateway = (body) => (isOperation(body) ? problem(503, "unavailable") : sim.serve(body));

  await sim.run(start().submit("pay"));
  assert.equal(held.size, 1);

  page.dispatchEvent(new Event("pagehide"));
  await sim.run();
  assert.equal(held.size, 0);
});

test("a client sends nothing to rules that require no signatures, until a later version does", async (t) => {
  const sim = new Simulation(t);
  const client = start();
  sim.gateway = (body) => ({ text: isOperation(body) ? "+" : `${body} unsigned` });
  await assert.rejects(sim.run(client.submit("pay")), { name: "NotSentError", message: /tx.RequireSignatures/ });
  assert.deepEqual(sim.requests.map(isOperation), [false]);

  sim.gateway = (body) => sim.serve(body);
  const outcome = await sim.run(client.submit("pay"));
  assert.equal(outcome.status, "succeeded");
});
