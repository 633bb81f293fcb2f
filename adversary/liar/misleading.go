package liar

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// Misleading lists the behaviours whose goal is that a lagging replica never gets the cluster's state (spec C5, C7, C8,
// G9). They have an effect only if logs are compacted.
var Misleading = []Behaviour{
	{"starve-latecomer", "tries to keep lagging replicas from catching up, with snapshots that it requests of single members; breaks replicas that count failures per snapshot", "A85", newStarve},
	{"forge-past", "tries to pass off a false snapshot with the keys of past epochs; breaks replicas that trust every epoch", "A86", newForgePast},
}

// How a starver answers a request for a part.
const (
	partWithheld = iota
	partDenied
	partDripped // it relays the manifest from a member that has it, as late as it dares
	offerWithdrawn
	partTactics
)

// starver collects certificates that no correct member has. It gives them to the members that hold their snapshots
// until those have none in common, and offers the rest to lagging members.
type starver struct {
	*Env

	period, delay clock.Duration // between two requests for snapshots, and before it answers a request for a part
	answer        uint64
	votes, blocks bool // it votes for scheduled snapshots, and it claims to have all blocks

	stable      map[message.ReplicaID]message.Seq
	held        map[message.ReplicaID][]message.SnapshotCert
	asked       message.Seq                             // the snapshot that it has requested last
	signed      []message.CertVote                      // the votes for it
	private     *message.SnapshotCert                   // the newest certificate that it has kept to itself
	earlier     *message.SnapshotCert                   // the one before, which a lagging member has already had confirmed
	manifest    *message.State                          // of that snapshot
	checkpoints map[message.Seq]*message.CheckpointCert // of the snapshots that it has requested
	turn        int
	openings    uint64
}

func newStarve(e *Env) Sender {
	s := &starver{
		Env: e, period: clock.Duration(1000+e.Draw("period", 4000)) * clock.Millisecond, delay: clock.Duration(e.Draw("delay", 60)) * clock.Second,
		answer: e.Draw("answer", partTactics), votes: e.Draw("votes", 2) == 1, blocks: e.Draw("blocks", 2) == 1,
		stable: map[message.ReplicaID]message.Seq{}, held: map[message.ReplicaID][]message.SnapshotCert{},
		checkpoints: map[message.Seq]*message.CheckpointCert{},
	}
	e.OnReceive(s.receive)
	e.After(s.period, s.request)
	return func(to message.ReplicaID, m message.Message) {
		switch m := m.(type) {
		case *message.Checkpoint:
			s.noteCheckpoint(m)
		case *message.Holds:
			s.offer(to)
			return
		case *message.Snapshot:
			if !s.votes {
				return
			}
		case *message.Blocks:
			if s.lags(to) {
				return
			}
		}
		e.Send(to, m)
	}
}

func (s *starver) lags(id message.ReplicaID) bool { return s.stable[id]+2*s.Interval < s.Core().Stable }

// request asks the next f voters for a snapshot, who are too few to certify it without a faulty member.
func (s *starver) request() {
	voters := slices.DeleteFunc(s.Brain.correct(), func(id message.ReplicaID) bool { return !s.Members().Votes(id) || s.lags(id) })
	k := max(s.Interval, 1)
	s.asked, s.signed = (s.Core().Decided/k+2)*k, nil
	root := sha256.Sum256(binary.BigEndian.AppendUint64([]byte("twothirds snapshot request\n"), 0))
	for range min(int(s.Members().Quorums().F()), len(voters)) {
		s.turn++
		s.Send(voters[s.turn%len(voters)], &message.FetchState{Seq: s.asked, Root: root})
	}
	s.makeBlocks(8 * k)
}

// makeBlocks opens up to some number of sessions, until the requested snapshot has its votes. The next request follows.
func (s *starver) makeBlocks(most message.Seq) {
	if most == 0 || s.asked == 0 || s.Invent == nil {
		s.After(s.period+s.Elapsed()/8, s.request)
		return
	}
	s.openings++
	s.Broadcast(&message.Requests{List: []message.Request{s.inventedOpening(0, s.openings)}})
	s.After(100*clock.Millisecond, func() { s.makeBlocks(most - 1) })
}

func (s *starver) receive(from message.ReplicaID, m message.Message) bool {
	switch m := m.(type) {
	case *message.Status:
		s.stable[from] = m.Stable
		if s.lags(from) {
			s.offer(from)
		}
	case *message.Holds:
		s.held[from] = m.Snapshots
	case *message.Snapshot:
		s.collect(m)
	case *message.Checkpoint:
		s.noteCheckpoint(m)
	case *message.Fetch:
		if c := s.checkpoints[m.Want.Seq]; c != nil && s.lags(from) && s.Door.CheckpointCert(c) == nil {
			s.Send(from, new(*c))
		}
	case *message.State:
		if s.private != nil && m.Root == s.private.Root {
			s.manifest = m
		}
	case *message.FetchState:
		s.serve(from, m)
		return true
	}
	return false
}

// noteCheckpoint keeps a vote for the checkpoint of the requested snapshot, without which nobody would download it (spec
// C7).
func (s *starver) noteCheckpoint(v *message.Checkpoint) {
	if v.Seq != s.asked {
		return
	}
	c := cmp.Or(s.checkpoints[v.Seq], &message.CheckpointCert{CheckpointBody: v.CheckpointBody})
	at, known := slices.BinarySearchFunc(c.Votes, v.Signer, func(o message.CertVote, id message.ReplicaID) int { return cmp.Compare(o.Signer, id) })
	if !known && c.CheckpointBody == v.CheckpointBody {
		c.Votes = slices.Insert(slices.Clone(c.Votes), at, message.CertVote{Signer: v.Signer, Seq: v.Seq, Sig: v.Sig})
	}
	s.checkpoints[v.Seq] = c
}

// collect counts a vote for the requested snapshot, and completes the certificate with its own.
func (s *starver) collect(v *message.Snapshot) {
	again := slices.ContainsFunc(s.signed, func(o message.CertVote) bool { return o.Signer == v.Signer })
	if v.Seq != s.asked || again || v.Signer == s.Self {
		return
	}
	s.signed = append(s.signed, message.CertVote{Signer: v.Signer, Seq: v.Seq, Sig: v.Sig})
	c := &message.SnapshotCert{Epoch: v.Epoch, Seq: v.Seq, Root: v.Root, Votes: slices.Clone(s.signed)}
	if !s.complete(c, map[message.ReplicaID]message.Signer{s.Self: s.Key}) {
		return
	}
	s.asked = 0
	if s.private == nil || !s.shares(v.Signer) || s.Draw("keep", 8) == 0 {
		s.earlier, s.private = s.private, c
		s.Send(v.Signer, &message.FetchState{Seq: c.Seq, Root: c.Root})
		return
	}
	for _, holder := range s.signed {
		s.Send(holder.Signer, &message.Holds{First: c.Seq, Snapshots: []message.SnapshotCert{*c}})
	}
}

// shares reports whether a member has a snapshot in common with another.
func (s *starver) shares(id message.ReplicaID) bool {
	mine := func(c message.SnapshotCert) bool {
		return slices.ContainsFunc(s.held[id], func(o message.SnapshotCert) bool { return o.Root == c.Root })
	}
	return slices.ContainsFunc(s.Brain.correct(), func(other message.ReplicaID) bool { return other != id && slices.ContainsFunc(s.held[other], mine) })
}

// complete adds the votes of some keys to a certificate, as far as they count in its epoch. It reports whether the
// certificate is valid then.
func (e *Env) complete(c *message.SnapshotCert, keys map[message.ReplicaID]message.Signer) bool {
	history := e.door().Epochs().Through(c.Epoch)
	if history == nil {
		return false
	}
	for _, m := range history.Members().List() {
		if key := keys[m.ID]; key != nil && m.Power > 0 {
			v := &message.Snapshot{Epoch: c.Epoch, Seq: c.Seq, Root: c.Root}
			if _, err := e.Door.Sign(key, m.ID, v); err != nil {
				panic(err)
			}
			c.Votes = append(c.Votes, message.CertVote{Signer: m.ID, Seq: c.Seq, Sig: v.Sig})
		}
	}
	slices.SortFunc(c.Votes, func(a, b message.CertVote) int { return cmp.Compare(a.Signer, b.Signer) })
	return e.door().SnapshotCert(c) == nil
}

// offer offers a lagging member the two newest private certificates.
func (s *starver) offer(to message.ReplicaID) {
	if s.private == nil || !s.lags(to) {
		return
	}
	h := &message.Holds{First: s.private.Seq, Snapshots: []message.SnapshotCert{*s.private}}
	if s.earlier != nil {
		h.Snapshots = slices.Insert(h.Snapshots, 0, *s.earlier)
	}
	if s.blocks {
		h.First = 1
	}
	s.Send(to, h)
}

func (s *starver) serve(to message.ReplicaID, q *message.FetchState) {
	m := s.manifest
	switch s.answer {
	case partDenied:
		s.Send(to, &message.State{Seq: q.Seq, Root: q.Root, Part: q.Part})
	case partDripped:
		if m != nil && m.Root == q.Root && q.Part == 0 {
			s.After(s.delay, func() { s.Send(to, m) })
		}
	case offerWithdrawn:
		s.After(s.delay, func() {
			s.Send(to, &message.Holds{First: q.Seq})
			s.offer(to)
		})
	}
}

// forger certifies a made-up snapshot with the keys of faulty and removed members, and offers it to members that lack
// its block. It uses only keys that its victim knows to be retired, so the victim's epoch has at most f faulty voters.
type forger struct {
	*Env

	isolates bool // it keeps the victims from hearing correct members for as long as the network lets it
	heard    map[message.ReplicaID]bool
	victims  map[message.ReplicaID]*message.Holds
	parts    map[message.Digest][2][]byte // by root: the manifest and the only chunk
}

func newForgePast(e *Env) Sender {
	f := &forger{
		Env: e, isolates: e.Draw("isolate", 4) > 0, heard: map[message.ReplicaID]bool{},
		victims: map[message.ReplicaID]*message.Holds{}, parts: map[message.Digest][2][]byte{},
	}
	e.OnReceive(f.receive)
	e.Watch(func(from, to message.ReplicaID, m message.Message) Verdict {
		if s, ok := m.(*message.Status); ok {
			f.heard[from] = true
			f.target(from, s)
		}
		if history := e.door().Epochs(); !f.heard[to] && e.member(to) && history.Epoch() > 0 && history.Through(history.Epoch()-1).Members().Index(to) < 0 {
			f.heard[to] = true
			f.target(to, &message.Status{Epoch: history.Epoch()}) // a new member starts with the epoch that adds it
		}
		return Verdict{Drop: f.isolates && f.victims[to] != nil && e.Brain.As(from) == nil}
	})
	return func(to message.ReplicaID, m message.Message) {
		h := f.victims[to]
		switch m.(type) {
		case *message.Holds, *message.Blocks:
			if h != nil {
				return
			}
		case *message.Status:
			if h != nil {
				e.Send(to, h)
			}
		}
		e.Send(to, m)
	}
}

// target forges a snapshot of the last block of the newest epoch in which the keys suffice, if a member lacks that
// block.
func (f *forger) target(id message.ReplicaID, s *message.Status) {
	known := f.Door.Epochs().Through(s.Epoch)
	if h := f.victims[id]; h != nil && s.Stable >= h.Snapshots[0].Seq {
		delete(f.victims, id)
	}
	if known == nil || f.Retired == nil || f.victims[id] != nil {
		return
	}
	for epoch := s.Epoch; epoch > 0 && s.Stable < known.Through(epoch).Root().Seq; epoch-- {
		keys := map[message.ReplicaID]message.Signer{}
		for _, m := range known.Through(epoch - 1).Members().List() {
			if accomplice := f.Brain.As(m.ID); accomplice != nil {
				keys[m.ID] = accomplice.Key
			} else if known.Members().Index(m.ID) < 0 {
				keys[m.ID] = f.Retired(m.ID)
			}
		}
		chunk := []byte("a state that no replica has computed")
		m := &snapshot.Manifest{Point: known.Through(epoch).Root(), Size: uint64(len(chunk)), Chunks: []message.Digest{sha256.Sum256(chunk)}}
		if c := (message.SnapshotCert{Epoch: epoch - 1, Seq: m.Point.Seq, Root: m.Root()}); f.complete(&c, keys) {
			f.victims[id], f.parts[c.Root] = &message.Holds{First: c.Seq + 1, Snapshots: []message.SnapshotCert{c}}, [2][]byte{m.Append(nil), chunk}
			return
		}
	}
}

func (f *forger) receive(from message.ReplicaID, m message.Message) bool {
	q, ok := m.(*message.FetchState)
	if !ok || f.parts[q.Root][0] == nil || q.Part > 1 {
		return false
	}
	f.Send(from, &message.State{Seq: q.Seq, Root: q.Root, Part: q.Part, Data: f.parts[q.Root][q.Part]})
	return true
}
