package state_test

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/zeebo/blake3"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// The digest and the snapshot are replicated, so they must stay as docs/format.md describes them.
func TestFormatIsPinned(t *testing.T) {
	number := func(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }
	want, sum := "twothirds state 1\n", make([]uint16, 1024)
	for _, entry := range [][2]string{
		{"a", "\x00\x00\x00\x00"},
		{"b", number(0) + number(1) + number(5) + number(1_000_000) + number(64<<20)},
		{"e" + number(1), number(1) + "event"},
		{"k", ""},
		{"klong", strings.Repeat("v", 3000)},
	} {
		hash := make([]byte, 2*len(sum))
		blake3.DeriveKey("twothirds state entry 1", []byte(number(uint64(len(entry[0])))[4:]+entry[0]+entry[1]), hash)
		for i := range sum {
			sum[i] += binary.LittleEndian.Uint16(hash[2*i:])
		}
		for _, field := range entry {
			want += string(binary.AppendUvarint(nil, uint64(len(field)))) + field
		}
	}
	lanes, _ := binary.Append(nil, binary.LittleEndian, sum)
	digest := blake3.Sum256(lanes)
	require.Equal(t, "da4600926b83903aec4d39f732278d83649f36f9063a9872e9b0e18fff777739", hex.EncodeToString(digest[:]))

	s := newScripted(t, state.Config{})
	require.NoError(t, s.do(func(tx *state.Tx) {
		tx.Set("long", []byte(strings.Repeat("v", 3000)))
		tx.Set("", nil)
		tx.Emit([]byte("event"))
	}))
	var got strings.Builder
	require.NoError(t, s.Snapshot(&got))
	require.Equal(t, want+"\x00"+number(1)+string(digest[:]), got.String())
}

// Replicas of different releases must store the same entries, and run the same operations and deadlines in each block.
// The values are those of release 0.5, and must never change (spec X14, X16, X17).
func TestFormatOfLevelThree(t *testing.T) {
	t.Run("time and deadlines", pinTime)
	t.Run("deadlines in one block", pinDeadlinesPerBlock)
	t.Run("deadlines in a busy block", pinDeadlinesPerBusyBlock)
	t.Run("durations in one block", pinDurationsPerBlock)
	t.Run("migrations", pinMigrations)
	t.Run("charges", pinCharges)
}

// pinTime hashes the results and snapshots while readings start a duration and let deadlines run.
func pinTime(t *testing.T) {
	s, history := newTimed(t), sha256.New()
	s.block.Level = 3
	s.must(func(tx *state.Tx) {
		tx.SetDeadline("replaced", time.Unix(0, 1))
		tx.SetDeadline("time", time.Unix(0, 300))
		tx.SetDeadlineAfter("duration", 150)
		tx.SetDeadline("replaced", time.Unix(0, 300))
	})
	for i := 1; i <= 6; i++ {
		reading := fmt.Appendf(nil, "twothirds clock reading: %d to %d ns, after block %d", 100*i, 100*i+10, i)
		op := pbft.Op{Client: memberKey(i % 4), Data: reading, Members: s.members}
		fmt.Fprintf(history, "%x", s.Execute(&pbft.Block{Seq: message.Seq(i + 1), Level: 3, Ops: []pbft.Op{op}}))
		require.NoError(t, s.Snapshot(history))
	}

	require.Equal(t, []string{"time", "replaced", "duration"}, s.expired)
	require.Equal(t, "e029e95f1425cd0418e1bb675504cf0a0b0cb990a4473cefa52e408df6b444f2", hex.EncodeToString(history.Sum(nil)))
}

// pinDeadlinesPerBlock checks that deadlines run until they have written 256 KiB more than the block's operations.
func pinDeadlinesPerBlock(t *testing.T) {
	for excess, want := range [][]string{{"a", "b"}, {"a"}} {
		s := newTimed(t)
		s.block.Level = 3
		s.onExpire = func(tx *state.Tx, _ string) error {
			tx.Set("", make([]byte, 256<<10+129+excess)) // setting or removing a deadline counts 258 bytes, and Set 128
			return nil
		}
		s.must(func(tx *state.Tx) {
			tx.SetDeadline("a", time.Time{})
			tx.SetDeadline("b", time.Time{})
		})

		require.Equal(t, want, s.expired)
	}
}

// pinDeadlinesPerBusyBlock checks that the writes of the block's operations count only up to 16 MiB.
func pinDeadlinesPerBusyBlock(t *testing.T) {
	s := newTimed(t)
	value := make([]byte, 1<<20)
	s.onExpire = func(tx *state.Tx, name string) error {
		tx.Set(name, value)
		return nil
	}
	s.block.Ops = make([]pbft.Op, 2)

	s.must(func(tx *state.Tx) {
		for i := range 20 {
			tx.SetDeadline(fmt.Sprint(i), time.Time{})
			tx.Set("", value[:256<<10]) // each call but the first counts twice that
		}
	})

	require.Len(t, s.expired, 17)
}

// pinDurationsPerBlock checks that durations start until they have written 256 KiB.
func pinDurationsPerBlock(t *testing.T) {
	s := newTimed(t)
	name := func(i int) string { return fmt.Sprintf("%0128d", i) } // counts 512 bytes
	s.must(func(tx *state.Tx) {
		for i := range 513 {
			tx.SetDeadlineAfter(name(i), time.Hour)
		}
	})

	for member := range 3 {
		s.submit(member, s.due(member))
	}

	s.must(func(tx *state.Tx) {
		started, _ := tx.Deadline(name(511))
		waiting, _ := tx.Deadline(name(512))
		require.NotZero(t, started)
		require.Zero(t, waiting)
	})
}

// pinMigrations hashes the snapshots while the migration to version 1 fails, and then succeeds with that to version 2.
func pinMigrations(t *testing.T) {
	s := newScripted(t, state.Config{NewestVersion: 2, Migrate: func(tx *state.Tx) error {
		tx.Set(fmt.Sprint(tx.Version()), nil)
		if tx.TargetVersion() == 1 {
			return errors.New("failed")
		}
		return nil
	}})
	history := sha256.New()
	for i, version := range []uint32{0, 1, 1, 2} {
		s.Execute(&pbft.Block{Seq: message.Seq(i + 1), Level: 3, Version: version})
		require.NoError(t, s.Snapshot(history))
	}

	require.Equal(t, "548822b4baf9e0b39add61347a237b586d0a661b52043703fafcbba1f28944b1", hex.EncodeToString(history.Sum(nil)))
}

// pinCharges runs each kind of work in a block without shared bytes. A result that fills the rest of the operation's
// allowance must fit, and one more byte must not.
func pinCharges(t *testing.T) {
	long := make([]byte, 1<<20)
	cases := []struct {
		name   string
		work   func(*state.Tx)
		charge int // includes the byte that precedes a result
		fails  bool
	}{
		{"result", func(*state.Tx) {}, 1, false},
		{"error after a write", func(tx *state.Tx) { tx.Set("key", nil) }, 132, true},
		{"new key", func(tx *state.Tx) { tx.Set("key", long[:10]) }, 142, false},
		{"read", func(tx *state.Tx) { tx.Get("key") }, 1, false},
		{"replaced value", func(tx *state.Tx) { tx.Set("key", long[:20]) }, 162, false},
		{"deletion", func(tx *state.Tx) { tx.Delete("key") }, 152, false},
		{"retention", func(tx *state.Tx) { tx.KeepEvents(1, 100) }, 129, false},
		{"event", func(tx *state.Tx) { tx.Emit(long[:10]) }, 139, false},
		{"event that removes another", func(tx *state.Tx) { tx.Emit(nil) }, 267, false},
		{"deadline", func(tx *state.Tx) { tx.SetDeadlineAfter("name", 1) }, 265, false},
		{"replaced deadline", func(tx *state.Tx) { tx.SetDeadline("name", time.Time{}) }, 529, false},
		{"removed deadline", func(tx *state.Tx) { tx.CancelDeadline("name") }, 265, false},
		{"absent deadline", func(tx *state.Tx) { tx.CancelDeadline("name") }, 1, false},
	}
	const greedy = 3 // the first operations write until they fail, which uses up the shared bytes
	apply := func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		for op.Index < 0 {
			tx.Set("greedy", long)
		}
		c, excess := cases[op.Index/2], 1-op.Index%2
		c.work(tx)
		rest := long[:1024-c.charge+excess]
		if c.fails {
			return nil, errors.New(string(rest))
		}
		return rest, nil
	}
	s := openStore(t, state.Config{Apply: apply, Expire: func(*state.Tx, string) error { return nil }}, memoryDir(t))
	b := &pbft.Block{Seq: 1, Level: 3}
	for i := range greedy + 2*len(cases) {
		b.Ops = append(b.Ops, pbft.Op{Client: message.PublicKey{1, byte(i)}, Index: i - greedy, Data: long[:12]})
	}

	s.Execute(b)

	for i, c := range cases {
		require.True(t, b.Postponed(greedy+2*i), "%s: the charge has fallen", c.name)
		require.False(t, b.Postponed(greedy+2*i+1), "%s: the charge has risen", c.name)
	}
}
