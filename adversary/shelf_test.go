package adversary_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// shelf is a durable set. An operation adds itself to the set, or removes itself if it is there. Its charges are far
// below any allowance.
type shelf struct {
	stock
	Metas map[message.Seq][]byte

	file, bug string
}

// stock is the snapshot of a shelf.
type stock struct {
	Seq   message.Seq
	Items map[string]bool
	Moves int
}

func newShelf(bug string) *shelf {
	return &shelf{Items: map[string]bool{}, Metas: map[message.Seq][]byte{}, bug: bug}
}

func forShelf(bug string) adversary.Option {
	return adversary.ForDir(func(dir string) (*shelf, error) {
		s := newShelf(bug)
		s.file = filepath.Join(dir, "shelf")
		b, err := os.ReadFile(s.file)
		if errors.Is(err, fs.ErrNotExist) {
			return s, nil
		}
		return s, errors.Join(err, json.Unmarshal(b, s))
	})
}

func item(src adversary.Source) []byte { return fmt.Append(nil, "item ", src.Draw("item", 8)) }

func (s *shelf) store() error {
	if s.file == "" {
		return nil
	}
	b, err := json.Marshal(s)
	return errors.Join(err, os.WriteFile(s.file+".new", b, 0o600), os.Rename(s.file+".new", s.file))
}

func (s *shelf) Execute(b *pbft.Block) [][]byte {
	results := b.Each(s.move)
	for i := range b.Ops {
		if !b.Postponed(i) || s.bug == "outside Each" {
			s.Moves++
		}
	}
	s.Seq, s.Metas[b.Seq] = b.Seq, b.Meta(results)
	if err := s.store(); err != nil {
		b.Abort(err)
	}
	return results
}

func (s *shelf) move(op pbft.Op, budget *pbft.Budget) []byte {
	if !budget.Charge(len(op.Data), 0) {
		return nil
	}
	s.toggle(op.Data)
	result := fmt.Append(nil, len(s.Items))
	if !budget.Charge(0, len(result)) && s.bug != "no undo" {
		s.toggle(op.Data)
	}
	return result
}

func (s *shelf) toggle(op []byte) {
	name := string(bytes.ToValidUTF8(op, nil))
	if s.Items[name] {
		delete(s.Items, name)
	} else {
		s.Items[name] = true
	}
}

func (s *shelf) Digest() pbft.Digest        { return sha256.Sum256(fmt.Append(nil, s.Items, s.Moves)) }
func (s *shelf) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(s.stock) }

// The bug "merges" behaves like a Restore that deletes only the items for which the snapshot still has a tombstone. It
// shows only in a replica that is further behind than this.
const tombstoneBlocks = 4

func (s *shelf) Restore(r io.Reader) error {
	var next stock
	if err := json.NewDecoder(r).Decode(&next); err != nil {
		return err
	}
	if s.bug == "merges" && next.Seq > s.Seq+tombstoneBlocks {
		maps.Copy(next.Items, s.Items)
	}
	s.stock = next
	clear(s.Metas)
	return s.store()
}

func (s *shelf) Applied() (message.Seq, error)        { return s.Seq, nil }
func (s *shelf) Meta(seq message.Seq) ([]byte, error) { return s.Metas[seq], nil }

func (s *shelf) Forget(through message.Seq) error {
	maps.DeleteFunc(s.Metas, func(seq message.Seq, _ []byte) bool { return seq <= through })
	return nil
}

func TestInnerShelf(t *testing.T) {
	inner(t)
	bug := os.Getenv("SHELF_BUG")
	app := adversary.ForApp(func() *shelf { return newShelf(bug) })
	if bug == "merges" {
		app = forShelf(bug)
	}
	adversary.Check(t, app, adversary.Workload(item), quick)
}

func TestDefaultsFindBugsOfTransferAndBudget(t *testing.T) {
	longtest.Slow(t)
	const postponed = `a postponed operation has an effect: .* where to look Execute \S*shelf_test.go:\d+ .* what differs `
	for bug, want := range map[string]string{
		"merges":       `Restore does not replace an existing state: .* where to look Restore \S*shelf_test.go:\d+ .* a peer's snapshot`,
		"no undo":      postponed + `.*Items`,
		"outside Each": postponed + `.*Moves`,
	} {
		t.Run(bug, func(t *testing.T) {
			out := runInner(t, t.TempDir(), "TestInnerShelf", "SHELF_BUG="+bug)
			t.Log(out)
			require.Regexp(t, want, strings.Join(strings.Fields(out), " "))
		})
	}
}

func TestCorrectShelf(t *testing.T) {
	longtest.Only(t)
	adversary.Check(t, forShelf(""), adversary.Workload(item))
}

func TestClustersFindARestoreThatMerges(t *testing.T) {
	longtest.Only(t)
	found := adversary.Search(forShelf("merges"), adversary.Workload(item), adversary.Worlds(100))
	require.NotNil(t, found)
	require.Contains(t, found.Failure.What, "Restore must replace the state of block")
}
