package chaos

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/server/statuspage"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

const (
	watchEvery = 250 * time.Millisecond
	pollEvery  = 20 * time.Millisecond
	answerMax  = 5 * time.Second // for one request to an admin address
)

// watch reads the status and the record of a replica until the run ends.
func (r *runner) watch(id int) {
	for x := &r.replicas[id]; sleep(r.ctx, watchEvery) == nil && !x.retired.Load(); {
		if err := r.readRecord(id); err != nil {
			r.fail(err)
		} else if x.started.Load() {
			r.status(id)
		}
	}
}

// readRecord reads the records of faulty replicas too: they send false messages or have forgotten their votes, but they
// execute only what was decided.
func (r *runner) readRecord(id int) error {
	if !r.replicas[id].started.Load() {
		return nil
	}
	return r.judge.Read(id, func(offset int64) ([]byte, error) {
		data, err := r.cluster.ReadFile(id, recordFile, offset)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		return data, err
	})
}

func (r *runner) readRecords() error {
	for id := range r.replicas {
		if err := r.readRecord(id); err != nil {
			return err
		}
	}
	return nil
}

// status returns the status of a replica after inspecting it, or nil if the replica does not answer.
func (r *runner) status(id int) *statuspage.Report {
	ctx, cancel := context.WithTimeout(r.ctx, answerMax)
	defer cancel()
	s, err := r.cluster.Status(ctx, id)
	if err != nil || s.Room == nil {
		return nil
	}
	r.inspect(s)
	return s
}

func (r *runner) correct(id uint32) bool {
	return id >= uint32(len(r.replicas)) || !r.replicas[id].faulty.Load()
}

// inspect notes a new view or digest. It fails the run if a correct replica has given up its vote, has survived a panic
// or is accused.
func (r *runner) inspect(s *statuspage.Report) {
	if !r.correct(s.Replica) {
		return
	}
	if s.Learner != "" {
		r.fail(fmt.Errorf("replica %d has become a learner: %s", s.Replica, s.Learner))
	}
	for _, p := range s.Problems {
		if p.Kind == measure.ProblemPanic.String() {
			r.fail(fmt.Errorf("replica %d has the stack of a panic in its output: %s", s.Replica, p.Text))
		}
	}
	for _, text := range s.Evidence {
		raw, _ := hex.DecodeString(text) // what is left of bad text does not decode
		if e, err := wire.DecodeEvidence(raw); err != nil {
			r.fail(fmt.Errorf("replica %d shows invalid evidence: %w", s.Replica, err))
		} else if r.correct(uint32(e.Culprit)) {
			r.fail(fmt.Errorf("replica %d has evidence that the correct replica %d signed conflicting messages: %s", s.Replica, e.Culprit, text))
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.State != "" && s.State != r.digest {
		r.result.Unchanged = false
	}
	if old := &r.newest; s.Epoch > old.Epoch || s.Epoch == old.Epoch && s.View > old.View {
		now, text := r.meter.now(), fmt.Sprintf("epoch %d, view %d, primary %d. %s", s.Epoch, s.View, s.Primary, s.ViewWhy)
		r.newest, r.result.Events = *s, append(r.result.Events, Event{Kind: viewChange, From: now, To: now, Text: text})
	}
}

// primary returns the primary of the newest view that a correct replica has shown.
func (r *runner) primary() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int(r.newest.Primary)
}

// within polls a condition, and reports whether it came true before the limit and before the run failed.
func (r *runner) within(limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); !holds(); {
		if time.Now().After(end) || sleep(r.ctx, pollEvery) != nil {
			return false
		}
	}
	return true
}

func (r *runner) await(what string, holds func() bool) error {
	if r.within(r.cfg.Patience, holds) || r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	return fmt.Errorf("timed out after %v waiting until %s%s", r.cfg.Patience, what, r.describe())
}

// awaitEach waits for each of some replicas in turn until its status satisfies a condition.
func (r *runner) awaitEach(what string, ids []int, holds func(*statuspage.Report) bool) error {
	return each(ids, func(id int) error {
		return r.await(fmt.Sprintf("replica %d %s", id, what), func() bool {
			s := r.status(id)
			return s != nil && holds(s)
		})
	})
}

func (r *runner) awaitStart(ids ...int) error {
	return r.awaitEach("has started", ids, func(*statuspage.Report) bool { return true })
}

func (r *runner) awaitReady(ids []int) error {
	return each(ids, func(id int) error {
		return r.await(fmt.Sprintf("replica %d passes /readyz", id), func() bool { return r.ready(id) })
	})
}

func (r *runner) ready(id int) bool {
	ctx, cancel := context.WithTimeout(r.ctx, answerMax)
	defer cancel()
	_, err := r.cluster.Admin(ctx, id, http.MethodGet, "/readyz", nil)
	return err == nil
}

// awaitService waits for the acknowledgement of an operation that has not been sent yet.
func (r *runner) awaitService() error {
	now := r.meter.now()
	return r.await("a new operation is acknowledged", func() bool { return r.meter.read().sent > now })
}

// describe returns a line about each member, and one about the load.
func (r *runner) describe() string {
	var b strings.Builder
	for _, id := range r.seats {
		if s := r.status(id); s == nil {
			fmt.Fprintf(&b, "\nreplica %d: no answer", id)
		} else {
			fmt.Fprintf(&b, "\nreplica %d: epoch=%d view=%d target=%d decided=%d executed=%d stable=%d first=%d links=%d state=%.12s waiting=%q floor=%q",
				id, s.Epoch, s.View, s.Target, s.Decided, s.Executed, s.Stable, s.Room.First, s.Links, s.State, s.Waiting, s.Room.Floor)
		}
	}
	if m := r.meter.read(); m.failed > 0 {
		fmt.Fprintf(&b, "\nthe last of %d errors of the load: %v", m.failed, m.failure)
	}
	return b.String()
}

// each calls f for each id until it fails.
func each(ids []int, f func(id int) error) error {
	for _, id := range ids {
		if err := f(id); err != nil {
			return err
		}
	}
	return nil
}
