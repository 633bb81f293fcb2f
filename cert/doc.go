// Package cert proves the result of an operation to a third party that trusts no single replica. Verifying a proof
// requires only the cluster's genesis.toml. It needs neither a connection to the cluster nor the state machine.
//
// A client obtains a proof with the result of an operation, and passes it on as bytes:
//
//	proof, err := c.DoCertified(ctx, []byte("lock db"))
//	token := proof.Bytes()
//
// The recipient verifies it:
//
//	members, err := cert.ReadMembers("genesis.toml") // once
//	proof, err := cert.Verify(members, token)
//	fmt.Printf("block %d: %s -> %s\n", proof.Block(), proof.Operation(), proof.Result())
//
// Every Proof has been verified, because only [Verify] and a [Collector] create one. Package certtest creates proofs
// for tests.
//
// # What a proof says
//
// The operation that Proof.Client sent was executed exactly once, in block Proof.Block, and returned Proof.Result.
// Members with more than a third of the voting power have signed this statement. At least one of them is correct, so
// all correct members agree with it (spec X3). If you must also allow for more than f faulty members, see
// [Members.RequireQuorum].
//
// A proof does not say that the result is still current. To get a fresh proof, submit a new operation that contains a
// random number, so that no older proof matches it. A proof also does not say what the result means. If an application
// returns bytes that a client has stored, an attacker can obtain a proof for any result.
//
// # Answers to queries
//
// [VerifyAnswer] checks a read that somebody else has made for you, with Client.ReadCertified or as an HTTP gateway. A
// quorum signs the answer together with your random challenge, so the read is linearizable for you. To anybody else the
// proof shows no time, and it is no receipt. Neither function accepts the other's proofs.
//
// # Changes of members
//
// The voters of the block's epoch sign a proof. After a change of members, a proof also contains the certificates of
// all changes, so the original genesis file still verifies it, and earlier proofs stay valid (spec G13). The keys of
// former voters must therefore be destroyed: whoever holds enough of them can forge a proof.
//
// # Format
//
// docs/proofs.md specifies the encoding and the rules of verification, and the directory testdata has test vectors.
package cert
