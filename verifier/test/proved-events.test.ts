import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import type { ClientOptions } from "../src/index.js";
import { type Content, coded, eventList, frame, genesis, numbers, parameter, prove, secondEpoch } from "./forge.js";
import { connect, type Handler, mock, problem, take } from "./mock.js";

// The mock cluster is in generation 2, and retains the events 4 to 8. The text of an event is its number.
const cursor = (n: number) => `${genesis.id}.2:${n}`;
const texts = (after: number, last: number) => Array.from({ length: last - after }, (_, i) => `${after + i + 1}`);
const requested = (request: IncomingMessage) => Number(/\d+$/.exec(parameter(request, "after")));
const retains = (removed: number, last: number) => ({ answer: coded(0, numbers(2, removed, last)) });

function position(request: IncomingMessage, fields: Partial<Content> = {}, signers = 3): string {
  const challenge = Buffer.from(parameter(request, "challenge"), "hex");
  return frame("position", prove({ topic: 1, challenge, ...retains(3, 8), ...fields }, signers));
}

function range(after: number, last: number, fields: Partial<Content> = {}, signers = 2): string {
  const answer = coded(0, eventList(texts(after, last)));
  return frame("events", prove({ topic: 2, query: numbers(2, after, last), answer, ...fields }, signers));
}

/** Returns a gateway that sends a text and ends the stream. */
function sends(text: (request: IncomingMessage) => string): Handler {
  return (_, response, request) => void response.end(text(request));
}

function events(gateways: ClientOptions["gateways"], after: string, options: Partial<ClientOptions> = {}) {
  const client = connect(gateways, { genesis, hedgeDelay: 20, timeout: 600_000, ...options });
  return client.events({ after, signal: AbortSignal.timeout(60_000) });
}

async function read(stream: ReturnType<typeof events>, count = 1): Promise<string[]> {
  const list = await take(stream, count);
  for (const event of list) assert.equal(event.cursor, cursor(Number(event.text)));
  return list.map((event) => event.text);
}

const honest = sends((r) => `${position(r)}:\n${range(Math.max(requested(r), 3), 8)}`);
const unproved = { problem: "unproved", permanent: false, cursor: undefined };
const expired = { ...problem(410, "cursor-expired"), cursor: "oldest-7" };

const faults: Record<string, Handler> = {
  "sends no proofs": sends(() => `id: ${cursor(5)}\n\nid: ${cursor(6)}\ndata: {"text":"6"}\n\n`),
  "invents an expiry": () => expired,
  "has f+1 signatures for an expiry": sends((r) => position(r, retains(7, 8), 2)),
  "replays a position": sends((r) => position(r, { challenge: new Uint8Array(32) }) + range(5, 6)),
  "invents a problem": sends((r) => `${position(r)}event: problem\ndata: ${JSON.stringify(expired)}\n\n`),
  "signs events alone": sends((r) => position(r) + range(5, 6, {}, 1)),
  "skips an event": sends((r) => position(r) + range(6, 8)),
  "repeats an event": sends((r) => position(r) + range(4, 8)),
  "announces a gap": sends((r) => position(r) + position(r, retains(6, 8)) + range(6, 8)),
  "sends withdrawn events": sends((r) => position(r) + range(5, 6, { query: numbers(1, 5, 6) })),
  "passes an answer for events": sends((r) => position(r) + range(5, 6, { topic: 0 }, 3)),
  "passes a refusal for events": sends((r) => position(r) + range(5, 6, { answer: coded(1, eventList(["6"])) })),
  "floods empty lines": sends((r) => position(r) + "\n".repeat(2000) + range(5, 6)),
  "withholds its backlog": sends(position),
};

for (const [name, fault] of Object.entries(faults)) {
  test(`a gateway that ${name} is left, or is an error if it is alone`, async (t) => {
    const bad = await mock(t, fault);
    assert.deepEqual(await read(events([bad, await mock(t, honest)], cursor(5)), 3), texts(5, 8));
    await assert.rejects(read(events([bad], cursor(5))), unproved);
  });
}

test("events need the epoch of the latest proof", async (t) => {
  const bad = await mock(
    t,
    sends((r) => position(r, secondEpoch()) + range(5, 6)),
  );
  await assert.rejects(read(events([bad], "5")), { ...unproved, message: /retired keys/ });
});

test("each connection has its own challenge, and now is resolved only once", async (t) => {
  const requests: IncomingMessage[] = [];
  const stream = (r: IncomingMessage) =>
    requests.push(r) < 6 ? position(r) : position(r, retains(3, 9)) + range(8, 9);
  assert.deepEqual(await read(events([await mock(t, sends(stream))], "now")), ["9"]);
  assert.equal(new Set(requests.map((r) => parameter(r, "challenge"))).size, requests.length);
  assert.deepEqual(new Set(requests.map((r) => parameter(r, "after"))), new Set(["now", cursor(8)]));
});

test("the position decides the start and the errors of a cursor", async (t) => {
  const gateways = [await mock(t, honest)];
  for (const after of ["3", "oldest", "oldest-1", `oldest-${cursor(3)}`]) {
    assert.deepEqual(await read(events(gateways, after)), ["4"]);
  }
  const errors = {
    "2": { problem: "cursor-expired", cursor: `oldest-${cursor(3)}` },
    [`${genesis.id}:5`]: { problem: "events-withdrawn" },
    [`${"ab".repeat(32)}:5`]: { problem: "other-cluster", cursor: undefined },
    nonsense: { problem: "bad-request" },
  };
  for (const [after, error] of Object.entries(errors)) {
    await assert.rejects(read(events(gateways, after)), { ...error, permanent: true });
  }
});

test("a cursor of a later generation waits for the cluster", async (t) => {
  let connections = 0;
  const earlier = sends((r) => position(r, { answer: coded(0, numbers(1, 3, 8)) }));
  const gateway = await mock(t, (...request) => (connections++ < 5 ? earlier : honest)(...request));
  assert.deepEqual(await read(events([gateway], cursor(5))), ["6"]);
});

test("a gap covers only events that are proved to be gone, and only before the first event", async (t) => {
  const late = await mock(
    t,
    sends((r) => position(r) + position(r, retains(6, 8)) + range(5, 8)),
  );
  assert.deepEqual(await read(events([late], "oldest")), ["6"]);
  await assert.rejects(read(events([late], "oldest-6")), unproved);

  const skips = await mock(
    t,
    sends((r) => position(r) + range(4, 8)),
  );
  await assert.rejects(read(events([skips], "oldest")), unproved);

  const twice = await mock(
    t,
    sends((r) => position(r) + position(r, retains(6, 8)) + range(3, 4) + range(6, 8)),
  );
  await assert.rejects(read(events([twice], "oldest"), 2), unproved);
});

test("a flood of positions ends the connection", async (t) => {
  const floods = sends((r) => position(r).repeat(18) + range(3, 8));
  await assert.rejects(read(events([await mock(t, floods)], "oldest")), { ...unproved, message: /too many positions/ });
});

test("a replay of expired events does not end a stream from the oldest", async (t) => {
  const replays = await mock(
    t,
    sends((r) => position(r) + range(0, 1)),
  );
  assert.deepEqual(await read(events([replays, await mock(t, honest)], "oldest"), 2), ["4", "5"]);
  await assert.rejects(read(events([replays], "oldest")), unproved);
});

test("a gateway whose key may not watch does not end the stream at another", async (t) => {
  const denied = await mock(
    t,
    sends((r) => position(r, { answer: coded(1, "banned") })),
  );
  assert.deepEqual(await read(events([denied, await mock(t, honest)], "5")), ["6"]);
  await assert.rejects(read(events([denied], "5")), { problem: "forbidden", permanent: true, message: /banned/ });
  await assert.rejects(read(events([{ url: denied.url, key: "11".repeat(32) }], "5")), unproved);
});

test("an outage is outlasted, also beside a gateway that invents an error", async (t) => {
  let failures = 10;
  const down = await mock(t, (...request) => (failures-- > 0 ? void request[1].destroy() : honest(...request)));
  assert.deepEqual(await read(events([await mock(t, () => expired), down], "5")), ["6"]);
});

test("prompt gateways that withhold events do not starve a slow one", async (t) => {
  const slow = await mock(t, (...request) => setTimeout(150).then(() => honest(...request)));
  const gateways = [await mock(t, sends(position)), await mock(t, sends(position)), slow];
  assert.deepEqual(await read(events(gateways, "5")), ["6"]);
});

for (const [name, last, timeout] of [
  ["its backlog", 1e9, 600_000],
  ["new events", 5, 1000],
] as const) {
  test(`a gateway that drips ${name} is left`, async (t) => {
    let connections = 0;
    const drips = await mock(t, async (_, response, request) => {
      response.write(position(request, retains(3, connections++ === 0 ? last : 1e9)));
      for (let n = requested(request); !response.destroyed; n++) {
        response.write(range(n, n + 1));
        await setTimeout(20);
      }
      return undefined;
    });
    const marked = { answer: coded(0, eventList(["from the other"])) };
    const other = await mock(
      t,
      sends((r) => position(r) + range(requested(r), requested(r) + 1, marked)),
    );
    for await (const event of events([drips, other], "5", { hedgeDelay: 200, timeout })) {
      if (event.text === "from the other") break;
    }
  });
}

test("a signal ends a quiet stream", async (t) => {
  const gateway = await mock(t, (_, response, request) => void response.write(position(request) + range(7, 8)));
  const stop = new AbortController();
  const stream = connect([gateway], { genesis }).events({ after: "7", signal: stop.signal });
  await stream.next();
  const next = stream.next();
  stop.abort();
  await assert.rejects(next, { name: "AbortError" });
});

for (const [name, delay, hedgeDelay, failures] of [
  ["is slow", 200, 20, 0],
  ["has failed before", 60, 100, 1],
] as const) {
  test(`a gateway that rations large batches does not starve one that ${name}`, async (t) => {
    const next = (text: string) =>
      sends((r) => {
        const answer = coded(0, eventList([text]));
        return position(r, retains(3, 1e9)) + range(requested(r), requested(r) + 1, { answer });
      });
    const rations = await mock(t, next("x".repeat(32 << 10)));
    let connections = 0;
    const other = await mock(t, async (...request) => {
      if (connections++ < failures) return problem(401, "unauthorized");
      await setTimeout(delay);
      return next("from the other")(...request);
    });

    let rationed = 0;
    for await (const event of events([rations, other], "5", { hedgeDelay })) {
      if (event.text === "from the other") break;
      assert.ok(++rationed < 60, "the other gateway never gets a turn");
    }
  });
}
