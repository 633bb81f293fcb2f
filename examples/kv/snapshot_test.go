package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// snapshot writes the snapshot directly from its definition.
func (o oracle) snapshot() string {
	keys := make([]string, 0, len(o))
	for k := range o {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b string) int { return bytes.Compare(place(a), place(b)) })
	b := binary.AppendUvarint([]byte(snapshotMagic), uint64(len(keys)))
	for _, k := range keys {
		b = append(binary.AppendUvarint(b, uint64(len(k))), k...)
		b = append(binary.AppendUvarint(b, uint64(len(o[k]))), o[k]...)
	}
	return string(b)
}

// A snapshot holds the state at the time of Freeze, regardless of what is executed before it has been written. A store
// that is restored from it behaves like the original.
func TestFrozenStateDoesNotChange(t *testing.T) {
	type frozen struct {
		write func(io.Writer) error
		want  string
	}
	rapid.Check(t, func(t *rapid.T) {
		s, o := newStore(Config{}), oracle{}
		var views []frozen
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "what") {
			case 0:
				write, err := s.Freeze()
				require.NoError(t, err)
				views = append(views, frozen{write, o.snapshot()})
			case 1:
				if len(views) > 0 {
					var b strings.Builder
					i := rapid.IntRange(0, len(views)-1).Draw(t, "view")
					require.NoError(t, views[i].write(&b))
					require.Equal(t, views[i].want, b.String())
					views = slices.Delete(views, i, i+1)
				}
			case 2:
				var b bytes.Buffer
				require.NoError(t, s.Snapshot(&b))
				restored := newStore(Config{})
				run(t, restored, "set forgotten 1")
				require.NoError(t, restored.Restore(&b))
				require.Equal(t, s.Digest(), restored.Digest())
				require.Equal(t, s.bytes, restored.bytes)
				if len(views) == 0 {
					s = restored
				}
			default:
				words := genWords.Draw(t, "command")
				require.Equal(t, []string{o.do(words)}, run(t, s, strings.Join(words, " ")))
			}
			require.Equal(t, o.digest(), s.Digest())
		}
	})
}

// later is a writer whose first Write waits for a channel.
type later struct {
	strings.Builder
	begin chan struct{}
}

func (l *later) Write(b []byte) (int, error) {
	<-l.begin
	return l.Builder.Write(b)
}

// Another goroutine can write the snapshot of a large state while the store executes blocks.
func TestFrozenStateIsReadBeside(t *testing.T) {
	longtest.Slow(t)
	s, o := newStore(Config{}), oracle{}
	for i := range 2 * dirtyMax {
		key, value := fmt.Sprint("key", i), fmt.Sprint(i)
		o[key] = value
		run(t, s, "set "+key+" "+value)
	}
	b := later{begin: make(chan struct{})}
	var beside sync.WaitGroup
	write, err := s.Freeze()
	require.NoError(t, err)
	beside.Go(func() { err = write(&b) })
	for i := range 2 * dirtyMax {
		if i == dirtyMax {
			close(b.begin)
		}
		run(t, s, fmt.Sprint("incr key", i), fmt.Sprint("del key", i*7), fmt.Sprint("set new", i, " x"))
	}
	beside.Wait()
	require.NoError(t, err)
	require.Equal(t, o.snapshot(), b.String())
}

func TestRestoreRefuses(t *testing.T) {
	whole := oracle{"a": "1", "b": "2"}.snapshot()
	for name, snapshot := range map[string]string{
		"nothing":     "",
		"other":       "another format",
		"cut":         whole[:len(whole)-1],
		"no keys":     whole[:len(snapshotMagic)],
		"longer":      whole + "x",
		"twice":       snapshotMagic + "\x02\x01a\x011\x01a\x011",
		"long key":    snapshotMagic + "\x01\xff\xff\xff\xff\x0f",
		"many claims": snapshotMagic + "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
	} {
		s := newStore(Config{})
		run(t, s, "set kept 1")
		require.ErrorIs(t, s.Restore(strings.NewReader(snapshot)), ErrSnapshot, name)
		require.Equal(t, []string{`"1"`}, run(t, s, "get kept"), name)
	}
	small := newStore(Config{BytesMax: EntryBytes + 10})
	require.ErrorContains(t, small.Restore(strings.NewReader(whole)), "more than 522 bytes")
}
