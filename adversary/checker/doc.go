// Package checker verifies certificates and evidence independently of the engine. The simulator's invariants use it,
// and it can serve auditors and other implementations as a reference. It shares no code with the engine, and imports
// only the standard library and BLAKE3. It follows docs/protocol/spec.md, the schema under proto/ and the test vectors
// in pbft/message/testdata/vectors.txt, and favours simplicity over speed.
//
// A [Checker] takes messages in their wire encoding. Certificates, NEW-VIEWs and single votes are frames whose first
// byte is their kind. Evidence is the protobuf message Evidence without such a byte. The result is a [Fact] or an
// error: [ErrBytes] if the input is not the canonical encoding of a message, or [ErrProof] if the message does not
// prove its claim.
//
// # Limits
//
// A Checker knows the members of one epoch, and [Checker.Next] follows a change. It checks what follows from the
// message and these members, but not whether a replica should have accepted the message in its current state. By
// default it uses crypto/ed25519, which rejects some signatures that ZIP-215 accepts (spec D3). Correct signers never
// produce such signatures, but Byzantine ones can. If the verdicts must match the engine's, pass the engine's
// verification function to [New].
package checker
