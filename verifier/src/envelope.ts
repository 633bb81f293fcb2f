import { ed25519 } from "@noble/curves/ed25519.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

/** An Ed25519 key, which may be held by WebCrypto or by a device. */
export interface Signer {
  readonly publicKey: Uint8Array;
  sign(message: Uint8Array): Uint8Array | Promise<Uint8Array>;
}

/** Returns the Signer for a secret key of 32 bytes. */
export function keySigner(secretKey: Uint8Array): Signer {
  return { publicKey: ed25519.getPublicKey(secretKey), sign: (message) => ed25519.sign(message, secretKey) };
}

/**
 * Returns the envelope in which a user submits a payload to an application that requires signatures. The nonce must be
 * new for this key, and should rise. To retry after an unknown outcome, submit the same envelope.
 *
 * @throws TypeError or RangeError if an argument is invalid.
 */
export async function signOperation(
  signer: Signer,
  deployment: string,
  nonce: bigint,
  payload: Uint8Array | string,
): Promise<Uint8Array> {
  if (typeof deployment !== "string" || !/^[!-~]{1,128}$/.test(deployment)) {
    throw new TypeError("the name of a deployment must have 1 to 128 printable ASCII characters, and no space");
  }
  if (typeof nonce !== "bigint" || BigInt.asUintN(64, nonce) !== nonce) {
    throw new RangeError("the nonce must be a bigint from 0 to 2^64 - 1");
  }
  if (signer.publicKey.length !== 32) throw new TypeError("the signer's public key must have 32 bytes");
  const head = utf8ToBytes(`twothirds-user-1 ${deployment} ${bytesToHex(signer.publicKey)} ${nonce} `);
  const message = concatBytes(head, typeof payload === "string" ? utf8ToBytes(payload) : payload);
  const signature = await signer.sign(message);
  if (signature.length !== 64) throw new TypeError("the signer's signature must have 64 bytes");
  return concatBytes(message, utf8ToBytes(` ${bytesToHex(signature)}`));
}
