// This file writes the proofs of reads and results, for mock gateways that hold some members' keys.

import { createPrivateKey, type KeyObject, sign } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { blake3 } from "@noble/hashes/blake3.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import type { parseRead } from "../src/answer.js";
import { domain, magic, u64 } from "../src/bytes.js";
import { keySigner, readCluster } from "../src/index.js";
import { Members, type Vote } from "../src/members.js";

export type Content = ReturnType<typeof parseRead>;

const u32 = (n: number) => u64(n).subarray(4);
const sized = (bytes: Uint8Array) => concatBytes(u32(bytes.length), bytes);
const encodeVote = (vote: Vote) => concatBytes(u32(vote.id), vote.signature);
const head = (p: Content) => concatBytes(p.cluster, u64(p.epoch), Uint8Array.of(p.topic), p.challenge, p.client);

export const numbers = (...list: (number | bigint)[]) => concatBytes(...list.map(u64));
export const coded = (code: number, data: Uint8Array | string) => concatBytes(Uint8Array.of(code), Buffer.from(data));
export const eventList = (texts: string[]) =>
  concatBytes(...texts.flatMap((text) => [u64(1), sized(utf8ToBytes(text))]));
export const frame = (event: string, proof: string) => `event: ${event}\ndata: ${JSON.stringify({ proof })}\n\n`;

export function parameter(request: IncomingMessage, name: string): string {
  return new URLSearchParams(request.url?.split("?")[1]).get(name) ?? "";
}

export function vote(p: Content, id: number, key: KeyObject): Vote {
  const message = concatBytes(domain("attestation"), head(p), blake3(p.query), blake3(p.answer));
  return { id, signature: sign(null, message, key) };
}

export function encodeRead(p: Content): string {
  const fields = [p.certificates, p.query, p.answer].map(sized);
  return Buffer.concat([magic, Uint8Array.of(3), head(p), ...fields, ...p.votes.map(encodeVote)]).toString("base64");
}

// The rest is a cluster of four members whose keys are all known.

const zeros = new Uint8Array(32);
const members = [0, 1, 2, 3].map((id) => {
  const seed = new Uint8Array(32).fill(id + 1);
  const der = Buffer.concat([hexToBytes("302e020100300506032b657004220420"), seed]);
  const secret = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
  return { id, secret, key: keySigner(seed).publicKey, power: 1n, address: new Uint8Array() };
});
const tables = members.map((m) => `[[member]]\nid = ${m.id}\npower = 1\nkey = "${bytesToHex(m.key)}"\n`);
export const genesis = readCluster(`name = "mock"\ninterval = 8\n${tables.join("")}`);

/** Returns the fields of a proof of epoch 1, whose predecessor has ended with the given block. */
export function secondEpoch(lastBlock = 8): Partial<Content> {
  const start = concatBytes(numbers(0, lastBlock), zeros, zeros, zeros, new Members(members).digest(1), zeros);
  const checkpoint = concatBytes(start, zeros, u64(0));
  const message = concatBytes(domain("checkpoint"), hexToBytes(genesis.id), checkpoint);
  const votes = members.map((m) => encodeVote({ id: m.id, signature: sign(null, message, m.secret) }));
  const list = members.map((m) => concatBytes(u32(m.id), m.key, u64(m.power), Uint8Array.of(0)));
  return { epoch: 1n, certificates: concatBytes(checkpoint, u32(4), ...votes, u32(4), ...list) };
}

/** Returns a proof that so many members have signed. */
export function prove(fields: Partial<Content>, signers = 3): string {
  const none = new Uint8Array();
  const origin = { cluster: hexToBytes(genesis.id), epoch: 0n, certificates: none, client: zeros };
  const p = { ...origin, topic: 0, challenge: zeros, query: none, answer: none, votes: [], ...fields };
  return encodeRead({ ...p, votes: members.slice(0, signers).map((m) => vote(p, m.id, m.secret)) });
}

/** Returns the proof that a short operation has succeeded in block 1. */
export function proveSuccess(operation: string, signers: number, cluster = hexToBytes(genesis.id)): string {
  const zero = Uint8Array.of(0);
  const request = concatBytes(zero, zeros, u64(1), u32(0), numbers(1, 1), sized(utf8ToBytes(operation)));
  const result = utf8ToBytes("+");
  const where = concatBytes(cluster, numbers(0, 1));
  const digest = sha256(concatBytes(domain("request"), cluster, request));
  const message = concatBytes(domain("result"), where, digest, sha256(result));
  const votes = members
    .slice(0, signers)
    .map((m) => encodeVote({ id: m.id, signature: sign(null, message, m.secret) }));
  const fields = [concatBytes(request, zero), result].map(sized);
  return Buffer.concat([magic, Uint8Array.of(1), where, ...fields, ...votes]).toString("base64");
}
