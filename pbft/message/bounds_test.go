package message_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N3, N5: even a quorum cannot certify a view so high that arithmetic on it could overflow.
func TestCertificatesOfHugeViewsAreRefused(t *testing.T) {
	for view, want := range map[View]error{1<<62 - 1: nil, 1 << 62: ErrCert} {
		w := newFixture(t, 1)
		vote := func(m Signed) []CertVote {
			sig, err := w.signer(0).Sign(m.AppendSigned(nil, w.cluster))
			require.NoError(t, err)
			return []CertVote{{Signer: memberID(0), Seq: 1, Sig: sig}}
		}
		pc := &PrepareCert{Epoch: w.epoch, View: view, Seq: 1, Votes: vote(&Prepare{Epoch: w.epoch, View: view, Seq: 1})}
		cc := &CommitCert{Epoch: w.epoch, View: view, Seq: 1, Votes: vote(&Commit{Epoch: w.epoch, View: view, Seq: 1})}

		require.ErrorIs(t, w.validator.PrepareCert(pc), want)
		require.ErrorIs(t, w.validator.CommitCert(cc), want)
	}
}
