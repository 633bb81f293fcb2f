// The cluster remembers the outcomes of a user's 256 highest nonces. Each unresolved envelope therefore holds a slot that
// counts the higher nonces that were admitted after it, and nothing is admitted that would be the 256th.
//
// An envelope whose delivery has timed out keeps its slot, and the next call delivers it again. So an idle client does no
// work. An envelope that a gateway rejects, as too large for example, may never get an outcome. It is delivered once more
// when it holds up a call, and loses its slot if it is rejected again while the window is full.

import { equalBytes } from "@noble/curves/utils.js";
import type { Bytes } from "./bytes.js";
import { GatewayError } from "./http.js";
import { NotSentError, type Outcome, unresolved } from "./outcome.js";
import { until } from "./wait.js";

const windowSize = 256;
/** Further operations wait here. In a gateway's queue, they would make it look slow and be sent twice. */
const inFlightMax = 32;

interface Slot {
  readonly nonce: bigint;
  /** Whether it came from resolve. Any number of higher nonces may have been used, so it holds up all new ones. */
  restored: boolean;
  higher: number;
  rejected: boolean;
  /** Whether a caller was told that the outcome is unknown, and may ask again. */
  owed: boolean;
  /** It is absent while it is being signed and saved. */
  envelope?: Bytes;
  delivery?: Promise<Outcome> | undefined;
}

interface Waiter {
  /** It is undefined for a new operation. */
  readonly nonce: bigint | undefined;
  readonly signal: AbortSignal | undefined;
  readonly admit: (slot: Slot) => void;
  readonly fail: (error: unknown) => void;
}

export class NonceWindow {
  readonly #slots = new Set<Slot>();
  /** Restored envelopes in the order of their nonces, and then new operations in the order of their calls. */
  readonly #queue: Waiter[] = [];
  /** The newest outcomes that were owed, because the cluster may forget them before the caller asks. */
  #late: Outcome[] = [];
  #highest = 0n;

  /** The function send returns the cluster's reply, or throws within a bounded time. */
  constructor(readonly send: (envelope: Bytes) => Promise<Outcome>) {}

  async submit(prepare: (nonce: bigint) => Promise<Bytes>, signal: AbortSignal | undefined): Promise<Outcome> {
    let slot: Slot | undefined;
    try {
      slot = await this.#enter(undefined, signal);
      slot.envelope = await prepare(slot.nonce);
    } catch (error) {
      if (slot) this.#leave(slot);
      throw new NotSentError(error);
    }
    return this.#await(slot, slot.envelope, signal);
  }

  async resolve(envelope: Bytes, nonce: bigint, signal: AbortSignal | undefined): Promise<Outcome> {
    const same = (other: Slot | Outcome) => other.envelope !== undefined && equalBytes(other.envelope, envelope);
    const late = this.#late.find(same);
    if (late) return late;
    const slot = [...this.#slots].find(same);
    if (slot) return this.#await(slot, envelope, signal);
    return until(this.#restore(envelope, nonce, signal), signal).catch((error) => unresolved(envelope, error));
  }

  /** A saved envelope may have been sent, so it gets a slot even if its caller leaves or no gateway works. */
  async #restore(envelope: Bytes, nonce: bigint, signal: AbortSignal | undefined): Promise<Outcome> {
    if (nonce > this.#highest) this.#highest = nonce;
    try {
      const slot = await this.#enter(nonce, undefined);
      slot.envelope = envelope;
      return this.#await(slot, envelope, signal);
    } catch (error) {
      Object.assign(this.#open(nonce), { envelope, owed: true });
      throw error;
    }
  }

  async #enter(nonce: bigint | undefined, signal: AbortSignal | undefined): Promise<Slot> {
    const admitted = new Promise<Slot>((admit, fail) => {
      const before = nonce === undefined ? -1 : this.#queue.findIndex((w) => w.nonce === undefined || w.nonce > nonce);
      this.#queue.splice(before < 0 ? this.#queue.length : before, 0, { nonce, signal, admit, fail });
    });
    this.#admit();
    try {
      return await until(admitted, signal);
    } catch (error) {
      admitted.then((slot) => this.#leave(slot)).catch(() => {});
      throw error;
    }
  }

  #leave(slot: Slot): void {
    this.#slots.delete(slot);
    this.#admit();
  }

  #admit(): void {
    for (let next = this.#queue[0]; next; next = this.#queue[0]) {
      if (!next.signal?.aborted) {
        if (!this.#makeRoom(next)) return;
        next.admit(this.#open(next.nonce));
      }
      this.#queue.shift();
    }
  }

  /** Delivers idle envelopes again, and reports whether the waiter can be admitted now. */
  #makeRoom(next: Waiter): boolean {
    for (const slot of this.#slots) {
      if (!slot.envelope || slot.delivery) continue;
      if (slot.rejected && !holdsUp(slot, next)) continue;
      slot.delivery = this.#deliver(slot, slot.envelope);
    }
    const active = [...this.#slots].filter((slot) => !slot.envelope || slot.delivery);
    return active.length < inFlightMax && !active.some((slot) => holdsUp(slot, next));
  }

  #open(saved: bigint | undefined): Slot {
    const nonce = saved ?? this.#nextNonce();
    for (const slot of this.#slots) {
      if (slot.nonce < nonce) slot.higher++;
    }
    const slot = { nonce, restored: saved !== undefined, higher: 0, rejected: false, owed: false };
    this.#slots.add(slot);
    return slot;
  }

  /** The clock has only milliseconds. Random microseconds make it unlikely that two tabs choose the same nonce. */
  #nextNonce(): bigint {
    const now = BigInt(Date.now()) * 1000n + BigInt(Math.floor(Math.random() * 1000));
    this.#highest = now > this.#highest ? now : this.#highest + 1n;
    return this.#highest;
  }

  async #await(slot: Slot, envelope: Bytes, signal: AbortSignal | undefined): Promise<Outcome> {
    slot.delivery ??= this.#deliver(slot, envelope);
    const outcome = await until(slot.delivery, signal).catch((error) => unresolved(envelope, error));
    slot.owed ||= outcome.status === "unknown";
    return outcome;
  }

  async #deliver(slot: Slot, envelope: Bytes): Promise<Outcome> {
    try {
      const outcome = await this.send(envelope);
      if (slot.owed) this.#late = [outcome, ...this.#late].slice(0, windowSize);
      this.#slots.delete(slot);
      return outcome;
    } catch (error) {
      if (error instanceof GatewayError && error.permanent) this.#reject(slot);
      else this.#failWaiters(error);
      return unresolved(envelope, error);
    } finally {
      slot.delivery = undefined;
      this.#admit();
    }
  }

  /** A rejection may be invented, so even a repeated one gives up only as much as other calls need to proceed. */
  #reject(slot: Slot): void {
    if (!slot.rejected) slot.rejected = true;
    else if (isFull(slot)) this.#slots.delete(slot);
    else if (this.#queue.length > 0) slot.restored = false;
  }

  /** A call waits for its turn without a timeout of its own, so it must end when no gateway works. */
  #failWaiters(error: unknown): void {
    for (const waiter of this.#queue.splice(0)) waiter.fail(error);
  }
}

function isFull(slot: Slot): boolean {
  return slot.higher >= windowSize - 1;
}

function holdsUp(slot: Slot, next: Waiter): boolean {
  const full = isFull(slot);
  return next.nonce === undefined ? full || slot.restored : full && slot.nonce < next.nonce;
}
