import type { Position } from "./answer.js";
import { GatewayError } from "./http.js";

/** The position after an event. */
export interface Cursor {
  /** It is undefined for a bare number, until a proof has supplied it. */
  readonly generation: bigint | undefined;
  readonly number: bigint;
  /** Whether expired events may be skipped. */
  readonly orOldest: boolean;
}

/** Where a stream is to begin. */
export type Start = Cursor | "now";

const syntax = /^(oldest-)?(?:([0-9a-fA-F]{64})(?:\.(\d{1,20}))?:)?(\d{1,20})$/;

/** Parses the option `after`. Its errors need no gateway's word. */
export function parseStart(cluster: string, text: string): Start {
  if (text === "now") return text;
  const [, oldest, id, generation = "0", number] = syntax.exec(text === "oldest" ? "oldest-0" : text) ?? [];
  if (!number || BigInt(number) >= 2n ** 64n || BigInt(generation) >= 2n ** 64n) {
    throw certain('after must be a cursor, a number, "oldest" or "now"', "bad-request");
  }
  if (id && id.toLowerCase() !== cluster) {
    throw certain("the cursor belongs to another cluster, as after a restore; read the state anew", "other-cluster");
  }
  return { generation: id ? BigInt(generation) : undefined, number: BigInt(number), orOldest: oldest !== undefined };
}

export function formatStart(cluster: string, start: Start): string {
  if (start === "now") return start;
  const prefix = start.orOldest ? "oldest-" : "";
  if (start.generation === undefined) return `${prefix}${start.number}`;
  const generation = start.generation > 0n ? `.${start.generation}` : "";
  return `${prefix}${cluster}${generation}:${start.number}`;
}

/** Returns the cursor that a start stands for at a proved position, or throws the reason why there is none. */
export function resolveStart(cluster: string, start: Start, { generation, removed, last }: Position): Cursor {
  if (start === "now") return { generation, number: last, orOldest: false };
  if (start.generation !== undefined && start.generation !== generation) {
    throw certain("a fix of the application has withdrawn the events; read the state anew", "events-withdrawn");
  }
  if (start.number < removed && !start.orOldest) {
    const oldest = formatStart(cluster, { generation, number: removed, orOldest: true });
    throw certain(`the events up to ${removed} are no longer retained; read the state anew`, "cursor-expired", oldest);
  }
  return { ...start, generation };
}

/** Returns an error that every correct gateway would report. */
function certain(message: string, problem: string, cursor?: string): GatewayError {
  return new GatewayError(message, problem, true, cursor, true);
}
