package founding_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/founding"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestOnlyAnotherLevelIsRecognized(t *testing.T) {
	c := certtest.New("bank", 1, 1, 1, 1).Restore(7)
	g := c.Genesis
	g.Level = 3

	level, ok := founding.Others(g).Level(c.ID)

	require.True(t, ok)
	require.Zero(t, level)
	require.Empty(t, founding.Others(c.Genesis).Advice(c.ID), "the genesis is the same")
	require.Empty(t, founding.Others(g).Advice(message.Digest{}))
	g.Name += "."
	require.Empty(t, founding.Others(g).Advice(c.ID))
}

// A verifier or a new member refuses what another level has signed, and names that level (spec F1).
func TestErrorsNameTheLevel(t *testing.T) {
	c := certtest.New("bank", 1, 1, 1, 1).Replace(128, 1, 1, 1, 1)
	g := c.Genesis
	g.Level = 3
	members, err := cert.NewMembers(g)
	require.NoError(t, err)

	_, ofProof := cert.Verify(members, c.Prove(200, "pay", "paid"))
	_, ofHistory := members.With(c.Epochs)
	_, ofCerts := founding.Epochs(g, crypto.Ed25519{}, c.Epochs.Certs())

	require.ErrorIs(t, ofProof, cert.ErrCluster)
	require.ErrorIs(t, ofCerts, message.ErrCert)
	for _, err := range []error{ofProof, ofHistory, ofCerts} {
		require.ErrorContains(t, err, "write Level: 0")
	}
}
