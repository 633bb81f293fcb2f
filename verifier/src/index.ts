// This package is the client of users who sign their operations. It also verifies proofs, in the terms of docs/proofs.md.

export { type Answer, type Question, verifyAnswer } from "./answer.js";
export { Client, type ClientOptions, type QueryOptions } from "./client.js";
export { type Cluster, readCluster } from "./cluster.js";
export { signOperation } from "./envelope.js";
export type { ClusterEvent, EventOptions } from "./events.js";
export { type Gateway, GatewayError } from "./http.js";
export { type Payload, parseJSON } from "./json.js";
export { browserSigner, keySigner, pemSigner, type Signer } from "./keys.js";
export type { SubmitOptions } from "./outbox.js";
export { NotSentError, type Outcome } from "./outcome.js";
export type { PendingOperation, PendingOptions, PendingStore } from "./pending.js";
export { type Expected, type Proof, verify } from "./proof.js";
export { type ErrorCode, type Rule, VerificationError } from "./rules.js";
