import { randomBytes } from "@noble/hashes/utils.js";
import { type Answer, decodeRange, type Subject, verifyRead } from "./answer.js";
import { type Cluster, trusted } from "./cluster.js";
import { agree, type Certificate } from "./epochs.js";
import { type Gateway, GatewayError, UnprovedError } from "./http.js";
import { type Proof, verifyResult } from "./proof.js";
import { VerificationError } from "./rules.js";
import { describe } from "./wait.js";

/** One read, which any number of gateways may be asked for. */
export interface Read {
  readonly challenge: Uint8Array;
  /** Returns what a gateway has proved, or throws an UnprovedError. */
  readonly verify: (gateway: Gateway, proof: unknown) => Answer;
}

/**
 * Verifies a client's proofs, and learns the changes of members from them. Once it has seen a change, the keys that it
 * has retired can prove no later read.
 */
export class Trust {
  #latest: Cluster;

  constructor(
    readonly cluster: Cluster,
    readonly quorum = false,
  ) {
    this.#latest = cluster;
  }

  /** A gateway of another cluster, or without a quorum's proofs, would answer a repeat alike, so that error is permanent. */
  result(proof: string, operation: Uint8Array): Proof {
    try {
      const { proven, chain } = verifyResult(this.cluster, proof, { operation, quorum: this.quorum });
      this.#learn(chain);
      return proven;
    } catch (error) {
      if (!(error instanceof VerificationError)) throw error;
      const permanent = error.rule === "cluster" || (this.quorum && error.rule === "power");
      throw permanent ? new GatewayError(error.message, "unproved", true) : error;
    }
  }

  /** Begins a read. An epoch that ends while it is in flight may still answer it. */
  begin(topic: "query" | "position", query: Uint8Array = new Uint8Array()): Read {
    const known = this.#latest;
    const challenge = randomBytes(32);
    const verify = (gateway: Gateway, proof: unknown) => {
      const { answer } = this.#read(known, proof, { topic, query, challenge });
      if (gateway.key !== undefined && gateway.key !== answer.client) {
        throw new UnprovedError(`the gateway has asked with the key ${answer.client}, and not with its pinned key`);
      }
      return answer;
    };
    return { challenge, verify };
  }

  /** A stream outlives epochs, so each of its ranges must be from the latest one. */
  range(proof: unknown) {
    const { query, answer } = this.#read(this.#latest, proof, { topic: "range" });
    return decodeRange(query, answer);
  }

  #read(known: Cluster, proof: unknown, subject: Subject) {
    if (typeof proof !== "string") throw new UnprovedError("the response has no proof");
    try {
      const read = verifyRead(known, proof, subject);
      this.#learn(read.chain);
      return read;
    } catch (error) {
      throw new UnprovedError(describe(error));
    }
  }

  #learn(chain: readonly Certificate[]): void {
    const { genesis, history } = this.#latest[trusted];
    if (chain.length <= history.length || !agree(chain, history)) return;
    this.#latest = { ...this.cluster, epoch: BigInt(chain.length), [trusted]: { genesis, history: chain } };
  }
}
