// This file verifies the proofs of certified reads, which have one format and three topics (docs/proofs.md).

import { equalBytes } from "@noble/curves/utils.js";
import { blake3 } from "@noble/hashes/blake3.js";
import { bytesToHex, concatBytes, isBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { type Bytes, domain, magic, Reader, toText, u64 } from "./bytes.js";
import { type Cluster, trusted } from "./cluster.js";
import { agree, verifyChain } from "./epochs.js";
import { ascending, readVote } from "./members.js";
import { checkCluster, copyOf } from "./proof.js";
import { check } from "./rules.js";

/** What the caller has asked. */
export interface Question {
  /** A string stands for its bytes in UTF-8. */
  readonly query: Uint8Array | string;
  /**
   * The 32 random bytes that were drawn for this read. With a challenge that was known earlier, the answer may be stale.
   * A challenge of zeros is refused.
   */
  readonly challenge: Uint8Array;
}

/** A verified statement of a quorum about a query, from a state that was current after the challenge was drawn. */
export type Answer = (
  | { readonly status: "answered"; readonly bytes: Bytes }
  | { readonly status: "refused" | "unsupported" | "too-long"; readonly reason: string }
) & {
  readonly epoch: bigint;
  /** The public key that has asked the replicas, in hexadecimal. A gateway chooses its own. */
  readonly client: string;
};

/** Which events exist: those after `removed`, up to and including `last`. */
export interface Position {
  readonly generation: bigint;
  readonly removed: bigint;
  readonly last: bigint;
}

export const topics = { query: 0, position: 1, range: 2 } as const;

/** What a proof must be about. Events never change, so a range needs no challenge. */
export type Subject =
  | { readonly topic: "query" | "position"; readonly query: Uint8Array; readonly challenge: Uint8Array }
  | { readonly topic: "range" };

const header = Uint8Array.of(...magic, 3);
const statuses = ["answered", "refused", "unsupported", "too-long"] as const;
export const rangeBytesMax = 128 << 10;

/**
 * Verifies the proof of an answer or of a refusal, given as bytes or in base64. The returned Answer shares no memory
 * with the input.
 *
 * @throws VerificationError if the proof is invalid, or is about another question.
 */
export function verifyAnswer(cluster: Cluster, proof: Uint8Array | string, question: Question): Answer {
  const { query: given, challenge, ...others } = question;
  const query = typeof given === "string" ? utf8ToBytes(given) : given;
  if (!isBytes(query) || !isBytes(challenge) || challenge.length !== 32 || Object.keys(others).length > 0) {
    throw new TypeError(
      "the question must have exactly a query, as a Uint8Array or a string, and a challenge of 32 bytes",
    );
  }
  return verifyRead(cluster, proof, { topic: "query", query, challenge }).answer;
}

/** Verifies a proof of any topic. It also returns the certificates that lead to its epoch. */
export function verifyRead(cluster: Cluster, proof: Uint8Array | string, subject: Subject) {
  const { genesis, history } = cluster[trusted];
  const p = parseRead(copyOf(proof));
  const answer = decodeAnswer(p);
  check(ascending(p.votes), "vote-order");
  checkCluster(genesis, p.cluster);
  check(p.topic === topics[subject.topic], "topic");

  const { chain, members } = verifyChain(genesis, p.certificates, p.epoch);
  check(chain.length >= history.length, "history-epoch");
  check(agree(chain, history), "history-fork");

  const head = [domain("attestation"), genesis.id, u64(p.epoch), Uint8Array.of(p.topic)];
  const message = concatBytes(...head, p.challenge, p.client, blake3(p.query), blake3(p.answer));
  const needed = subject.topic === "range" ? members.weakQuorum : members.quorum;
  check(members.powerOf(p.votes) >= needed, "power");
  check(members.haveSigned(message, p.votes), "signature");

  if (subject.topic !== "range") {
    const drawn = subject.challenge.some((byte) => byte !== 0); // an array that was never filled matches old proofs
    check(drawn && equalBytes(p.challenge, subject.challenge), "challenge");
    check(equalBytes(p.query, subject.query), "query");
  }
  return { query: p.query, answer, chain };
}

export function parseRead(bytes: Uint8Array) {
  check(equalBytes(bytes.subarray(0, header.length), header), "header", "that of a read has version 3");
  const r = new Reader(bytes.subarray(header.length), "length");
  return {
    cluster: r.bytes(32),
    epoch: r.u64(),
    topic: r.u8(),
    challenge: r.bytes(32),
    client: r.bytes(32),
    certificates: r.sized(),
    query: r.sized(),
    answer: r.sized(),
    votes: r.remaining(readVote),
  };
}

function decodeAnswer(p: ReturnType<typeof parseRead>): Answer {
  const status = statuses[p.answer[0] ?? -1];
  check(status !== undefined, "answer-form");
  const bytes = p.answer.slice(1);
  const origin = { epoch: p.epoch, client: bytesToHex(p.client) };
  return status === "answered" ? { status, bytes, ...origin } : { status, reason: toText(bytes), ...origin };
}

export function decodePosition(data: Uint8Array): Position {
  const r = new Reader(data, "position-form");
  const position = { generation: r.u64(), removed: r.u64(), last: r.u64() };
  check(r.done, "position-form");
  return position;
}

/** Decodes the events after `after`, up to and including `last`. A replica that lacks them proves nothing by saying so. */
export function decodeRange(query: Uint8Array, answer: Answer) {
  const r = new Reader(query, "range-form");
  const range = { generation: r.u64(), after: r.u64(), last: r.u64() };
  check(r.done && range.after < range.last, "range-form");
  check(answer.status === "answered" && answer.bytes.length <= rangeBytesMax, "range-events");
  const events = new Reader(answer.bytes, "range-events").remaining((e) => ({ block: e.u64(), data: e.sized() }));
  check(BigInt(events.length) === range.last - range.after, "range-events");
  return { ...range, events, size: answer.bytes.length };
}
