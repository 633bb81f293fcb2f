import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { type Bytes, toText } from "./bytes.js";
import { GatewayError } from "./http.js";
import { describe } from "./wait.js";

/** What has become of an operation. After "unknown", it may have been executed, so do not submit it as a new one. */
export type Outcome = (
  | {
      readonly status: "succeeded";
      /** The value as text. It is absent if it had more than 64 bytes, and the first reply was lost. */
      readonly value?: string;
      readonly bytes?: Bytes;
    }
  | {
      readonly status: "refused";
      readonly reason: string;
      /** It is true if a withdrawal has used the nonce, so that the operation is never executed. */
      readonly withdrawn?: boolean;
      /** It is true if the application has also accepted that withdrawal as an operation. Query what that has done. */
      readonly withdrawalExecuted?: boolean;
    }
  | {
      readonly status: "unknown";
      readonly reason: string;
      /** Whether to keep the envelope, because a repeat may tell. If not, the client never sends it again by itself. */
      readonly resolvable: boolean;
    }
) & {
  readonly envelope: Bytes;
  /** The block that executed the operation, if a proof or the reply to a repeat has named it. */
  readonly block?: bigint;
  /** The verified proof in base64. Its result may be the reply to a repeat, which begins with "=". */
  readonly proof?: string;
};

/** The operation has been neither sent nor saved, so it is safe to submit it again. */
export class NotSentError extends Error {
  override readonly name = "NotSentError";

  constructor(cause: unknown) {
    super(`the operation was not sent: ${describe(cause)}`, { cause });
  }
}

const usedNonce = "-signed: the nonce is used or too old";
const takenReason = "another operation has used the nonce";
const lostReason = "the reason is too long for the cluster to remember";

/** The outcomes from replies to repeats, which show that the nonce is used. Callers do not need that as a field. */
export const remembered = new WeakSet<Outcome>();

export function unresolved(envelope: Bytes, cause: unknown): Outcome & { status: "unknown" } {
  const resolvable = !(cause instanceof GatewayError && cause.unanimous);
  return { status: "unknown", reason: describe(cause), resolvable, envelope };
}

/** Whether the caller may drop the envelope. */
export function isFinal(outcome: Outcome): boolean {
  return outcome.status !== "unknown" || !outcome.resolvable;
}

export function isTaken(outcome: Outcome): boolean {
  return outcome.status === "refused" && outcome.reason === takenReason;
}

/** Whether the reply to the first submission would have said more. */
export function isPartial(outcome: Outcome): boolean {
  if (outcome.status === "succeeded") return outcome.bytes === undefined;
  return outcome.status === "unknown" || outcome.reason === lostReason;
}

/** Decodes a result of package state, which the given block has returned. It throws unless it is one for this envelope. */
export function decodeResult(envelope: Bytes, result: Bytes, block?: bigint): Outcome {
  const text = toText(result);
  const where = block === undefined ? { envelope } : { envelope, block };
  if (text === usedNonce) return forgotten(envelope);
  if (text.startsWith("+")) return { ...succeeded(result.slice(1)), ...where };
  if (text.startsWith("-")) return { status: "refused", reason: text.slice(1), ...where };
  const outcome = decodeRepeat(envelope, result);
  remembered.add(outcome);
  return outcome;
}

function decodeRepeat(envelope: Bytes, result: Bytes): Outcome {
  const text = toText(result);
  const head = `=${bytesToHex(sha256(envelope))} `;
  if (text === `${head}too-old`) return forgotten(envelope);
  if (text === `${head}taken`) return { status: "refused", reason: takenReason, envelope };

  const [fields, status, block, space] = /^\S+ (succeeded|refused) (\d{1,20})( |$)/.exec(text) ?? [];
  if (!text.startsWith(head) || !fields || !block) throw new Error("the result is not a reply to this envelope");
  const where = { envelope, block: BigInt(block) };
  const rest = result.slice(fields.length);
  if (status === "refused") return { status, reason: space ? toText(rest) : lostReason, ...where };
  return space ? { ...succeeded(rest), ...where } : { status: "succeeded", ...where };
}

function succeeded(bytes: Bytes) {
  return { status: "succeeded", value: toText(bytes), bytes } as const;
}

function forgotten(envelope: Bytes): Outcome {
  const reason = "the cluster no longer remembers the outcome for this nonce; query the application";
  return { status: "unknown", reason, resolvable: false, envelope };
}
