import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as idle } from "node:timers/promises";
import { Nonces } from "../src/clock.js";
import { GatewayError, NotSentError, type Outcome } from "../src/index.js";
import { NonceWindow } from "../src/window.js";

/** Returns a window whose envelopes succeed at once, except that those named "held" wait for the test. */
function rig(settle = async (_: Outcome) => {}) {
  const held: { succeed: (value?: unknown) => void; fail: (error: Error) => void }[] = [];
  const nonces: bigint[] = [];
  const send = async (envelope: Uint8Array): Promise<Outcome> => {
    if (String(envelope).startsWith("held")) await new Promise((succeed, fail) => held.push({ succeed, fail }));
    return { status: "succeeded", envelope };
  };
  const questions = { ask: async () => 0n, proved: true, patience: 60_000 };
  const window = new NonceWindow(new Nonces("user", questions), send, settle);
  const submit = (name: string, signal?: AbortSignal) => {
    const sign = async (nonce: bigint) => {
      nonces.push(nonce);
      return Buffer.from(`${name} ${nonce}`);
    };
    return window.submit(sign, async () => {}, signal);
  };
  const flood = () => Promise.all(Array.from({ length: 300 }, () => submit("other")));
  return { window, held, nonces, submit, flood };
}

test("an envelope keeps its place and its outcome after its caller has left", async () => {
  const { window, held, nonces, submit, flood } = rig();
  const stop = new AbortController();
  const first = submit("held", stop.signal);
  await idle();
  const others = flood();
  const last = submit("other", stop.signal);
  await idle();
  stop.abort();
  await assert.rejects(last, NotSentError);
  const { status, envelope } = await first;
  await idle();
  assert.equal(status, "unknown");
  assert.equal(nonces.length, 256);

  held.pop()?.succeed();
  await others;
  assert.equal(nonces.length, 301);
  assert.ok(nonces.every((nonce, i) => nonce > (nonces[i - 1] ?? 10n ** 15n)));
  assert.equal((await window.resolve(envelope, 0n, undefined)).status, "succeeded");
});

test("an outage ends waiting calls, and the next call delivers the envelope again", async () => {
  const { held, nonces, submit, flood } = rig();
  const first = submit("held");
  const others = flood();
  await idle();
  held.pop()?.fail(new GatewayError("no answer"));
  await assert.rejects(others, NotSentError);
  assert.equal((await first).status, "unknown");
  assert.equal(held.length, 0);

  const next = submit("other");
  await idle();
  assert.equal(nonces.length, 256);
  held.pop()?.succeed();
  assert.equal((await next).status, "succeeded");
});

test("a rejected envelope is tried once more before it loses its place", async () => {
  const { held, nonces, submit, flood } = rig();
  const rejection = new GatewayError("wrong token", "unauthorized", true);
  const first = submit("held");
  await idle();
  held.pop()?.fail(rejection);
  await first;

  const others = flood();
  await idle();
  assert.equal(nonces.length, 256);
  held.pop()?.fail(rejection);
  await others;
});

test("new operations wait for all saved envelopes, even after an outage, and get higher nonces", async () => {
  const { window, held, nonces, submit } = rig();
  const future = 2n ** 60n;
  for (let i = 0n; i < 40n; i++) void window.resolve(Buffer.from(`held ${i}`), future + i, undefined);
  await idle();
  assert.equal(held.length, 32);
  for (const delivery of held.splice(0)) delivery.fail(new GatewayError("no answer"));
  await idle();

  const next = submit("other");
  for (let i = 0; i < 40; i++) {
    await idle();
    assert.deepEqual(nonces, []);
    held.pop()?.succeed();
  }
  await next;
  const lanes = 250n;
  assert.equal(nonces.length, 1);
  assert.ok(nonces[0] && nonces[0] >= future + 40n && nonces[0] < future + 40n + lanes);
});

for (const origin of ["new", "saved"]) {
  test(`early rejections, which may be invented, do not cost a ${origin} envelope its place`, async () => {
    const { window, held, nonces, submit, flood } = rig();
    const reject = async (call: Promise<Outcome>) => {
      await idle();
      held.pop()?.fail(new GatewayError("invented", "rejected", true));
      return call;
    };
    const first = origin === "new" ? submit("held") : window.resolve(Buffer.from("held"), 1n, undefined);
    const { envelope } = await reject(first);
    await reject(window.resolve(envelope, 1n, undefined));
    nonces.length = 0;
    await reject(submit("other"));

    const others = flood();
    await idle();
    assert.equal(nonces.length, 255);
    held.pop()?.succeed();
    await others;
    assert.equal((await window.resolve(envelope, 1n, undefined)).status, "succeeded");
  });
}

test("an envelope that is not resolvable is never delivered again", async () => {
  const { held, submit, flood } = rig();
  const first = submit("held");
  await idle();
  held.pop()?.fail(new GatewayError("too large", "too-large", true, undefined, true));
  await first;

  void flood();
  await idle();
  assert.equal(held.length, 0);
});

test("an envelope is not delivered while another with its nonce is", async () => {
  const { window, held, nonces, submit } = rig();
  const first = submit("held");
  await idle();
  held.pop()?.fail(new GatewayError("no answer"));
  await first;

  void window.resolve(Buffer.from("held rival"), nonces[0] ?? 0n, undefined);
  void submit("other");
  await idle();
  assert.equal(held.length, 1);
});

test("the window does not pass an outcome that the caller is still recording", async () => {
  const { nonces, submit, flood } = rig(async ({ envelope }) => {
    if (String(envelope).startsWith("slow")) await new Promise(() => {});
  });
  void submit("slow");
  void flood();
  await idle();
  assert.equal(nonces.length, 256);
});
