package logstore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// A log belongs to a cluster once it names it, and has taken part once it has a hard state.
func TestClusterOfALog(t *testing.T) {
	log, cluster := memory.New(), message.Digest{1}
	require.False(t, OfCluster(log, message.Digest{}))
	_, used := UsedBy(log.State)
	require.False(t, used)

	require.NoError(t, Format(log, cluster, 2))
	require.True(t, OfCluster(log, cluster))
	require.False(t, OfCluster(log, message.Digest{9}))

	require.NoError(t, log.Write([]storage.Record{{Slot: slotState, Data: appendState(nil, new(core.HardState))}}))
	by, used := UsedBy(log.State)
	require.True(t, used)
	require.Equal(t, cluster, by)
}

// acceptAll takes every signature for valid.
type acceptAll struct{}

func (acceptAll) Verify(crypto.PublicKey, []byte, []byte) bool          { return true }
func (acceptAll) VerifyAll([]crypto.PublicKey, [][]byte, [][]byte) bool { return true }

// twoHistories returns the history of a cluster before and after its first change of members.
func twoHistories(t *testing.T) (before, after *message.Epochs) {
	t.Helper()
	before, err := (&message.Genesis{Members: []message.Member{{Power: 1}}}).Epochs(acceptAll{}, nil)
	require.NoError(t, err)
	next, err := before.Next([]message.Member{{Power: 2}})
	require.NoError(t, err)
	end := stableRecord(message.Point{Seq: 2, Chain: message.Digest{1}}).Message.(*message.CheckpointCert)
	end.Members = next.Digest()
	after, err = before.Extend(acceptAll{}, message.EpochCert{Stable: *end, Members: next.List()})
	require.NoError(t, err)
	return before, after
}

// A log has the history of its latest start until it has a hard state. From then on only the core changes it (spec G6).
func TestSaveEpochs(t *testing.T) {
	before, after := twoHistories(t)
	s, log := newStore(t)
	saved := func(history *message.Epochs) []message.EpochCert {
		require.NoError(t, s.SaveEpochs(history))
		certs, err := ReadEpochs(log.State)
		require.NoError(t, err)
		return certs
	}
	require.Empty(t, saved(before))
	require.Nil(t, log.State(slotEpochs), "a founder's log stays empty")
	require.Equal(t, after.Certs(), saved(after))
	require.Empty(t, saved(before), "an earlier start may have had a wrong history")

	persist(t, s, stateRecord(core.HardState{}))
	require.Empty(t, saved(after))
}

func TestMalformedEpochs(t *testing.T) {
	_, err := ReadEpochs(func(uint8) []byte { return []byte("malformed") })
	require.ErrorIs(t, err, message.ErrForm)
}
