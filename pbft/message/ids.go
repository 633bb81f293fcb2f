package message

import (
	"cmp"
	"encoding/hex"
	"fmt"
)

// ReplicaID identifies a replica in all epochs. The operator chooses it, and must never use it again for another key.
type ReplicaID uint32

// Epoch numbers memberships. Epoch 0 is the genesis membership (spec G5).
type Epoch uint64

// View numbers the terms of primaries within an epoch (spec V1).
type View uint64

// Seq is a position in the log. Genesis is 0, the first block is 1 (spec B1).
type Seq uint64

// PublicKey is an Ed25519 public key (spec D3). It is an alias so that packages that do not import this one can use the
// same type.
type PublicKey = [32]byte

// Digest is a SHA-256 hash, or BLAKE3 for long payloads and requests.
type Digest [32]byte

// IsZero reports whether d is the zero digest, which is used for "none".
func (d Digest) IsZero() bool { return d == Digest{} }

// String returns the first eight bytes in hex, for traces.
func (d Digest) String() string { return hex.EncodeToString(d[:8]) }

// Hex returns all 64 hexadecimal digits. Use it where people compare digests, such as cluster ids.
func (d Digest) Hex() string { return hex.EncodeToString(d[:]) }

// Rank orders prepare certificates: epoch, then view, then seq (spec N3).
type Rank struct {
	Epoch Epoch
	View  View
	Seq   Seq
}

// Compare returns -1, 0 or +1 if r is below, equal to or above o.
func (r Rank) Compare(o Rank) int {
	return cmp.Or(cmp.Compare(r.Epoch, o.Epoch), cmp.Compare(r.View, o.View), cmp.Compare(r.Seq, o.Seq))
}

// String returns epoch/view/seq.
func (r Rank) String() string { return fmt.Sprintf("%d/%d/%d", r.Epoch, r.View, r.Seq) }

// Point is a position on one chain. The digest identifies the block at Seq and all blocks before it (spec B1).
type Point struct {
	Seq   Seq
	Chain Digest
}

// String returns seq:digest.
func (p Point) String() string { return fmt.Sprintf("%d:%s", p.Seq, p.Chain) }

// SessionID identifies a client session by the position of the request that opened it, so it is never reused (spec X1).
// The zero value is no session.
type SessionID struct {
	Seq Seq
	Pos uint32
}

// Compare orders sessions by the position at which they were opened.
func (s SessionID) Compare(o SessionID) int {
	return cmp.Or(cmp.Compare(s.Seq, o.Seq), cmp.Compare(s.Pos, o.Pos))
}

// Kind is the type of a message. It is part of every signed byte string, so a signature of one kind is never valid for
// another (spec D3).
type Kind uint8

// The kinds. Their numbers are part of the wire format and never change.
const (
	KindPrePrepare     Kind = 1
	KindBody           Kind = 2
	KindPrepare        Kind = 3
	KindCommit         Kind = 4
	KindSuspect        Kind = 5
	KindLeave          Kind = 6
	KindViewChange     Kind = 7
	KindNewView        Kind = 8
	KindCheckpoint     Kind = 9
	KindPrepareCert    Kind = 10
	KindCommitCert     Kind = 11
	KindCheckpointCert Kind = 12
	KindStatus         Kind = 13
	KindFetch          Kind = 14
	KindBlocks         Kind = 15
	KindFetchView      Kind = 16
	KindRequests       Kind = 17
	KindReply          Kind = 18
	KindHello          Kind = 19
	KindSnapshot       Kind = 20
	KindHolds          Kind = 21
	KindFetchState     Kind = 22
	KindState          Kind = 23
	KindCertify        Kind = 24
	KindResult         Kind = 25
	KindFetchEpoch     Kind = 26
	KindEpoch          Kind = 27
	KindRead           Kind = 28
	KindAnswers        Kind = 29
	KindPrefer         Kind = 30
	KindFetchHealth    Kind = 31
	KindHealth         Kind = 32
	KindFetchBackup    Kind = 33
	KindBackup         Kind = 34

	KindFetchConfirmation Kind = 35
	KindConfirmation      Kind = 36
	KindWatch             Kind = 37
	KindEvents            Kind = 38
	KindPiece             Kind = 39
	KindFetchPoint        Kind = 40
	KindReadPoint         Kind = 41

	KindCount Kind = 42 // one more than the largest
)

var kindNames = [KindCount]string{
	KindPrePrepare: "PRE-PREPARE", KindBody: "BODY", KindPrepare: "PREPARE", KindCommit: "COMMIT",
	KindSuspect: "SUSPECT", KindLeave: "LEAVE", KindViewChange: "VIEW-CHANGE", KindNewView: "NEW-VIEW",
	KindCheckpoint: "CHECKPOINT", KindPrepareCert: "PC", KindCommitCert: "CC", KindCheckpointCert: "STABLE",
	KindStatus: "STATUS", KindFetch: "FETCH", KindBlocks: "BLOCKS", KindFetchView: "FETCH-VIEW",
	KindRequests: "REQUESTS", KindReply: "REPLY", KindHello: "HELLO",
	KindSnapshot: "SNAPSHOT", KindHolds: "HOLDS", KindFetchState: "FETCH-STATE", KindState: "STATE",
	KindCertify: "CERTIFY", KindResult: "RESULT", KindFetchEpoch: "FETCH-EPOCH", KindEpoch: "EPOCH",
	KindRead: "READ", KindAnswers: "ANSWERS", KindPrefer: "PREFER",
	KindFetchHealth: "FETCH-HEALTH", KindHealth: "HEALTH", KindFetchBackup: "FETCH-BACKUP", KindBackup: "BACKUP",
	KindFetchConfirmation: "FETCH-CONFIRMATION", KindConfirmation: "CONFIRMATION", KindWatch: "WATCH", KindEvents: "EVENTS",
	KindPiece: "PIECE", KindFetchPoint: "FETCH-POINT", KindReadPoint: "READ-POINT",
}

// Bulk reports whether messages of this kind may be long, and therefore have a lower priority on a link (spec D2).
// These are the messages with payloads, pieces, requests, replies, queries, answers, events or parts of a snapshot.
func (k Kind) Bulk() bool {
	switch k {
	case KindBody, KindPiece, KindBlocks, KindRequests, KindReply, KindState, KindRead, KindAnswers, KindEvents:
		return true
	}
	return false
}

// String returns the name of the kind, as in the PBFT paper where it has one.
func (k Kind) String() string {
	if k < KindCount && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("KIND-%d", uint8(k))
}
