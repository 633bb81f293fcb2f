// Package registry is a durable key-value application for tests, which can be told to make a mistake.
package registry

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Bug is a mistake that the registry can be told to make.
type Bug string

// The mistakes. The empty Bug is none.
const (
	HostClock      Bug = "host-clock"
	SeparateWrites Bug = "separate-writes"
	SkipsEmpty     Bug = "skips-empty-blocks"
	LosesDigest    Bug = "loses-digest"
	Merges         Bug = "restore-merges"
	RestoreInSteps Bug = "restore-in-steps"
	FreezesLate    Bug = "freezes-late"
	ForgetsTooMuch Bug = "forgets-too-much"
	StaleQuery     Bug = "stale-query"
	UnorderedQuery Bug = "unordered-query"
)

// The keys of the database. Those before metaPrefix are the state, which a snapshot contains.
const (
	DigestKey   = "d"
	entryPrefix = "e"
	positionKey = "h"
	metaPrefix  = "m"
	end         = "z"
)

// Registry is a durable application. The operation "name=value" sets an entry, and "name" deletes it. The result is the
// previous value. The operation "add name N" adds to an entry, and returns the sum. A query is the name of an entry.
type Registry struct {
	db     Database
	bug    Bug
	digest pbft.Digest       // of all operations and written values so far
	cache  map[string][]byte // of answers, for StaleQuery
}

var _ interface {
	pbft.Durable
	pbft.Freezer
	pbft.Querier
} = (*Registry)(nil)

// Open returns the application whose state is in db. It takes ownership of db.
func Open(db Database, b Bug) (*Registry, error) {
	r := &Registry{db: db, bug: b, cache: map[string][]byte{}}
	if b == LosesDigest {
		return r, nil
	}
	if err := r.loadDigest(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return r, nil
}

// Close implements io.Closer.
func (r *Registry) Close() error { return r.db.Close() }

// Digest implements pbft.Application.
func (r *Registry) Digest() pbft.Digest { return r.digest }

func (r *Registry) loadDigest() error {
	stored, err := r.get(DigestKey)
	copy(r.digest[:], stored)
	return err
}

func (r *Registry) scan(from, to string) ([]Change, error) {
	v, err := r.db.View()
	if err != nil {
		return nil, err
	}
	list, err := v.Scan(from, to)
	return list, errors.Join(err, v.Close())
}

// get returns the value of a key, or nil.
func (r *Registry) get(key string) ([]byte, error) {
	list, err := r.scan(key, key+"\x00")
	if len(list) == 0 {
		return nil, err
	}
	return list[0].Value, err
}

// deletions returns the changes that delete a range of keys.
func (r *Registry) deletions(from, to string) ([]Change, error) {
	list, err := r.scan(from, to)
	for i := range list {
		list[i].Value = nil
	}
	return list, err
}

func metaKey(seq message.Seq) string { return fmt.Sprintf("%s%020d", metaPrefix, seq) }

// Execute implements pbft.Application.
func (r *Registry) Execute(b *pbft.Block) (results [][]byte) {
	if r.bug == SkipsEmpty && len(b.Ops) == 0 {
		return nil
	}
	must := func(err error) {
		if err != nil {
			b.Abort(err)
		}
	}
	var changes []Change
	written := map[string][]byte{}
	for _, op := range b.Ops {
		name, value, _ := bytes.Cut(op.Data, []byte("="))
		if len(value) == 0 {
			value = nil
		}
		var amount int64
		var counter string
		_, err := fmt.Sscanf(string(op.Data), "add %s %d", &counter, &amount)
		adds := err == nil
		if adds {
			name = []byte(counter)
		}
		if adds && r.bug == HostClock { // as a rate limiter would, count each second separately
			name = fmt.Append(name, "@", time.Now().Unix())
		}
		key := entryPrefix + string(name)
		previous, ok := written[key]
		if !ok {
			previous, err = r.get(key)
			must(err)
		}
		result := previous
		if adds {
			sum, _ := strconv.ParseInt(string(previous), 10, 64) // other text counts as 0
			value = strconv.AppendInt(nil, sum+amount, 10)
			result = value
		}
		written[key], r.digest = value, sha256.Sum256(slices.Concat(r.digest[:], op.Data, value))
		changes, results = append(changes, Change{[]byte(key), value}), append(results, bytes.Clone(result))
	}
	changes = append(changes, Change{[]byte(DigestKey), r.digest[:]})
	if r.bug == SeparateWrites {
		must(r.db.Write(changes, true))
		changes = nil
	}
	must(r.db.Write(append(changes,
		Change{[]byte(positionKey), binary.BigEndian.AppendUint64(nil, uint64(b.Seq))},
		Change{[]byte(metaKey(b.Seq)), b.Meta(results)}), true))
	return results
}

// Query implements pbft.Querier.
func (r *Registry) Query(q pbft.Query) ([]byte, error) {
	if answer, ok := r.cache[string(q.Data)]; ok {
		return answer, nil
	}
	answer, err := r.get(entryPrefix + string(q.Data))
	if r.bug == StaleQuery {
		r.cache[string(q.Data)] = answer
	}
	if r.bug == UnorderedQuery && err == nil {
		var list []Change
		list, err = r.scan(entryPrefix, positionKey)
		names := map[string]bool{}
		for _, c := range list {
			names[string(c.Key)] = true
		}
		answer = fmt.Append(answer, slices.Collect(maps.Keys(names)))
	}
	return answer, err
}

// Applied implements pbft.Durable.
func (r *Registry) Applied() (message.Seq, error) {
	stored, err := r.get(positionKey)
	if stored == nil {
		return 0, err
	}
	return message.Seq(binary.BigEndian.Uint64(stored)), err
}

// Meta implements pbft.Durable.
func (r *Registry) Meta(seq message.Seq) ([]byte, error) { return r.get(metaKey(seq)) }

// Forget implements pbft.Durable.
func (r *Registry) Forget(through message.Seq) error {
	if r.bug == ForgetsTooMuch {
		through++
	}
	list, err := r.deletions(metaPrefix, metaKey(through+1))
	if err != nil {
		return err
	}
	return r.db.Write(list, false)
}

// Snapshot implements pbft.Snapshotter.
func (r *Registry) Snapshot(w io.Writer) error {
	list, err := r.scan(DigestKey, metaPrefix)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(list)
}

// Freeze implements pbft.Freezer.
func (r *Registry) Freeze() (func(io.Writer) error, error) {
	if r.bug == FreezesLate {
		return r.Snapshot, nil
	}
	v, err := r.db.View()
	return func(w io.Writer) error {
		list, err := v.Scan(DigestKey, metaPrefix)
		if err = errors.Join(err, v.Close()); err != nil {
			return err
		}
		return json.NewEncoder(w).Encode(list)
	}, err
}

// Restore implements pbft.Snapshotter.
func (r *Registry) Restore(from io.Reader) error {
	var state []Change
	if err := json.NewDecoder(from).Decode(&state); err != nil {
		return err
	}
	old, err := r.deletions(DigestKey, end)
	if err != nil {
		return err
	}
	writes := [][]Change{append(old, state...)}
	switch r.bug {
	case Merges:
		writes = [][]Change{state}
	case RestoreInSteps:
		writes = slices.AppendSeq([][]Change{old}, slices.Chunk(state, 4))
	default:
	}
	for _, changes := range writes {
		if err := r.db.Write(changes, true); err != nil {
			return err
		}
	}
	return r.loadDigest()
}
