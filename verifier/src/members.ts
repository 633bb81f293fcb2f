import { ed25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { domain, type Reader, u64 } from "./bytes.js";

export const membersMax = 1024;

export interface Member {
  readonly id: number;
  readonly key: Uint8Array;
  readonly power: bigint;
  readonly address: Uint8Array;
}

export interface Vote {
  readonly id: number;
  readonly signature: Uint8Array;
}

export function readMember(r: Reader): Member {
  return { id: r.u32(), key: r.bytes(32), power: r.u64(), address: r.bytes(r.u8()) };
}

export function readVote(r: Reader): Vote {
  return { id: r.u32(), signature: r.bytes(64) };
}

export function ascending(list: readonly { id: number }[]): boolean {
  return list.every(({ id }, i) => id > (list[i - 1]?.id ?? -1));
}

export function isWeak(key: Uint8Array): boolean {
  return ed25519.utils.isValidPublicKey(key, true) && ed25519.Point.fromBytes(key, true).isSmallOrder();
}

/** The members of one epoch. */
export class Members {
  readonly #list: readonly Member[];
  readonly #voters: ReadonlyMap<number, Member>;
  readonly total: bigint;

  /** The list must be sorted by id. */
  constructor(list: readonly Member[]) {
    this.#list = list;
    this.#voters = new Map(list.filter((m) => m.power > 0n).map((m) => [m.id, m]));
    this.total = list.reduce((sum, m) => sum + m.power, 0n);
  }

  get valid(): boolean {
    const list = this.#list;
    return (
      list.length <= membersMax &&
      ascending(list) &&
      new Set(list.map((m) => bytesToHex(m.key))).size === list.length &&
      list.every((m) => m.address.every((c) => c >= 33 && c <= 126)) &&
      this.total >= 1n &&
      this.total <= 2n ** 53n
    );
  }

  /** The power f+1, which always includes a correct member. */
  get weakQuorum(): bigint {
    return (this.total - 1n) / 3n + 1n;
  }

  get quorum(): bigint {
    return (2n * this.total) / 3n + 1n;
  }

  digest(epoch: number): Uint8Array {
    const hash = sha256.create().update(domain("members")).update(u64(epoch)).update(u64(this.#list.length));
    for (const m of this.#list) {
      hash.update(u64(m.id)).update(u64(m.power)).update(m.key);
      if (epoch > 0) hash.update(Uint8Array.of(m.address.length)).update(m.address);
    }
    return hash.digest();
  }

  /** Returns the power of the signers, who must be distinct. */
  powerOf(votes: readonly Vote[]): bigint {
    return votes.reduce((sum, { id }) => sum + (this.#voters.get(id)?.power ?? 0n), 0n);
  }

  /** Reports whether every vote is a voter's signature of the message. */
  haveSigned(message: Uint8Array, votes: readonly Vote[]): boolean {
    return votes.every(({ id, signature }) => {
      const voter = this.#voters.get(id);
      return voter !== undefined && ed25519.verify(signature, message, voter.key, { zip215: true });
    });
  }
}
