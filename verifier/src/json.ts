// Go writes integers of 64 bits as JSON numbers, which JSON.parse rounds. Older browsers give a reviver no access to the
// digits, so such integers pass through the built-in functions as strings with a prefix that no input can guess.

import { bytesToHex, isBytes, randomBytes, utf8ToBytes } from "@noble/hashes/utils.js";

/** An operation or a query. Bytes are sent unchanged, a string as UTF-8, and any other object as JSON. */
export type Payload = Uint8Array | string | object;

const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Is like JSON.parse, but returns an integer beyond ±(2^53 - 1) as a bigint. It does not check the type T. */
export function parseJSON<T = unknown>(text: string): T {
  const rounded = JSON.parse(text); // The search below takes linear time only in valid JSON.
  if (!/\d{16}/.test(text)) return rounded;
  const prefix = bytesToHex(randomBytes(16));
  const quoted = text.replace(stringOrNumber, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${prefix}${token}"` : token,
  );
  return JSON.parse(quoted, (_, value) =>
    typeof value === "string" && value.startsWith(prefix) ? BigInt(value.slice(prefix.length)) : value,
  );
}

/** Returns bytes that share no memory with the payload. */
export function encode(payload: Payload): Uint8Array {
  if (isBytes(payload)) return new Uint8Array(payload);
  if (payload instanceof ArrayBuffer) return new Uint8Array(payload).slice();
  if (typeof payload === "string") return utf8ToBytes(payload);
  const prefix = bytesToHex(randomBytes(16));
  const quoted = JSON.stringify(payload, function (this: Record<string, unknown>, key, converted) {
    const original = this[key];
    const value = typeof original === "bigint" ? original : converted; // Some programs define BigInt.prototype.toJSON.
    if (typeof value === "number" && (Number.isNaN(value) || Math.abs(value) > Number.MAX_SAFE_INTEGER)) {
      throw new RangeError(`the field "${key}" is ${value}, which is not an exact number; pass a bigint`);
    }
    return typeof value === "bigint" ? prefix + value : value;
  });
  return utf8ToBytes(quoted.replace(new RegExp(`"${prefix}(-?\\d+)"`, "g"), "$1"));
}
