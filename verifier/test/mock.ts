import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { Client, type ClientOptions, keySigner } from "../src/index.js";

/** Returns the JSON of the response, or nothing if it writes the response itself or hangs. */
export type Handler = (body: string, response: ServerResponse, request: IncomingMessage) => Reply | Promise<Reply>;
type Reply = Record<string, unknown> | undefined;

const olderReplicas: Handler = () => problem(422, "query-failed");

/** Serves a mock gateway until the test ends, and records the requests, except for the questions about nonce and time. */
export async function mock(t: TestContext, handle: Handler, answer = olderReplicas) {
  const bodies: string[] = [];
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => undefined);
    if (body === undefined) return;
    const isQuestion = body.startsWith("twothirds-query-1?");
    if (!isQuestion) bodies.push(body);
    const reply = await (isQuestion ? answer : handle)(body, response, request);
    if (reply) response.writeHead(Number(reply.status ?? 200)).end(JSON.stringify(reply));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, bodies };
}

export function connect(gateways: ClientOptions["gateways"], options: Partial<ClientOptions> = {}): Client {
  return new Client({ gateways, deployment: "test", signer: keySigner(randomBytes(32)), ...options });
}

export function problem(status: number, name: string) {
  return { status, type: `/problems/${name}`, detail: name };
}

export function repeat(envelope: string, reply: string) {
  return { text: `=${createHash("sha256").update(envelope).digest("hex")} ${reply}` };
}

export function payloadOf(envelope: string): string {
  return envelope.split(" ").slice(4, -1).join(" ");
}

export async function take<T>(source: AsyncIterable<T>, count = Infinity): Promise<T[]> {
  const list: T[] = [];
  for await (const item of source) {
    list.push(item);
    if (list.length === count) break;
  }
  return list;
}
