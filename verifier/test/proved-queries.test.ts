import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import type { ClientOptions } from "../src/index.js";
import { type Content, coded, genesis, parameter, prove, secondEpoch } from "./forge.js";
import { connect, type Handler, mock, problem, take } from "./mock.js";

function proving(gateways: ClientOptions["gateways"], hedgeDelay = 10) {
  return connect(gateways, { genesis, hedgeDelay, timeout: 600_000 });
}

/** With this hedgeDelay, a busy machine does not change the order of the gateways. */
const patient = 200_000;

function answers(text: string, fields: Partial<Content> = {}, signers = 3): Handler {
  return (body, _, request) => {
    const challenge = Buffer.from(parameter(request, "challenge"), "hex");
    return { proof: prove({ challenge, query: Buffer.from(body), answer: coded(0, text), ...fields }, signers) };
  };
}

const honest = answers("40");
const refuses = answers("", { answer: coded(1, "no account") });

const faults: Record<string, Handler> = {
  "sends no proof": () => ({ text: "5000" }),
  "has only f+1 signatures": answers("5000", {}, 2),
  "replays an answer": answers("5000", { challenge: new Uint8Array(32) }),
  "asks another query": answers("5000", { query: Buffer.from("other") }),
  "asks about another topic": answers("5000", { topic: 1 }),
  "invents a refusal": () => ({ ...problem(422, "query-failed"), cursor: "7" }),
  "claims not to know challenges": () => problem(400, "bad-request"),
};

for (const [name, fault] of Object.entries(faults)) {
  test(`a gateway that ${name} is not believed`, async (t) => {
    const bad = await mock(t, fault);
    assert.equal(await proving([bad, await mock(t, honest)], patient).query("balance"), 40);
    assert.ok(bad.bodies.length > 0);

    const unproved = { name: "GatewayError", problem: "unproved", permanent: false, cursor: undefined };
    await assert.rejects(proving([bad]).queryBytes("balance"), unproved);
    await assert.rejects(take(proving([bad]).records({})), unproved);
  });
}

test("each call has its own challenge", async (t) => {
  let first: ReturnType<Handler>;
  const replaying = await mock(t, (...request) => (first ??= honest(...request)));
  const client = proving([replaying]);
  assert.equal(await client.query("balance", { anonymous: true }), 40);
  await assert.rejects(client.query("balance", { anonymous: true }), { problem: "unproved" });
});

test("proved refusals have the names of the gateway's problems", async (t) => {
  for (const [i, name] of ["query-failed", "unsupported", "query-failed"].entries()) {
    const gateway = await mock(t, answers("", { answer: coded(i + 1, "") }));
    await assert.rejects(proving([gateway]).query("balance"), { problem: name, permanent: true, unanimous: true });
  }
});

test("a proved refusal does not beat a gateway that is busy and slow", async (t) => {
  const failures = Array(5).fill(problem(503, "busy"));
  const slow = await mock(t, (...request) => failures.pop() ?? setTimeout(100).then(() => honest(...request)));
  const bad = await mock(t, refuses);
  assert.equal(await proving([bad, slow]).query("balance"), 40);
  assert.ok(bad.bodies.length <= 1);
});

test("a refusal demotes its gateway only if another has an answer", async (t) => {
  const first = await mock(t, refuses);
  const last = await mock(t, honest);
  const client = proving([first, last], patient);
  await client.query("balance");
  await client.query("balance");
  assert.equal(first.bodies.length, 1);
});

test("a refusal does not promote a gateway that is still silent", async (t) => {
  const stop = new AbortController();
  const first = await mock(t, (...request) => (stop.signal.aborted ? honest : refuses)(...request));
  const last = await mock(t, (...request) => (stop.signal.aborted ? honest(...request) : void stop.abort()));
  const client = proving([first, last], patient);
  await assert.rejects(client.query("balance", { signal: stop.signal }));
  await client.query("balance");
  assert.deepEqual([first.bodies.length, last.bodies.length], [2, 1]);
});

test("a refusal does not wait for a proxy that has lost its gateway", async (t) => {
  const proxy = await mock(t, (_, response) => void response.writeHead(502).end());
  const query = proving([await mock(t, refuses), proxy]).query("balance", { signal: AbortSignal.timeout(60_000) });
  await assert.rejects(query, { problem: "query-failed", message: /no account/, unanimous: false });
});

test("a pinned gateway cannot ask with another key", async (t) => {
  for (const handler of [honest, refuses]) {
    const { url } = await mock(t, handler);
    await assert.rejects(proving([{ url, key: "11".repeat(32) }]).query("balance"), { problem: "unproved" });
  }
  const { url } = await mock(t, honest);
  assert.equal(await proving([{ url, key: "00".repeat(32) }]).query("balance"), 40);
});

test("after a change of members, neither the old epoch nor another end of it proves a read", async (t) => {
  let handler = answers("40", secondEpoch());
  const client = proving([await mock(t, (...request) => handler(...request))]);
  await client.query("balance");
  for (const fields of [{}, secondEpoch(16)]) {
    handler = answers("5000", fields);
    await assert.rejects(client.query("balance"), { problem: "unproved", message: /retired keys/ });
  }
});

test("a read that began before a change of members may be answered by the old epoch", async (t) => {
  const gateway = await mock(t, async (...request) => {
    if (request[0].includes("later")) return answers("41", secondEpoch())(...request);
    await client.query("later");
    return honest(...request);
  });
  const client = proving([gateway]);
  assert.equal(await client.query("balance"), 40);
});

test("with a genesis, an answer without a proof is believed only if proveReads is false", async (t) => {
  const inventing = await mock(t, (_, response) => {
    response.writeHead(200, { "Content-Type": "application/json" }).end(JSON.stringify({ text: "999" }));
  });

  await assert.rejects(proving([inventing]).query("balance"), { problem: "unproved" });
  assert.equal(await connect([inventing], { genesis, proveReads: false }).query("balance"), 999);
});

test("proveReads is never ignored", () => {
  const url = "http://localhost";
  assert.throws(() => connect([url], { proveReads: true }), /needs the option genesis/);
  assert.throws(() => connect([url], Object({ genesis, proveReads: "" })), TypeError);
  assert.throws(() => proving([{ url, key: "" }]), TypeError);
});
