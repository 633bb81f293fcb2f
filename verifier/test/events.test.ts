import assert from "node:assert/strict";
import { test } from "node:test";
import { follow } from "../src/events.js";
import { Gateways } from "../src/gateways.js";
import { connect, type Handler, mock, problem, take } from "./mock.js";

const cluster = "ab".repeat(32);
const start = (n: number) => `id: ${cluster}:${n}\n\n:\n`;
const event = (n: number, id = cluster) => `id: ${id}:${n}\ndata: {"text":"${n}"}\n\n`;

const honest: Handler = (_, response, request) => {
  const after = Number(/\d+$/.exec(request.url ?? ""));
  return void response.write(start(after) + event(after + 1) + event(after + 2) + event(after + 3));
};

const streams = {
  "withholds all events": "",
  "skips an event": event(6) + event(8),
  "repeats an event": event(6) + event(6),
  "stops within an event": event(6) + event(7).slice(0, -5),
  "changes the cluster": event(6, "cd".repeat(32)),
  "announces a gap": event(6, `oldest-${cluster}`) + event(9),
  "invents a problem": `event: problem\ndata: ${JSON.stringify(problem(410, "cursor-expired"))}\n\n`,
};

for (const [name, stream] of Object.entries(streams)) {
  test(`events continue beside a gateway that ${name}`, async (t) => {
    const bad = await mock(t, (_, response) => void response.write(start(5) + stream));
    const good = await mock(t, (body, response, request) =>
      request.url?.endsWith("now") ? problem(503, "busy") : honest(body, response, request),
    );
    const client = connect([bad, good], { timeout: 600, hedgeDelay: 100 });
    const cursors = (await take(client.events({ after: "now" }), 3)).map((e) => e.cursor);
    assert.deepEqual(cursors, [`${cluster}:6`, `${cluster}:7`, `${cluster}:8`]);
  });
}

test("the oldest event may follow a gap, and a signal ends the stream", async (t) => {
  const gateway = await mock(t, (_, response) => void response.write(`id: oldest-${cluster}:0\n\n${event(9)}`));
  const stop = new AbortController();
  const events = connect([gateway]).events({ after: "oldest", signal: stop.signal });
  assert.equal((await events.next()).value.text, "9");
  const next = events.next();
  stop.abort();
  await assert.rejects(next, { name: "AbortError" });
});

test("an expired cursor is an error unless another gateway follows it", async (t) => {
  const expired = await mock(t, () => ({ ...problem(410, "cursor-expired"), cursor: "oldest-3" }));
  await assert.rejects(take(connect([expired]).events()), { problem: "cursor-expired", cursor: "oldest-3" });
  const [first] = await take(connect([expired, await mock(t, honest)]).events(), 1);
  assert.equal(first?.text, "1");
});

test("a flood of named messages ends a stream", async (t) => {
  const flood = "event: noise\ndata: 1\n\n".repeat(100);
  const bad = await mock(t, (_, response) => void response.write(start(0) + flood + event(1).replace('"1"', '"late"')));
  const client = connect([bad, await mock(t, honest)], { hedgeDelay: 400 });

  const [first] = await take(client.events(), 1);
  assert.equal(first?.text, "1");
});

test("the events of another cluster than that of the genesis are refused", async (t) => {
  const gateways = new Gateways([await mock(t, honest)], 600_000, 10);

  await take(follow(gateways, {}, cluster), 1);
  await assert.rejects(take(follow(gateways, {}, "cd".repeat(32)), 1), { problem: "other-cluster" });
});
