package apply

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// Versions describes the versions of the application. See pbft.Versions.
type Versions struct {
	Played, Offered uint32
	Waits           []message.ReplicaID
	Problem         string
	Edition         int
}

// Opener opens sessions under this replica's key, because an opening carries the replica's offer. See local.Client.
type Opener interface {
	SetOffer(awaited uint64)
	Reopen(force bool)
}

// migrationTrial is the outcome of the last trial of the application's migrations (spec X17).
type migrationTrial struct {
	problem  string
	retryAt  clock.Instant
	warnings []string // which have been logged
	edition  int      // of the state itself
}

// trialPause is how many times its own duration a failed trial waits, so that trials take 1% of the time at most.
const trialPause = 100

// trialPauseMin keeps an idle cluster idle. A new offer makes a block, and a trial after that block could change the offer again.
const trialPauseMin = 100 * clock.Millisecond

// TryMigrations decides which version the replica offers. Other packages may call it only before Start.
func (x *Executor) TryMigrations() error {
	began := x.Clock.Now()
	problem, err := x.TryVersions()
	ended := x.Clock.Now()
	x.migration.problem = problem
	x.migration.retryAt = ended.Add(max(trialPause*ended.Sub(began), trialPauseMin))
	if err != nil {
		return err
	}
	return x.inspectStore()
}

// inspectStore reads the edition, and logs the new warnings of the last trial.
func (x *Executor) inspectStore() error {
	store := x.App.Store()
	if store == nil {
		return nil
	}
	warnings := store.TrialWarnings()
	for _, warning := range warnings {
		if !slices.Contains(x.migration.warnings, warning) {
			x.Log.Warn("the trial of a version has found a risk", "risk", warning)
		}
	}
	x.migration.warnings = warnings
	return x.call(func() { x.migration.edition = store.Edition() })
}

// RunsEdition0 reports whether the application's store has executed its last block in edition 0. Any goroutine may call it.
func (x *Executor) RunsEdition0() bool {
	store := x.App.Store()
	return store != nil && store.RunsEdition0()
}

// retryDue reports whether a failed trial should be repeated, because the state may allow the migration by now.
func (x *Executor) retryDue() bool {
	return x.Offer().Newest < x.Program().Newest && !x.Clock.Now().Before(x.migration.retryAt)
}

// trialOutdated reports whether the offer of a version that has not begun may have to be withdrawn.
func (x *Executor) trialOutdated() bool {
	return x.App.Store() != nil && x.Offer().Newest > x.Table().Version() && x.App.Store().TrialOutdated()
}

// VersionDue reports whether the next block begins a version.
func (x *Executor) VersionDue() bool { return x.versionDue.Load() }

// rules is what the offers of versions depend on.
type rules struct {
	version, level uint32
	members        *message.Members
}

func (x *Executor) rules() rules {
	return rules{x.Table().Version(), x.Table().Level(), x.CurrentMembers()}
}

// followVersions updates the offer and the status after a block. opened says that the block has opened a session.
func (x *Executor) followVersions(before rules, opened bool) error {
	now, offer := x.rules(), x.Offer()
	if now.level != before.level {
		x.Log.Info("feature level has begun", "feature_level", now.level, "block", x.Point().Seq)
	}
	if now.version != before.version {
		x.snapshots.Update(func(m *transfer.Machine) { m.SetVersion(now.version) })
	}
	if now.version != before.version || x.retryDue() || x.trialOutdated() {
		if err := x.TryMigrations(); err != nil {
			return err
		}
	}
	first := x.Point().Seq == 1 // it has a migration, although the version stays 0
	if first {
		if err := x.inspectStore(); err != nil {
			return err
		}
	}
	if first || opened || offer != x.Offer() || now != before {
		x.noteVersions()
	}
	return nil
}

// noteVersions is called after the start, and after each block that may have changed the offers or the version. If the
// session table has another offer of this replica than its current one, and that matters, it opens a session.
func (x *Executor) noteVersions() {
	v := &Versions{Played: x.Table().Version(), Offered: x.Program().Newest, Problem: x.migration.problem, Edition: x.migration.edition}
	for i, members := 0, x.CurrentMembers(); i < members.Len(); i++ {
		if m := members.At(i); m.Power > 0 && v.Offered > v.Played && x.Table().Offer(m.Key).Newest <= v.Played {
			v.Waits = append(v.Waits, m.ID)
		}
	}
	if old := x.versions.Swap(v); old != nil && (old.Played != v.Played || !slices.Equal(old.Waits, v.Waits)) {
		x.Log.Info("application version status changed", "active", v.Played, "offered", x.Offer().Newest, "waiting_for", v.Waits)
	}
	x.versionDue.Store(x.NextBeginsVersion())
	x.opener.SetOffer(x.Table().Awaited(x.Offer()))
	if x.MustOffer() {
		x.opener.Reopen(true)
	}
}
