package httpgateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"github.com/twothirds-bft/twothirds/internal/base/alarm"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
)

const (
	// shortRecordBytes is about what a key with a short result counts.
	shortRecordBytes = 250
	// fullFor is how long the store counts as full after it has refused a key. Each expiry makes room for another key,
	// so its size alone would say both in turns.
	fullFor = time.Minute
)

// keyHealth records the failures of a key store.
type keyHealth struct {
	mu                        sync.Mutex
	failed                    bool  // no record has been stored since the last failure
	unreported                error // a failure since the last report, even if it has passed
	fullUntil                 time.Time
	full, damaged, unwritable uint64
}

// note records the failure of a commit or a read.
func (h *keyHealth) note(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed, h.unreported = true, err
	if errors.Is(err, errDamaged) {
		h.damaged++
	} else {
		h.unwritable++
	}
}

// stored records that the store has taken a record.
func (h *keyHealth) stored() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed = false
}

// refuse records that a key has found the store full.
func (h *keyHealth) refuse() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.full++
	h.fullUntil = time.Now().Add(fullFor)
}

func (h *keyHealth) failing() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failed
}

// news returns whether the store is full, and the last failure since the previous call.
func (h *keyHealth) news() (full bool, failure error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	failure, h.unreported = h.unreported, nil
	return time.Now().Before(h.fullUntil), failure
}

func (h *keyHealth) counts() map[string]uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return map[string]uint64{"full": h.full, "damaged": h.damaged, "unwritable": h.unwritable}
}

// announce logs the rate of new keys that the store can sustain.
func (s *keyStore) announce(log *slog.Logger) {
	rate := float64(s.limit) / shortRecordBytes / time.Duration(s.ttl).Seconds()
	log.Info("opened the store of idempotency keys; proofs and long results lower its sustainable rate",
		"sustainable_keys_per_second", fmt.Sprintf("%.2f", rate), "ttl", time.Duration(s.ttl), "bytes", s.size.Load(), "limit", s.limit)
	if s.cluster != 0 {
		log.Info("the store began with another cluster, whose keys report an unknown outcome until they expire")
	}
}

// maintain looks after the store until ctx ends, so that it finds problems even without requests.
func (s *keyStore) maintain(ctx context.Context, log *slog.Logger) {
	problems := alarm.Alarm{Log: log.With("file", s.file.path)}
	defer s.report(&problems)
	for adminserver.Pause(ctx, time.Second) {
		s.renewPending()
		if s.needsCommit() {
			_ = s.commit() // it records its own failure
		}
		s.report(&problems)
	}
}

// needsCommit reports whether a record has expired or is unsaved, or something is wrong.
func (s *keyStore) needsCommit() bool {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	expired := false
	err := s.file.read(func(tx *bbolt.Tx) error {
		expired = firstExpired(tx, s.age()) != nil
		return s.file.check(tx)
	})
	return err != nil || expired || s.hasUnsaved()
}

func (s *keyStore) report(problems *alarm.Alarm) {
	full, failure := s.health.news()
	size := s.size.Load()
	usage := []any{"bytes", size, "limit", s.limit, "ttl", time.Duration(s.ttl)}
	switch {
	case errors.Is(failure, errDamaged):
		problems.Raise(slog.LevelError, "the store of idempotency keys is damaged, so operations with a key are refused", "err", failure)
	case failure != nil:
		problems.Raise(slog.LevelError, "cannot write the store of idempotency keys, so new keys are refused; check its disk", "err", failure)
	case full:
		problems.Raise(slog.LevelError, "the store of idempotency keys is full, so new keys are refused; raise its limit", usage...)
	case s.health.failing(): // only the next key can show whether the failure has ended
	case size > s.limit/5*4:
		problems.Raise(slog.LevelWarn, "the store of idempotency keys is nearly full; raise its limit, or keep keys for less time", usage...)
	default:
		problems.Clear("the store of idempotency keys is in order again", usage...)
	}
}
