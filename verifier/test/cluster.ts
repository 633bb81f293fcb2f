// TestTypeScriptClient in internal/dev/heavytests runs these tests against its replicas, and defines their rules.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { type Client, type Outcome, pemSigner, readCluster, signOperation } from "../src/index.js";
import { connect, type Handler, mock, problem, repeat, take } from "./mock.js";

const [dir = "", gateway = "", upstream = "", killPrimary = "", size] = process.argv.slice(2);
const count = Number(size);
const genesis = readCluster(readFileSync(`${dir}/genesis.toml`, "utf8"));
const signer = pemSigner(readFileSync(`${dir}/user.pem`, "utf8"));
const timeout = 120_000;

interface Effect {
  id: number;
  user: string;
  payload: string;
}

function summary(outcome: Outcome): string {
  return `${outcome.status} ${outcome.status === "succeeded" ? outcome.value : outcome.reason}`;
}

test("burst", async () => {
  const client = connect([gateway], { signer, timeout });
  const outcomes = await Promise.all(Array.from({ length: count }, () => client.submit("burst")));
  assert.deepEqual(outcomes.filter((o) => o.status !== "succeeded").map(summary), []);
  assert.equal(new Set(outcomes.map(summary)).size, count);

  const restarted = connect([gateway], { signer, genesis, timeout });
  const [forgotten, remembered] = outcomes.slice(-257);
  assert.ok(forgotten && remembered);
  assert.match(summary(await restarted.resolve(forgotten.envelope)), /^unknown the cluster no longer remembers/);
  assert.equal(summary(await restarted.resolve(remembered.envelope)), summary(remembered));
  const nonce = BigInt(Buffer.from(remembered.envelope).toString().split(" ")[3] ?? "");
  const rival = await signOperation(signer, "test", nonce, "rival");
  assert.equal(summary(await restarted.resolve(rival)), "refused another operation has used the nonce");
  assert.equal((await restarted.submit("x".repeat(70_000))).status, "unknown");
});

/** Serves a gateway that commits each fault in turn, and counts them. */
async function faultyGateway(t: TestContext) {
  let earlier: Record<string, unknown> = {};
  const forward = async (body: string) => {
    const response = await fetch(`${upstream}/v1/operations?proof=true`, { method: "POST", body }).catch(
      () => undefined,
    );
    const reply = (await response?.json()) ?? problem(503, "unavailable");
    if (reply.proof) earlier = reply;
    return reply;
  };
  const forge = (proof = "") => btoa(atob(proof).replace("+id ", "-id ").replace("-no ", "+no "));
  const faults = Object.entries<Handler>({
    "drop the request": (_, response) => void response.destroy(),
    "drop the reply": (body, response) => forward(body).then(() => void response.destroy()),
    "delay the request": (body) => setTimeout(1500, body).then(forward),
    "delay the reply": async (body) => setTimeout(1500, await forward(body)),
    "replay the request": (body) => forward(body).then(() => forward(body)),
    "replay another reply": () => earlier,
    "invent a success": () => ({ text: "+id 0", proof_error: "timeout" }),
    "invent a refusal": (body) => repeat(body, "taken"),
    "invent too-old": (body) => repeat(body, "too-old"),
    "invent an error": () => problem(403, "rejected"),
    "change the text": async (body) => ({ ...(await forward(body)), text: "-invented" }),
    "change the proof": async (body) => ({ proof: forge((await forward(body)).proof) }),
  }).map(([name, commit]) => ({ name, commit, times: 0 }));
  // A client would avoid the gateway from the start if it did not answer the question for the nonce.
  const answer: Handler = (body, _, request) =>
    fetch(upstream + request.url, { method: "POST", body })
      .then((response) => response.json())
      .catch(() => problem(503, "unavailable"));
  let turn = 0;
  const { url } = await mock(
    t,
    (...request) => {
      const fault = faults[turn++ % faults.length];
      assert.ok(fault);
      fault.times++;
      return fault.commit(...request);
    },
    answer,
  );
  return { url, faults };
}

test("faults", async (t) => {
  const { url, faults } = await faultyGateway(t);
  const effects: Effect[] = [];
  let started = 0;
  const operate = async (client: Client) => {
    const n = started++;
    if (n === count / 2) assert.ok((await fetch(killPrimary)).ok);
    const payload = n % 5 === 0 ? `no ${n}` : `pay ${n}`;
    const outcome = await client.submit(payload);
    assert.ok(outcome.proof && outcome.block, summary(outcome));
    if (n % 5 === 0) return assert.equal(summary(outcome), `refused ${payload}`);
    effects.push({ id: Number(summary(outcome).replace("succeeded id ", "")), user: client.user, payload });
  };
  // A client soon avoids the faulty gateway, so new users keep arriving.
  const users = async () => {
    while (started < count) {
      // On a busy machine, a hedged request wins before the mock has accepted the connection. So most users wait longer.
      const hedgeDelay = started % 50 === 0 ? 1000 : 20_000;
      const client = connect([url, gateway], { genesis, timeout, hedgeDelay });
      await Promise.all(Array.from({ length: Math.min(10, count - started) }, () => operate(client)));
    }
  };
  await Promise.all(Array.from({ length: 6 }, users));

  const reader = connect([gateway], { timeout });
  effects.sort((a, b) => a.id - b.id);
  assert.deepEqual(await take(reader.records<Effect>({})), effects);
  const events = await take(reader.events({ after: "oldest" }), effects.length);
  assert.deepEqual(
    events.map((e) => e.text),
    effects.map((e) => e.payload),
  );
  for (const { name, times } of faults) {
    t.diagnostic(`${name}: ${times} times`);
    assert.ok(times >= count / 20, name);
  }
});
