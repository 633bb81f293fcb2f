import { ed25519 } from "@noble/curves/ed25519.js";
import { type Bytes, fromBase64 } from "./bytes.js";
import { askToPersist, transact } from "./database.js";

/** An Ed25519 key, which may be held by WebCrypto or by a device. A Signer<ArrayBuffer> is accepted everywhere too. */
export interface Signer<Signature = Uint8Array> {
  readonly publicKey: Uint8Array;
  sign(message: Bytes): Signature | Promise<Signature>;
}

export type AnySigner = Signer<Uint8Array | ArrayBuffer>;

/** Returns the Signer for a secret key of 32 bytes. */
export function keySigner(secretKey: Uint8Array): Signer {
  return { publicKey: ed25519.getPublicKey(secretKey), sign: (message) => ed25519.sign(message, secretKey) };
}

/** Returns the Signer for the text of a file from `twothirds key` or `openssl genpkey -algorithm ed25519`. */
export function pemSigner(pem: string): Signer {
  // In PKCS #8, an Ed25519 key always has the same prefix.
  const key = /-BEGIN PRIVATE KEY-+\s+(MC4CAQAwBQYDK2VwBCIEI[A-Za-z0-9+/]{43})\s/.exec(pem)?.[1];
  if (!key) throw new TypeError("pass the text of a PEM file with an unencrypted Ed25519 private key");
  return keySigner(fromBase64(key).subarray(-32));
}

/**
 * Returns the key that the page's origin keeps under a name in IndexedDB, and creates it if there is none. Scripts can
 * sign with the key, but cannot export it. It asks the browser not to evict the site's data, and so the key.
 */
export async function browserSigner(name: string): Promise<Signer> {
  if (!globalThis.indexedDB || !crypto.subtle) {
    throw new Error("browserSigner needs a browser, and a page that is served over HTTPS or from localhost");
  }
  const candidate = (await crypto.subtle.generateKey("Ed25519", false, ["sign", "verify"])) as CryptoKeyPair;
  const pair = await loadOrStore(name, candidate);
  askToPersist();
  return {
    publicKey: new Uint8Array(await crypto.subtle.exportKey("raw", pair.publicKey)),
    sign: async (message) => new Uint8Array(await crypto.subtle.sign("Ed25519", pair.privateKey, message)),
  };
}

/** Reads and writes in one transaction, so that tabs that start together end with the same key. */
async function loadOrStore(name: string, candidate: CryptoKeyPair): Promise<CryptoKeyPair> {
  const pair = await transact<CryptoKeyPair | undefined>("twothirds", "keys", "readwrite", (keys) => {
    const stored = keys.get(name);
    stored.onsuccess = () => {
      if (!stored.result) keys.add(candidate, name);
    };
    return stored;
  });
  return pair ?? candidate;
}
