import { equalBytes } from "@noble/curves/utils.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";
import { domain, Reader, u64 } from "./bytes.js";
import type { Genesis } from "./genesis.js";
import { ascending, Members, membersMax, readMember, readVote } from "./members.js";
import { check } from "./rules.js";

export const blockLimit = 2n ** 62n;

export type Certificate = Readonly<ReturnType<typeof readCertificate>>;

function readCertificate(r: Reader) {
  return {
    epoch: r.u64(),
    lastBlock: r.u64(),
    chain: r.bytes(32),
    state: r.bytes(32),
    sessions: r.bytes(32),
    membersDigest: r.bytes(32),
    reputation: r.bytes(32),
    snapshot: r.bytes(32),
    snapshotBlock: r.u64(),
    votes: r.counted(membersMax, readVote),
    members: r.counted(membersMax, readMember),
  };
}

export function parseCertificates(bytes: Uint8Array): Certificate[] {
  const certificates = new Reader(bytes, "cert-form").remaining(readCertificate);
  for (const c of certificates) check(ascending(c.members), "cert-member-order");
  return certificates;
}

function checkpointMessage(cluster: Uint8Array, c: Certificate): Uint8Array {
  const head = [domain("checkpoint"), cluster, u64(c.epoch), u64(c.lastBlock)];
  const digests = [c.chain, c.state, c.sessions, c.membersDigest, c.reputation];
  return concatBytes(...head, ...digests, u64(c.snapshotBlock), c.snapshot);
}

/** Verifies a chain of certificates from the genesis on. Returns it without repetitions, and its last members. */
export function follow(genesis: Genesis, certificates: readonly Certificate[]) {
  let { members, rootBlock } = genesis;
  const chain: Certificate[] = [];
  for (const c of certificates) {
    const earlier = chain[Number(c.epoch)];
    if (earlier && sameEnd(earlier, c)) continue;
    const i = chain.length;
    const next = new Members(c.members);
    check(c.epoch === BigInt(i), "cert-epoch");
    check(c.lastBlock > rootBlock && c.lastBlock < blockLimit, "cert-block");
    check(c.snapshotBlock <= c.lastBlock, "cert-snapshot");
    check(next.valid, "cert-members");
    check(equalBytes(c.membersDigest, next.digest(i + 1)), "cert-digest");
    check(ascending(c.votes), "cert-vote-order");
    check(members.powerOf(c.votes) >= members.quorum, "cert-power");
    check(members.haveSigned(checkpointMessage(genesis.id, c), c.votes), "cert-signature");
    members = next;
    rootBlock = c.lastBlock;
    chain.push(c);
  }
  return { chain, members };
}

/** Gateways may have collected different signatures for the same changes. Beyond so many chains, the least recent goes. */
const chainsMax = 8;
const verifiedChains = new WeakMap<Genesis, Map<string, ReturnType<typeof follow>>>();

/** Verifies the certificates of a proof of the given epoch. Proofs repeat them, so it remembers the valid ones. */
export function verifyChain(genesis: Genesis, encoded: Uint8Array, epoch: bigint) {
  const recent: Map<string, ReturnType<typeof follow>> = verifiedChains.get(genesis) ?? new Map();
  verifiedChains.set(genesis, recent);
  const key = `${epoch} ${bytesToHex(sha256(encoded))}`;
  const verified = recent.get(key) ?? followExactly(genesis, encoded.slice(), epoch);
  recent.delete(key);
  recent.set(key, verified);
  for (const old of [...recent.keys()].slice(0, -chainsMax)) recent.delete(old);
  return verified;
}

function followExactly(genesis: Genesis, encoded: Uint8Array, epoch: bigint) {
  const certificates = parseCertificates(encoded);
  check(BigInt(certificates.length) === epoch, "cert-count");
  const verified = follow(genesis, certificates);
  check(verified.chain.length === certificates.length, "cert-repeat");
  return verified;
}

/** Checks that a block belongs to the epoch after the claimed certificates, and that the known ones agree. */
export function checkEpoch(block: bigint, claimed: readonly Certificate[], known: readonly Certificate[]): void {
  const begin = claimed.at(-1);
  const end = known[claimed.length];
  check(!begin || block > begin.lastBlock, "block-epoch");
  check(!end || block <= end.lastBlock, "history-block");
  check(agree(claimed, known), "history-fork");
}

/** Reports whether one chain continues the other. */
export function agree(claimed: readonly Certificate[], known: readonly Certificate[]): boolean {
  const common = Math.min(claimed.length, known.length);
  const a = claimed[common - 1];
  const b = known[common - 1];
  return !a || !b || sameEnd(a, b);
}

function sameEnd(a: Certificate, b: Certificate): boolean {
  return a.lastBlock === b.lastBlock && equalBytes(a.chain, b.chain) && equalBytes(a.membersDigest, b.membersDigest);
}
