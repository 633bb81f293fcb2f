package kernel_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec C4, N5: an answer with more links than a CC may have still decides its blocks, and never takes back a decision.
func TestDistantCommitCertDecidesAnAnswer(t *testing.T) {
	for last, want := range map[message.Seq]message.Seq{1: 2, 3: 3} {
		r := parttest.Start(t, parttest.Options{N: 4, Self: 3})
		r.Follow(3)
		for i := range 3 { // the kernel builds no CC from these before its turn ends
			r.Receive(i, &message.Commit{Seq: 2, Chain: r.Point(2).Chain, Signer: message.ReplicaID(i)})
		}
		m, end := r.Chain(r.Point(last-1), 1, 0)
		m.Links = make([]message.Digest, 4*r.Interval) // as many as a CC may have
		m.Commit = certWithLink(r, message.Point{Seq: last + message.Seq(len(m.Links)), Chain: message.Fold(end.Chain, m.Links)})

		// Advance must not follow, because it would decide block 2 again from the COMMITs.
		r.Actions.Pulled(r.Verified(0, m), func(*message.Blocks, message.Point) bool { return false })

		require.Equal(t, want, r.Decided().Seq)
		require.Nil(t, r.CommitCert(), "peers would refuse it")
	}
}

// certWithLink returns a CC for p whose votes are for the block above p.
func certWithLink(r *parttest.Replica, p message.Point) *message.CommitCert {
	links := make([]message.Digest, 1)
	cc := r.Cert(message.Point{Seq: p.Seq + 1, Chain: message.Fold(p.Chain, links)})
	cc.Seq, cc.Chain, cc.Links = p.Seq, p.Chain, links
	return cc
}
