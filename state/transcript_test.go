package state_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// A transcript executes blocks, and records all that replicas must agree on. Each block has these lines:
//
//	result   the result of an operation, and what the block's budget has charged for its writes and for that result
//	counted  what each migration, operation and deadline has written, as WritesMax counts
//	read     the entries and bytes that each has read, from edition 2 on
//	set      an entry that has changed, with the key that docs/format.md gives it
//	deleted  an entry that is gone
//	digest   the digest of the state, which also covers the entries that are abbreviated
type transcript struct {
	t       *testing.T
	store   *state.Store
	probe   storeprobe.Store
	seq     message.Seq
	level   uint32
	sender  message.PublicKey // of the operations; at first the only member
	version uint32
	work    func(*state.Tx) (any, error)
	entries map[string][]byte
	text    strings.Builder
}

// newTranscript opens a store. If the rules lack Apply, its operations are the functions that do receives.
func newTranscript(t *testing.T, rules state.Config) *transcript {
	s := &transcript{t: t, level: 3, sender: memberKey(0)}
	if rules.Apply == nil {
		rules.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			value, err := s.work(tx)
			return fmt.Append(nil, value), err
		}
	}
	s.store = openStore(t, rules, memoryDir(t))
	s.probe, _ = extension.As[storeprobe.Store](s.store)
	return s
}

// check compares the transcript with its file. Nothing can rewrite that file, because the edition is frozen.
func (s *transcript) check(name string) {
	want, err := os.ReadFile(filepath.Join("testdata", name))
	require.NoError(s.t, err)
	require.Equal(s.t, string(want), s.text.String(), "this change would split a mixed cluster, so it needs a new edition")
}

// do executes a block with one operation.
func (s *transcript) do(title string, work func(*state.Tx) (any, error)) {
	s.work = work
	s.block(title, []byte("work"))
}

// block executes a block with the sender's operations. Those of the member may be clock readings.
func (s *transcript) block(title string, ops ...[]byte) {
	members, err := message.NewMembers(1, []message.Member{{Key: memberKey(0), Power: 1}})
	require.NoError(s.t, err)
	s.seq++
	b := &pbft.Block{Seq: s.seq, Level: s.level, Version: s.version}
	for _, op := range ops {
		b.Ops = append(b.Ops, pbft.Op{Client: s.sender, Members: members, Data: op})
	}
	charges := make([]struct{ written, result int }, len(ops))
	exec.FilterCharges(b, func(position, written, result int) (int, int) {
		charges[position].written += written
		charges[position].result += result
		return written, result
	})
	var results, counted, read []string
	hasRead := false
	s.probe.OnCharge(func(c storeprobe.Charge) {
		counted = append(counted, fmt.Sprint(c.Written))
		read = append(read, fmt.Sprintf("%d/%d", c.ReadEntries, c.ReadBytes))
		hasRead = hasRead || c.ReadEntries > 0
	})

	for i, r := range s.store.Execute(b) {
		results = append(results, fmt.Sprintf("result  %s, charged %d+%d", quoteBytes(string(r)), charges[i].written, charges[i].result))
	}

	fmt.Fprintf(&s.text, "block %d, version %d: %s\n", s.seq, s.version, title)
	s.print(firstAndLast(results)...)
	if counted != nil {
		s.print("counted " + strings.Join(firstAndLast(counted), " "))
	}
	if hasRead {
		s.print("read    " + strings.Join(firstAndLast(read), " "))
	}
	s.print(firstAndLast(s.changes())...)
	digest := s.store.Digest()
	s.print(fmt.Sprintf("digest  %x", digest[:]))
}

func (s *transcript) ask(title string, query []byte) {
	answer, err := s.store.Query(pbft.Query{Client: memberKey(0), Data: query})
	fmt.Fprintf(&s.text, "query: %s\n", title)
	if err != nil {
		s.print("error   " + err.Error())
	} else {
		s.print("answer  " + quoteBytes(string(answer)))
	}
}

func (s *transcript) print(lines ...string) {
	for _, line := range lines {
		fmt.Fprintf(&s.text, "  %s\n", line)
	}
}

// changes describes the entries that have changed since the last call.
func (s *transcript) changes() (lines []string) {
	before := s.entries
	s.entries = s.probe.Entries()
	for _, key := range slices.Sorted(maps.Keys(s.entries)) {
		value := s.entries[key]
		if old, ok := before[key]; !ok || !slices.Equal(old, value) {
			lines = append(lines, "set     "+quoteEntry(key)+" = "+quoteEntry(string(value)))
		}
		delete(before, key)
	}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		lines = append(lines, "deleted "+quoteEntry(key))
	}
	return lines
}

func firstAndLast(list []string) []string {
	if len(list) <= 10 {
		return list
	}
	return []string{list[0], fmt.Sprintf("(%d more)", len(list)-2), list[len(list)-1]}
}

func quoteEntry(b string) string {
	if len(b) > 200 {
		return fmt.Sprintf("%s... (%d bytes)", quoteBytes(b[:27]), len(b))
	}
	return quoteBytes(b)
}

// quoteBytes differs from strconv.Quote in that it never takes several bytes for one character.
func quoteBytes(b string) string {
	var quoted []byte
	for _, c := range []byte(b) {
		if c < ' ' || c > '~' {
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	return "`" + string(quoted) + "`"
}
