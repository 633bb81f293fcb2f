package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

// transaction is a *state.Tx or a *model.
type transaction interface {
	Get(key string) []byte
	Set(key string, value []byte)
	Delete(key string)
	Range(from, to string) iter.Seq2[string, []byte]
	Prefix(prefix string) iter.Seq2[string, []byte]
	Emit(event []byte) uint64
	Events(from uint64) iter.Seq2[uint64, []byte]
}

// interpret takes any bytes for a program of three bytes per step, and returns all that the program has seen. It
// overwrites the bytes that it has passed or received.
func interpret(tx transaction, program []byte) (seen []byte, err error) {
	key := func(n byte) string {
		parts := []string{"", "\x00", "a", "b", "\xff"}
		return parts[n%5] + parts[n/5%5]
	}
	see := func(key any, value []byte) {
		seen = fmt.Appendf(seen, "%#v=%#v ", key, value)
		clear(value)
	}
	for program = program[:min(len(program), 30)]; len(program) >= 3; program = program[3:] {
		x, y := program[1], program[2]
		value := bytes.Repeat([]byte{y}, int(y%3))
		switch program[0] % 12 {
		case 0, 1, 2, 3:
			tx.Set(key(x), value)
		case 4:
			tx.Delete(key(x))
		case 5:
			see(key(x), tx.Get(key(x)))
		case 6:
			for k, v := range tx.Range(key(x), key(y)) {
				see(k, v)
			}
		case 7:
			for k, v := range tx.Prefix(key(x)) {
				see(k, v)
			}
		case 8:
			for k, v := range tx.Range("", "") {
				tx.Delete(key(x))
				tx.Set(key(y), value)
				see(k, v)
				if k == key(x+y) {
					break
				}
			}
		case 9:
			see(tx.Emit(value), nil)
		case 10:
			for n, event := range tx.Events(uint64(x % 16)) {
				see(n, event)
			}
		case 11:
			return seen, result.Error(seen)
		}
		clear(value)
	}
	return seen, nil
}

const keptEvents = 5

var interpreter = state.Config{
	Apply:   func(tx *state.Tx, op pbft.Op) ([]byte, error) { return interpret(tx, op.Data) },
	Query:   func(v *state.View, q pbft.Query) ([]byte, error) { return v.Get(string(q.Data)), nil },
	Migrate: func(tx *state.Tx) error { tx.KeepEvents(keptEvents, 1000); return nil },
}

type model struct {
	entries map[string]string
	events  []message.Event
	block   message.Seq
}

func (m *model) Set(key string, value []byte) { m.entries[key] = string(value) }
func (m *model) Delete(key string)            { delete(m.entries, key) }

func (m *model) Get(key string) []byte {
	if value, ok := m.entries[key]; ok {
		return []byte(value)
	}
	return nil
}

func (m *model) Range(from, to string) iter.Seq2[string, []byte] {
	return m.while(from, func(key string) bool { return to == "" || key < to })
}

func (m *model) Prefix(prefix string) iter.Seq2[string, []byte] {
	return m.while(prefix, func(key string) bool { return strings.HasPrefix(key, prefix) })
}

func (m *model) while(from string, holds func(string) bool) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for {
			keys := slices.Sorted(maps.Keys(m.entries))
			i, _ := slices.BinarySearch(keys, from)
			if i == len(keys) || !holds(keys[i]) || !yield(keys[i], m.Get(keys[i])) {
				return
			}
			from = keys[i] + "\x00"
		}
	}
}

func (m *model) Emit(event []byte) uint64 {
	m.events = append(m.events, message.Event{Block: m.block, Data: bytes.Clone(event)})
	return uint64(len(m.events))
}

func (m *model) Events(from uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		for i, event := range m.events {
			if n := uint64(i + 1); n >= from && i >= len(m.events)-keptEvents && !yield(n, bytes.Clone(event.Data)) {
				return
			}
		}
	}
}

// apply returns the result of a program.
func (m *model) apply(program []byte) string {
	trial := model{maps.Clone(m.entries), m.events, m.block}
	seen, err := interpret(&trial, program)
	if err != nil {
		return "-" + err.Error()
	}
	*m = trial
	return "+" + string(seen)
}

// digest returns that of a store which has reached the model's state by other operations.
func (m *model) digest(t *testing.T) pbft.Digest {
	s := newScripted(t, interpreter)
	defer s.Close()
	require.NoError(t, s.do(func(tx *state.Tx) {
		for key, value := range m.entries {
			tx.Set(key, []byte(value))
		}
	}))
	for _, event := range m.events {
		s.block.Seq = event.Block - 1
		require.NoError(t, s.do(func(tx *state.Tx) { tx.Emit(event.Data) }))
	}
	return s.Digest()
}

// memoryDir returns a new directory in memory.
func memoryDir(t *testing.T) string {
	fs := vfs.NewMem()
	dir := fmt.Sprintf("/%p", fs)
	statedb.Mounts.Store(dir, fs)
	t.Cleanup(func() { statedb.Mounts.Delete(dir) })
	return dir
}

func openStore(t *testing.T, c state.Config, dir string) *state.Store {
	s, err := c.Open(dir)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// A store acts like a map, wherever commits, restarts and restores fall. Its digest depends on all of its contents, and
// not on their history.
func TestStoreMatchesAMap(t *testing.T) {
	contents := map[pbft.Digest]string{}
	for seed := range longtest.Pick[byte](10, 50) {
		noise, dir := rand.NewChaCha8([32]byte{seed}), memoryDir(t)
		random, m, s := rand.New(noise), model{entries: map[string]string{}}, openStore(t, interpreter, dir)
		block := func(seq message.Seq) *pbft.Block {
			b := &pbft.Block{Seq: seq, Ops: make([]pbft.Op, random.IntN(4))}
			for i := range b.Ops {
				b.Ops[i].Data = make([]byte, random.IntN(24))
				_, _ = noise.Read(b.Ops[i].Data)
			}
			return b
		}
		for seq := message.Seq(1); seq <= 100; seq++ {
			b := block(seq)
			m.block = b.Seq
			for i, got := range s.Execute(b) {
				require.Equal(t, m.apply(b.Ops[i].Data), string(got), "seed %d, block %d", seed, seq)
			}
			switch random.IntN(20) {
			case 0:
				require.NoError(t, s.Close())
				s = openStore(t, interpreter, dir)
			case 1: // a later block is not in the snapshot, and does not survive its restore
				var snapshot bytes.Buffer
				write, err := s.Freeze()
				s.Execute(block(seq + 1))
				s.Digest()
				s.Execute(block(seq + 2))
				require.NoError(t, errors.Join(err, write(&snapshot), s.Restore(&snapshot)))
			case 2:
				require.Equal(t, m.digest(t), s.Digest(), "seed %d, block %d", seed, seq)
			case 3, 4, 5, 6:
				text := fmt.Sprintf("%q %v", m.entries, maps.Collect(m.Events(0)))
				require.Contains(t, []string{"", text}, contents[s.Digest()])
				contents[s.Digest()] = text
			}
		}
	}
}

func TestUnderTheAdversary(t *testing.T) {
	longtest.Only(t)
	// Check trusts the database of a plain Store, and would test it only briefly.
	embedded := func(dir string) (pbft.Application, error) {
		s, err := interpreter.Open(dir)
		return struct{ *state.Store }{s}, err
	}
	adversary.Check(t, adversary.ForDir(embedded), adversary.Workload(func(src adversary.Source) (program []byte) {
		for range 9 {
			program = append(program, byte(src.Draw("byte", 256)))
		}
		return program
	}))
}
