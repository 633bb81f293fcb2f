// A simulated cluster behind fetch, in virtual time. Tests with it depend neither on sockets nor on the machine's load.

import { createHash, createPrivateKey, createPublicKey, sign } from "node:crypto";
import type { TestContext } from "node:test";
import { setImmediate as idle } from "node:timers/promises";
import type { Signer } from "../src/index.js";
import { payloadOf, problem, repeat } from "./mock.js";

export type Reply = Record<string, unknown>;
export const day = 86_400_000;
export const nonceIn = (envelope: string) => BigInt(envelope.split(" ")[3] ?? "");
export const isOperation = (body: string) => body.startsWith("twothirds-user-1 ");

const der = Buffer.from(`302e020100300506032b657004220420${"07".repeat(32)}`, "hex");
const key = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
export const signer: Signer = {
  publicKey: createPublicKey(key).export({ format: "der", type: "spki" }).subarray(-32),
  sign: (message) => sign(null, message, key),
};

/** Has one user. Its rules execute payloads that begin with "pay", and refuse all others. */
export class Simulation {
  /** The true time, and the error of the device's clock, in milliseconds. */
  now = 1_800_000_000_000;
  skew = 0;
  readonly requests: string[] = [];
  /** The envelopes that have had an effect. */
  readonly effects: string[] = [];
  /** Stands between the clients and the cluster. It throws to break the connection. */
  gateway = (body: string, _: URL): Reply | Promise<Reply> => this.serve(body);
  readonly #timers = new Set<{ due: number; fire: () => void }>();
  #used: { nonce: bigint; envelope: string }[] = [];

  constructor(t: TestContext, seed = 0) {
    const replace = (object: object, name: string, value: unknown) => {
      const original = Reflect.get(object, name);
      Reflect.set(object, name, value);
      t.after(() => Reflect.set(object, name, original));
    };
    let draws = 0;
    replace(Math, "random", () => createHash("sha256").update(`${seed} ${draws++}`).digest().readUInt32BE() / 2 ** 32);
    replace(Date, "now", () => this.now + this.skew);
    replace(performance, "now", () => this.now);
    replace(console, "warn", () => {});
    replace(globalThis, "clearTimeout", this.#timers.delete.bind(this.#timers));
    replace(globalThis, "setTimeout", (fire: () => void, ms: number) => {
      const timer = { due: this.now + Math.ceil(ms), fire };
      this.#timers.add(timer);
      return timer;
    });
    replace(globalThis, "fetch", async (url: string, init: { body: Uint8Array }) => {
      const body = Buffer.from(init.body).toString();
      this.requests.push(body);
      const reply = await this.gateway(body, new URL(url));
      return new Response(JSON.stringify(reply), { status: Number(reply.status ?? 200) });
    });
  }

  /** The payloads of all operations that were sent. */
  get sent(): string[] {
    return this.requests.filter(isOperation).map(payloadOf);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, ms));
  }

  /** Advances the time until no timer is left, and returns the result of a call. */
  async run<T>(call?: Promise<T>): Promise<T> {
    call?.catch(() => {});
    for (;;) {
      await idle();
      const [next] = [...this.#timers].sort((a, b) => a.due - b.due);
      if (!next) return call as Promise<T>;
      this.#timers.delete(next);
      this.now = next.due;
      next.fire();
    }
  }

  /** Uses 256 further nonces, as another device does whose clock is ahead by some milliseconds. */
  crowd(ahead: number): void {
    for (let i = 0; i < 256; i++) this.#execute(`- - - ${(this.now + ahead) * 1000 + i} other -`);
  }

  serve(body: string): Reply {
    const seconds = Math.floor(this.now / 1000);
    if (isOperation(body)) return this.#execute(body);
    if (body.includes("?nonce")) return { text: `${body} ${this.#used[0]?.nonce ?? 0}` };
    if (body.includes("?time")) return { text: `${body} ${seconds}` };
    const expired = Number(body.split(" ")[3]) < seconds;
    return expired ? { ...problem(422, "query-failed"), detail: "signed: the query has expired" } : { text: "1" };
  }

  #execute(envelope: string): Reply {
    const nonce = nonceIn(envelope);
    const pays = payloadOf(envelope).startsWith("pay");
    const earlier = this.#used.find((used) => used.nonce === nonce);
    if (earlier?.envelope === envelope) return repeat(envelope, pays ? "succeeded 1 ok" : "refused 1 no");
    if (earlier) return repeat(envelope, "taken");
    if (nonce < (this.#used[255]?.nonce ?? 0n)) return repeat(envelope, "too-old");

    this.#used = [{ nonce, envelope }, ...this.#used].sort((a, b) => Number(b.nonce - a.nonce)).slice(0, 256);
    if (pays) this.effects.push(envelope);
    return { text: pays ? "+ok" : "-no" };
  }
}
