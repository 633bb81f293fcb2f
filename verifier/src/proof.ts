import { equalBytes } from "@noble/curves/utils.js";
import { blake3 } from "@noble/hashes/blake3.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, isBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { domain, fromBase64, magic, Reader, u64 } from "./bytes.js";
import { type Cluster, trusted } from "./cluster.js";
import { blockLimit, checkEpoch, verifyChain } from "./epochs.js";
import type { Genesis } from "./genesis.js";
import { ascending, readVote } from "./members.js";
import { attempt, check } from "./rules.js";

/** A verified statement that an operation was executed once, in this block, with this result. */
export interface Proof {
  readonly epoch: bigint;
  readonly block: bigint;
  readonly operation: Uint8Array;
  readonly result: Uint8Array;
  /** The sender's public key in hexadecimal, or undefined if the cluster's clients do not sign. */
  readonly client: string | undefined;
  /** Identifies the execution, in hexadecimal. All proofs of one execution have the same. */
  readonly requestDigest: string;
  /** The voting power of the signers. It exceeds that of f members. */
  readonly power: bigint;
  /** The voting power of all members in that epoch. */
  readonly totalPower: bigint;
  /** Whether the signers are a quorum. */
  readonly quorum: boolean;
}

/** What a proof must be about. A string stands for its bytes in UTF-8. */
export interface Expected {
  readonly operation?: Uint8Array | string;
  readonly result?: Uint8Array | string;
  /** If true, a quorum must have signed the proof, and f+1 members do not suffice. */
  readonly quorum?: boolean;
}

/**
 * Verifies a proof, given as bytes or in base64. Anyone can present a valid proof of some other operation, so pass the
 * one that you expect, or inspect the one that is returned. The returned Proof shares no memory with the input.
 *
 * @throws VerificationError if the proof is invalid, or differs from what is expected.
 */
export function verify(cluster: Cluster, proof: Uint8Array | string, expected: Expected = {}): Proof {
  return verifyResult(cluster, proof, expected).proven;
}

/** Is like verify, and also returns the certificates that lead to the proof's epoch. */
export function verifyResult(cluster: Cluster, proof: Uint8Array | string, expected: Expected) {
  const { genesis, history } = cluster[trusted];
  const p = parseProof(copyOf(proof));
  const { client, operation } = parseRequest(p.request);
  check(ascending(p.votes), "vote-order");
  checkCluster(genesis, p.cluster);

  const { chain, members } = verifyChain(genesis, p.certificates, p.epoch);
  checkEpoch(p.block, chain, history);

  const digest = requestDigest(genesis.id, p.request);
  const message = concatBytes(domain("result"), genesis.id, u64(p.epoch), u64(p.block), digest, sha256(p.result));
  const power = members.powerOf(p.votes);
  check(power >= members.weakQuorum, "power");
  check(p.block > 0n && p.block < blockLimit, "block-range");
  check(members.haveSigned(message, p.votes), "signature");

  const proven: Proof = {
    epoch: p.epoch,
    block: p.block,
    operation,
    result: p.result,
    client: genesis.unsigned ? undefined : bytesToHex(client),
    requestDigest: bytesToHex(digest),
    power,
    totalPower: members.total,
    quorum: power >= members.quorum,
  };
  compare(proven, expected);
  return { proven, chain };
}

export function checkCluster(genesis: Genesis, id: Uint8Array): void {
  if (equalBytes(id, genesis.id)) return;
  const level = genesis.levelOf(id);
  check(level === undefined, "cluster", `that cluster differs only in that its genesis has level = ${level}`);
  check(false, "cluster");
}

export function copyOf(proof: Uint8Array | string): Uint8Array {
  if (typeof proof === "string") return attempt("header", () => fromBase64(proof));
  check(isBytes(proof), "header", "pass a Uint8Array or a string in base64");
  return new Uint8Array(proof);
}

function parseProof(bytes: Uint8Array) {
  const version = bytes[magic.length];
  check(
    equalBytes(bytes.subarray(0, magic.length), magic) && (version === 1 || version === 2),
    "header",
    "that of a result has version 1 or 2",
  );
  const r = new Reader(bytes.subarray(magic.length + 1), "length");
  const p = {
    cluster: r.bytes(32),
    epoch: r.u64(),
    block: r.u64(),
    certificates: version === 2 ? r.sized() : new Uint8Array(),
    request: r.sized(),
    result: r.sized(),
    votes: r.remaining(readVote),
  };
  check(version === 1 || (p.epoch > 0n && p.certificates.length > 0), "version");
  return p;
}

function parseRequest(bytes: Uint8Array) {
  const r = new Reader(bytes, "request-form");
  const request = {
    type: r.u8(),
    client: r.bytes(32),
    sessionBlock: r.u64(),
    sessionPosition: r.u32(),
    number: r.u64(),
    awaited: r.u64(),
    operation: r.sized(),
    signatureLength: r.u8(),
  };
  check(r.done && request.type === 0 && request.signatureLength === 0, "request-form");
  check(request.sessionBlock > 0n && request.number > 0n && request.awaited <= request.number, "request-numbers");
  return request;
}

function requestDigest(cluster: Uint8Array, request: Uint8Array): Uint8Array {
  const hashed = concatBytes(domain("request"), cluster, request.subarray(0, -1));
  return hashed.length < 4096 ? sha256(hashed) : blake3(hashed);
}

/** A misspelled key, an undefined value or a Promise is an error, because ignoring it would accept any proof. */
function compare(proof: Proof, expected: Expected): void {
  if (!isPlainObject(expected)) throw new TypeError("expected must be a plain object, such as { operation }");
  for (const [key, value] of Object.entries(expected)) {
    if (key === "quorum" && typeof value === "boolean") {
      check(proof.quorum || !value, "power", `voting power ${proof.power} of ${proof.totalPower} is no quorum`);
      continue;
    }
    const bytes: unknown = typeof value === "string" ? utf8ToBytes(value) : value;
    if ((key !== "operation" && key !== "result") || !isBytes(bytes)) {
      throw new TypeError(
        "expected may have operation and result, each a Uint8Array or a string, and quorum, a boolean",
      );
    }
    check(equalBytes(proof[key], bytes), "expected", `it has another ${key}`);
  }
}

/** Does not compare with Object.prototype, because each frame of a page has its own. */
function isPlainObject(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
