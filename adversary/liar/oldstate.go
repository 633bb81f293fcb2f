package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// The limits of an archive. It ignores further snapshots and parts.
const (
	archivedMax     = 16
	archiveBytesMax = 256 << 20
)

// archive keeps the snapshots that correct members delete. It offers each member the oldest one that is ahead of it,
// so that a lagging member installs them all in turn (A42, spec C7).
type archive struct {
	*Env

	delay   clock.Duration // before it sends a part
	serve   Sender         // may corrupt the part
	strikes bool           // it stops voting once a lagging member asks about an offer, so that the cluster needs that member

	list   []*archived // oldest first
	bytes  int
	asked  bool
	stable map[message.ReplicaID]message.Seq // as reported, or the last snapshot that the member was sent
}

// archived is a snapshot with all that a download needs.
type archived struct {
	cert       message.SnapshotCert
	checkpoint *message.CheckpointCert
	parts      []*message.State
	count      int // of its parts, or 0 while the manifest is missing
}

func newOldState(e *Env) Sender {
	a := &archive{
		Env: e, delay: partDelay(e), serve: e.Send, strikes: e.Draw("strike", 2) == 0,
		stable: map[message.ReplicaID]message.Seq{},
	}
	if e.Draw("wrong", 4) == 3 {
		a.serve = newBadChunks(e)
	}
	e.OnReceive(a.receive)
	e.Watch(func(from, _ message.ReplicaID, m message.Message) Verdict {
		if m.Kind() == message.KindHolds && from != e.Self {
			return Verdict{Hold: 10 * clock.Millisecond} // so that its own offer comes first
		}
		return Verdict{}
	})
	return a.send
}

// partDelay draws the delay of a part, from almost a whole turn down to none.
func partDelay(e *Env) clock.Duration {
	haste := e.Draw("haste", 8)
	if haste == 7 {
		return 0
	}
	return 55 * clock.Second >> haste
}

func (a *archive) send(to message.ReplicaID, m message.Message) {
	switch m.(type) {
	case *message.Holds:
		a.offer(to)
	case *message.Prepare, *message.Commit:
		if !a.onStrike() {
			a.Send(to, m)
		}
	default:
		a.Send(to, m)
	}
}

func (a *archive) onStrike() bool { return a.strikes && a.asked }

// offer offers a member the oldest snapshot above its stable checkpoint, or else one that it has passed.
func (a *archive) offer(to message.ReplicaID) {
	var choice *archived
	for _, k := range a.list {
		if k.checkpoint != nil && (choice == nil || choice.cert.Seq <= a.stable[to]) {
			choice = k
		}
	}
	if choice != nil {
		a.Send(to, &message.Holds{First: choice.cert.Seq + 1, Snapshots: []message.SnapshotCert{choice.cert}})
	}
}

func (a *archive) find(seq message.Seq) *archived {
	if i := slices.IndexFunc(a.list, func(k *archived) bool { return k.cert.Seq == seq }); i >= 0 {
		return a.list[i]
	}
	return nil
}

func (a *archive) receive(from message.ReplicaID, m message.Message) bool {
	switch m := m.(type) {
	case *message.Status:
		a.stable[from] = max(a.stable[from], m.Stable)
	case *message.Prepare, *message.Commit:
		return a.onStrike() // its core would complete a certificate with its own vote, and pass that on
	case *message.Holds:
		a.collect(from, m)
	case *message.CheckpointCert:
		if k := a.find(m.Seq); k != nil {
			k.checkpoint = m
		}
	case *message.State:
		a.keep(from, m)
	case *message.Fetch:
		if k := a.find(m.Want.Seq); k != nil && k.checkpoint != nil && !m.Bodies {
			a.asked = a.asked || a.stable[from] < k.cert.Seq
			a.Send(from, k.checkpoint)
		}
	case *message.FetchState:
		return a.answer(from, m)
	}
	return false
}

// collect begins to download a member's newest snapshot.
func (a *archive) collect(from message.ReplicaID, h *message.Holds) {
	if len(h.Snapshots) == 0 || len(a.list) == archivedMax {
		return
	}
	c := h.Snapshots[0]
	if len(a.list) > 0 && c.Seq <= a.list[len(a.list)-1].cert.Seq {
		return
	}
	a.list = append(a.list, &archived{cert: c})
	a.Send(from, &message.Fetch{From: message.Point{Seq: c.Seq - 1}, Want: message.Point{Seq: c.Seq}})
	a.Send(from, &message.FetchState{Seq: c.Seq, Root: c.Root})
}

// keep stores a part, and asks for the next one.
func (a *archive) keep(from message.ReplicaID, m *message.State) {
	k := a.find(m.Seq)
	if k == nil || int(m.Part) != len(k.parts) || len(m.Data) == 0 || a.bytes > archiveBytesMax {
		return
	}
	if m.Part == 0 {
		manifest, err := snapshot.ParseManifest(m.Data)
		if err != nil {
			return
		}
		k.count = 1 + len(manifest.Chunks)
	}
	k.parts = append(k.parts, m)
	a.bytes += len(m.Data)
	if len(k.parts) < k.count {
		a.Send(from, &message.FetchState{Seq: m.Seq, Root: m.Root, Part: m.Part + 1})
	}
}

// answer sends a part after the delay, and reports whether the archive has it.
func (a *archive) answer(to message.ReplicaID, q *message.FetchState) bool {
	k := a.find(q.Seq)
	if k == nil || k.cert.Root != q.Root || uint64(q.Part) >= uint64(len(k.parts)) {
		return false
	}
	a.After(a.delay, func() {
		a.serve(to, k.parts[q.Part])
		if int(q.Part) == k.count-1 {
			a.stable[to] = max(a.stable[to], q.Seq)
		}
	})
	return true
}
