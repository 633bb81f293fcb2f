import { type Bytes, toText } from "./bytes.js";
import type { Gateways } from "./gateways.js";
import { bytesOf, chunks, type Gateway, GatewayError, hear, lengthLimit, parseObject, request } from "./http.js";
import { pause, until } from "./wait.js";

/** An event of the application. It is proved if the client has a genesis, unless proveReads is false. */
export interface ClusterEvent {
  /** Store it together with the event's effects, and resume with it as `after`. */
  readonly cursor: string;
  readonly text: string;
  readonly bytes: Bytes;
}

export interface EventOptions {
  /** A cursor, "now" or "oldest". By default, the stream begins with the first event. */
  readonly after?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The fields of a server-sent event. */
export type Message = Partial<Record<"id" | "event" | "data", string>>;

/** The cluster may have a recovery generation. The prefix "oldest-" accepts a gap before the next event. */
const cursorSyntax = /^(?<oldest>oldest-)?(?:(?<cluster>[0-9a-f]{64}(?:\.\d{1,20})?):)?(?<number>\d{1,20})$/;

/** Yields events without proofs. With the id of a cluster, it refuses gateways that serve another. */
export async function* follow(
  gateways: Gateways,
  { after = "0", signal }: EventOptions,
  cluster?: string,
): AsyncGenerator<ClusterEvent> {
  let avoid: Gateway[] = [];
  for (;;) {
    const stream = await connect(gateways, after, avoid, signal, cluster);
    avoid = [stream.gateway];
    after = stream.start;
    try {
      for (;;) {
        // A gateway that withholds events looks like an idle cluster, so a quiet stream moves on too.
        const idle = after === stream.start;
        const next = hear(stream.gateway, gateways.timeout / 2, nextEvent(stream.messages, after), idle);
        const event = await until(
          next.catch(() => undefined),
          signal,
        );
        if (!event) break;
        after = event.cursor;
        yield event;
      }
    } finally {
      stream.connection.abort();
    }
    await pause(gateways.hedgeDelay / 4, signal);
  }
}

/** Opens a stream and reads its first id, however long an outage lasts. */
async function connect(gateways: Gateways, after: string, avoid: Gateway[], signal?: AbortSignal, cluster?: string) {
  const ask = async (gateway: Gateway, connection: AbortController) => {
    const response = await request(gateway, `events?after=${encodeURIComponent(after)}`, { signal: connection.signal });
    const messages = parse(response);
    const first = await messages.next();
    const start = checkCursor(first.value?.id, after, 0n);
    if (cluster && !start.includes(cluster)) {
      throw new GatewayError("the gateway serves another cluster than that of the genesis", "other-cluster", true);
    }
    return { gateway, connection, messages, start };
  };
  for (;;) {
    try {
      return await gateways.call({ ask, avoid, signal });
    } catch (error) {
      if (signal?.aborted || !(error instanceof GatewayError) || error.permanent) throw error;
    }
  }
}

/** After so many named messages in a row, a stream fails, because a flood of them would keep timers from firing. */
const namedMax = 16;

/** A problem in a stream only ends it. If it is permanent, the gateways report it again when the stream is resumed. */
async function nextEvent(messages: AsyncGenerator<Message, undefined>, after: string): Promise<ClusterEvent> {
  let named = 0;
  for (;;) {
    const { value: message } = await messages.next();
    if (!message || message.event === "problem") throw new Error("the stream has ended");
    if (message.event && ++named > namedMax) throw new Error("the stream has too many named messages");
    if (message.event || !message.data) continue;
    const bytes = bytesOf(parseObject(message.data));
    return { cursor: checkCursor(message.id, after, 1n), text: toText(bytes), bytes };
  }
}

/** Returns the id if it is a cursor at the given distance from the previous one, so that gaps and duplicates fail. */
function checkCursor(id: string | undefined, previous: string, distance: bigint): string {
  const to = cursorSyntax.exec(id ?? "")?.groups;
  if (!id || !to?.cluster || !to.number) throw new Error("the stream has no cursor");
  const from = cursorSyntax.exec(previous)?.groups;
  if (!from?.number) return id; // "now" or "oldest"
  const gap = BigInt(to.number) - BigInt(from.number) - distance;
  const continues = from.oldest ? gap >= 0n : gap === 0n && !to.oldest;
  if (!continues || to.cluster !== (from.cluster ?? to.cluster)) throw new Error(`${id} does not continue ${previous}`);
  return id;
}

/** After so many lines without data, a stream fails. No timer fires while buffered lines are being parsed. */
const idleLinesMax = 1000;

/** Parses only what a gateway writes: each field is one line, which ends with a line feed. */
export async function* parse(response: Response): AsyncGenerator<Message, undefined> {
  let message: Message = {};
  let line = "";
  let idleLines = 0;
  for await (const chunk of chunks(response)) {
    for (const piece of chunk.split(/(?<=\n)/)) {
      line += piece;
      if (line.length > lengthLimit) throw new Error("the event is too long");
      if (!piece.endsWith("\n")) continue;
      const [, name, value = ""] = /^(id|event|data): (.*)\n/s.exec(line) ?? [];
      if (name) message[name as keyof Message] = value;
      if (++idleLines > idleLinesMax) throw new Error("the stream has too many lines without data");
      if (line === "\n") {
        if (message.data) idleLines = 0;
        yield message;
        message = {};
      }
      line = "";
    }
  }
}
