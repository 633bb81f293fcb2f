// The outbox follows each envelope from its signature until the caller has seen its final outcome. The window decides when
// an envelope is delivered, and the outbox decides what that sends: the envelope, or its withdrawal.
//
// A withdrawal is also the way to learn an outcome without causing the operation. So before the caller is told to drop an
// envelope, its stored entry is marked as withdrawn, in case the entry outlives a crash. Likewise, an entry that another
// tab has deleted counts as withdrawn, because that tab may have told its caller to drop it.

import type { Bytes } from "./bytes.js";
import type { Nonces } from "./clock.js";
import { fieldsOf, nonceOf, signOperation } from "./envelope.js";
import { GatewayError } from "./http.js";
import type { AnySigner } from "./keys.js";
import { isFinal, isTaken, NotSentError, type Outcome, remembered, unresolved } from "./outcome.js";
import { idOf, type Journal, type PendingOperation } from "./pending.js";
import { until, within } from "./wait.js";
import { NonceWindow } from "./window.js";

export interface SubmitOptions {
  /** Ends the wait. It does not withdraw an operation that has been sent, or stop its retries. */
  readonly signal?: AbortSignal | undefined;
  /** A text that the client's option pending keeps with the envelope, and passes to onOutcome. It is never sent. */
  readonly note?: string | undefined;
  /** Stores the envelope for resolve, before it is sent. If it throws, nothing is sent, and the outcome is unknown. */
  readonly save?: ((envelope: Bytes) => unknown) | undefined;
}

interface Entry {
  readonly id: string;
  readonly envelope: Bytes;
  /** It is aborted when the envelope is withdrawn. */
  readonly original: AbortController;
  note: string;
  /** Whether the store is known to have had it. */
  saved: boolean;
  /** The latest write to the store, for which the next one waits. */
  written: Promise<unknown>;
  /** The outcome, once the nonce was found taken. A withdrawal can only add what has taken it. */
  taken?: Outcome | undefined;
}

const withdrawalPayload = "twothirds-withdrawal";

export class Outbox {
  readonly #entries = new Map<string, Entry>();
  readonly #window: NonceWindow;
  /** The ids of stored entries that could not be read. Each submit tries them again, without waiting for that. */
  readonly #unread: string[] = [];
  #loaded: Promise<void> | undefined;

  constructor(
    readonly signer: AnySigner,
    readonly deployment: string,
    nonces: Nonces,
    readonly send: (envelope: Bytes, signal?: AbortSignal) => Promise<Outcome>,
    readonly journal: Journal | undefined,
  ) {
    const deliver = (envelope: Bytes) => this.#deliver(this.#track(envelope));
    this.#window = new NonceWindow(nonces, deliver, (outcome) => this.#settle(outcome));
    this.#load().catch(warn);
  }

  async submit(payload: Bytes, { signal, note, save }: SubmitOptions): Promise<Outcome> {
    await until(this.#load(), signal).catch((error) => {
      throw new NotSentError(error);
    });
    void this.#restore(this.#unread.splice(0));
    let entry: Entry | undefined;
    const sign = async (nonce: bigint) => {
      const envelope = await until(signOperation(this.signer, this.deployment, nonce, payload), signal);
      signal?.throwIfAborted();
      return envelope;
    };
    const store = async (envelope: Bytes) => {
      if (this.journal) entry = this.#track(envelope, note);
      await save?.(envelope.slice());
      if (entry) await this.#write(entry);
    };
    const outcome = await this.#window.submit(sign, store, signal);
    return entry ? this.#conclude(entry, outcome) : outcome;
  }

  async resolve(envelope: Bytes, { signal, note }: SubmitOptions): Promise<Outcome> {
    const nonce = nonceOf(this.signer, this.deployment, envelope);
    return this.#await(this.#track(envelope, note), nonce, signal);
  }

  async withdraw(envelope: Bytes, signal: AbortSignal | undefined): Promise<Outcome> {
    const nonce = nonceOf(this.signer, this.deployment, envelope);
    const entry = this.#track(envelope);
    entry.original.abort();
    entry.taken = this.#window.forgetTaken(envelope) ?? entry.taken;
    // The delivery may have to wait for its turn, and a restart meanwhile must not send the original.
    const marked = this.#write(entry).catch(warn);
    const outcome = await this.#await(entry, nonce, signal);
    await marked;
    return orTaken(entry, outcome);
  }

  #track(envelope: Bytes, note = ""): Entry {
    const id = idOf(envelope);
    const fresh = { id, envelope, note, original: new AbortController(), saved: false, written: Promise.resolve() };
    const entry = this.#entries.get(id) ?? fresh;
    entry.note ||= note;
    this.#entries.set(id, entry);
    return entry;
  }

  async #await(entry: Entry, nonce: bigint, signal: AbortSignal | undefined): Promise<Outcome> {
    const outcome = await this.#window.resolve(entry.envelope, nonce, signal);
    return this.#conclude(entry, outcome);
  }

  /** Reports the outcome of a call, unless a delivery has already reported the final one. */
  async #conclude(entry: Entry, outcome: Outcome): Promise<Outcome> {
    if (this.#entries.get(entry.id) !== entry) return outcome;
    if (isFinal(outcome)) await this.#settle(outcome);
    else this.#report(outcome, operationOf(entry)).catch(warn);
    return outcome;
  }

  /** Passes the stored envelopes to the window, once. After a failure, the next call tries again. */
  #load(): Promise<void> {
    this.#loaded ??= this.#restoreAll().catch((error) => {
      this.#loaded = undefined;
      throw error;
    });
    return this.#loaded;
  }

  async #restoreAll(): Promise<void> {
    if (!this.journal) return;
    await this.#restore(await this.journal.ids());
    for (const id of this.#unread) this.#announce({ id, payload: "", note: "" }).catch(warn);
  }

  async #restore(ids: string[]): Promise<void> {
    const found = [];
    for (const id of ids) {
      const saved = await this.journal?.read(id).catch(warn);
      if (!saved) this.#unread.push(id);
      if (!saved || saved === "absent") continue;
      try {
        if (saved === "damaged") throw new Error("the saved envelope is damaged; query the application");
        found.push({ ...saved, nonce: nonceOf(this.signer, this.deployment, saved.envelope) });
      } catch (error) {
        const outcome = { ...unresolved(new Uint8Array(), error), resolvable: false };
        this.#report(outcome, { id, payload: "", note: "" }).catch(warn);
      }
    }
    found.sort((a, b) => Number(a.nonce - b.nonce));
    for (const { envelope, note, nonce } of found) {
      const entry = this.#track(envelope, note);
      entry.saved = true;
      this.#announce(operationOf(entry)).catch(warn);
      void this.#await(entry, nonce, undefined);
    }
  }

  async #announce(operation: PendingOperation): Promise<void> {
    await this.journal?.options.onRestore?.(operation);
  }

  /** Brings an entry and the store up to date with each other. With drop, the stored entry is marked as withdrawn. */
  #write(entry: Entry, drop = false): Promise<void> {
    const written = entry.written.then(async () => {
      if (!this.journal) return;
      const stored = await this.journal.read(entry.id);
      const known = typeof stored === "object" ? stored : undefined;
      if (known?.withdrawn || (stored === "absent" && entry.saved)) entry.original.abort();
      entry.note ||= known?.note ?? "";
      const saved = { envelope: entry.envelope, note: entry.note, withdrawn: drop || entry.original.signal.aborted };
      if (known?.withdrawn !== saved.withdrawn) await this.journal.write(entry.id, saved);
      entry.saved = true;
    });
    entry.written = written.catch(() => {});
    return written;
  }

  async #deliver(entry: Entry): Promise<Outcome> {
    const { signal } = entry.original;
    try {
      await this.#write(entry);
      const outcome = await this.send(entry.envelope, signal);
      if (!isTaken(outcome)) return orTaken(entry, outcome);
      entry.taken = outcome;
      // Another tab may have withdrawn the envelope meanwhile. Only a repeat of that withdrawal tells what it has done.
      await this.#write(entry);
      if (!signal.aborted) return outcome;
    } catch (error) {
      await this.#prepareDrop(entry, error);
      if (!signal.aborted) throw error;
    }
    try {
      return orTaken(entry, await this.#deliverWithdrawal(entry.envelope));
    } catch (error) {
      if (entry.taken) return entry.taken;
      await this.#prepareDrop(entry, error);
      throw error;
    }
  }

  /** Marks the entry if the error tells the caller to drop it. If that fails, the store's error leaves it resolvable. */
  async #prepareDrop(entry: Entry, error: unknown): Promise<void> {
    const outcome = unresolved(entry.envelope, error);
    if (isFinal(outcome)) await this.#write(entry, true);
  }

  /** Returns the outcome of the original, which is sent only when its nonce is known to be used. */
  async #deliverWithdrawal(envelope: Bytes): Promise<Outcome> {
    const withdrawal = await signOperation(this.signer, this.deployment, fieldsOf(envelope).nonce, withdrawalPayload);
    const outcome = await this.send(withdrawal).catch((error) => {
      // A rejected withdrawal says nothing about the original, so the error loses its unanimity and stays resolvable.
      const rejected = error instanceof GatewayError && error.problem !== "unknown-outcome";
      throw rejected ? new GatewayError(error.message, error.problem, error.permanent) : error;
    });
    if (isTaken(outcome)) return this.send(envelope);
    if (outcome.status === "unknown") return { status: "unknown", reason: outcome.reason, resolvable: false, envelope };
    // Such a refusal by package state leaves the nonce unused. If it comes from the rules, the next repeat shows that.
    if (outcome.status === "refused" && outcome.reason.startsWith("signed: ") && !remembered.has(outcome)) {
      throw new GatewayError(`the withdrawal may not have used the nonce: ${outcome.reason}`, "rejected", true);
    }
    const withdrawn = { status: "refused", reason: "the operation was withdrawn", withdrawn: true, envelope } as const;
    if (outcome.status === "refused") return withdrawn;
    const reason = `${withdrawn.reason}, but the application has executed the withdrawal as an operation`;
    return { ...withdrawn, reason, withdrawalExecuted: true };
  }

  /** The wait is bounded, because onOutcome may itself wait for an operation that this envelope's slot holds up. */
  async #settle(outcome: Outcome): Promise<void> {
    const entry = this.#track(outcome.envelope);
    this.#entries.delete(entry.id);
    if (!this.journal) return;
    const reported = entry.written.then(() => this.#report(outcome, operationOf(entry))).catch(warn);
    await within(this.journal.timeout, reported).catch(() => {});
  }

  async #report(outcome: Outcome, operation: PendingOperation): Promise<void> {
    await this.journal?.options.onOutcome(outcome, operation);
    const resumed = this.#entries.has(operation.id);
    if (isFinal(outcome) && !resumed) await this.journal?.delete(operation.id);
  }
}

/** Replaces an unknown outcome with what an earlier question has told. */
function orTaken(entry: Entry, outcome: Outcome): Outcome {
  return outcome.status === "unknown" ? (entry.taken ?? outcome) : outcome;
}

function operationOf({ id, envelope, note }: Entry): PendingOperation {
  return { id, note, payload: fieldsOf(envelope).payload };
}

/** Logs an error that no call can return. */
function warn(error: unknown): undefined {
  console.warn("twothirds: the store or a callback of the option pending has failed:", error);
}
