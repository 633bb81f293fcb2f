// A call is a hedged request. It begins at the best gateway, and adds the next one whenever the newest has failed or has
// been silent for hedgeDelay. Each of them retries on its own, and the first valid answer wins. So a faulty gateway can
// delay a call by hedgeDelay, and its penalty then makes later calls begin elsewhere.

import { BusyError, type Gateway, GatewayError, hear, UnprovedError } from "./http.js";
import { describe, pause, until, within } from "./wait.js";

/** After so many milliseconds, a gateway that was slow or has failed gets another chance to be asked first. */
const penaltyLifetime = 60_000;
/** From this attempt on, a gateway without a proper response no longer holds back another's permanent error. */
const silencesMax = 3;

interface Ranked extends Gateway {
  /** How many milliseconds its last answer took, 0 if it was prompt, or the timeout if it has failed. */
  penalty: number;
  measured: number;
}

interface Call<T> {
  /** Makes one request, and throws unless the answer is valid. The request is aborted unless it returns in time. */
  readonly ask: (gateway: Gateway, request: AbortController) => Promise<T>;
  /** Whether an answer is worth hedgeDelay of waiting for a better one from a request in flight. */
  readonly partial?: (answer: T) => boolean;
  /** Whether ask throws a permanent error only for a proved refusal. That may hold only for the key of its gateway. */
  readonly proved?: boolean;
  /** The gateways to ask last, in this order. */
  readonly avoid?: readonly Gateway[];
  /** How many milliseconds each gateway gets beyond hedgeDelay before the next one is asked. */
  readonly headStart?: number;
  readonly signal?: AbortSignal | undefined;
}

export class Gateways {
  readonly #list: Ranked[];

  constructor(
    list: readonly (string | Gateway)[],
    readonly timeout: number,
    readonly hedgeDelay: number,
  ) {
    if (list.length === 0) throw new TypeError("list at least one gateway");
    if (![timeout, hedgeDelay].every((ms) => ms > 0 && ms < 2 ** 31)) {
      throw new RangeError("timeout and hedgeDelay must be from 1 to 2^31 - 1 milliseconds");
    }
    this.#list = list.map((entry) => {
      const gateway: Gateway = typeof entry === "string" ? { url: entry } : entry;
      const { url, token, key } = gateway;
      return { url: parseAddress(url), token, key, penalty: 0, measured: 0 };
    });
  }

  get size(): number {
    return this.#list.length;
  }

  /** Returns the first valid answer. It throws a GatewayError, or the reason of the call's signal. */
  async call<T>(call: Call<T>): Promise<T> {
    call.signal?.throwIfAborted();
    const now = performance.now();
    const penalty = (g: Ranked) => (now - g.measured < penaltyLifetime ? g.penalty : 0);
    const avoided = (g: Ranked) => call.avoid?.indexOf(g) ?? -1;
    const order = [...this.#list].sort((a, b) => avoided(a) - avoided(b) || penalty(a) - penalty(b));
    return new Race(this, order, call).run();
  }
}

/** In a browser, an address may be a path on the page's own server, unless it begins like a host. */
function parseAddress(address: string): string {
  const bareHost = /^(localhost|[^./][^/]*[.:][^/]+)(\/|$)/.test(address);
  const url = bareHost ? undefined : new URL(address, globalThis.location?.origin);
  if (!url || !/^https?:$/.test(url.protocol) || url.password || url.search) {
    throw new TypeError("a gateway's address must begin with http:// or https://, and have no password or query");
  }
  return url.origin + url.pathname.replace(/\/$/, "");
}

/** Refuses a malformed pin, and any unknown field that could hold a misspelled one. Only proveReads uses pins. */
export function checkPins(list: readonly (string | Gateway)[]): void {
  for (const gateway of list) {
    if (typeof gateway === "string") continue;
    if (gateway.key !== undefined && !/^[0-9a-f]{64}$/.test(gateway.key)) {
      throw new TypeError("a gateway's key must be 64 hexadecimal digits in lower case");
    }
    for (const [name, value] of Object.entries(gateway)) {
      if (["url", "token", "key"].includes(name)) continue;
      if (typeof value === "string" || value instanceof Uint8Array) {
        throw new TypeError(`a gateway has no field ${name}; its fields are url, token and key`);
      }
    }
  }
}

/** The state of one call. */
class Race<T> {
  readonly #over = new AbortController();
  readonly #inFlight = new Set<AbortController>();
  readonly #errors = new Map<Gateway, { error: unknown; hopeless: boolean }>();
  /** The gateways that have proved a refusal. They are not asked again, and are penalized only if another answers. */
  readonly #refusers = new Set<Ranked>();
  #best: { answer: T } | undefined;

  constructor(
    readonly limits: Gateways,
    readonly order: readonly Ranked[],
    readonly call: Call<T>,
  ) {}

  async run(): Promise<T> {
    void this.#hedge();
    try {
      await until(pause(this.limits.timeout, this.#over.signal), this.call.signal);
    } finally {
      this.#over.abort();
      for (const request of this.#inFlight) request.abort();
    }
    if (this.#best) return this.#best.answer;
    throw this.#failure();
  }

  get #decided(): boolean {
    return this.#best !== undefined || this.#over.signal.aborted;
  }

  async #hedge(): Promise<void> {
    const delay = this.limits.hedgeDelay + (this.call.headStart ?? 0);
    for (const gateway of this.order) {
      if (this.#decided) return;
      const first = this.#ask(gateway, 1);
      void first.then(() => this.#retry(gateway));
      await within(delay, first).catch(() => penalize(gateway, this.limits.timeout));
    }
  }

  async #retry(gateway: Ranked): Promise<void> {
    for (let attempt = 2; !this.#decided && !this.#refusers.has(gateway); attempt++) {
      const backoff = this.limits.hedgeDelay * Math.min(2 ** attempt / 32, 2);
      const error = this.#errors.get(gateway)?.error;
      const asked = error instanceof BusyError ? error.retryAfter : 0;
      if (asked >= this.limits.timeout) return;
      await pause(asked + backoff * (0.5 + Math.random()), this.#over.signal);
      if (!this.#decided) await this.#ask(gateway, attempt);
    }
  }

  async #ask(gateway: Ranked, attempt: number): Promise<void> {
    const request = new AbortController();
    const start = performance.now();
    this.#inFlight.add(request);
    try {
      const answer = await hear(gateway, this.limits.timeout / 2, this.call.ask(gateway, request));
      if (this.#over.signal.aborted) return;
      const elapsed = performance.now() - start;
      penalize(gateway, elapsed > this.limits.hedgeDelay / 4 ? elapsed : 0);
      this.#inFlight.delete(request);
      void this.#accept(answer);
    } catch (error) {
      request.abort();
      this.#inFlight.delete(request);
      if (!this.#decided) this.#reject(gateway, attempt, error);
    }
  }

  async #accept(answer: T): Promise<void> {
    this.#best = { answer };
    for (const gateway of this.#refusers) penalize(gateway, this.limits.timeout);
    if (this.call.partial?.(answer) && this.#inFlight.size > 0) await pause(this.limits.hedgeDelay, this.#over.signal);
    this.#over.abort();
  }

  /** A permanent error may be invented, so it ends the call only if no other gateway is likely to answer. */
  #reject(gateway: Ranked, attempt: number, error: unknown): void {
    const proper = error instanceof GatewayError && !(error instanceof UnprovedError);
    if (this.call.proved && proper && error.permanent) this.#refusers.add(gateway);
    else penalize(gateway, this.limits.timeout);
    const hopeless = proper ? error.permanent : attempt >= silencesMax;
    this.#errors.set(gateway, { error, hopeless });
    if (!this.order.every((g) => this.#errors.get(g)?.hopeless)) return;
    const failure = this.#failure();
    if (failure.permanent || failure instanceof UnprovedError) this.#over.abort();
  }

  #failure(): GatewayError {
    const errors = this.order.map((g) => this.#errors.get(g)?.error ?? "no answer");
    const message = this.order.map((g, i) => `${g.url}: ${describe(errors[i])}`).join("; ");
    if (errors.every((e) => e instanceof UnprovedError)) return new UnprovedError(message);
    const claims = errors.filter((e) => e instanceof GatewayError).filter((e) => e.permanent);
    const claim = claims.find((e) => e.refusal !== undefined) ?? claims[0];
    const unanimous = claims.length === errors.length;
    return new GatewayError(message, claim?.problem, claim?.permanent, claim?.cursor, unanimous, claim?.refusal);
  }
}

function penalize(gateway: Ranked, penalty: number): void {
  gateway.penalty = penalty;
  gateway.measured = performance.now();
}
