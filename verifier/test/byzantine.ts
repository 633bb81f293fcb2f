// A Byzantine gateway in front of real replicas. It holds one member's key, and commits each of its faults in turn.

import assert from "node:assert/strict";
import type { KeyObject } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { setTimeout } from "node:timers/promises";
import { parseRead } from "../src/answer.js";
import { fromBase64 } from "../src/bytes.js";
import { parse } from "../src/events.js";
import { type Content, coded, encodeRead, eventList, frame, numbers, parameter, vote } from "./forge.js";
import { type Handler, problem } from "./mock.js";

export interface Means {
  readonly member: number;
  readonly key: KeyObject;
  /** A correct gateway, from which it gets true proofs. */
  readonly upstream: string;
  /** A correct gateway whose key the application refuses. */
  readonly banned: string;
}

const oldChallenge = "07".repeat(32);
const invention = coded(0, '{"id":5000000,"payload":"invented"}');
const decode = (proof: string) => parseRead(fromBase64(proof));

export class ByzantineGateway {
  /** How often it has committed each fault. */
  readonly counts = new Map<string, number>();
  readonly turns = { query: 0, stream: 0 };
  /** The proofs that it has collected for earlier calls, by their queries. */
  readonly #earlier = new Map<string, Content>();

  constructor(readonly means: Means) {}

  readonly handle: Handler = async (body, response, request) => {
    try {
      if (request.method === "POST") return await this.#commit("query", this.#queryFaults(body, request));
      const text = await this.#commit("stream", this.#streamFaults(request, response));
      return typeof text === "string" ? void response.end(text) : text;
    } catch {
      return void response.destroy(); // The upstream gateway has failed, or the client has left.
    }
  };

  async #commit<T>(kind: "query" | "stream", faults: Record<string, () => Promise<T>>): Promise<T> {
    const list = Object.entries(faults).map(([name, commit]) => ({ name: `${kind}: ${name}`, commit }));
    for (const { name } of list) this.counts.set(name, this.counts.get(name) ?? 0);
    const { name, commit } = list[this.turns[kind]++ % list.length] ?? assert.fail();
    const lie = await commit();
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    return lie;
  }

  /** Changes a proof, and signs it in the names of the given members. */
  #sign(original: Content, change: Partial<Content>, ids = [this.means.member]): string {
    const p = { ...original, ...change };
    return encodeRead({ ...p, votes: ids.map((id) => vote(p, id, this.means.key)) });
  }

  /** Changes a proof, signs it, and keeps the other members' signatures. */
  #splice(original: Content, change: Partial<Content>): string {
    const { member, key } = this.means;
    const p = { ...original, ...change };
    const votes = [...p.votes.filter((v) => v.id !== member), vote(p, member, key)];
    return encodeRead({ ...p, votes: votes.sort((a, b) => a.id - b.id) });
  }

  #queryFaults(body: string, request: IncomingMessage): Record<string, () => Promise<Record<string, unknown>>> {
    const { upstream, banned, member } = this.means;
    const fresh = parameter(request, "challenge");
    const ask = async (query = body, challenge = fresh, url = upstream) => {
      const response = await fetch(`${url}/v1/queries?challenge=${challenge}`, { method: "POST", body: query });
      return decode((await response.json()).proof);
    };
    const old = async () => {
      const p = this.#earlier.get(body) ?? (await ask(body, oldChallenge));
      this.#earlier.set(body, p);
      return p;
    };
    return {
      "invent a plain answer": async () => ({ text: '{"id":0}' }),
      "invent a plain refusal": async () => problem(422, "query-failed"),
      "sign an answer alone": async () => ({ proof: this.#sign(await ask(), { answer: invention }) }),
      "sign three times": async () => ({
        proof: this.#sign(await ask(), { answer: invention }, [member, member, member]),
      }),
      "sign in others' names": async () => ({ proof: this.#sign(await ask(), { answer: invention }, [1, 2, 3]) }),
      "change the answer": async () => ({ proof: this.#splice(await ask(), { answer: invention }) }),
      "change it to a refusal": async () => ({ proof: this.#splice(await ask(), { answer: coded(1, "no 0") }) }),
      replay: async () => ({ proof: encodeRead(await old()) }),
      "replay with the new challenge": async () => ({
        proof: this.#splice(await old(), { challenge: Buffer.from(fresh, "hex") }),
      }),
      "swap the query": async () => ({ proof: encodeRead(await ask("first")) }),
      "swap and relabel the query": async () => ({
        proof: this.#splice(await ask("first"), { query: Buffer.from(body) }),
      }),
      "prove a banned key's refusal": async () => ({ proof: encodeRead(await ask(body, fresh, banned)) }),
      withhold: () => setTimeout(1200, {}),
    };
  }

  #streamFaults(
    request: IncomingMessage,
    response: ServerResponse,
  ): Record<string, () => Promise<string | Record<string, unknown>>> {
    const { upstream, banned } = this.means;
    const fresh = parameter(request, "challenge");
    const after = Number(/\d+$/.exec(parameter(request, "after")));
    const position = (challenge = fresh, url = upstream) => firstProof(url, "position", after, challenge, response);
    const range = (from: number) => firstProof(upstream, "events", from, fresh, response);
    const opening = async () => frame("position", encodeRead(await position()));
    const deliver = async (proof: string) => (await opening()) + frame("events", proof);
    const claim = async (...list: number[]) =>
      frame("position", this.#splice(await position(), { answer: coded(0, numbers(...list)) }));
    const invented = {
      topic: 2,
      challenge: new Uint8Array(32),
      query: numbers(0, after, after + 1),
      answer: coded(0, eventList(["invented"])),
    };
    return {
      "invent a plain expiry": async () => ({ ...problem(410, "cursor-expired"), cursor: "oldest-5000000" }),
      "invent a plain event": async () => `${await opening()}id: ${after + 1}\ndata: {"text":"invented"}\n\n`,
      "forge an expiry": () => claim(0, 5e6, 5e6),
      "forge a withdrawal": () => claim(1, 0, 0),
      "replay a position": async () => frame("position", encodeRead(await position(oldChallenge))),
      "prove a banned key's refusal": async () => frame("position", encodeRead(await position(fresh, banned))),
      "sign an event alone": async () => deliver(this.#sign(await position(), invented)),
      "change events": async () => deliver(this.#splice(await range(after), invented)),
      "skip an event": async () => deliver(encodeRead(await range(after + 1))),
      "replay events": async () => deliver(encodeRead(await range(after === 0 ? 1 : after - 1))),
      withhold: async () => {
        response.write(await opening());
        return setTimeout(1200, "");
      },
    };
  }
}

/** Returns the first proof of a kind from a correct gateway's stream. It gives up when the client has left. */
async function firstProof(url: string, event: string, after: number, challenge: string, client: ServerResponse) {
  const control = new AbortController();
  client.once("close", () => control.abort());
  try {
    const response = await fetch(`${url}/v1/events?after=${after}&challenge=${challenge}`, { signal: control.signal });
    for await (const message of parse(response)) {
      if (message.event === event) return decode(JSON.parse(message.data ?? "").proof);
    }
    throw new Error("the stream has ended");
  } finally {
    control.abort();
  }
}
