package kv

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Memory limits are based on counted bytes instead of measured memory, so that they are equal on all replicas.
const (
	DefaultBytesMax = 1 << 30
	EntryBytes      = 512 // counted for each key in addition to the bytes of the key and its value
)

// dirtyMax is the number of written keys after which Execute updates the tree.
const dirtyMax = 4096

// ErrConfig is wrapped by the errors of Config.Validate.
var ErrConfig = errors.New("kv: invalid configuration")

// Config configures a store. It must be equal on all replicas. The zero value is the default.
type Config struct {
	// BytesMax limits the memory for entries. Each entry counts as the bytes of its key and value plus EntryBytes. A
	// write that does not fit returns an error with code OOM and changes nothing. The default is 1 GiB.
	BytesMax int
}

// Validate returns an error that wraps ErrConfig, or nil.
func (c Config) Validate() error {
	if c.BytesMax < 0 {
		return fmt.Errorf("%w: BytesMax is negative", ErrConfig)
	}
	return nil
}

// Store is the replicated store. It implements pbft.Application, pbft.Querier, pbft.Snapshotter and pbft.Admitter. Only
// Admit and the function that Freeze returns may be called concurrently with other methods.
type Store struct {
	bytesMax int
	bytes    int
	entries  map[string]*entry

	tree  tree
	dirty []*entry     // entries written since the last update of the tree, each once
	views atomic.Int32 // number of snapshots in progress (see Freeze)

	parser  parser
	scratch []byte
}

// entry is one key with its value. A deleted entry remains until the tree is updated.
type entry struct {
	key     string
	place   hash // hash of the key: its place in the tree
	value   []byte
	dirty   bool
	deleted bool
	age     uint32 // see tree
}

var (
	_ pbft.Application = (*Store)(nil)
	_ pbft.Querier     = (*Store)(nil)
	_ pbft.Snapshotter = (*Store)(nil)
	_ pbft.Admitter    = (*Store)(nil)
)

// New returns an empty store, or the error of cfg.Validate.
func New(cfg Config) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.BytesMax == 0 {
		cfg.BytesMax = DefaultBytesMax
	}
	return &Store{bytesMax: cfg.BytesMax, entries: make(map[string]*entry), tree: tree{age: 1}}, nil
}

// Len returns the number of keys.
func (s *Store) Len() int { return len(s.entries) }

// Admit implements pbft.Admitter. It rejects malformed operations.
func (s *Store) Admit(op []byte) error {
	_, err := Parse(op)
	return err
}

// Execute implements pbft.Application.
func (s *Store) Execute(b *pbft.Block) [][]byte {
	if s.views.Load() == 0 {
		s.tree.frozen = 0
	}
	return b.Each(s.do)
}

// Query implements pbft.Querier. A query is an operation whose verbs are all ReadOnly, and its answer is the result
// that Execute would return. The answer is valid until the next call of the store.
func (s *Store) Query(q pbft.Query) ([]byte, error) {
	commands, err := s.parser.parse(q.Data)
	if err != nil {
		return nil, err
	}
	for i := range commands {
		if v := commands[i].Verb; !v.ReadOnly() {
			return nil, fmt.Errorf("kv: a query cannot contain %s, which writes; submit it as an operation", v)
		}
	}
	return s.run(commands), nil
}

// do executes one operation. A malformed one changes nothing. The result does not share memory with the store.
func (s *Store) do(op pbft.Op, budget *pbft.Budget) []byte {
	commands, err := s.parser.parse(op.Data)
	if err != nil {
		return []byte{kindMalformed}
	}
	// The store cannot undo a write, so it charges first. Only GET can cost more than in proportion to its length.
	reads := slices.ContainsFunc(commands, func(c Command) bool { return c.Verb == Get })
	if reads && !budget.Charge(0, min(s.resultsBytes(commands), ResultBytesMax)) {
		return nil
	}
	result := bytes.Clone(s.run(commands))
	if len(s.dirty) >= dirtyMax {
		s.Digest()
	}
	return result
}

// run executes commands while their results fit. The results may be in s.scratch.
func (s *Store) run(commands []Command) []byte {
	if commands[0].Verb == Multi && s.resultsBytes(commands) > ResultBytesMax {
		return appendData(nil, Error, errResults)
	}
	out := s.scratch[:0]
	for i := range commands {
		c := &commands[i]
		if len(out)+s.resultBytes(c) > ResultBytesMax {
			break
		}
		out = handlers[c.Verb](s, out, c.Args)
	}
	s.scratch = out
	return out
}

// resultBytes returns an upper bound for the size of c's result.
func (s *Store) resultBytes(c *Command) int {
	if c.Verb == Get {
		if e := s.entries[string(c.Args[0])]; e != nil {
			return resultSpare + len(e.value)
		}
	}
	return resultSpare
}

// resultsBytes returns an upper bound for the total size of the results of consecutive commands.
func (s *Store) resultsBytes(commands []Command) int {
	total, written := 0, make(map[string]int) // by key: the longest value that the commands may write
	for i := range commands {
		c := &commands[i]
		n := s.resultBytes(c)
		switch c.Verb {
		case Set:
			key := string(c.Args[0])
			written[key] = max(written[key], len(c.Args[1]))
		case Get:
			n = max(n, resultSpare+written[string(c.Args[0])])
		}
		total += n
	}
	return total
}

// Digest implements pbft.Application. See the package documentation.
func (s *Store) Digest() pbft.Digest {
	s.updateTree()
	return s.tree.root.sum()
}

// own returns e. If e is frozen, it replaces e with a writable copy and returns that.
func (s *Store) own(e *entry) *entry {
	if e.age > s.tree.frozen {
		return e
	}
	c := &entry{key: e.key, place: e.place, age: s.tree.age}
	s.entries[e.key] = c
	return c
}

// markDirty records that e was written.
func (s *Store) markDirty(e *entry) {
	if e.dirty {
		return
	}
	e.dirty = true
	s.dirty = append(s.dirty, e)
}

// updateTree updates the leaves of all dirty entries, in the order in which they were first written. A key that was
// deleted and set again has two entries, of which the later one counts.
func (s *Store) updateTree() {
	for i, e := range s.dirty {
		if e.deleted {
			s.tree.remove(&s.tree.root, &e.place, 0)
		} else {
			s.tree.put(&s.tree.root, e, s.leafHash(e), 0)
		}
		e.dirty, s.dirty[i] = false, nil
	}
	s.dirty = s.dirty[:0]
}

func (s *Store) leafHash(e *entry) hash {
	b := append(s.scratch[:0], tagLeaf)
	b = append(b, e.place[:]...)
	b = append(b, e.value...)
	s.scratch = b
	return sha256.Sum256(b)
}
