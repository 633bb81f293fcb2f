import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { until } from "../src/wait.js";

test("a finished wait leaves nothing on its signal", async (t) => {
  const derived = t.mock.method(AbortSignal, "any");
  const { signal } = new AbortController();

  await until(Promise.resolve(), signal);
  await assert.rejects(until(Promise.reject(new Error("failed")), signal));
  await setImmediate();

  assert.equal(getEventListeners(signal, "abort").length, 0);
  assert.equal(derived.mock.callCount(), 0);
});

test("one listener ends all waits for a signal", async () => {
  const stop = new AbortController();
  const wait = () => until(new Promise(() => {}), stop.signal).catch((reason) => reason);
  const waits = Array.from({ length: 20 }, wait);
  await until(Promise.resolve(), stop.signal);
  await setImmediate();
  assert.equal(getEventListeners(stop.signal, "abort").length, 1);

  stop.abort("stop");
  assert.deepEqual(await Promise.all([...waits, wait()]), Array(21).fill("stop"));
});
