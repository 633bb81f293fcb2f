// The cluster remembers the outcomes of a user's 256 highest nonces. Each unresolved envelope therefore holds a slot that
// counts the higher nonces that were admitted after it, and nothing is admitted that would be the 256th.
//
// An envelope whose delivery has timed out keeps its slot, and the next call delivers it again. So an idle client does no
// work. An envelope that is rejected but resolvable, as with a wrong token, may never get an outcome. It is delivered once
// more when it holds up a call, and loses its slot if it is rejected again while the window is full.
//
// An envelope with a final outcome is never delivered again. It keeps its slot while the caller records that outcome, so
// that the cluster still remembers it after a crash.

import { equalBytes } from "@noble/curves/utils.js";
import type { Bytes } from "./bytes.js";
import type { Nonces } from "./clock.js";
import { GatewayError } from "./http.js";
import { isFinal, isTaken, NotSentError, type Outcome, unresolved } from "./outcome.js";
import { idOf } from "./pending.js";
import { describe, until } from "./wait.js";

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
  /** Whether it has its final outcome. */
  settled: boolean;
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
  /** The newest outcomes that were owed or taken, because the cluster may forget them before the caller asks. */
  #late: Outcome[] = [];
  /** The restored envelopes in the queue by their ids, so that none gets two slots. */
  readonly #restoring = new Map<string, Promise<Slot>>();

  constructor(
    readonly nonces: Nonces,
    /** Returns the cluster's reply, or throws within a bounded time. */
    readonly send: (envelope: Bytes) => Promise<Outcome>,
    /** Hands over a final outcome within a bounded time, and does not throw. */
    readonly settle: (outcome: Outcome) => Promise<void>,
  ) {}

  async submit(
    sign: (nonce: bigint) => Promise<Bytes>,
    save: (envelope: Bytes) => Promise<void>,
    signal: AbortSignal | undefined,
  ): Promise<Outcome> {
    let slot: Slot | undefined;
    let envelope: Bytes | undefined;
    try {
      slot = await this.#enter(undefined, signal);
      this.nonces.requireSignatures();
      envelope = await sign(slot.nonce);
      await save(envelope);
    } catch (error) {
      if (slot) this.#leave(slot);
      if (!envelope) throw new NotSentError(error);
      // A save that fails may have stored the envelope, and a restart would then execute it.
      return unresolved(envelope, `saving the envelope has failed, so resolve or withdraw it: ${describe(error)}`);
    }
    slot.envelope = envelope;
    return this.#await(slot, envelope, signal);
  }

  async resolve(envelope: Bytes, nonce: bigint, signal: AbortSignal | undefined): Promise<Outcome> {
    const same = (other: Slot | Outcome) => other.envelope !== undefined && equalBytes(other.envelope, envelope);
    const late = this.#late.find(same);
    if (late) return late;
    const slot = [...this.#slots].find((other) => !other.settled && same(other));
    if (slot) return this.#await(slot, envelope, signal);

    const id = idOf(envelope);
    const restored =
      this.#restoring.get(id) ?? this.#restore(envelope, nonce).finally(() => this.#restoring.delete(id));
    this.#restoring.set(id, restored);
    const outcome = restored.then((admitted) => this.#await(admitted, envelope, signal));
    return until(outcome, signal).catch((error) => unresolved(envelope, error));
  }

  /**
   * Has the next resolve ask again if the nonce was found taken, because a withdrawal may be what has taken it. Returns
   * the forgotten outcome.
   */
  forgetTaken(envelope: Bytes): Outcome | undefined {
    const matches = (late: Outcome) => isTaken(late) && equalBytes(late.envelope, envelope);
    const taken = this.#late.find(matches);
    this.#late = this.#late.filter((late) => !matches(late));
    return taken;
  }

  /** A saved envelope may have been sent, so it gets a slot even if its caller leaves or no gateway works. */
  async #restore(envelope: Bytes, nonce: bigint): Promise<Slot> {
    this.nonces.exceed(nonce);
    try {
      const slot = await this.#enter(nonce, undefined);
      slot.envelope = envelope;
      return slot;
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
        if (next.nonce === undefined && !this.nonces.ready(() => this.#admit())) return;
        next.admit(this.#open(next.nonce));
      }
      this.#queue.shift();
    }
    if (this.#slots.size === 0) this.nonces.idle();
  }

  /** Delivers idle envelopes again, and reports whether the waiter can be admitted now. */
  #makeRoom(next: Waiter): boolean {
    for (const slot of this.#slots) {
      if (!slot.envelope || slot.delivery) continue;
      if (slot.rejected && !holdsUp(slot, next)) continue;
      if (this.#isReplaced(slot)) continue;
      slot.delivery = this.#deliver(slot, slot.envelope);
    }
    const active = [...this.#slots].filter((slot) => !slot.envelope || slot.delivery);
    const inFlight = active.filter((slot) => !slot.settled);
    return inFlight.length < inFlightMax && !active.some((slot) => holdsUp(slot, next));
  }

  /** Reports whether the caller has since passed another envelope with the slot's nonce, to take its place. */
  #isReplaced(slot: Slot): boolean {
    const rivals = [...this.#slots, ...this.#queue].filter((other) => other.nonce === slot.nonce);
    return rivals.at(-1) !== slot;
  }

  #open(saved: bigint | undefined): Slot {
    const nonce = saved ?? this.nonces.next();
    for (const slot of this.#slots) {
      if (slot.nonce < nonce) slot.higher++;
    }
    const slot = { nonce, restored: saved !== undefined, higher: 0, rejected: false, owed: false, settled: false };
    this.#slots.add(slot);
    return slot;
  }

  async #await(slot: Slot, envelope: Bytes, signal: AbortSignal | undefined): Promise<Outcome> {
    slot.delivery ??= this.#deliver(slot, envelope);
    const outcome = await until(slot.delivery, signal).catch((error) => unresolved(envelope, error));
    slot.owed ||= outcome.status === "unknown";
    return outcome;
  }

  async #deliver(slot: Slot, envelope: Bytes): Promise<Outcome> {
    let outcome: Outcome;
    try {
      outcome = await this.send(envelope);
      if (slot.owed || isTaken(outcome)) this.#late = [outcome, ...this.#late].slice(0, windowSize);
    } catch (error) {
      if (error instanceof GatewayError && error.permanent) this.#reject(slot);
      else this.#failWaiters(error);
      outcome = unresolved(envelope, error);
    }
    if (isFinal(outcome)) {
      slot.settled = true;
      slot.restored = false;
      this.#admit();
      await this.settle(outcome);
      this.#leave(slot);
    } else {
      slot.delivery = undefined;
      this.#admit();
    }
    return outcome;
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
