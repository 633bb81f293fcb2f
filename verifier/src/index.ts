// This package implements docs/proofs.md, and uses the terms of that page. It also signs users' operations.

export { type Cluster, readCluster } from "./cluster.js";
export { keySigner, type Signer, signOperation } from "./envelope.js";
export { type Expected, type Proof, verify } from "./proof.js";
export { type ErrorCode, type Rule, VerificationError } from "./rules.js";
