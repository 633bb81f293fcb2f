import assert from "node:assert/strict";
import { test } from "node:test";
import { parseObject } from "../src/http.js";

test("a response with countless values is refused before it is parsed", () => {
  const many = JSON.stringify(Array(2000).fill({ "\\": '"' }));

  assert.throws(() => parseObject(`{"a":"\\\\","b":${many}}`), /too many values/);
  assert.deepEqual(parseObject(JSON.stringify({ text: many })), { text: many });
});
