// This file makes one request to one gateway, as docs/http.md describes. Every response may be hostile.

import { utf8ToBytes } from "@noble/hashes/utils.js";
import { type Bytes, fromBase64 } from "./bytes.js";
import { within } from "./wait.js";

/** The address of a gateway without "/v1", and the token that only this gateway gets. */
export interface Gateway {
  readonly url: string;
  readonly token?: string | undefined;
  /** With proveReads, the public key with which it must ask the replicas, in hexadecimal. By default, any key will do. */
  readonly key?: string | undefined;
}

/** No gateway has given a valid answer. The fields are a gateway's claims, except for a read with proveReads. */
export class GatewayError extends Error {
  override readonly name = "GatewayError";

  constructor(
    message: string,
    /** The name of the problem in docs/http.md, such as "query-failed" or "cursor-expired". */
    readonly problem = "unavailable",
    /** Whether a repeat would fail in the same way. */
    readonly permanent = false,
    /** Where events can be resumed, after "cursor-expired" or "cluster-restored". */
    readonly cursor?: string,
    /** Whether every gateway has reported a permanent problem. If not, the others were unavailable. */
    readonly unanimous = false,
    /** The application's own reason for refusing a query. With proveReads it is proved, so users may see it. */
    readonly refusal?: string,
  ) {
    super(message);
  }
}

/** A gateway has sent something else where a proof was due. A correct one might still answer, so it is not permanent. */
export class UnprovedError extends GatewayError {
  constructor(message: string) {
    super(message, "unproved");
  }
}

/** A gateway or its proxy cannot serve a request now, and has asked for a pause of so many milliseconds, or of 0. */
export class BusyError extends GatewayError {
  constructor(
    message: string,
    readonly retryAfter: number,
  ) {
    super(message);
  }
}

/** Rethrows the failure of a request for a proof, without the claims of the gateway. */
export function doubt(error: unknown): never {
  if (error instanceof GatewayError && error.permanent) throw new UnprovedError(`without a proof: ${error.message}`);
  throw error;
}

/** A longer response or event is a failure of its gateway. A result of 1 MiB fits, with its escapes and its proof. */
export const lengthLimit = 8 << 20;

const permanentStatuses = [400, 401, 403, 404, 405, 410, 413, 415, 422, 431, 501];

/** Gateways put these words before the application's reason. */
const refusalSyntax = /^client: the query failed: (.*)/s;

/** In Node.js, returns a dispatcher that asks the program's own for HTTP/1.1, and so keeps its proxy and certificates. */
export function dispatcher(): object | undefined {
  new Headers(); // Node.js creates its global dispatcher at the first use of such a class
  const shared = Reflect.get(globalThis, Symbol.for("undici.globalDispatcher.2"));
  const dispatch = (options: object, handler: object) => shared.dispatch({ ...options, allowH2: false }, handler);
  return shared && { dispatch, isMockActive: shared.isMockActive };
}

/** Returns a response with status 200, or throws. In Node.js, an abort closes the connection, unless that is shared. */
export async function request(gateway: Gateway, path: string, init: RequestInit, shared = false): Promise<Response> {
  const headers = gateway.token ? { Authorization: `Bearer ${gateway.token}` } : {};
  const options = { ...init, headers, redirect: "manual" as const, dispatcher: shared ? undefined : dispatcher() };
  const response = await fetch(`${gateway.url}/v1/${path}`, options);
  if (response.status === 200) return response;
  throw await failureOf(response, path);
}

/**
 * A reply without a gateway's problem details is a proxy's, whose status says little: some answer 404 while a container
 * is replaced. Unless it names a limit, it is therefore a plain Error, like that of an unreachable gateway.
 */
async function failureOf(response: Response, path: string): Promise<Error> {
  const { status, headers } = response;
  const body = await readObject(response).catch(() => undefined);
  const field = (name: string) => (typeof body?.[name] === "string" ? body[name].slice(0, 1000) : undefined);
  const problem = /^\/problems\/(.+)/.exec(field("type") ?? "")?.[1];
  const message = field("detail") ?? `status ${status}`;

  if (status === 413 || (problem && permanentStatuses.includes(status))) {
    const refused = path === "queries" && problem === "query-failed";
    const refusal = refused ? refusalSyntax.exec(message)?.[1] : undefined;
    return new GatewayError(message, problem ?? "too-large", true, field("cursor"), false, refusal);
  }
  const wait = retryAfter(headers);
  return problem || status === 429 || wait > 0 ? new BusyError(message, wait) : new Error(message);
}

/** Returns milliseconds. A date counts only beside the server's own, because the device's clock may be wrong. */
function retryAfter(headers: Headers): number {
  const value = headers.get("Retry-After") ?? "";
  const ms = /^\d+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - Date.parse(headers.get("Date") ?? "");
  return Number.isNaN(ms) ? 0 : Math.max(ms, 0);
}

/** Until when each address's HTTP/2 connection is avoided. A router may have lost it, which Node.js notices in 120 s. */
const suspected = new Map<string, number>();

/** Calls share a connection, except after one was aborted on it and until another is answered on it. */
export async function post(gateway: Gateway, path: string, body: Bytes, signal: AbortSignal) {
  const shared = performance.now() >= (suspected.get(gateway.url) ?? 0);
  try {
    return await readObject(await request(gateway, path, { method: "POST", body, signal }, shared));
  } finally {
    if (shared) suspected.set(gateway.url, signal.aborted ? performance.now() + 120_000 : 0);
  }
}

/** Chromium pings a connection when a request begins after so much silence, and replaces it after as much again. */
const pingAfter = 10_000;
/** When each gateway has last answered, or was pinged. */
const checked = new WeakMap<Gateway, number>();

/**
 * Waits for a gateway as within does. A browser retries on the same HTTP/2 connection until a ping shows that it is lost,
 * so a small request causes that ping as early as possible. For an idle stream, its regular reconnection does that.
 */
export async function hear<T>(gateway: Gateway, ms: number, reply: Promise<T>, idle = false): Promise<T> {
  if (idle || !gateway.url.startsWith("https:")) return within(ms, reply);
  const check = () => checked.set(gateway, performance.now());
  const quiet = () => performance.now() - (checked.get(gateway) ?? -Infinity) > pingAfter;
  if (quiet()) check(); // this request causes a ping itself
  const timer = setInterval(() => {
    if (!quiet() || dispatcher()) return;
    check();
    request(gateway, "openapi.json", { signal: AbortSignal.timeout(pingAfter) }).then(check, () => {});
  }, 250);
  const value = await within(ms, reply).finally(() => clearInterval(timer));
  check();
  return value;
}

/** Yields a body as it arrives. The caller ends it by aborting the request. */
export async function* chunks(response: Response): AsyncGenerator<string> {
  const reader = response.body?.getReader();
  const decoder = new TextDecoder();
  while (reader) {
    const { done, value } = await reader.read();
    if (done) return;
    yield decoder.decode(value, { stream: true });
  }
}

async function readObject(response: Response): Promise<Record<string, unknown>> {
  let text = "";
  for await (const chunk of chunks(response)) {
    text += chunk;
    if (text.length > lengthLimit) throw new Error("the response is too long");
  }
  return parseObject(text);
}

/** A gateway's objects have a few fields. Millions of values would fit into a response, and take a hundred times its size. */
const valuesMax = 1000;

/** Parses the JSON of a gateway, unless it has too many values. */
export function parseObject(text: string): Record<string, unknown> {
  let quoted = false;
  let values = 0;
  for (let i = 0; i < text.length; i++) {
    const c = text.charAt(i);
    if (c === "\\") i++;
    else if (c === '"') quoted = !quoted;
    else if (!quoted && "{[,".includes(c)) values++;
    if (values > valuesMax) throw new Error("the response has too many values");
  }
  return Object(JSON.parse(text));
}

/** Returns the bytes of a result, an answer or an event. */
export function bytesOf(value: Record<string, unknown>): Bytes {
  if (typeof value.text === "string") return utf8ToBytes(value.text);
  if (typeof value.base64 === "string") return fromBase64(value.base64);
  throw new Error("the response has neither text nor base64");
}
