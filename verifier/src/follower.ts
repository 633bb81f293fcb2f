// A Follower yields proved events. Each connection begins with a fresh proof of which events exist, and goes on with
// proofs of consecutive ranges. So all that a faulty gateway can do is to hold events back.
//
// The events up to a connection's proved position are its backlog. A gateway gets hedgeDelay to deliver them, not
// counting the time for large batches. Later events may be held back without a trace, so every connection ends after
// half of the timeout, and the next position makes them a backlog. Only the time spent waiting for the gateway counts.
//
// A gateway that fails to prove its position or its backlog gets a strike. It may only be slow, so it gets more time
// for its next backlog. But it is asked late, or it would win every race against a slower, correct gateway.
//
// A gateway that rations large batches gets no strike, because it looks like a slow link. So with each connection that
// leaves a backlog, the other gateways get a longer head start, until the follower has caught up.

import { bytesToHex } from "@noble/hashes/utils.js";
import { decodePosition, type Position, rangeBytesMax } from "./answer.js";
import { toText } from "./bytes.js";
import { type Cursor, formatStart, parseStart, resolveStart, type Start } from "./cursor.js";
import { type ClusterEvent, type EventOptions, type Message, parse } from "./events.js";
import type { Gateways } from "./gateways.js";
import { doubt, type Gateway, GatewayError, hear, parseObject, request, UnprovedError } from "./http.js";
import type { Read, Trust } from "./trust.js";
import { describe, pause, until } from "./wait.js";

/** When every gateway has so many strikes, the events end with an error. */
const strikesMax = 3;
/** A batch of so many bytes shows that a backlog is long, and not that it is held back. */
const largeBatch = rangeBytesMax / 4;
/** A correct gateway renews a position at most so often. One more ends the connection, because each is costly to verify. */
const renewalsMax = 16;

type Messages = AsyncGenerator<Message, undefined>;

interface Connection {
  readonly gateway: Gateway;
  readonly control: AbortController;
  readonly messages: Messages;
  readonly read: Read;
  readonly position: Position;
}

export class Follower {
  /** The gateways that the follower has left, with the most recent one last. */
  readonly #left = new Set<Gateway>();
  readonly #strikes = new Map<Gateway, { count: number; reason: string }>();
  /** How many connections in a row have left a backlog. */
  #unfinished = 0;

  constructor(
    readonly gateways: Gateways,
    readonly trust: Trust,
  ) {}

  async *follow({ after = "0", signal }: EventOptions): AsyncGenerator<ClusterEvent> {
    const { timeout, hedgeDelay } = this.gateways;
    let start = parseStart(this.trust.cluster.id, after);
    for (;;) {
      const connection = await this.#connect(start, signal);
      try {
        const stream = new Stream(this.trust, connection, start);
        const patience = this.#strikes.has(connection.gateway) ? timeout / 2 : hedgeDelay;
        yield* stream.events(timeout / 2, patience, signal);
        start = stream.cursor;
        this.#judge(connection, stream);
      } finally {
        connection.control.abort();
      }
      await pause(hedgeDelay / 4, signal);
    }
  }

  /** Opens a stream and verifies its position, however long an outage lasts. */
  async #connect(start: Start, signal: AbortSignal | undefined): Promise<Connection> {
    const ask = (gateway: Gateway, control: AbortController) =>
      this.#open(gateway, control, start).catch((error) => {
        if (error instanceof UnprovedError) this.#strike(gateway, error.message);
        throw error;
      });
    // The limit leaves time for the last gateway, even if all others are silent.
    const { timeout, hedgeDelay, size } = this.gateways;
    const headStart = Math.min(this.#unfinished * hedgeDelay, timeout / 2 / size);
    for (;;) {
      signal?.throwIfAborted();
      this.#checkStrikes();
      try {
        return await this.gateways.call({ ask, proved: true, avoid: [...this.#left], headStart, signal });
      } catch (error) {
        if (signal?.aborted || !(error instanceof GatewayError) || error.permanent) throw error;
      }
    }
  }

  async #open(gateway: Gateway, control: AbortController, start: Start): Promise<Connection> {
    const { signal } = control;
    const strikes = this.#strikes.get(gateway)?.count ?? 0;
    await pause(Math.min(strikes * this.gateways.hedgeDelay, this.gateways.timeout / 4), signal);

    const read = this.trust.begin("position");
    const after = encodeURIComponent(formatStart(this.trust.cluster.id, start));
    const path = `events?after=${after}&challenge=${bytesToHex(read.challenge)}`;
    const messages = parse(await request(gateway, path, { signal }).catch(doubt));
    const position = positionOf(read, gateway, await nextMessage(messages));
    // While a fix is being deployed, a cursor may be ahead of a quorum. That is an outage, and withdraws nothing.
    if (start !== "now" && (start.generation ?? 0n) > position.generation) {
      throw new GatewayError("the cluster has not reached the generation of the cursor");
    }
    return { gateway, control, messages, read, position };
  }

  /** A gateway that withholds new events looks like an idle cluster, so only one that has delivered some is kept. */
  #judge({ gateway, position }: Connection, { cursor, behind, bytes, fault, timedOut }: Stream): void {
    this.#left.delete(gateway);
    if (bytes === 0 || cursor.number <= position.last || !timedOut) this.#left.add(gateway);

    this.#unfinished = behind ? this.#unfinished + 1 : 0;
    const caughtUp = !behind && (bytes > 0 || !fault);
    if (caughtUp || bytes >= largeBatch) this.#strikes.clear();
    else this.#strike(gateway, fault ?? "the gateway withholds events that it has proved to exist");
  }

  #strike(gateway: Gateway, reason: string): void {
    const count = this.#strikes.get(gateway)?.count ?? 0;
    this.#strikes.set(gateway, { count: count + 1, reason });
  }

  #checkStrikes(): void {
    const out = [...this.#strikes].filter(([, { count }]) => count >= strikesMax);
    if (out.length < this.gateways.size) return;
    throw new UnprovedError(out.map(([gateway, { reason }]) => `${gateway.url}: ${reason}`).join("; "));
  }
}

/** Reads the events of one connection. */
class Stream {
  cursor: Cursor;
  /** Whether some of the backlog is still missing. */
  behind: boolean;
  /** The size of all accepted ranges. */
  bytes = 0;
  timedOut = false;
  /** Why a message was refused. */
  fault: string | undefined;
  #removed: bigint;
  #renewals = 0;

  constructor(
    readonly trust: Trust,
    readonly connection: Connection,
    start: Start,
  ) {
    const { removed, last } = connection.position;
    this.cursor = resolveStart(trust.cluster.id, start, connection.position);
    this.behind = this.cursor.number < last && removed < last;
    this.#removed = removed;
  }

  /** Yields events until the stream fails, or has used its milliseconds: lifetime in all, or patience for its backlog. */
  async *events(lifetime: number, patience: number, signal: AbortSignal | undefined): AsyncGenerator<ClusterEvent> {
    for (;;) {
      const began = performance.now();
      const bytesBefore = this.bytes;
      const message = await until(this.#receive(this.behind ? Math.min(lifetime, patience) : lifetime), signal);
      const batch = message && this.#accept(message);
      if (!batch) return;

      const elapsed = performance.now() - began;
      lifetime -= elapsed;
      if (this.bytes - bytesBefore < largeBatch) patience -= elapsed;
      for (const event of batch) {
        signal?.throwIfAborted();
        yield event;
      }
    }
  }

  async #receive(ms: number): Promise<Message | undefined> {
    const next = () => nextMessage(this.connection.messages).catch(() => undefined);
    const idle = this.bytes === 0;
    const message =
      ms > 0 ? await hear(this.connection.gateway, ms, next(), idle).catch(() => "late" as const) : "late";
    this.timedOut = message === "late";
    return message === "late" ? undefined : message;
  }

  /** Returns the events of a message, or undefined if it is invalid. */
  #accept(message: Message): ClusterEvent[] | undefined {
    try {
      if (message.event !== "position" || !this.cursor.orOldest) return this.#advance(message);
      this.#widenGap(message);
      return [];
    } catch (error) {
      this.fault = describe(error);
      return undefined;
    }
  }

  /** The oldest events may expire while a gateway has them proved, so it may prove that more are gone. */
  #widenGap(message: Message): void {
    if (++this.#renewals > renewalsMax) throw new Error("the stream has too many positions");
    const { generation, removed } = positionOf(this.connection.read, this.connection.gateway, message);
    if (generation !== this.cursor.generation) throw new Error("the generation has changed");
    if (removed > this.#removed) this.#removed = removed;
  }

  #advance(message: Message): ClusterEvent[] {
    const { generation, after, last, events, size } = this.trust.range(proofOf(message, "events"));
    const { number, orOldest } = this.cursor;
    // A replay of events that had expired before this connection would use up the gap, and end in "cursor-expired".
    const retained = after >= this.connection.position.removed;
    const continues = retained && (after === number || (orOldest && after > number && after <= this.#removed));
    if (!continues || generation !== this.cursor.generation) throw new Error("the events do not continue the stream");

    this.cursor = { generation, number: last, orOldest: false };
    this.behind = last < this.connection.position.last;
    this.bytes += size;
    return events.map(({ data }, i) => ({
      cursor: formatStart(this.trust.cluster.id, { ...this.cursor, number: after + BigInt(i + 1) }),
      text: toText(data),
      bytes: data.slice(),
    }));
  }
}

/** A problem has no proof, so it only ends the stream. */
async function nextMessage(messages: Messages): Promise<Message> {
  for (;;) {
    const { value: message } = await messages.next();
    if (!message || message.event === "problem") throw new Error("the stream has ended");
    if (message.data || message.id) return message;
  }
}

function proofOf(message: Message, event: "position" | "events"): unknown {
  try {
    return message.event === event ? parseObject(message.data ?? "").proof : undefined;
  } catch {
    return undefined;
  }
}

function positionOf(read: Read, gateway: Gateway, message: Message): Position {
  const answer = read.verify(gateway, proofOf(message, "position"));
  if (answer.status === "answered") return decodePosition(answer.bytes);
  if (answer.status === "unsupported") throw new GatewayError("the application has no events", "unsupported", true);
  throw new GatewayError(`the application does not let this gateway watch: ${answer.reason}`, "forbidden", true);
}
