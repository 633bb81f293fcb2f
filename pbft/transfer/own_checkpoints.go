package transfer

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Peers download a snapshot only with the certificate of its checkpoint, so a replica gives nothing up for a snapshot
// until it has that certificate itself (spec C5).
//
// A later stable checkpoint does not imply it. The window spans two intervals, so a replica can pass over a checkpoint:
// when it lags, or when a faulty member withholds its vote and a correct member's comes late. The replica looks in its
// log first, and then asks its peers. If none has the certificate, the snapshot is replaced by a later one.

// Confirmed records the checkpoint certificate of a snapshot in Output.Confirm or Output.Received. It must match the
// manifest.
func (m *Machine) Confirmed(c *message.CheckpointCert) {
	k := m.keeper
	if s := k.find(c.Seq); s != nil && s.complete {
		s.Checkpoint = c
		k.certify(s)
		k.removeObsolete()
	}
}

// confirmed reports whether this replica can show the checkpoint certificate that a download of a snapshot needs.
func (k *Keeper) confirmed(s *localSnapshot) bool { return s.Checkpoint != nil || !k.confirms }

// unconfirmed returns the blocks of the snapshots that lack their checkpoint certificates, up to the stable checkpoint.
func (k *Keeper) unconfirmed() (list []message.Seq) {
	for _, s := range k.list {
		if s.complete && !k.confirmed(s) && s.Seq <= k.stable && s.Seq%k.cfg.Interval == 0 {
			list = append(list, s.Seq)
		}
	}
	return list
}

// askToConfirm has the caller look for the missing certificates on its disk. It repeats that with each checkpoint,
// because the log may have been behind.
func (k *Keeper) askToConfirm() { k.out.Confirm = k.unconfirmed() }

// askPeersToConfirm asks all members for the certificates that the caller has not found.
func (m *Machine) askPeersToConfirm(now clock.Instant, out *Output) {
	missing := m.keeper.unconfirmed()
	switch {
	case len(missing) == 0:
		m.nextQuestions = clock.Instant{}
	case m.nextQuestions.IsZero():
		m.nextQuestions = now.Add(tick) // the caller looks on its disk meanwhile
	case !now.Before(m.nextQuestions):
		m.nextQuestions = now.Add(repeatVotes)
		for i := range m.peers {
			m.askPeer(i, missing, out)
		}
	}
	out.wakeAt(m.nextQuestions)
}

func (m *Machine) askPeer(i int, missing []message.Seq, out *Output) {
	p := &m.peers[i]
	if !p.linked {
		return
	}
	p.questions = slices.Clone(missing)
	for _, seq := range missing {
		out.Send = append(out.Send, Outgoing{m.cfg.Members.At(i).ID, checkpointQuestion(seq)})
	}
}

// takeAnswer passes a member's valid certificate, which may be nil, to the caller. It takes one for each question,
// because the caller reads its disk to compare it.
func (m *Machine) takeAnswer(p *peer, c *message.CheckpointCert) {
	if c == nil {
		return
	}
	if i := slices.Index(p.questions, c.Seq); i >= 0 {
		p.questions = slices.Delete(p.questions, i, i+1)
		m.keeper.out.Received = append(m.keeper.out.Received, c)
	}
}

// Checkpoint returns the certificate that a FETCH asks for, if this replica has it with a certified snapshot. Its log
// may lack that certificate, for example if it has downloaded the snapshot.
func (m *Machine) Checkpoint(q *message.Fetch) *message.CheckpointCert {
	if s := m.keeper.find(q.Want.Seq); s != nil && s.Cert != nil && *q == *checkpointQuestion(s.Seq) {
		return s.Checkpoint
	}
	return nil
}
