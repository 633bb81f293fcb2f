import { ed25519 } from "@noble/curves/ed25519.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { type Bytes, toText } from "./bytes.js";
import type { AnySigner } from "./keys.js";

const operationMagic = "twothirds-user-1";
export const queryMagic = "twothirds-query-1";
const suffixBytes = 129; // a space and the signature

/**
 * Returns the envelope in which a user submits a payload to an application that requires signatures. The nonce must be
 * new for this key: use the time in microseconds. To retry after an unknown outcome, submit the same envelope.
 *
 * @throws TypeError or RangeError if an argument is invalid.
 */
export async function signOperation(
  signer: AnySigner,
  deployment: string,
  nonce: bigint,
  payload: Uint8Array | string,
): Promise<Bytes> {
  const user = identify(signer, deployment);
  if (typeof nonce !== "bigint" || BigInt.asUintN(64, nonce) !== nonce) {
    throw new RangeError("the nonce must be a bigint from 0 to 2^64 - 1");
  }
  return seal(signer, `${operationMagic} ${user} ${nonce} `, payload);
}

export function signQuery(signer: AnySigner, deployment: string, expires: number, payload: Uint8Array): Promise<Bytes> {
  return seal(signer, `${queryMagic} ${identify(signer, deployment)} ${expires} `, payload);
}

/** Returns the nonce of a saved envelope. It verifies the signature, because a damaged nonce would raise all later ones. */
export function nonceOf(signer: AnySigner, deployment: string, envelope: Uint8Array): bigint {
  const head = `${operationMagic} ${identify(signer, deployment)} `;
  const text = toText(envelope);
  const [, nonce, signature] = /^(\d{1,20}) .* ([0-9a-f]{128})$/s.exec(text.slice(head.length)) ?? [];
  if (!text.startsWith(head) || !nonce || !signature) {
    throw new TypeError("these bytes are not an envelope of this client's user and deployment");
  }
  if (!ed25519.verify(hexToBytes(signature), envelope.subarray(0, -suffixBytes), signer.publicKey)) {
    throw new TypeError("the envelope has changed since it was signed");
  }
  return BigInt(nonce);
}

/** Returns the fields of an envelope that is known to be valid. */
export function fieldsOf(envelope: Uint8Array): { nonce: bigint; payload: string } {
  const [, , , nonce = "", ...words] = toText(envelope.subarray(0, -suffixBytes)).split(" ");
  return { nonce: BigInt(nonce), payload: words.join(" ") };
}

/** Validates and returns the fields "DEPLOYMENT USER". */
export function identify(signer: AnySigner, deployment: string): string {
  if (typeof deployment !== "string" || !/^[!-~]{1,128}$/.test(deployment)) {
    throw new TypeError("the name of a deployment must have 1 to 128 printable ASCII characters, and no space");
  }
  if (signer.publicKey.length !== 32) throw new TypeError("the signer's public key must have 32 bytes");
  return `${deployment} ${bytesToHex(signer.publicKey)}`;
}

async function seal(signer: AnySigner, head: string, payload: Uint8Array | string): Promise<Bytes> {
  const message = concatBytes(utf8ToBytes(head), typeof payload === "string" ? utf8ToBytes(payload) : payload);
  const signature = await signer.sign(message);
  if (signature.byteLength !== 64) throw new TypeError("the signer's signature must have 64 bytes");
  return concatBytes(message, utf8ToBytes(` ${bytesToHex(new Uint8Array(signature))}`));
}
