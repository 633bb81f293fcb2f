package statesync

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// A snapshot for which only a past epoch vouches is provisional. One process starts from it, and tries to reproduce the
// state at the root of the newest epoch. If that trial ends in any other way, the next start discards the snapshot. So
// no failure has to be recorded, not even one that kills the process (spec G9).

const (
	trialName = "provisional"
	// trialTime is how long a source's first trial may take. Each later one may take that, plus twice the last limit.
	trialTime = time.Minute
	// chargeMax keeps a charge from overflowing.
	chargeMax = 1000 * time.Hour
)

// Phase says what has become of the last provisional snapshot.
type Phase string

// The phases. They are stored, and package recovery reads them too.
const (
	NoTrial    Phase = ""
	Downloaded Phase = "downloaded" // no process has started from it
	Tried      Phase = "tried"      // a process has
	Discarded  Phase = "discarded"  // it is removed, but a durable application may still have a state from it
	Confirmed  Phase = "confirmed"  // it has led to the certified state
)

// Trial is the record of the last provisional snapshot.
type Trial struct {
	Phase   Phase                               `json:"phase"`
	Seq     message.Seq                         `json:"block"` // 0 once the snapshot is removed
	Source  message.ReplicaID                   `json:"source"`
	Charges map[message.ReplicaID]time.Duration `json:"charges"` // since the last confirmation; also the trials' time limits
}

// Pending reports whether the application's state may come from a snapshot that nothing has confirmed.
func (t Trial) Pending() bool { return t.Phase != NoTrial && t.Phase != Confirmed }

// Trial returns the current record, whose map must not be changed. s may be nil.
func (s *Files) Trial() Trial {
	if s == nil || s.trial.Load() == nil {
		return Trial{}
	}
	return *s.trial.Load()
}

// LoadTrial reads the record. A damaged one counts as missing, because it does not say which snapshot to distrust.
func (s *Files) LoadTrial() error {
	b, err := snapshot.ReadFile(s.Dir, trialName)
	if err != nil && !recovery.IsDamage(err) {
		return err
	}
	if t := new(Trial); json.Unmarshal(b, t) == nil {
		s.trial.Store(t)
	}
	return nil
}

func (s *Files) storeTrial(t Trial) error {
	b, err := json.Marshal(t)
	if err == nil {
		err = snapshot.WriteFile(s.Dir, trialName, b)
	}
	if err == nil {
		s.trial.Store(&t)
	}
	return err
}

// SetPhase makes a new phase durable. For Discarded, it removes the snapshot first.
func (s *Files) SetPhase(p Phase) error {
	t := s.Trial()
	t.Phase = p
	if p == Confirmed {
		t.Charges = nil
	}
	if p == Discarded {
		if err := s.Dir.Remove(t.Seq); err != nil {
			return err
		}
		t.Seq = 0
	}
	return s.storeTrial(t)
}

// markProvisional records that a download is provisional, if it is, and charges the trial to its source. There is one
// record, so the snapshot that it has named until now is removed.
func (e *Service) markProvisional(seq message.Seq) error {
	e.mu.Lock()
	source, provisional := e.machine.Provisional()
	members := e.members
	e.mu.Unlock()
	if !provisional {
		return nil
	}
	old, charges := e.files.Trial(), map[message.ReplicaID]time.Duration{}
	if old.Seq != 0 {
		if err := e.files.Dir.Remove(old.Seq); err != nil {
			return err
		}
	}
	for _, m := range members.List() {
		charges[m.ID] = old.Charges[m.ID]
	}
	charges[source] = min(2*charges[source]+trialTime, chargeMax)
	return e.files.storeTrial(Trial{Phase: Downloaded, Seq: seq, Source: source, Charges: charges})
}

// Confirm takes the digests at a checkpoint. At the root of the newest epoch it ends the trial, or returns an error if
// they are not the certified ones. The recovery generation excuses no difference.
func (s *Files) Confirm(at message.Point, state, clients message.Digest) error {
	history := s.Dir.Door().Epochs()
	root := history.Cert(history.Epoch() - 1)
	switch {
	case root == nil || at.Seq < root.Stable.Seq:
		return nil
	case at != root.Stable.Point() || state != root.Stable.State || clients != root.Stable.Clients:
		return fmt.Errorf("the state after block %d is not the one with which epoch %d begins", at.Seq, history.Epoch())
	}
	s.Log.Info("the provisional snapshot has led to the certified state", "block", at.Seq)
	return s.SetPhase(Confirmed)
}

// limitTrial returns an error if the trial has taken too long, as it does if no block continues the snapshot. Otherwise
// it returns when to wake up, which is next or the end of the trial.
func (e *Service) limitTrial(began, next clock.Instant) (clock.Instant, error) {
	t := e.files.Trial()
	switch end := began.Add(t.Charges[t.Source]); {
	case t.Phase != Tried:
	case !e.Clock.Now().Before(end):
		return next, fmt.Errorf("%w (the provisional snapshot of block %d has not led to the current epoch in time)", life.ErrStartAgain, t.Seq)
	case next.IsZero() || end.Before(next):
		return end, nil
	}
	return next, nil
}
