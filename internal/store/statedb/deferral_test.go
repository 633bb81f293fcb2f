package statedb

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

var errLog = errors.New("the log has failed")

// provenTo stands for a log that fails after a block.
func provenTo(last message.Seq) func(message.Seq) error {
	return func(seq message.Seq) error {
		if seq > last {
			return errLog
		}
		return nil
	}
}

// Each way to commit waits for the log, and stores nothing if that fails (spec X7).
func TestNoCommitIsAheadOfTheLog(t *testing.T) {
	for name, commit := range map[string]func(*fixture) error{
		"Sync":   func(f *fixture) error { return f.Sync() },
		"Close":  func(f *fixture) error { return f.Close() },
		"Digest": func(f *fixture) error { _, err := f.Digest(); return err },
		"Freeze": func(f *fixture) error { _, err := f.Freeze(); return err },
		"EndBlock": func(f *fixture) error {
			_ = f.EndBlock(3, make([]byte, commitBytes), false)
			f.awaitCommit()
			return f.Err()
		},
	} {
		f := newFixture(t)
		f.Attach(provenTo(1))
		f.put("key", []byte("proven"))
		require.NoError(t, f.EndBlock(1, []byte("meta"), false))
		require.NoError(t, f.Sync())
		f.put("key", []byte("unproven"))
		require.NoError(t, f.EndBlock(2, []byte("meta"), false))

		require.ErrorIs(t, commit(f), errLog, name)

		_ = f.Close()
		f.DB = openAt(t, f.fs, 0)
		require.EqualValues(t, 1, f.Seq(), name)
		require.Equal(t, "proven", string(f.get("key")), name)
	}
}

// After its replica's log has failed, the same database serves the next replica from a proven block, and alone it waits
// for nothing.
func TestDetachDiscardsUnprovenBlocks(t *testing.T) {
	for _, refused := range []bool{false, true} {
		f := newFixture(t)
		f.Attach(provenTo(1))
		f.put("key", []byte("proven"))
		require.NoError(t, f.EndBlock(1, []byte("meta"), false))
		require.NoError(t, f.Sync())
		digest, err := f.Digest()
		require.NoError(t, err)
		f.put("key", []byte("unproven"))
		require.NoError(t, f.EndBlock(2, []byte("meta"), false))
		if refused {
			require.Error(t, f.Sync())
		}

		require.NoError(t, f.Detach())

		require.EqualValues(t, 1, f.Seq())
		require.Equal(t, "proven", string(f.get("key")))
		after, err := f.Digest()
		require.NoError(t, err)
		require.Equal(t, digest, after)
		require.NoError(t, f.EndBlock(2, []byte("meta"), false))
		require.NoError(t, f.Sync())
	}
}

func TestDetachKeepsProvenBlocks(t *testing.T) {
	f := newFixture(t)
	f.Attach(provenTo(1))
	f.put("key", []byte("proven"))
	require.NoError(t, f.EndBlock(1, []byte("meta"), false))

	require.NoError(t, f.Detach())

	require.Equal(t, "proven", string(f.get("key")))
}
