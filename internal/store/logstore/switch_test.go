package logstore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// The mute view ends with its epoch. The next hard state is one byte longer (spec G8).
func TestHardStateOfALaterEpoch(t *testing.T) {
	log := memory.New()
	s, err := Open(log, Config{Interval: 4, Bootstrap: true})
	require.NoError(t, err)
	s.SetFirst(1)
	history, err := (&message.Genesis{Members: []message.Member{{Power: 1}}}).Epochs(cryptotest.NewRing(1).Verifier(), nil)
	require.NoError(t, err)

	for i, state := range []core.HardState{{View: 2, Mute: 5}, {Epoch: 1}} {
		records := []core.Record{{Kind: core.RecordEpochs, Epochs: history}, {Kind: core.RecordState, State: &state}}
		_, err = s.Write([]core.Output{{Persist: records}}, nil, true)
		require.NoError(t, err)

		loaded, err := s.States()
		require.NoError(t, err)
		require.Equal(t, state, *loaded[0].State)
		require.Len(t, log.State(slotState), stateSize+i)
	}
}
