package boot

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Origin remembers where a replica's state came from, to explain a later disagreement about that state.
type Origin struct {
	log        *slog.Logger
	trial      *statesync.Files // nil unless the start is from a provisional snapshot
	again      uint64           // the recovery generation
	snapshot   message.Seq      // the block of the start if no quorum had confirmed its state, else 0
	replica    remedy.Replica   // where the application keeps its state
	hidesStore func() bool      // see apply.Executor.HidesStore
	edition0   func() bool      // see apply.Executor.RunsEdition0
	outdated   bool             // that snapshot is of an earlier recovery generation
	replayed   bool             // it has begun that generation from the cluster's first block instead
	notEmpty   bool             // a volatile application has started with another digest than at its first start
	resumed    message.Seq      // the block after which a durable application resumed from its own storage, else 0
	compared   message.Seq      // the replica has no state to compare with a checkpoint below this block
	confirmed  atomic.Uint64    // the first checkpoint of the current generation that has become stable from there on, or 0
	later      atomic.Uint64    // the highest generation above again in which a quorum has signed a checkpoint, or 0
}

// noteBeginning notes where this replica has begun the current generation, unless a quorum has confirmed the result. That may have been
// in an earlier process, because an operator whose supervisor repeats each start sees only the last error.
func (s *startup) noteBeginning() {
	if s.Again == 0 {
		return
	}
	current := func(f recovery.Snapshot) bool { return f.Again >= s.Again }
	confirms := func(f recovery.Snapshot) bool { return current(f) && f.Certified }
	if stable := s.disk.log.Stable; stable != nil && stable.Again() >= s.Again || slices.ContainsFunc(s.disk.Snapshots, confirms) {
		return
	}
	then := s.disk.Disk
	then.App.Applied = 0
	then.Snapshots = slices.DeleteFunc(slices.Clone(then.Snapshots), current)
	if p := recovery.Decide(then); p.Source == recovery.Restore {
		s.origin.snapshot, s.origin.outdated = p.Base, true
	} else {
		s.origin.replayed = p.Refusal == 0 && p.Missing == recovery.Range{}
	}
}

// OnStable takes each new stable checkpoint. Only one goroutine at a time may call it.
func (o *Origin) OnStable(stable *message.CheckpointCert) {
	o.warnOfAgain(stable)
	if stable.Again() >= o.again && stable.Seq >= o.compared {
		o.confirmed.CompareAndSwap(0, uint64(stable.Seq))
	}
}

// warnOfAgain records and logs if a quorum is in a later recovery generation. This replica's checkpoints do not count
// until it is in that one too (spec C6).
func (o *Origin) warnOfAgain(stable *message.CheckpointCert) {
	if n := stable.Again(); n > max(o.again, o.later.Load()) {
		o.later.Store(n)
		o.log.Warn("the other members are in a later recovery generation; restart this replica with their program and their value of again, or its checkpoints do not count", "again", n)
	}
}

// CheckGeneration returns an error if a quorum is in a later recovery generation. A replica that is ahead of the others
// passes, because a rolling restart would otherwise wait for its first replica forever.
func (o *Origin) CheckGeneration() error {
	later := o.later.Load()
	if later == 0 {
		return nil
	}
	return fmt.Errorf("this replica's checkpoints do not count, because a quorum is in a later recovery generation; "+
		"set again = %d in its node.toml, and restart it with their program", later)
}

// Advise appends the remedy to an error that stops the replica.
func (o *Origin) Advise(err error) error {
	if errors.Is(err, ErrStartAgain) { // it needs no operator
		return err
	}
	replica := o.replica
	replica.HidesStore = o.hidesStore()
	replica.Edition0 = o.edition0()
	return remedy.Advise(err, replica)
}

// Explain adds what is known of the state of the start to an error about differing states, if that may be the cause.
func (o *Origin) Explain(err error) error {
	// A checkpoint can become stable before this replica has compared its state, so only an earlier one confirms it.
	first := message.Seq(o.confirmed.Load())
	if d, ok := errors.AsType[*core.DivergedError](err); ok && (first == 0 || first >= d.Seq) {
		missedFix := d.Stable.Again() > d.Own.Again()
		if !missedFix {
			err = o.mentionHistory(err)
		}
		switch {
		case o.snapshot > 0 && missedFix:
			return fmt.Errorf("%w; %w", err, ErrUnconfirmedSnapshot)
		case o.outdated:
			return o.blameSnapshot(fmt.Errorf("%w; %w", err, ErrUnconfirmedSnapshot), remedy.Symptom{Kind: remedy.OldSnapshot})
		case o.snapshot > 0:
			return remedy.Mark(fmt.Errorf("%w; %w", err, ErrUnconfirmedSnapshot), remedy.Symptom{Kind: remedy.Unconfirmed})
		case o.notEmpty && !missedFix:
			return fmt.Errorf("%w. The application has started with another digest than at its first start; "+
				"unless it implements pbft.Durable, it must discard its state before each start", err)
		case o.resumed > 0 && o.replica.Dir == "" && !missedFix: // package state writes atomically
			return fmt.Errorf("%w. The application resumed from its own storage after block %d, and no later checkpoint has confirmed that state; "+
				"adversary.ForDir tests whether it stores each block in one atomic write", err, o.resumed)
		}
	}
	switch e, ok := errors.AsType[*core.NondeterministicError](err); {
	case ok && o.outdated:
		return o.blameSnapshot(err, remedy.Symptom{Kind: remedy.OtherSnapshots, Again: e.Again})
	case ok && first == 0:
		return o.mentionHistory(err)
	}
	return err
}

// mentionHistory says if this replica may be the correct one after a fix. Each operator sees only the errors of their own replica.
func (o *Origin) mentionHistory(err error) error {
	if !o.replayed {
		return err
	}
	return fmt.Errorf("%w. This replica has executed the whole history for the fix. If other members have begun from a snapshot, "+
		"keep this state and follow docs/recovery.md#replicas-cannot-follow-a-fix instead of the next steps", err)
}

// blameSnapshot says that the replica has begun its recovery generation from a snapshot that may have the effects of the bug.
func (o *Origin) blameSnapshot(err error, s remedy.Symptom) error {
	err = fmt.Errorf("%w; this replica began from the snapshot of block %d, which the earlier application made", err, o.snapshot)
	return remedy.Mark(err, s)
}

// Advice says what to do if the members have signed different states and none has a quorum.
func (o *Origin) Advice() string {
	if !o.outdated {
		return "compare state at /status of all replicas, and start those that are down"
	}
	err := o.blameSnapshot(errors.New("the states differ"), remedy.Symptom{Kind: remedy.OtherSnapshots, Again: o.again + 1})
	return o.Advise(err).Error()
}
