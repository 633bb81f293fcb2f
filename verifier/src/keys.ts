import { ed25519 } from "@noble/curves/ed25519.js";
import { type Bytes, fromBase64 } from "./bytes.js";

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
 * sign with the key, but cannot export it. It is lost if the browser clears the site's data.
 */
export async function browserSigner(name: string): Promise<Signer> {
  if (!globalThis.indexedDB || !crypto.subtle) {
    throw new Error("browserSigner needs a browser, and a page that is served over HTTPS or from localhost");
  }
  const candidate = (await crypto.subtle.generateKey("Ed25519", false, ["sign", "verify"])) as CryptoKeyPair;
  const database = await openDatabase();
  const pair = await loadOrStore(database, name, candidate).finally(() => database.close());
  return {
    publicKey: new Uint8Array(await crypto.subtle.exportKey("raw", pair.publicKey)),
    sign: async (message) => new Uint8Array(await crypto.subtle.sign("Ed25519", pair.privateKey, message)),
  };
}

function openDatabase(): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open("twothirds", 1);
    request.onupgradeneeded = () => request.result.createObjectStore("keys");
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** Reads and writes in one transaction, so that tabs that start together end with the same key. */
function loadOrStore(database: IDBDatabase, name: string, candidate: CryptoKeyPair): Promise<CryptoKeyPair> {
  return new Promise((resolve, reject) => {
    const transaction = database.transaction("keys", "readwrite", { durability: "strict" });
    const keys = transaction.objectStore("keys");
    const stored = keys.get(name);
    stored.onsuccess = () => {
      if (!stored.result) keys.add(candidate, name);
    };
    transaction.oncomplete = () => resolve(stored.result ?? candidate);
    transaction.onabort = () => reject(transaction.error);
  });
}
