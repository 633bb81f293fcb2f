package httpgateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// storedBytesMax bounds a stored result with its proof. A repeat learns of a longer one only that it was executed.
const storedBytesMax = 256 << 10

var (
	errKeyReused = errors.New("the key was used with another body or another proof parameter; give each operation a new key")
	errKeysFull  = errors.New("no new key is accepted until older ones expire; try again later, or ask the operator to raise the limit")
	errKeyShare  = errors.New("the caller has used its share of the store")
)

// keyHash is the hash of an idempotency key.
type keyHash = [sha256.Size]byte

// keyStore remembers the responses to idempotency keys. Keys expire by the age of the store, which is the monotonic
// time for which it has been open, so that a wrong wall clock cannot shorten their lives.
type keyStore struct {
	file              *keyFile
	ttl, limit, share uint64
	cluster           uint64 // record.Cluster of new records
	opened            time.Time
	ageAtOpen         uint64
	size              atomic.Uint64 // of all records
	health            keyHealth
	writing           chan struct{} // a semaphore for the one goroutine that commits

	mu       sync.Mutex
	reserved map[keyHash]*reservation
	unsaved  map[keyHash]*record // records that the next commit stores; nil frees the key
	next     *commit
}

// reservation is the exclusive right to submit the operation of a key. Its holder calls begin, finish and release,
// which do nothing for nil.
type reservation struct {
	key, request keyHash
	caller       string // record.Caller

	refusal  error  // why a commit has not stored the key
	storedAt uint64 // the age of the store when the key was last stored as pending; guarded by keyStore.mu
	pending  bool   // between begin and finish; guarded by keyStore.mu
	released chan struct{}
}

func openKeys(cfg Config, cluster message.Digest) (*keyStore, error) {
	if err := os.Mkdir(cfg.Dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("create the directory for idempotency keys: %w", err)
	}
	path, err := filepath.Abs(filepath.Join(cfg.Dir, "idempotency.db")) // the working directory may change
	if err != nil {
		return nil, fmt.Errorf("find the directory for idempotency keys: %w", err)
	}
	file, err := openKeyFile(path)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	s := &keyStore{
		file: file, ttl: uint64(cfg.KeyTTL), limit: uint64(cfg.KeyBytesMax), share: uint64(shareOf(cfg.KeyBytesMax, cfg.CallerPercent)),
		opened: time.Now(), writing: make(chan struct{}, 1), next: newCommit(),
		reserved: make(map[keyHash]*reservation), unsaved: make(map[keyHash]*record),
	}
	err = file.write(func(tx *bbolt.Tx) (err error) {
		if s.ageAtOpen, err = load(tx); err != nil {
			return err
		}
		s.size.Store(storedBytes(tx))
		s.cluster, err = nameCluster(tx, cluster)
		return err
	})
	if err != nil {
		_ = file.close()
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return s, nil
}

func (s *keyStore) close() error { return errors.Join(s.commit(), s.file.close()) }

func (s *keyStore) age() uint64 { return s.ageAtOpen + uint64(time.Since(s.opened)) }

// reserve returns the response to an earlier request with the same key, for which it waits until ctx ends. If there was
// no such request, it grants the reservation and returns nil.
func (s *keyStore) reserve(ctx context.Context, r *reservation) (*response, error) {
	for {
		earlier, released, err := s.tryReserve(r)
		switch {
		case err != nil || earlier == nil:
			return nil, err
		case !bytes.Equal(earlier.Request, r.request[:]):
			return nil, errKeyReused
		case earlier.Cluster != s.cluster: // the operation may or may not be in the backup on which this cluster is founded
			return &response{Problem: unknownOutcome.with("this key was used with another cluster, or before a restore; query the application for the outcome")}, nil
		case earlier.Response != nil:
			return earlier.Response, nil
		case released == nil:
			return &response{Problem: unknownOutcome.with("the gateway stopped or failed while this key was pending; query the application for the outcome")}, nil
		}
		select {
		case <-released:
		case <-ctx.Done():
			return &response{Problem: inFlight("the operation with this key is still in flight; repeat the request later")}, nil
		}
	}
}

// tryReserve grants the reservation if its key has no record. released is nil unless another request has reserved it.
func (s *keyStore) tryReserve(r *reservation) (earlier *record, released <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if other := s.reserved[r.key]; other != nil {
		return s.newRecord(other, nil), other.released, nil
	}
	earlier, err = s.find(r.key)
	if err == nil && earlier == nil {
		r.released = make(chan struct{})
		s.reserved[r.key] = r
	}
	return earlier, nil, err
}

// find returns the record of a key, or nil. The caller holds s.mu.
func (s *keyStore) find(key keyHash) (*record, error) {
	found, ok := s.unsaved[key]
	if ok {
		return found, nil
	}
	err := s.file.read(func(tx *bbolt.Tx) (err error) {
		found, err = get(tx, key)
		return err
	})
	if err != nil {
		s.health.note(err)
		return nil, err
	}
	return found, nil
}

func (s *keyStore) newRecord(r *reservation, outcome *response) *record {
	return &record{Caller: r.caller, Cluster: s.cluster, Request: r.request[:], Response: outcome}
}

// begin durably records the key as pending.
func (s *keyStore) begin(r *reservation) error {
	if r == nil {
		return nil
	}
	if err := s.commit(r); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.pending, r.storedAt = r.refusal == nil, s.age()
	return r.refusal
}

// renewPending makes the next commit store those pending keys again that have used half of their time. Callers are told
// to repeat them, so they must not be missing after a crash.
func (s *keyStore) renewPending() {
	s.mu.Lock()
	defer s.mu.Unlock()
	age := s.age()
	for key, r := range s.reserved {
		if r.pending && age-r.storedAt >= s.ttl/2 {
			r.storedAt = age
			s.unsaved[key] = s.newRecord(r, nil)
		}
	}
}

func (s *keyStore) hasUnsaved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsaved) > 0
}

// finish stores the response, even beyond the limit. If the operation will never be executed, it frees the key. The
// key's time begins anew, so that callers who were told to ask again find the outcome.
//
// If the disk fails, the response stays in memory until a commit succeeds. No key begins before that, so there is at
// most one such response for each call in flight.
func (s *keyStore) finish(r *reservation, outcome response) {
	if r == nil {
		return
	}
	final := s.newRecord(r, &outcome)
	tooLong := outcome.size() > storedBytesMax
	switch {
	case outcome.Problem != nil && outcome.Problem.Outcome == "":
		final = nil
	case tooLong:
		final.Response = &response{Problem: resultLost.with("the response had %d bytes, and at most %d are stored", outcome.size(), storedBytesMax)}
	}
	s.mu.Lock()
	r.pending = false
	s.unsaved[r.key] = final
	backlog := len(s.unsaved)
	s.mu.Unlock()
	if tooLong && backlog > defaultCallsMax { // such results must not pile up, so a later commit stores the record
		return
	}
	_ = s.commit() // maintain reports a failure, and tries again
}

func (s *keyStore) release(r *reservation) {
	if r == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.reserved, r.key)
	close(r.released)
}
