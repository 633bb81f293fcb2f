import assert from "node:assert/strict";
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Client, keySigner, NotSentError, parseJSON, pemSigner, signOperation } from "../src/index.js";
import { coded, genesis, parameter, prove, proveSuccess } from "./forge.js";
import { connect, type Handler, mock, payloadOf, problem, repeat, take } from "./mock.js";

const honest: Handler = () => ({ text: "+ok" });
const drop: Handler = (_, response) => void response.destroy();

const replies: [string, object][] = [
  ["+a b", { status: "succeeded", value: "a b" }],
  ["-no", { status: "refused", reason: "no" }],
  ["-signed: the nonce is used or too old", { status: "unknown", resolvable: false }],
  ["succeeded 7 é \n", { status: "succeeded", value: "é \n", block: 7n }],
  ["succeeded 7 ", { status: "succeeded", value: "" }],
  ["succeeded 7", { status: "succeeded", value: undefined }],
  ["refused 7 no", { status: "refused", reason: "no", block: 7n }],
  ["refused 7", { status: "refused" }],
  ["taken", { status: "refused", block: undefined }],
  ["too-old", { status: "unknown", resolvable: false }],
];

for (const [text, want] of replies) {
  test(`the outcome of the reply ${JSON.stringify(text)}`, async (t) => {
    const gateway = await mock(t, (body) => (/^[+-]/.test(text) ? { text } : repeat(body, text)));
    const outcome = await connect([gateway]).submit("pay");
    for (const [key, value] of Object.entries(want)) assert.equal(Reflect.get(outcome, key), value, key);
  });
}

const faults: Record<string, Handler> = {
  hangs: () => undefined,
  "drops the connection": drop,
  "is slow": () => setTimeout(600, { text: "+ok" }),
  "invents a rejection": () => problem(403, "rejected"),
  "invents an unknown outcome": () => ({ ...problem(504, "unknown-outcome"), resolvable: false }),
  "invents too-old": (body) => repeat(body, "too-old"),
  "replays another reply": () => repeat("another envelope", "refused 1 no"),
  "sends no JSON": (_, response) => void response.end("<html>"),
};

for (const [name, fault] of Object.entries(faults)) {
  test(`a gateway that ${name} affects only the first call`, async (t) => {
    const bad = await mock(t, fault);
    const client = connect([bad, await mock(t, honest)]);
    for (let i = 0; i < 4; i++) {
      const outcome = await client.submit("pay");
      assert.ok(outcome.status === "succeeded" && outcome.value === "ok");
    }
    assert.equal(new Set(bad.bodies).size, 1);
  });
}

test("an invented error does not end a call while another gateway is busy", async (t) => {
  const failures = [problem(502, "result-lost"), ...Array(4).fill(problem(503, "busy"))];
  const busy = await mock(t, () => failures.pop() ?? { text: "+ok" });
  const bad = await mock(t, () => problem(413, "too-large"));
  const outcome = await connect([bad, busy], { hedgeDelay: 10 }).submit("pay");
  assert.equal(outcome.status, "succeeded");
  assert.equal(new Set([...bad.bodies, ...busy.bodies]).size, 1);
});

test("a rejection stays resolvable while another gateway is down", async (t) => {
  const gateways = [await mock(t, () => problem(403, "rejected")), await mock(t, drop)];
  const outcome = await connect(gateways, { hedgeDelay: 10 }).submit("pay");
  assert.ok(outcome.status === "unknown" && outcome.resolvable);
});

test("a hedged request does not lose a long value", async (t) => {
  let answer = () => {};
  const slow = await mock(t, (_, response) => {
    answer = () => response.end('{"text":"+long"}');
    return undefined;
  });
  const fast = await mock(t, (body) => {
    void setTimeout(50).then(answer);
    return repeat(body, "succeeded 1");
  });
  const outcome = await connect([slow, fast]).submit("pay");
  assert.equal(outcome.status === "succeeded" && outcome.value, "long");
});

test("a token reaches only its gateway, and redirects are not followed", async (t) => {
  const tokens = new Set<string>();
  const target = await mock(t, honest);
  const first = await mock(t, (_, response, request) => {
    tokens.add(`first ${request.headers.authorization}`);
    return void response.writeHead(303, { Location: target.url }).end();
  });
  const second = await mock(t, (_, __, request) => {
    tokens.add(`second ${request.headers.authorization}`);
    return { text: "+" };
  });
  await connect([{ url: first.url, token: "secret" }, second.url]).submit("pay");
  assert.deepEqual(tokens, new Set(["first Bearer secret", "second undefined"]));
  assert.deepEqual(target.bodies, []);
});

test("only a saved envelope is sent, and a new client resolves it", async (t) => {
  const gateway = await mock(t, honest);
  const signer = keySigner(randomBytes(32));
  const client = connect([gateway], { signer });
  const unsaved = await client.submit("pay", { save: () => Promise.reject("the disk is full") });
  assert.ok(unsaved.status === "unknown" && unsaved.resolvable);
  await assert.rejects(client.submit("pay", { signal: AbortSignal.abort() }), NotSentError);

  let saved = "";
  await client.submit("pay", { save: (envelope) => (saved = Buffer.from(envelope).toString()) });
  await connect([gateway], { signer }).resolve(saved);
  await assert.rejects(connect([gateway]).resolve(saved), /not an envelope of this/);
  await assert.rejects(client.resolve(saved.replace("pay", "buy")), /has changed/);
  assert.deepEqual(gateway.bodies, [saved, saved]);
});

test("queries are signed, and keep all digits of integers", async (t) => {
  const gateway = await mock(t, (body) => ({ text: payloadOf(body) || body }));
  const client = connect([gateway]);
  const value = {
    big: [2n ** 64n - 1n, -(2n ** 53n)],
    safe: 2 ** 53 - 1,
    text: '\\"18446744073709551615',
    third: 1 / 3,
  };
  assert.deepEqual(await client.query(value), value);
  assert.match(gateway.bodies.join(), /^twothirds-query-1 test \w{64} \d{10} \{"big":\[18446744073709551615,/);
  await client.query("1", { anonymous: true });
  assert.equal(gateway.bodies[1], "1");
  await assert.rejects(client.query("text"), { problem: "query-failed" });
  await assert.rejects(client.submit({ amount: 2 ** 53 }), RangeError);
  assert.throws(() => parseJSON("{18446744073709551615:1}"), SyntaxError);
});

test("pages continue at another gateway", async (t) => {
  const pages = ['{"records":[1,2],"next":"2"}'];
  const first = await mock(t, () => ({ text: pages.pop() ?? "{}" }));
  const second = await mock(t, () => ({ text: '{"records":[3]}' }));
  assert.deepEqual(await take(connect([first, second]).records({ lot: 7 })), [1, 2, 3]);
  assert.deepEqual(second.bodies.map(payloadOf), ['{"lot":7,"after":"2"}']);
});

test("a PEM file and a signer that returns an ArrayBuffer sign alike", async () => {
  const { privateKey } = generateKeyPairSync("ed25519");
  const file = pemSigner(privateKey.export({ type: "pkcs8", format: "pem" }).toString());
  const der = new Uint8Array(privateKey.export({ type: "pkcs8", format: "der" }));
  const key = await crypto.subtle.importKey("pkcs8", der, "Ed25519", false, ["sign"]);
  const envelope = await signOperation({ ...file, sign: (m) => crypto.subtle.sign("Ed25519", key, m) }, "a", 1n, "");
  assert.deepEqual(envelope, await signOperation(file, "a", 1n, ""));
  assert.throws(() => pemSigner("user.pem"), TypeError);
});

test("invalid options fail at once", () => {
  assert.throws(() => connect([]), TypeError);
  assert.throws(() => connect(["localhost:7380"]), TypeError);
  assert.throws(() => connect(["http://localhost"], { timeout: Infinity }), RangeError);
  assert.throws(() => connect(["http://localhost"], Object({ cluster: "" })), /no option cluster/);
  assert.throws(() => connect(["http://localhost"], Object({ genesis: null })), /genesis must be/);
  assert.throws(() => connect(["http://localhost"], Object({ genesis: Buffer.from("") })), /"utf8"/);
  assert.throws(() => connect(["http://localhost"], { quorum: true }), /needs the option genesis/);
});

test("a response that is too long is a failure", async (t) => {
  const bad = await mock(t, () => ({ text: "-".repeat(9 << 20) }));
  const outcome = await connect([bad, await mock(t, honest)], { hedgeDelay: 20_000 }).submit("pay");
  assert.equal(outcome.status, "succeeded");
});

test("an envelope that is being saved is not reported as unsent, because a restart would execute it", async (t) => {
  const client = connect([await mock(t, () => ({ text: "+ok" }))]);
  const stop = new AbortController();
  const outcome = await client.submit("pay", { signal: stop.signal, save: () => stop.abort() });
  assert.equal(outcome.status, "unknown");
  assert.equal((await client.resolve(outcome.envelope)).status, "succeeded");
});

test("a bigint stays a number if the program has given it a toJSON", async (t) => {
  Reflect.set(BigInt.prototype, "toJSON", () => "a string");
  t.after(() => Reflect.deleteProperty(BigInt.prototype, "toJSON"));
  const gateway = await mock(t, (body) => ({ text: payloadOf(body) }));
  assert.deepEqual(await connect([gateway]).query({ amounts: [5n] }), { amounts: [5] });
});

test("a reason without a text does not make a sent operation throw", async (t) => {
  const client = connect([await mock(t, honest)]);
  const stop = new AbortController();
  const outcome = await client.submit("pay", { signal: stop.signal, save: () => stop.abort(Object.create(null)) });
  assert.equal(outcome.status, "unknown");
  await client.resolve(outcome.envelope);
});

test("a visitor without a signer reads anonymously, and gets the text of a proved refusal", async (t) => {
  const gateway = await mock(t, (body, _, request) => {
    const challenge = Buffer.from(parameter(request, "challenge"), "hex");
    return { proof: prove({ challenge, query: Buffer.from(body), answer: coded(1, "no account") }) };
  });
  const client = new Client({ gateways: [gateway], deployment: "test", genesis });
  assert.equal(client.user.length, 0);
  await assert.rejects(client.query("balance"), { refusal: "no account" });
  await assert.rejects(client.submit("pay"), /lacks the option signer/);
  assert.deepEqual(gateway.bodies, ["balance"]);
});

test("the option quorum refuses a proof of f+1 members", async (t) => {
  const weak = await mock(t, (body) => ({ proof: proveSuccess(body, 2) }));
  const strong = await mock(t, (body) => ({ proof: proveSuccess(body, 3) }));
  const clients = [
    connect([weak], { genesis }),
    connect([weak], { genesis, quorum: true }),
    connect([weak, strong], { genesis, quorum: true }),
  ];
  const outcomes = await Promise.all(clients.map((client) => client.submit("pay")));
  assert.deepEqual(
    outcomes.map((outcome) => outcome.status),
    ["succeeded", "unknown", "succeeded"],
  );
});

test("an operation is sent to another cluster only once", async (t) => {
  const gateway = await mock(t, (body) => ({ proof: proveSuccess(body, 3, new Uint8Array(32)) }));
  const outcome = await connect([gateway], { genesis }).submit("pay");
  assert.ok(outcome.status === "unknown" && outcome.resolvable);
  assert.match(outcome.reason, /another cluster/);
  assert.equal(gateway.bodies.length, 1);
});
