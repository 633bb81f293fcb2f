package cluster

import (
	"crypto/rand"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/signed"
)

func TestRefusalsOfARunningClusterNeedEnvelopes(t *testing.T) {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	envelope, err := signed.Sign(key, "shop", 1, []byte("buy"))
	require.NoError(t, err)
	var w signedWork

	w.told([]byte("decrement"), []byte("-1"), nil)
	require.Nil(t, w.Work())

	w.told(envelope, []byte("+"), nil)
	w.told(envelope, []byte("-sold"), nil)
	w.told(envelope, nil, io.EOF)
	require.Contains(t, w.Work().Summary, "refused 1 of 2")
}
