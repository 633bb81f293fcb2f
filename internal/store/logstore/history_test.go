package logstore

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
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
		rec := blockRecord(at.Chain, seq, bytes.Repeat([]byte{byte(seq)}, headBytes))
		persist(t, s, rec)
		at = (message.Point{Seq: seq, Chain: at.Chain.Extend(rec.Block.Header.Digest())})
		if seq == 2 {
			persist(t, s, stableRecord(at))
		}
		payloads = append(payloads, rec.Block.Payload.Raw)
	}
	return s, payloads
}

// blockRecord returns the record of a block with one operation.
func blockRecord(parent message.Digest, seq message.Seq, op []byte) core.Record {
	raw := message.AppendBatch(nil, []message.Request{{Session: message.SessionID{Seq: 1}, Number: 1, Op: op}})
	b := &message.Block{Header: message.Header{Seq: seq}, Payload: &message.Payload{Raw: raw}}
	b.Header.SetPayload(raw)
	return core.Record{Kind: core.RecordBlock, Parent: parent, Block: b}
}

// commitOf returns a certificate for a block of withChain.
func commitOf(t *testing.T, s *Store, seq message.Seq) *message.CommitCert {
	t.Helper()
	blocks, err := s.blocks(seq, seq)
	require.NoError(t, err)
	return &message.CommitCert{Seq: seq, Chain: decided(&blocks[0]).Point.Chain}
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

// A backup gets the blocks that the given proofs cover, each time with one certificate (spec K3, N7).
func TestWhichBlocksAreProved(t *testing.T) {
	s, payloads := withChain(t)
	second, fourth := commitOf(t, s, 2), commitOf(t, s, 4)
	for name, c := range map[string]struct {
		from, low message.Seq
		commit    *message.CommitCert
		want      [][]byte
		stable    bool
	}{
		"up to the checkpoint":             {0, 2, fourth, payloads[:2], true},
		"above the checkpoint":             {2, 2, fourth, payloads[2:], false},
		"a checkpoint that is not durable": {0, 0, fourth, payloads, false},
		"a checkpoint that is not logged":  {2, 4, fourth, payloads[2:], false},
		"no certificate":                   {2, 2, nil, nil, false},
		"an older certificate":             {3, 2, second, nil, false},
		"bodies that have not arrived":     {2, 2, &message.CommitCert{Seq: 5}, nil, false},
		"beyond the log":                   {math.MaxUint64, 2, fourth, nil, false},
	} {
		m, err := s.Proved(c.from, c.low, c.commit, 1<<20)

		require.NoError(t, err, name)
		if c.want == nil {
			require.Nil(t, m, name)
			continue
		}
		var got [][]byte
		for _, b := range m.Blocks {
			got = append(got, b.Raw)
		}
		require.Equal(t, c.want, got, name)
		require.Equal(t, c.stable, m.Stable != nil, name)
		require.Equal(t, c.stable, m.Commit == nil, name)
	}
}

// The first checkpoint is stable before its certificate is in the log. Until then the commit certificate proves blocks.
func TestBlocksAreProvedBeforeTheFirstCheckpoint(t *testing.T) {
	s, _ := newStore(t)
	first := blockRecord(message.Digest{}, 1, nil)
	persist(t, s, first, blockRecord(message.Digest{}, 2, nil))

	blocks, _, err := s.Provable(message.Point{}, 2, commitOf(t, s, 1))

	require.NoError(t, err)
	require.Len(t, blocks, 1)
}

func TestBlocksMustFollowTheGivenPoint(t *testing.T) {
	s, _ := withChain(t)
	from, commit := commitOf(t, s, 2).Point(), commitOf(t, s, 4)
	_, err := s.Tail(from, commit)
	require.NoError(t, err)

	from.Chain[0]++
	_, err = s.Tail(from, commit)

	require.ErrorContains(t, err, "does not lead back")
}

// Blocks that the replica has given up are not served, even while the log still has them (spec C7).
func TestBlocksBelowTheFirstAreNotServed(t *testing.T) {
	s, _ := withChain(t)
	s.SetFirst(3)

	_, answerErr := s.Answer(core.Serve{}, 1<<20)
	_, provedErr := s.Proved(0, 0, commitOf(t, s, 4), 1<<20)

	require.ErrorIs(t, answerErr, ErrTruncated)
	require.ErrorIs(t, provedErr, ErrTruncated)
}

// headlessLog cannot return the heads of entries.
type headlessLog struct {
	storage.Log
	err error
}

func (l headlessLog) Heads(uint64, uint64, int) ([]storage.Record, error) { return nil, l.err }

// A failed read is reported, and not taken for a proof that has yet to come. Only a loss raises the first block.
func TestFailedReadOfProvableBlocks(t *testing.T) {
	for _, c := range []struct {
		err        error
		low, first message.Seq
		commit     *message.CommitCert
	}{
		{err: errDisk, low: 2, first: 1},
		{err: errDisk, first: 1, commit: &message.CommitCert{Seq: 4}},
		{err: storage.ErrTruncated, low: 2, first: 3},
	} {
		s, _ := withChain(t)
		s.log = headlessLog{s.log, c.err}

		_, _, err := s.Provable(message.Point{}, c.low, c.commit)

		require.ErrorIs(t, err, c.err)
		require.Equal(t, c.first, s.First())
	}
}

// replay returns the last block that Decided passes on, if it is asked for all of them.
func replay(s *Store, commit *message.CommitCert) (last message.Seq, err error) {
	res := &core.Restored{State: core.HardState{Low: message.Point{Seq: 2}}, Commit: commit}
	err = s.Decided(message.Point{}, res, math.MaxUint64, func(b *core.Decided) error {
		last = b.Point.Seq
		return nil
	})
	return last, err
}

// Blocks above the last certificate are in the log, and are not decided (spec N6).
func TestOnlyCertifiedBlocksAreReplayed(t *testing.T) {
	s, _ := withChain(t)
	for commit, want := range map[*message.CommitCert]message.Seq{nil: 2, commitOf(t, s, 1): 2, commitOf(t, s, 3): 3} {
		last, err := replay(s, commit)

		require.NoError(t, err)
		require.Equal(t, want, last)
	}
}

// alteredLog changes the whole entries of block 1 when they are read. Their heads are intact.
type alteredLog struct {
	storage.Log
	alter func([]byte) []byte
}

func (l alteredLog) Entries(index uint64, prefix ...byte) ([][]byte, error) {
	entries, err := l.Log.Entries(index, prefix...)
	if index == 1 {
		entries = [][]byte{l.alter(bytes.Clone(entries[0]))}
	}
	return entries, err
}

func flipLast(b []byte) []byte { b[len(b)-1]++; return b }
func cutLast(b []byte) []byte  { return b[:len(b)-1] }

// A payload that is not the one in the header is not executed, and one that is cut short is not served either.
func TestAlteredPayload(t *testing.T) {
	s, _ := withChain(t)
	intact := s.log

	s.log = alteredLog{intact, flipLast}
	last, err := replay(s, nil)
	require.ErrorContains(t, err, "does not match the digest")
	require.Zero(t, last)

	s.log = alteredLog{intact, cutLast}
	_, err = s.Proved(0, 2, nil, 1<<20)
	require.ErrorContains(t, err, "block 1 in the log")
}

// No entry makes a read panic. One that claims to be a block or a certificate and is none makes it fail.
func TestForeignEntriesAmongTheBlocks(t *testing.T) {
	status, err := wire.Append([]byte{entryStable}, new(message.Status))
	require.NoError(t, err)
	for name, c := range map[string]struct {
		entry []byte
		want  string
	}{
		"empty":                   {nil, ""},
		"a malformed block":       {[]byte{entryBlock, 1}, "block 2 in the log"},
		"a malformed certificate": {[]byte{entryStable, 1}, "block 2 in the log"},
		"another message":         {status, "no stable checkpoint"},
	} {
		s, _ := withChain(t)
		require.NoError(t, s.log.Write([]storage.Record{{Index: 2, Data: c.entry}}))

		_, err := s.Answer(core.Serve{}, 1<<20)

		if c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}

// The newest checkpoint certificate is in a slot as well, and so survives the loss of its entry.
func TestCertificateWithALostEntry(t *testing.T) {
	s, _ := withChain(t)

	s.log = damagedLog{s.log, 2}

	require.NotNil(t, s.Certificate(2))
}

func TestPartOfASnapshotBesideTheLog(t *testing.T) {
	s, log := newStore(t)
	m, err := snapshot.NewWriter(log, snapshot.Manifest{Point: message.Point{Seq: 2}}).Commit()
	require.NoError(t, err)

	require.Equal(t, m.Append(nil), s.Part(&message.FetchState{Seq: 2, Root: m.Root()}))
}
