const rules = {
  "genesis-form": ["genesis", "genesis.toml is invalid"],
  "genesis-members": ["genesis", "the members in genesis.toml need distinct ids and keys, and valid powers"],
  "genesis-weak-key": ["genesis", "genesis.toml has a key under which anyone can sign"],
  "genesis-history": ["genesis", "epochs.toml is damaged or belongs to another cluster"],
  header: ["malformed", "the input is not a proof of the expected kind"],
  length: ["malformed", "the proof is truncated, or has bytes after its end"],
  version: ["malformed", "the proof has version 2, but no epoch or no certificates"],
  "request-form": ["malformed", "the proof's request is not a single operation"],
  "request-numbers": ["malformed", "the proof's request has an impossible session or number"],
  "vote-order": ["malformed", "the proof's signatures are repeated or out of order"],
  cluster: ["cluster", "the proof is from another cluster; check that you have the right genesis.toml"],
  "cert-form": ["malformed", "a certificate is truncated or too large"],
  "cert-member-order": ["malformed", "a certificate's members are repeated or out of order"],
  "cert-count": ["epoch", "the proof's certificates do not lead to its epoch"],
  "cert-epoch": ["forged", "the certificates are not those of consecutive epochs"],
  "cert-block": ["forged", "a certificate has an impossible last block"],
  "cert-snapshot": ["forged", "a certificate has a snapshot after its last block"],
  "cert-members": ["forged", "a certificate has an invalid list of members"],
  "cert-digest": ["forged", "a certificate's members are not those that were signed"],
  "cert-vote-order": ["forged", "a certificate's signatures are repeated or out of order"],
  "cert-power": ["forged", "a certificate is not signed by a quorum"],
  "cert-signature": ["forged", "a certificate has an invalid signature"],
  "cert-repeat": ["malformed", "the proof repeats a certificate"],
  "block-epoch": ["epoch", "the proof's block lies before its epoch"],
  "history-block": ["epoch", "the proof's block lies after its epoch; retired keys may have signed it"],
  "history-fork": ["epoch", "the proof contradicts the known changes of members; retired keys may have signed it"],
  power: ["too_few", "the proof has too few signatures"],
  "block-range": ["forged", "the proof has an impossible block"],
  signature: ["forged", "the proof has an invalid signature, so it is forged or damaged"],
  "answer-form": ["malformed", "the proof's answer has no known code"],
  topic: ["mismatch", "the proof is about another kind of read"],
  "history-epoch": ["epoch", "the proof's epoch has ended; retired keys may have signed it"],
  challenge: ["mismatch", "the proof has another challenge, or one of zeros, so it may be stale"],
  query: ["mismatch", "the proof is about another query"],
  "position-form": ["malformed", "the proof's answer is not a position of events"],
  "range-form": ["malformed", "the proof's query is not a range of events"],
  "range-events": ["malformed", "the proof's answer does not have the events of its range"],
  expected: ["mismatch", "the proof is valid, but does not prove what was expected"],
} as const;

/** The name of a rule in docs/proofs.md, or "expected" for the comparisons that the caller has asked for. */
export type Rule = keyof typeof rules;

/** The kind of a VerificationError. */
export type ErrorCode = (typeof rules)[Rule][0];

/** Says why a genesis or a proof is refused. */
export class VerificationError extends Error {
  override readonly name = "VerificationError";
  readonly code: ErrorCode;
  readonly rule: Rule;

  constructor(rule: Rule, detail?: string) {
    const [code, message] = rules[rule];
    // The detail may quote a file, whose control characters must not reach a terminal.
    super(detail ? `${message}: ${detail.replace(/[^\P{Cc}\n\t]/gu, "\uFFFD")}` : message);
    this.code = code;
    this.rule = rule;
  }
}

export function check(holds: boolean, rule: Rule, detail?: string): asserts holds {
  if (!holds) throw new VerificationError(rule, detail);
}

/** Calls f, and reports anything that it throws as a violation of the rule. */
export function attempt<T>(rule: Rule, f: () => T): T {
  try {
    return f();
  } catch (error) {
    throw new VerificationError(rule, error instanceof Error ? error.message : undefined);
  }
}
