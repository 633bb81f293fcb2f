// Package message defines and validates the messages of the protocol, and the genesis and members of a cluster.
// Applications need only a few of its types: [Genesis] and [Member] describe a cluster, [PublicKey] and [ReplicaID]
// identify clients and replicas, and [Seq] and [Digest] identify blocks and states.
//
// The rest is for the engine: blocks, votes, certificates, requests, evidence, and the bytes that their signatures
// cover. A [Door] is the message validator. It checks every message from outside, and is the only way to obtain a
// [Verified] message.
//
// Replicas are counted by voting power. If less than a third of the total power, f, is faulty, a quorum is any set with
// more than two thirds of the power. A weak quorum, also written "f+1 replicas", is any set with more power than f, and
// always includes a correct replica.
//
// The package does no I/O and uses no clock and no private keys. Validated messages are shared between goroutines and
// must not be modified.
//
// The signed bytes are encoded by hand: a domain (project, version, kind), the cluster id, the epoch, then every field
// with a fixed width, big endian (spec D3). Package wire encodes messages for transport, and package core acts on them.
package message
