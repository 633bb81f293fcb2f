package forensics

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// group names the votes that are compared with each other.
type group struct {
	epoch  message.Epoch
	signer message.ReplicaID
	view   message.View
	kind   message.Kind
}

func compareGroups(a, b group) int {
	return cmp.Or(cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.signer, b.signer), cmp.Compare(a.view, b.view), cmp.Compare(a.kind, b.kind))
}

// vote is a signed message that is not verified yet.
type vote struct {
	group

	at     message.Point // zero unless it is a PREPARE or a COMMIT
	signed message.Signed
}

// parts takes what a record consists of.
type parts struct {
	link     func(seq message.Seq, parent, link message.Digest)
	vote     func(vote)
	decision func(p message.Point, cert message.Message)
}

// split takes a record apart.
func (a *analysis) split(r *core.Record, to parts) {
	if a.onlyForks {
		to.vote = func(vote) {}
	}
	switch e := r.Evidence; {
	case r.Block != nil:
		to.link(r.Block.Header.Seq, r.Parent, r.Block.Header.Digest())
	case e != nil:
		to.split(e.First)
		to.split(e.Second)
	case r.Forked != nil && !a.onlyForks:
		for _, m := range r.Forked.Messages() {
			to.split(m)
		}
	default:
		to.split(r.Message)
	}
}

func (to *parts) split(m message.Message) {
	switch m := m.(type) {
	case *message.Prepare:
		to.vote(vote{group{m.Epoch, m.Signer, m.View, m.Kind()}, m.Point(), m})
	case *message.Commit:
		to.vote(vote{group{m.Epoch, m.Signer, m.View, m.Kind()}, m.Point(), m})
	case *message.ViewChange:
		to.vote(vote{group: group{m.Epoch, m.Signer, m.View, m.Kind()}, signed: m})
	case *message.Leave:
		to.splitChanges(m.Changes)
	case *message.NewView:
		to.vote(vote{group: group{m.Epoch, m.Signer, m.View, m.Kind()}, signed: m})
		to.splitChanges(m.Changes)
		if m.Cert != nil {
			to.split(m.Cert)
		}
	case *message.PrepareCert:
		to.splitVotes(m.Point(), m.Links, m.Votes, func(v *message.CertVote, chain message.Digest) message.Message {
			return &message.Prepare{Epoch: m.Epoch, View: m.View, Base: m.Base, Seq: v.Seq, Chain: chain, Signer: v.Signer, Sig: v.Sig}
		})
	case *message.CommitCert:
		to.decision(m.Point(), m)
		to.splitVotes(m.Point(), m.Links, m.Votes, func(v *message.CertVote, chain message.Digest) message.Message {
			return &message.Commit{Epoch: m.Epoch, View: m.View, Seq: v.Seq, Chain: chain, Signer: v.Signer, Sig: v.Sig}
		})
	case *message.CheckpointCert:
		to.decision(m.Point(), m)
	}
}

func (to *parts) splitChanges(list []message.ViewChange) {
	for i := range list {
		to.split(&list[i])
	}
}

// splitVotes passes on the links of a certificate, and the message that each of its votes stands for.
func (to *parts) splitVotes(at message.Point, links []message.Digest, votes []message.CertVote, signed func(*message.CertVote, message.Digest) message.Message) {
	chain := []message.Digest{at.Chain}
	for i, link := range links {
		to.link(at.Seq+message.Seq(i+1), chain[i], link)
		chain = append(chain, chain[i].Extend(link))
	}
	for i := range votes {
		if above := uint64(votes[i].Seq - at.Seq); above < uint64(len(chain)) {
			to.split(signed(&votes[i], chain[above]))
		}
	}
}
