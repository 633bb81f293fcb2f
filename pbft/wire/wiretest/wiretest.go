// Package wiretest provides messages for tests: random ones of every kind, for property tests with package rapid, and
// one fixed sample of each, for golden files.
//
// Encoding preserves generated messages: signatures have 64 bytes, requests are well-formed, empty lists are nil.
// Otherwise their fields are random, without valid signatures or any relation to each other. They share no memory and
// belong to the caller.
package wiretest

import (
	"math"

	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Kinds returns the kinds in the order of their numbers.
func Kinds() []message.Kind {
	var kinds []message.Kind
	for k := message.KindPrePrepare; k < message.KindCount; k++ {
		kinds = append(kinds, k)
	}
	return kinds
}

// Message generates messages of all kinds.
func Message() *rapid.Generator[message.Message] {
	return rapid.Custom(func(t *rapid.T) message.Message {
		return Of(rapid.SampledFrom(Kinds()).Draw(t, "kind")).Draw(t, "message")
	})
}

// Of generates messages of one kind. It panics if there is no such kind.
func Of(k message.Kind) *rapid.Generator[message.Message] {
	draw, ok := generators[k]
	if !ok {
		panic("wiretest: no such kind: " + k.String())
	}
	return rapid.Custom(func(t *rapid.T) message.Message { return draw(t) })
}

// Evidence generates evidence that proves nothing.
func Evidence() *rapid.Generator[*message.Evidence] { return rapid.Custom(evidence) }

// Header generates headers, the zero one among them.
func Header() *rapid.Generator[message.Header] { return rapid.Custom(header) }

var generators = map[message.Kind]func(*rapid.T) message.Message{
	message.KindFetchHealth: func(t *rapid.T) message.Message {
		return &message.FetchHealth{Nonce: number(t), Problems: octet(t)%2 == 1, Mute: boolean(t), Waits: boolean(t)}
	},
	message.KindHealth: func(t *rapid.T) message.Message { return health(t) },
	message.KindFetchConfirmation: func(t *rapid.T) message.Message {
		step := message.StepID{Plan: message.Digest{1, octet(t)}, Index: uint32(number(t))}
		return &message.FetchConfirmation{Step: &message.Change{From: digest(t), Step: step, Forced: boolean(t)}}
	},
	message.KindConfirmation: func(t *rapid.T) message.Message {
		return &message.Confirmation{
			Step: digest(t), Obstacle: message.Obstacle(octet(t)), Again: number(t), Last: seq(t), Signer: message.ReplicaID(number(t)),
			Sig: octets(t, message.SignatureSize),
		}
	},
	message.KindFetchPoint: func(t *rapid.T) message.Message { return &message.FetchPoint{ID: number(t)} },
	message.KindReadPoint: func(t *rapid.T) message.Message {
		return &message.ReadPoint{ID: number(t), Epoch: epoch(t), Seq: seq(t), Abstains: boolean(t)}
	},
	message.KindFetchBackup: func(t *rapid.T) message.Message {
		return &message.FetchBackup{ID: number(t), Offset: uint32(number(t)), Query: octets(t, 1+int(octet(t)))}
	},
	message.KindBackup: func(t *rapid.T) message.Message {
		return &message.Backup{
			ID: number(t), Code: message.BackupCode(octet(t)), Epoch: epoch(t), ReadPoint: seq(t), Abstains: boolean(t), Again: number(t), More: boolean(t),
			Data: octets(t, 1+int(octet(t))),
		}
	},
	message.KindPrePrepare: func(t *rapid.T) message.Message {
		return &message.PrePrepare{Parent: digest(t), Header: header(t)}
	},
	message.KindBody: func(t *rapid.T) message.Message {
		return &message.Body{Parent: digest(t), Header: header(t), Raw: anyBytes(t)}
	},
	message.KindPrepare:        func(t *rapid.T) message.Message { return prepare(t) },
	message.KindCommit:         func(t *rapid.T) message.Message { return commit(t) },
	message.KindSuspect:        func(t *rapid.T) message.Message { return new(suspect(t)) },
	message.KindLeave:          func(t *rapid.T) message.Message { return leave(t) },
	message.KindViewChange:     func(t *rapid.T) message.Message { return new(viewChange(t)) },
	message.KindNewView:        func(t *rapid.T) message.Message { return newView(t) },
	message.KindCheckpoint:     func(t *rapid.T) message.Message { return checkpoint(t) },
	message.KindPrepareCert:    func(t *rapid.T) message.Message { return prepareCert(t) },
	message.KindCommitCert:     func(t *rapid.T) message.Message { return commitCert(t) },
	message.KindCheckpointCert: func(t *rapid.T) message.Message { return checkpointCert(t) },
	message.KindStatus: func(t *rapid.T) message.Message {
		return &message.Status{
			Epoch: epoch(t), Entered: view(t), Target: view(t), Tip: seq(t), Certified: seq(t),
			Decided: seq(t), Stable: seq(t), Nonce: number(t), Echo: number(t), Mute: boolean(t), Behind: boolean(t),
		}
	},
	message.KindFetch: func(t *rapid.T) message.Message {
		return &message.Fetch{From: point(t), Want: point(t), Bodies: boolean(t)}
	},
	message.KindBlocks: func(t *rapid.T) message.Message { return blocks(t) },
	message.KindFetchView: func(t *rapid.T) message.Message {
		return &message.FetchView{Epoch: epoch(t), View: view(t)}
	},
	message.KindHello: func(t *rapid.T) message.Message {
		return &message.Hello{
			Cluster: digest(t), Prepare: optional(t, prepare), Commit: optional(t, commit),
			Change:     optional(t, func(t *rapid.T) *message.ViewChange { return new(viewChange(t)) }),
			Checkpoint: optional(t, checkpoint),
		}
	},
	message.KindRequests: func(t *rapid.T) message.Message {
		return &message.Requests{
			List: rapid.SliceOfN(rapid.Custom(request), 1, 5).Draw(t, "requests"), Overdue: rapid.Bool().Draw(t, "overdue"),
			From: rapid.Uint8().Draw(t, "from"),
		}
	},
	message.KindReply: func(t *rapid.T) message.Message {
		return &message.Replies{View: view(t), List: rapid.SliceOfN(rapid.Custom(reply), 1, 5).Draw(t, "replies")}
	},
	message.KindSnapshot: func(t *rapid.T) message.Message {
		return &message.Snapshot{Epoch: epoch(t), Seq: seq(t), Root: digest(t), Signer: id(t), Sig: sig(t)}
	},
	message.KindHolds: func(t *rapid.T) message.Message {
		m := &message.Holds{First: seq(t), Snapshots: list(t, snapshotCert)}
		m.Snapshots = m.Snapshots[:min(len(m.Snapshots), message.HoldsMax)]
		return m
	},
	message.KindFetchState: func(t *rapid.T) message.Message {
		return &message.FetchState{Seq: seq(t), Root: digest(t), Part: uint32(number(t))}
	},
	message.KindState: func(t *rapid.T) message.Message {
		return &message.State{Seq: seq(t), Root: digest(t), Part: uint32(number(t)), Data: anyBytes(t)}
	},
	message.KindCertify: func(t *rapid.T) message.Message {
		return &message.Certify{
			Session: message.SessionID{Seq: seq(t), Pos: uint32(number(t))}, Number: number(t), Request: digest(t),
			Refusal: message.Refusal(rapid.Uint8().Draw(t, "refusal")),
		}
	},
	message.KindResult: func(t *rapid.T) message.Message {
		return &message.Result{Epoch: epoch(t), Seq: seq(t), Request: digest(t), Value: digest(t), Signer: id(t), Sig: sig(t)}
	},
	message.KindRead: func(t *rapid.T) message.Message {
		m := &message.Read{Cluster: digest(t), Epoch: epoch(t), ID: number(t), Stale: boolean(t), AtLeast: seq(t), Queries: list(t, anyBytes)}
		m.Hashes = len(m.Queries) == 0 || boolean(t)
		if boolean(t) {
			m.Challenges, m.Topic = [][32]byte{digest(t), digest(t)}, message.Topic(number(t))
		}
		return m
	},
	message.KindWatch: func(t *rapid.T) message.Message {
		return &message.Watch{Cluster: digest(t), Epoch: epoch(t), ID: number(t), After: number(t), Wait: boolean(t)}
	},
	message.KindPiece: func(t *rapid.T) message.Message {
		return &message.Piece{Epoch: epoch(t), View: view(t), Seq: seq(t), Size: uint32(number(t)), Index: uint32(number(t)), Root: digest(t), Path: list(t, digest), Data: anyBytes(t)}
	},
	message.KindEvents: func(t *rapid.T) message.Message {
		event := func(t *rapid.T) message.Event { return message.Event{Block: seq(t), Data: anyBytes(t)} }
		return &message.Events{ID: number(t), Seq: seq(t), Refusal: message.WatchRefusal(number(t)), Reason: append([]byte(nil), anyBytes(t)...), Removed: number(t), Last: number(t), List: list(t, event)}
	},
	message.KindAnswers: func(t *rapid.T) message.Message {
		m := &message.Answers{ID: number(t), Seq: seq(t), Ordered: boolean(t), List: list(t, anyBytes)}
		if boolean(t) {
			m.Sigs = [][message.SignatureSize]byte{{byte(number(t))}, {63: 1}}
		}
		return m
	},
	message.KindPrefer:     func(t *rapid.T) message.Message { return &message.Prefer{Quiet: boolean(t)} },
	message.KindFetchEpoch: func(t *rapid.T) message.Message { return &message.FetchEpoch{Epoch: epoch(t)} },
	message.KindEpoch: func(t *rapid.T) message.Message {
		return &message.EpochStatus{
			Epoch: epoch(t), Cert: optional(t, epochCert), Answer: boolean(t), Executed: seq(t), Again: number(t),
			Level: uint32(number(t)), Learner: boolean(t), Fixed: boolean(t), Newcomer: boolean(t),
		}
	},
}

// epochCert generates what the flat encoding can hold: all votes are for the checkpoint's seq, and members are in
// order.
func epochCert(t *rapid.T) *message.EpochCert {
	c := &message.EpochCert{Stable: *checkpointCert(t), Members: list(t, func(t *rapid.T) message.Member {
		return message.Member{Key: digest(t), Power: number(t), Address: string(octets(t, int(octet(t))))}
	})}
	for i := range c.Stable.Votes {
		c.Stable.Votes[i].Seq = c.Stable.Seq
	}
	for i := range c.Members {
		c.Members[i].ID = message.ReplicaID(i)<<24 | id(t)>>8
	}
	return c
}

func prepare(t *rapid.T) *message.Prepare {
	return &message.Prepare{
		Epoch: epoch(t), View: view(t), Base: seq(t), Seq: seq(t), Chain: digest(t), Signer: id(t), Sig: sig(t),
	}
}

func commit(t *rapid.T) *message.Commit {
	return &message.Commit{Epoch: epoch(t), View: view(t), Seq: seq(t), Chain: digest(t), Signer: id(t), Sig: sig(t)}
}

func health(t *rapid.T) *message.Health {
	small := func() uint32 { return uint32(number(t)) }
	var avoided message.MemberSet
	copy(avoided[:], octets(t, int(octet(t))%(len(avoided)+1)))
	return &message.Health{
		Avoided: avoided, Nonce: number(t), Epoch: epoch(t), View: view(t), Target: view(t), Decided: seq(t), Executed: seq(t), Margin: int64(number(t)),
		Condition: octet(t), Learner: boolean(t), Newcomer: boolean(t), AgeMillis: small(), BusyMillis: small(),
		Problems: uint32(number(t)), Downloaded: number(t), DownloadSize: number(t), Program: string(octets(t, int(octet(t))%(message.HealthProgramMax+1))),
		Level: small(), LevelSupported: small(), Application: small(), ApplicationSupported: small(), Mute: boolean(t), Waits: waits(t),
	}
}

func waits(t *rapid.T) *message.Waits {
	if boolean(t) {
		return nil
	}
	w := &message.Waits{UsualMillis: uint32(number(t))}
	for range octet(t) % (message.SlowPrimariesMax + 1) {
		w.Slow = append(w.Slow, message.SlowPrimary{Replica: id(t), WaitMillis: uint32(number(t))})
	}
	return w
}

func suspect(t *rapid.T) message.Suspect {
	return message.Suspect{Epoch: epoch(t), View: view(t), Decided: seq(t), Signer: id(t), Sig: sig(t)}
}

func viewChange(t *rapid.T) message.ViewChange {
	return message.ViewChange{
		Epoch: epoch(t), View: view(t), Rank: message.Rank{Epoch: epoch(t), View: view(t), Seq: seq(t)},
		Chain: digest(t), Signer: id(t), Sig: sig(t),
	}
}

func newView(t *rapid.T) *message.NewView {
	return &message.NewView{
		Epoch: epoch(t), View: view(t), Changes: list(t, viewChange), Cert: optional(t, prepareCert),
		Signer: id(t), Sig: sig(t),
	}
}

func leave(t *rapid.T) *message.Leave {
	return &message.Leave{
		Epoch: epoch(t), View: view(t), Suspects: list(t, suspect), Changes: list(t, viewChange),
		Proof: optional(t, evidence),
	}
}

func checkpointBody(t *rapid.T) message.CheckpointBody {
	return message.CheckpointBody{
		Epoch: epoch(t), Seq: seq(t), Chain: digest(t), State: digest(t), Clients: digest(t),
		Members: digest(t), Reputation: digest(t), SnapshotSeq: seq(t), SnapshotRoot: digest(t),
	}
}

func checkpoint(t *rapid.T) *message.Checkpoint {
	return &message.Checkpoint{CheckpointBody: checkpointBody(t), Signer: id(t), Sig: sig(t)}
}

func certVote(t *rapid.T) message.CertVote {
	return message.CertVote{Signer: id(t), Seq: seq(t), Sig: sig(t)}
}

func prepareCert(t *rapid.T) *message.PrepareCert {
	return &message.PrepareCert{
		Epoch: epoch(t), View: view(t), Base: seq(t), Seq: seq(t), Chain: digest(t),
		Links: list(t, digest), Votes: list(t, certVote),
	}
}

func commitCert(t *rapid.T) *message.CommitCert {
	return &message.CommitCert{
		Epoch: epoch(t), View: view(t), Seq: seq(t), Chain: digest(t),
		Links: list(t, digest), Votes: list(t, certVote),
	}
}

func checkpointCert(t *rapid.T) *message.CheckpointCert {
	return &message.CheckpointCert{CheckpointBody: checkpointBody(t), Votes: list(t, certVote)}
}

// SnapshotCert generates certificates of snapshots without valid votes.
func SnapshotCert() *rapid.Generator[message.SnapshotCert] { return rapid.Custom(snapshotCert) }

func snapshotCert(t *rapid.T) message.SnapshotCert {
	return message.SnapshotCert{Epoch: epoch(t), Seq: seq(t), Root: digest(t), Votes: list(t, certVote)}
}

func header(t *rapid.T) message.Header {
	return message.Header{
		Epoch: epoch(t), View: view(t), Seq: seq(t),
		PayloadKind: message.PayloadKind(octet(t)), PayloadHash: message.HashKind(octet(t)),
		PayloadSize: uint32(number(t)), PayloadDigest: digest(t),
	}
}

func blocks(t *rapid.T) *message.Blocks {
	return &message.Blocks{
		From: point(t),
		Blocks: list(t, func(t *rapid.T) message.BlockData {
			return message.BlockData{Header: header(t), Raw: nilIfEmpty(anyBytes(t))}
		}),
		Prepare: optional(t, prepare), Links: list(t, digest),
		Commit: optional(t, commitCert), Stable: optional(t, checkpointCert),
	}
}

func evidence(t *rapid.T) *message.Evidence {
	return &message.Evidence{
		Kind: message.EvidenceKind(octet(t)), Culprit: id(t), First: signed(t), Second: signed(t),
		Fork: digest(t), Links: list(t, digest), Header: header(t), Raw: nilIfEmpty(anyBytes(t)),
	}
}

func signed(t *rapid.T) message.Signed {
	switch rapid.IntRange(0, 4).Draw(t, "signed") {
	case 0:
		return prepare(t)
	case 1:
		return commit(t)
	case 2:
		return new(viewChange(t))
	case 3:
		return newView(t)
	}
	return nil
}

func request(t *rapid.T) message.Request {
	r := message.Request{Client: message.PublicKey(digest(t)), Number: max(number(t), 1)}
	r.Awaited = rapid.Uint64Range(0, r.Number).Draw(t, "awaited")
	if boolean(t) {
		r.Sig = sig(t)
	}
	if boolean(t) {
		r.Type, r.Op = message.RequestOpen, []byte{}
		return r
	}
	r.Session, r.Op = message.SessionID{Seq: max(seq(t), 1), Pos: uint32(number(t))}, anyBytes(t)
	if boolean(t) {
		r.Type = rapid.SampledFrom([]message.RequestType{message.RequestBundle, message.RequestQuery}).Draw(t, "type")
		r.Op = message.AppendBundle(nil, [][]byte{anyBytes(t), anyBytes(t)})
	}
	return r
}

func reply(t *rapid.T) message.Reply {
	return message.Reply{
		Replica: id(t), Request: digest(t), Seq: seq(t), Code: message.ReplyCode(octet(t)),
		Session: message.SessionID{Seq: seq(t), Pos: uint32(number(t))}, Number: number(t), Result: nilIfEmpty(anyBytes(t)),
	}
}

// number generates numbers, preferring those on which encodings fail: zero, the limits of varint lengths, the maximum.
func number(t *rapid.T) uint64 {
	return rapid.OneOf(
		rapid.SampledFrom([]uint64{0, 1, 127, 128, 1<<14 - 1, 1 << 14, 1 << 32, 1<<62 - 1, 1 << 63, math.MaxUint64}),
		rapid.Uint64(),
	).Draw(t, "number")
}

func epoch(t *rapid.T) message.Epoch       { return message.Epoch(number(t)) }
func view(t *rapid.T) message.View         { return message.View(number(t)) }
func seq(t *rapid.T) message.Seq           { return message.Seq(number(t)) }
func id(t *rapid.T) message.ReplicaID      { return message.ReplicaID(number(t)) }
func octet(t *rapid.T) uint8               { return uint8(number(t)) }
func boolean(t *rapid.T) bool              { return rapid.Bool().Draw(t, "yes") }
func point(t *rapid.T) message.Point       { return message.Point{Seq: seq(t), Chain: digest(t)} }
func sig(t *rapid.T) []byte                { return octets(t, message.SignatureSize) }
func digest(t *rapid.T) (d message.Digest) { copy(d[:], octets(t, len(d))); return d }

// octets returns n bytes that repeat one random number. Drawing each byte would take most of a test's time.
func octets(t *rapid.T, n int) []byte {
	b := make([]byte, n)
	x := rapid.Uint64().Draw(t, "octets")
	for i := range b {
		b[i] = byte(x >> (8 * (i % 8)))
	}
	return b
}

// anyBytes returns bytes of any length, not nil.
func anyBytes(t *rapid.T) []byte {
	return octets(t, rapid.OneOf(rapid.IntRange(0, 3), rapid.IntRange(0, 300)).Draw(t, "length"))
}

// nilIfEmpty returns nil if b is empty.
func nilIfEmpty(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return b
}

func list[T any](t *rapid.T, draw func(*rapid.T) T) []T {
	var out []T
	for range rapid.IntRange(0, 4).Draw(t, "elements") {
		out = append(out, draw(t))
	}
	return out
}

func optional[T any](t *rapid.T, draw func(*rapid.T) *T) *T {
	if !boolean(t) {
		return nil
	}
	return draw(t)
}
