package replay_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/backup/replay"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

var errStep = errors.New("the step has failed")

// steps lists its calls, and fails the one with a given number.
type steps struct {
	calls  []string
	failAt int // counted from 1
}

func (s *steps) note(call string) error {
	s.calls = append(s.calls, call)
	if len(s.calls) == s.failAt {
		return errStep
	}
	return nil
}

func (s *steps) Restore(_ *snapshot.Manifest, state io.Reader) error {
	return s.note(string(backuptest.Must(io.ReadAll(state))))
}

func (s *steps) Execute(b *backup.Block) error { return s.note(fmt.Sprint(b.Point.Seq)) }

// stateOf returns the stream of a snapshot with an empty session table.
func stateOf(t *testing.T, c *backuptest.Chain, limits session.Config) (stream []byte) {
	limits.Replies = true
	table := session.New(backuptest.Must(limits.Agreed(&c.Genesis)))
	require.NoError(t, table.Follow(c.Epochs.Members(), nil))
	for _, section := range [][]byte{table.AppendSnapshot(nil), table.AppendOffers(nil)} {
		stream = append(binary.BigEndian.AppendUint32(stream, uint32(len(section))), section...)
	}
	return append(stream, "state"...)
}

// backupOf returns a backup up to block 5. It begins with a snapshot of block 4, unless stream is nil.
func backupOf(t *testing.T, c *backuptest.Chain, stream []byte) []byte {
	var file bytes.Buffer
	w := backuptest.Must(backup.NewWriter(&file, &c.Genesis))
	if stream != nil {
		require.NoError(t, w.Snapshot(c.Snapshot(4, stream, 0)))
		require.NoError(t, w.Chunk(stream))
	}
	require.NoError(t, w.Blocks(c.Blocks[w.Summary().Last.Seq+1:6], nil, c.Commit(5)))
	require.NoError(t, w.Close())
	return file.Bytes()
}

// restore founds a cluster on a backup, and returns it with its own backup up to block 9.
func restore(t *testing.T, origin []byte) (*backuptest.Chain, []byte) {
	f := backuptest.Must(backup.Found(bytes.NewReader(origin), message.Digest{}))
	c := backuptest.Begin(message.Genesis{Origin: f.Origin}).Grow(1, 1)
	_, manifest := c.Snapshot(0, origin, 0)
	manifest.Point = f.Last
	var file bytes.Buffer
	w := backuptest.Must(backup.NewWriter(&file, &c.Genesis))
	require.NoError(t, w.Origin(manifest))
	require.NoError(t, w.Chunk(origin))
	require.NoError(t, w.Blocks(c.Blocks[9:], nil, c.Commit(9)))
	require.NoError(t, w.Close())
	return c, file.Bytes()
}

func replayOf(s *steps, guess session.Config) replay.Replay {
	return replay.Replay{Executor: exec.New(exec.Config{}), Sessions: guess, Steps: s}
}

func readerOf(file []byte) *backup.Reader {
	return backuptest.Must(backup.NewReader(bytes.NewReader(file), message.Digest{}))
}

// A replay goes through the earlier backup, the empty blocks up to the root, and the later blocks. It ends at the first
// step that fails (spec K8).
func TestStepsOfARestoredCluster(t *testing.T) {
	old := backuptest.New(5, 1)
	_, file := restore(t, backupOf(t, old, stateOf(t, old, session.Config{})))
	want := []string{"state", "5", "6", "7", "8", "9"}

	all := new(steps)
	require.NoError(t, replayOf(all, session.Config{}).Run(readerOf(file)))
	require.Equal(t, want, all.calls)

	for n := 1; n <= len(want); n++ {
		s := &steps{failAt: n}
		require.ErrorIs(t, replayOf(s, session.Config{}).Run(readerOf(file)), errStep)
		require.Equal(t, want[:n], s.calls)
	}
}

func TestInvalidBackups(t *testing.T) {
	c := backuptest.New(5, 1)
	whole, state := backupOf(t, c, nil), stateOf(t, c, session.Config{})
	noOffers := state[:4+binary.BigEndian.Uint32(state)]
	for reason, file := range map[string][]byte{
		"truncated":       whole[:len(whole)-1],
		"EOF":             backupOf(t, c, noOffers),
		"session table 4": backupOf(t, c, make([]byte, 8)),
	} {
		require.ErrorContains(t, replayOf(new(steps), session.Config{}).Run(readerOf(file)), reason)
	}
}

// A cluster is founded only on the backup of the cluster that its genesis names, and with valid limits (spec K5).
func TestInvalidFoundings(t *testing.T) {
	origin := backupOf(t, backuptest.Begin(message.Genesis{Sessions: 9}).Grow(5, 1), nil)
	c, _ := restore(t, origin)
	p := replayOf(new(steps), session.Config{})
	require.NoError(t, p.Found(&c.Genesis, bytes.NewReader(origin)))

	require.ErrorIs(t, p.Found(&c.Genesis, bytes.NewReader(backupOf(t, backuptest.New(5, 1), nil))), backup.ErrCluster)
	require.ErrorIs(t, p.Found(&message.Genesis{Origin: c.Genesis.Origin}, bytes.NewReader(origin)), message.ErrMembers)
	p.Sessions.Sessions = -1
	require.ErrorIs(t, p.Found(&c.Genesis, bytes.NewReader(origin)), session.ErrConfig)
}

// The limits of the session table are those of the genesis, then those that a snapshot shows, and then the given ones.
func TestLimitsOfSessions(t *testing.T) {
	open := backuptest.New(5, 1)
	fixed := backuptest.Begin(message.Genesis{Sessions: 9, SessionWindow: 64, ReplyBytes: 1 << 20}).Grow(5, 1)
	guess := session.Config{Sessions: 7, Window: 128, ReplyBytes: 2 << 20}
	for name, test := range map[string]struct {
		file []byte
		want int
	}{
		"the genesis":               {backupOf(t, fixed, nil), 9},
		"the guess":                 {backupOf(t, open, nil), 7},
		"a snapshot with the guess": {backupOf(t, open, stateOf(t, open, guess)), 7},
		"a snapshot with defaults":  {backupOf(t, open, stateOf(t, open, session.Config{})), 4096},
	} {
		p := replayOf(new(steps), guess)

		require.NoError(t, p.Run(readerOf(test.file)), name)

		require.Equal(t, test.want, p.Executor.Table().Config().Sessions, name)
	}
	for _, stream := range [][]byte{nil, stateOf(t, open, session.Config{})} {
		p := replayOf(new(steps), session.Config{Sessions: -1})
		require.ErrorIs(t, p.Run(readerOf(backupOf(t, open, stream))), session.ErrConfig)
	}
}
