// Nonces and the expiries of queries come from the device's clock, which may be wrong. So the client asks the cluster for a
// lower bound of each. It waits only briefly, because older replicas have no answer, and it still takes a late one.

import { GatewayError } from "./http.js";
import { within } from "./wait.js";

/** Asks the questions that package state answers itself. */
export interface Questions {
  /** Returns the number in the answer. It throws a permanent GatewayError if the cluster has none up to max. */
  readonly ask: (question: string, max: bigint) => Promise<bigint>;
  /** Whether answers have proofs. If not, one that is far ahead of the clock is ignored. */
  readonly proved: boolean;
  /** For how many milliseconds a call waits for an answer. */
  readonly patience: number;
}

/** The cluster's answer that its rules require no signatures. They would execute each repeat of an envelope. */
export class UnsignedError extends GatewayError {
  constructor() {
    const advice = "call tx.RequireSignatures in Migrate";
    super(`the rules do not require signatures, so they would execute a repeat twice; ${advice}`, "rejected", true);
  }
}

const day = 86_400_000;
/** Following a higher nonce, which somebody has chosen by hand, would leave the key too few. */
const answerMax = 2n ** 63n - 1n;

/**
 * All nonces of a client have the same remainder by this number, its lane, so clients in different lanes never share one.
 * A lane has 4,000 nonces a second. With more lanes, the nonces of a busy client would run ahead of the clock.
 */
const lanes = 250;
/** The clients of one program take the lanes in turn, from a random start. */
let lastLane: number | undefined;

function nextLane(): number {
  lastLane ??= Math.floor(Math.random() * lanes);
  lastLane = (lastLane + 1) % lanes;
  return lastLane;
}

/** In a browser, a Web Lock reserves the lane among all tabs until unlock is called. */
interface Lane {
  readonly index: number;
  readonly unlock?: () => void;
}

/** For how many milliseconds an idle client keeps its lock. By then the clock has passed the nonces that came from it. */
const linger = 5000;

async function claimLane(user: string): Promise<Lane> {
  const first = nextLane();
  if (!globalThis.isSecureContext || !globalThis.navigator?.locks) return { index: first };
  for (let i = 0; i < lanes; i++) {
    const index = (first + i) % lanes;
    const unlock = await tryLock(`twothirds lane ${index} of ${user}`);
    if (unlock) return { index, unlock };
  }
  return { index: first };
}

function tryLock(name: string): Promise<(() => void) | undefined> {
  return new Promise((resolve) => {
    const hold = (lock: Lock | null) => (lock ? new Promise<void>((unlock) => resolve(unlock)) : resolve(undefined));
    navigator.locks.request(name, { ifAvailable: true }, hold).catch(() => resolve(undefined));
  });
}

/** Chooses a user's nonces: the time in microseconds, unless a nonce that high is known. */
export class Nonces {
  #highest = 0n;
  #lane: Lane | undefined;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;
  #stale = true;
  #asking = false;
  #unsigned: UnsignedError | undefined;

  constructor(
    readonly user: string,
    readonly questions: Questions,
  ) {}

  /** Reports whether next may be called now. If not, the first such call's wake is called within a bounded time. */
  ready(wake: () => void): boolean {
    clearTimeout(this.#idleTimer);
    // Another client may have used a new lane before, so each claim asks for the highest nonce.
    if ((this.#stale || !this.#lane) && !this.#asking) void this.#refresh().then(wake);
    return !this.#asking;
  }

  /** Reports that no envelope is unresolved. The lane is released, unless ready is called soon. */
  idle(): void {
    clearTimeout(this.#idleTimer);
    if (this.#lane?.unlock) this.#idleTimer = setTimeout(this.#release, linger);
  }

  /** It also runs at pagehide. Chromium keeps no page with a lock for the back button, and WebKit takes the lock away. */
  readonly #release = (): void => {
    globalThis.removeEventListener?.("pagehide", this.#release);
    this.#lane?.unlock?.();
    this.#lane = undefined;
  };

  next(): bigint {
    this.exceed(BigInt(Date.now()) * 1000n);
    const step = BigInt(lanes);
    const nonce = this.#highest - (this.#highest % step) + BigInt(this.#lane?.index ?? 0);
    this.#highest = nonce > this.#highest ? nonce : nonce + step;
    return this.#highest;
  }

  exceed(nonce: bigint): void {
    if (nonce > this.#highest) this.#highest = nonce;
  }

  /** Throws if the last answer has said that the rules require no signatures. A later version may require them. */
  requireSignatures(): void {
    if (!this.#unsigned) return;
    this.invalidate();
    throw this.#unsigned;
  }

  /** Makes the next new operation ask for the user's highest nonce again. */
  invalidate(): void {
    this.#stale = true;
  }

  async #refresh(): Promise<void> {
    this.#asking = true;
    this.#lane ??= await claimLane(this.user);
    if (this.#lane.unlock) globalThis.addEventListener?.("pagehide", this.#release);
    await within(this.questions.patience, this.#ask()).catch(() => {});
    this.#stale = false;
    this.#asking = false;
  }

  async #ask(): Promise<void> {
    const { ask, proved } = this.questions;
    this.#unsigned = undefined;
    try {
      const max = proved ? answerMax : BigInt(Date.now() + 36_525 * day) * 1000n;
      this.exceed(await ask(`nonce ${this.user}`, max));
    } catch (error) {
      if (error instanceof UnsignedError) this.#unsigned = error;
      const refused = error instanceof GatewayError && error.permanent;
      if (!refused) this.invalidate();
    }
  }
}

/** The device's clock, unless the cluster's agreed time is known to be later. */
export class Clock {
  /** The agreed time minus performance.now(), which stays right when somebody corrects the device's clock. */
  #origin = -Infinity;
  #asking: Promise<void> | undefined;

  constructor(readonly questions: Questions) {}

  /** Returns the seconds since 1970. */
  now(): number {
    return Math.floor(Math.max(Date.now(), this.#origin + performance.now(), 0) / 1000);
  }

  /** Asks for the agreed time. Concurrent calls share one question. */
  async refresh(): Promise<void> {
    this.#asking ??= within(this.questions.patience, this.#ask()).catch(() => {});
    await this.#asking;
    this.#asking = undefined;
  }

  async #ask(): Promise<void> {
    const { ask, proved } = this.questions;
    const max = proved ? answerMax : BigInt(Date.now() + 2 * day) / 1000n;
    const seconds = await ask("time", max);
    this.#origin = Number(seconds) * 1000 - performance.now();
  }
}
