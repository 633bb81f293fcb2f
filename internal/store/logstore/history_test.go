package logstore

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// withChain returns a store with a hard state, blocks 1 to 4 and a stable checkpoint at block 2. It also returns the
// payloads, which are too long to be read with the headers.
func withChain(t *testing.T) (s *Store, payloads [][]byte) {
	t.Helper()
	s, _ = newStore(t)
	persist(t, s, stateRecord(core.HardState{}))
	at := s.Root()
	for seq := message.Seq(1); seq <= 4; seq++ {
		raw := message.AppendBatch(nil, []message.Request{{Session: message.SessionID{Seq: 1}, Number: 1, Op: bytes.Repeat([]byte{byte(seq)}, headBytes)}})
		b := &message.Block{Header: message.Header{Seq: seq}, Payload: &message.Payload{Raw: raw}}
		b.Header.SetPayload(raw)
		persist(t, s, core.Record{Kind: core.RecordBlock, Parent: at.Chain, Block: b})
		at = (message.Point{Seq: seq, Chain: at.Chain.Extend(b.Header.Digest())})
		if seq == 2 {
			persist(t, s, stableRecord(at))
		}
		payloads = append(payloads, raw)
	}
	return s, payloads
}

// damagedLog cannot return whole entries of one index. Their heads are intact.
type damagedLog struct {
	storage.Log
	index uint64
}

func (l damagedLog) Entries(index uint64, prefix ...byte) ([][]byte, error) {
	if index == l.index {
		return nil, &storage.CorruptError{}
	}
	return l.Log.Entries(index, prefix...)
}

// Load returns the blocks above the stable checkpoint, and reads no others (spec R2).
func TestLoad(t *testing.T) {
	s, payloads := withChain(t)
	s.log = damagedLog{s.log, 1}
	restored, err := s.Load()
	require.NoError(t, err)
	require.EqualValues(t, 2, restored.State.Low.Seq)
	require.Len(t, restored.Blocks, 2)
	for i, b := range restored.Blocks {
		require.Equal(t, payloads[2+i], b.Block.Payload.Raw)
	}
}

// A replica does not start without a block or a state that it may have voted on (spec R2).
func TestLoadRefusesDamage(t *testing.T) {
	s, _ := withChain(t)
	s.log = damagedLog{s.log, 3}
	_, err := s.Load()
	require.ErrorIs(t, err, storage.ErrCorrupt)

	s, _ = withChain(t)
	require.NoError(t, s.log.Write([]storage.Record{{Slot: slotState, Data: []byte("short")}}))
	_, err = s.Load()
	require.ErrorContains(t, err, "hard state of 5 bytes")
}

// An answer has payloads only if they were asked for (spec N9).
func TestAnswer(t *testing.T) {
	s, payloads := withChain(t)
	for bodies, want := range map[bool][][]byte{true: payloads[:2], false: {nil, nil}} {
		m, err := s.Answer(core.Serve{Bodies: bodies}, 1<<20)
		require.NoError(t, err)
		require.Len(t, m.Blocks, 2)
		require.Equal(t, want, [][]byte{m.Blocks[0].Raw, m.Blocks[1].Raw})
	}
}

// A replica that cannot read a block for an answer no longer offers its checkpoint interval (spec C7).
func TestAnswerWithLostBlock(t *testing.T) {
	s, _ := withChain(t)
	s.log = damagedLog{s.log, 1}
	for range 2 { // the second request is for blocks that are no longer offered
		_, err := s.Answer(core.Serve{Bodies: true}, 1<<20)
		require.ErrorIs(t, err, ErrTruncated)
		require.EqualValues(t, 3, s.First())
	}
}

// The chain of a cluster that was restored from a backup begins after the backup's last block (spec K6).
func TestRootOfRestoredCluster(t *testing.T) {
	root := message.Point{Seq: 8, Chain: message.Digest{1}}
	s, err := Open(memory.New(), Config{Root: root, Bootstrap: true})
	require.NoError(t, err)
	restored, err := s.Load()
	require.NoError(t, err)
	require.Equal(t, root, restored.State.Low)
}
