// These programs are only compiled: against the package's declarations, and without the types of Node.js.

import { browserSigner, Client, keySigner, type Signer, signOperation } from "../../dist/src/index.js";

export async function page(genesis: string): Promise<void> {
  const signer = await browserSigner("user");
  const client = new Client({ gateways: ["/"], deployment: "shop", signer, genesis });
  const outcome = await client.submit({ amount: 5n }, { save: (envelope) => new Blob([envelope]) });
  document.title = outcome.status === "succeeded" ? (outcome.value ?? "") : outcome.reason;
  for await (const lot of client.records<{ title: string }>({})) document.body.append(lot.title);
}

export async function webCrypto(key: CryptoKey, publicKey: Uint8Array): Promise<void> {
  const wrapped: Signer = { publicKey, sign: async (m) => new Uint8Array(await crypto.subtle.sign("Ed25519", key, m)) };
  await fetch("/", { method: "POST", body: await signOperation(wrapped, "shop", 1n, "") });
  await signOperation({ publicKey, sign: (m) => crypto.subtle.sign("Ed25519", key, m) }, "shop", 2n, "");
}

/** Programs may declare all bytes as a plain Uint8Array. */
export async function plainBytes(bytes: Uint8Array): Promise<Uint8Array> {
  const inner: Signer = keySigner(bytes);
  const outer: Signer = { publicKey: bytes, sign: (message: Uint8Array) => inner.sign(message) };
  const list = [await signOperation(outer, "shop", 1n, bytes)];
  list.push(bytes);
  return outer.sign(bytes);
}
