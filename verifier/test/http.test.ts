import assert from "node:assert/strict";
import { test } from "node:test";
import { checkPins, Gateways } from "../src/gateways.js";
import { BusyError, parseObject, request } from "../src/http.js";
import { genesis } from "./forge.js";
import { connect, mock, problem } from "./mock.js";

const eager = { hedgeDelay: 10, timeout: 600_000 };
const refusal = { ...problem(422, "query-failed"), detail: "client: the query failed: no\naccount" };

test("a response with countless values is refused before it is parsed", () => {
  const many = JSON.stringify(Array(2000).fill({ "\\": '"' }));

  assert.throws(() => parseObject(`{"a":"\\\\","b":${many}}`), /too many values/);
  assert.deepEqual(parseObject(JSON.stringify({ text: many })), { text: many });
});

test("a refusal is kept beside the errors of other gateways and proxies", { timeout: 60_000 }, async (t) => {
  const gateways = [
    await mock(t, () => problem(401, "unauthorized")),
    await mock(t, () => ({ status: 502 })),
    await mock(t, () => refusal),
  ];
  await assert.rejects(connect(gateways, eager).query("a"), { problem: "query-failed", refusal: "no\naccount" });
});

test("only the application's reason for a query that needs no proof is taken for a refusal", async (t) => {
  const failing = await mock(t, () => problem(422, "query-failed"));
  const refusing = await mock(t, () => refusal);
  const none = { refusal: undefined };

  await assert.rejects(connect([failing], eager).query("a"), none);
  await assert.rejects(connect([refusing], { ...eager, genesis }).query("a"), none);
  await assert.rejects(request(refusing, "operations", {}), none);
});

test("a proxy's own reply is temporary, unless the request is too large", async (t) => {
  const replies = [{ status: 400 }, { status: 401 }, { status: 404 }, { status: 404, type: "about:blank" }];
  const proxy = await mock(t, () => replies.pop() ?? { text: "1" });
  const client = connect([proxy], eager);
  assert.equal(await client.query("a"), 1);

  replies.push({ status: 413 });
  await assert.rejects(client.query("a"), { problem: "too-large", permanent: true });
});

test("Retry-After is a number of seconds, or a date on the server's clock", async (t) => {
  const date = "Mon, 01 Jan 2024 00:00:00 GMT";
  const pauses = { "7": 7000, "Mon, 01 Jan 2024 00:01:00 GMT": 60_000, soon: 0, "-5": 0 };
  for (const [value, retryAfter] of Object.entries(pauses)) {
    const proxy = await mock(t, (_, response) => void response.writeHead(429, { date, "Retry-After": value }).end());
    await assert.rejects(request(proxy, "queries", {}), { retryAfter });
  }
});

test("a gateway that asks for a pause gets no request while another is retried", async () => {
  for (const pause of [500_000, Infinity]) {
    const requests = { paused: 0, other: 0 };
    await new Gateways(["http://paused.test", "http://other.test"], eager.timeout, eager.hedgeDelay).call({
      ask: async ({ url }) => {
        const name = url.includes("paused") ? "paused" : "other";
        requests[name]++;
        if (requests.other < 6) throw new BusyError("busy", name === "paused" ? pause : 1);
      },
    });
    assert.deepEqual(requests, { paused: 1, other: 6 });
  }
});

test("in a browser, an address is a path unless it begins like a host", (t) => {
  Reflect.set(globalThis, "location", { origin: "http://localhost" });
  t.after(() => Reflect.deleteProperty(globalThis, "location"));

  for (const address of ["", "/", "api", "api/v1.2", "./a.b", "/a:1", "//a.test", "https://a.test:1"])
    connect([address]);
  for (const address of ["127.0.0.1:7380", "[::1]:7380", "localhost", "a.test/api"]) {
    assert.throws(() => connect([address]), /must begin with http/, address);
  }
});

test("a misspelled pin is refused", () => {
  const url = "http://localhost";
  const key = "ab".repeat(32);

  checkPins([url, { url, key, token: "secret" }]);
  assert.throws(() => checkPins([Object({ url, publicKey: key })]), /no field publicKey/);
});
