import { bytesToHex } from "@noble/hashes/utils.js";
import type { Answer } from "./answer.js";
import { type Bytes, toText } from "./bytes.js";
import { type Cluster, readCluster } from "./cluster.js";
import { identify, nonceOf, signOperation, signQuery } from "./envelope.js";
import { type ClusterEvent, type EventOptions, follow } from "./events.js";
import { Follower } from "./follower.js";
import { Gateways } from "./gateways.js";
import { bytesOf, doubt, type Gateway, GatewayError, post } from "./http.js";
import { encode, type Payload, parseJSON } from "./json.js";
import type { AnySigner } from "./keys.js";
import { decodeResult, isPartial, type Outcome } from "./outcome.js";
import { Trust } from "./trust.js";
import { until } from "./wait.js";
import { NonceWindow } from "./window.js";

export interface ClientOptions {
  /** The gateways in the order of preference, each as an address or with its own token and key. */
  readonly gateways: readonly (string | Gateway)[];
  /** The name that the application passes to RequireSignatures. */
  readonly deployment: string;
  readonly signer: AnySigner;
  /** The text of genesis.toml, or the result of readCluster. Without it, any gateway can invent an outcome. */
  readonly genesis?: string | Cluster | undefined;
  /** Requires a proof for every answer, refusal and event. It needs a genesis. Without it, any gateway can invent them. */
  readonly proveReads?: boolean | undefined;
  /** For how many milliseconds a call is retried after it is first sent. The default is 30,000. */
  readonly timeout?: number | undefined;
  /** After how many milliseconds without an answer the next gateway is asked too. The default is 1,000. */
  readonly hedgeDelay?: number | undefined;
}

export interface SubmitOptions {
  /** Ends the wait. It does not withdraw an operation that has been sent, or stop its retries. */
  readonly signal?: AbortSignal | undefined;
  /** Stores the envelope for resolve. It is awaited before the envelope is sent, and nothing is sent if it throws. */
  readonly save?: ((envelope: Bytes) => unknown) | undefined;
}

export interface QueryOptions {
  readonly signal?: AbortSignal | undefined;
  /** Sends the query without a signature. */
  readonly anonymous?: boolean | undefined;
}

/** Acts for one user of an application that requires signatures, in edition 1. Share it among all calls of that user. */
export class Client {
  /** The user's public key in hexadecimal, as the application sees it. */
  readonly user: string;
  readonly #signer: AnySigner;
  readonly #deployment: string;
  readonly #trust: Trust | undefined;
  readonly #proveReads: boolean;
  readonly #gateways: Gateways;
  readonly #window = new NonceWindow((envelope) => this.#send(envelope));

  constructor(options: ClientOptions) {
    const {
      gateways,
      deployment,
      signer,
      genesis,
      proveReads,
      timeout = 30_000,
      hedgeDelay = 1000,
      ...others
    } = options;
    // A misspelled genesis would silently turn proofs off.
    const [other] = Object.keys(others);
    if (other) throw new TypeError(`the client has no option ${other}`);
    checkProveReads(options);
    identify(signer, deployment);
    this.user = bytesToHex(signer.publicKey);
    this.#signer = signer;
    this.#deployment = deployment;
    const cluster = typeof genesis === "string" ? readCluster(genesis) : genesis;
    this.#trust = cluster && new Trust(cluster);
    this.#proveReads = proveReads ?? false;
    this.#gateways = new Gateways(gateways, timeout, hedgeDelay);
  }

  /**
   * Signs an operation once, and sends that envelope until it has an outcome. Concurrent operations may be executed in
   * any order. It throws only if nothing was sent: a NotSentError, or the error of encoding the operation.
   */
  async submit(operation: Payload, { signal, save }: SubmitOptions = {}): Promise<Outcome> {
    const payload = encode(operation);
    const prepare = async (nonce: bigint) => {
      const envelope = await until(signOperation(this.#signer, this.#deployment, nonce, payload), signal);
      signal?.throwIfAborted();
      // The signal must not interrupt this, or a restart could execute an envelope that was reported as not sent.
      await save?.(envelope.slice());
      return envelope;
    };
    return this.#window.submit(prepare, signal);
  }

  /**
   * Returns the outcome of an envelope, and has it executed if it has not been. After a restart, call it for each saved
   * envelope before the first submit.
   *
   * @throws TypeError unless this user has signed the envelope for this deployment.
   */
  async resolve(envelope: Uint8Array | string, { signal }: Pick<SubmitOptions, "signal"> = {}): Promise<Outcome> {
    const bytes = encode(envelope);
    return this.#window.resolve(bytes, nonceOf(this.#signer, this.#deployment, bytes), signal);
  }

  /** Returns the answer to a query, decoded by parseJSON. A failure or a refusal is a GatewayError. */
  query<T = unknown>(question: Payload, options: QueryOptions = {}): Promise<T> {
    return this.#read(question, options, decodeAnswer<T>);
  }

  /** Is like query, for an answer that is not JSON. */
  queryBytes(question: Payload, options: QueryOptions = {}): Promise<Bytes> {
    return this.#read(question, options, (answer) => answer);
  }

  /**
   * Yields the records of all pages, for a question that embeds a table.Cursor and is answered by a table.Page. Without
   * proveReads, a faulty gateway can invent pages without end, so leave the loop when you have enough, or pass a signal.
   */
  async *records<R = unknown>(question: object, options: QueryOptions = {}): AsyncGenerator<R> {
    for (;;) {
      const page = await this.#read(question, options, decodePage<R>);
      yield* page.records;
      if (!page.next) return;
      question = { ...question, after: page.next };
    }
  }

  /**
   * Yields events in order, without gaps or duplicates. It outlasts outages. It throws a GatewayError that is permanent,
   * or that has the problem "unproved" if all gateways respond and none supplies the proofs that proveReads requires.
   */
  events(options: EventOptions = {}): AsyncGenerator<ClusterEvent> {
    if (this.#trust && this.#proveReads) return new Follower(this.#gateways, this.#trust).follow(options);
    return follow(this.#gateways, options);
  }

  async #read<T>(question: Payload, { signal, anonymous }: QueryOptions, decode: (answer: Bytes) => T): Promise<T> {
    const payload = encode(question);
    const body = anonymous ? payload : await until(signQuery(this.#signer, this.#deployment, payload), signal);
    const read = this.#proveReads ? this.#trust?.begin("query", body) : undefined;
    const ask = async (gateway: Gateway, request: AbortController) => {
      if (!read) return decode(bytesOf(await post(gateway, "queries", body, request.signal)));
      const path = `queries?challenge=${bytesToHex(read.challenge)}`;
      const response = await post(gateway, path, body, request.signal).catch(doubt);
      return decode(provenBytes(read.verify(gateway, response.proof)));
    };
    return this.#gateways.call({ ask, proved: this.#proveReads, signal });
  }

  #send(envelope: Bytes): Promise<Outcome> {
    const trust = this.#trust;
    const ask = async (gateway: Gateway, request: AbortController) => {
      const response = await post(gateway, trust ? "operations?proof=true" : "operations", envelope, request.signal);
      return trust ? provenOutcome(trust, envelope, response.proof) : claimedOutcome(envelope, bytesOf(response));
    };
    return this.#gateways.call({ ask, partial: isPartial });
  }
}

function checkProveReads({ proveReads = false, genesis, gateways }: ClientOptions): void {
  if (typeof proveReads !== "boolean") throw new TypeError("proveReads must be true or false");
  if (!proveReads) return;
  if (!genesis) throw new TypeError("proveReads needs the option genesis");
  for (const gateway of gateways) {
    if (typeof gateway === "string" || gateway.key === undefined) continue;
    if (!/^[0-9a-f]{64}$/.test(gateway.key))
      throw new TypeError("a gateway's key must be 64 hexadecimal digits in lower case");
  }
}

function provenBytes(answer: Answer): Bytes {
  switch (answer.status) {
    case "answered":
      return answer.bytes;
    case "refused":
      throw new GatewayError(`the application has refused the query: ${answer.reason}`, "query-failed", true);
    case "unsupported":
      throw new GatewayError("the application does not answer queries", "unsupported", true);
    case "too-long":
      throw new GatewayError("the answer is too long; ask for less", "query-failed", true);
  }
}

function provenOutcome(trust: Trust, envelope: Bytes, proof: unknown): Outcome {
  if (typeof proof !== "string") throw new GatewayError("the response has no proof");
  const { result, block } = trust.result(proof, envelope);
  return { ...decodeResult(envelope, result, block), proof };
}

/** One gateway's word does not make an outcome unknown, because another may know it. */
function claimedOutcome(envelope: Bytes, result: Bytes): Outcome {
  const outcome = decodeResult(envelope, result);
  if (outcome.status === "unknown") throw new GatewayError(outcome.reason, "unknown-outcome", true);
  return outcome;
}

function decodeAnswer<T>(answer: Bytes): T {
  try {
    return parseJSON(toText(answer));
  } catch {
    throw new GatewayError("the answer is not JSON; read it with queryBytes", "query-failed", true);
  }
}

function decodePage<R>(answer: Bytes): { records: R[]; next: string } {
  const { records, next = "" } = Object(decodeAnswer(answer));
  if ((records !== null && !Array.isArray(records)) || typeof next !== "string") {
    throw new GatewayError("the answer is not a page of records", "query-failed", true);
  }
  return { records: records ?? [], next };
}
