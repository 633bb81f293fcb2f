// Prints "ready" once it has a cursor, and then the text of each new event. The test adds the registry's follow.js.

import { EventSource } from "eventsource";
import { follow } from "./follow.js";

class Announcing extends EventSource {
  /** @param {string} url */
  constructor(url) {
    super(url);
    this.addEventListener("start", () => console.log("ready"));
  }
}

Object.assign(globalThis, { EventSource: Announcing });
await follow(
  process.argv[2],
  "now",
  (message) => console.log(JSON.parse(message.data).text),
  () => {},
);
