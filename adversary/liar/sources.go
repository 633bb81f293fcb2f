package liar

import (
	"crypto/sha256"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// Sources lists the behaviours that attack state transfer (spec C3, C7). They have an effect only if logs are
// compacted.
var Sources = []Behaviour{
	{"hoard", "advertises snapshots but withholds parts of them; breaks replicas that wait for a single source", "A39", newHoard},
	{"bad-chunks", "serves corrupted snapshot chunks; breaks replicas that verify a snapshot only at the end", "A39", newBadChunks},
	{"made-up-state", "serves a fabricated but self-consistent snapshot; breaks replicas that do not compare it with the certificate", "A39", newMadeUpState},
	{"vanish", "advertises snapshots and then denies having them; breaks replicas that stay with one source", "A39", newVanish},
	{"old-state", "keeps old snapshots, offers them one after another, and serves them slowly or wrongly; breaks replicas that install anything that is certified", "A42", newOldState},
	{"one-a-round", "claims to have the whole log, and serves one block at a time; breaks replicas that avoid state transfer while any peer has blocks", "A44, CometBFT 5860", newOneARound},
	{"seesaw", "alternately raises and lowers its claimed progress; breaks replicas that follow the highest claim", "A40, CVE-2025-24371", newSeesaw},
	{"fetch-all", "endlessly requests every snapshot from every correct replica; breaks replicas that retain whatever a peer may need", "A69", newFetchAll},
	{"false-roots", "vouches for snapshots that nobody has; breaks replicas that certify a snapshot with one vote", "A03", newFalseRoots},
}

// RandomSource draws the text of a behaviour that attacks state transfer: one of Sources, combined with another
// behaviour in half of the cases.
func RandomSource(draw func(label string, n uint64) uint64) string {
	one := Sources[draw("source", uint64(len(Sources)))].Name
	switch draw("beside", 4) {
	case 0:
		if other := Sources[draw("source", uint64(len(Sources)))].Name; other != one { // two of fetch-all double every request
			return "compose(" + one + "," + other + ")"
		}
	case 1:
		return "compose(" + one + "," + Behaviours[draw("behaviour", uint64(len(Behaviours)))].Name + ")"
	}
	return one
}

// newHoard ignores requests for some or all parts of snapshots. It breaks replicas that wait for a single source (A39).
func newHoard(e *Env) Sender {
	from := uint32(e.Draw("part", 3))
	return func(to message.ReplicaID, m message.Message) {
		if s, ok := m.(*message.State); ok && s.Part >= from {
			return
		}
		e.Send(to, m)
	}
}

// newMadeUpState serves the manifest and the chunk of a fabricated snapshot. It breaks replicas that check chunks
// against the manifest but not the manifest against the certificate (A39).
func newMadeUpState(e *Env) Sender {
	data := make([]byte, 4+4+32)
	return func(to message.ReplicaID, m message.Message) {
		if s, ok := m.(*message.State); ok && len(s.Data) > 0 {
			c := *s
			c.Data = data
			if c.Part == 0 {
				c.Data = madeUpManifest(s.Data, data)
			}
			m = &c
		}
		e.Send(to, m)
	}
}

// madeUpManifest changes a manifest to describe a snapshot with a single chunk.
func madeUpManifest(b, data []byte) []byte {
	m, err := snapshot.ParseManifest(b)
	if err != nil {
		return b
	}
	m.Size, m.Chunks = uint64(len(data)), []message.Digest{sha256.Sum256(data)}
	return m.Append(nil)
}

// newOneARound claims to have all blocks, and answers each pull late and with one block. It breaks replicas that avoid
// state transfer as long as any peer claims to have blocks (A44).
func newOneARound(e *Env) Sender {
	drip := newDrip(e)
	return func(to message.ReplicaID, m message.Message) {
		if h, ok := m.(*message.Holds); ok {
			m = &message.Holds{First: 1, Snapshots: h.Snapshots}
		}
		drip(to, m)
	}
}

// newSeesaw alternately overstates and understates its progress. It breaks replicas that follow the highest claim, or
// that start over with each claim (A40; CVE-2025-24371).
func newSeesaw(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		switch s := m.(type) {
		case *message.Status:
			c := *s
			c.Decided = message.Seq(e.anyNumber(uint64(s.Decided)))
			e.Send(to, &c)
			return
		case *message.Holds:
			e.seesaw(to, s, 1+e.Draw("times", 4))
			return
		}
		e.Send(to, m)
	}
}

// seesaw sends a series of changing claims.
func (e *Env) seesaw(to message.ReplicaID, s *message.Holds, times uint64) {
	list := s.Snapshots[e.Draw("without", uint64(len(s.Snapshots)+1)):]
	e.Send(to, &message.Holds{First: 1 + message.Seq(e.Draw("first", uint64(2*s.First))), Snapshots: list})
	if times > 0 {
		e.After(clock.Duration(1+e.Draw("again", 1000))*clock.Millisecond, func() { e.seesaw(to, s, times-1) })
	}
}

// newFetchAll repeatedly requests all parts of every certified snapshot from every correct replica. It breaks
// replicas that retain whatever a peer may need, and replicas that answer without a limit (A69).
func newFetchAll(e *Env) Sender {
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		if e.Brain.As(from) != nil { // an accomplice may answer without a limit, so duplicates would multiply forever
			return false
		}
		switch m := m.(type) {
		case *message.Holds:
			for i := range m.Snapshots {
				s := &m.Snapshots[i]
				for part := range uint32(3) {
					e.Send(from, &message.FetchState{Seq: s.Seq, Root: s.Root, Part: part})
				}
			}
		case *message.State:
			e.After(clock.Duration(5+e.Draw("again", 50))*clock.Millisecond, func() {
				e.Send(from, &message.FetchState{Seq: m.Seq, Root: m.Root, Part: m.Part})
			})
		}
		return false
	})
	return e.Send
}
