package statesync

import (
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// Status describes the snapshots. See pbft.Room.
type Status struct {
	Bytes                       uint64
	Floor, Differ, Unrestorable string
	Distrusted                  string    // describes a snapshot that the replica is offered and does not install
	Shortage                    string    // describes a lasting lack of snapshots
	Download                    *Download // nil if there is none
}

// Download is the progress of a state transfer. See pbft.Fetching.
type Download struct {
	Seq             message.Seq
	Bytes, Of, Rate uint64
	Left            time.Duration
}

// Status returns the current status.
func (e *Service) Status() Status {
	if e == nil {
		return Status{Floor: "the application has no snapshots"}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	_, floor := e.machine.Floor(message.Seq(e.resumeAfter.Load()))
	return Status{
		Bytes: e.machine.Size(), Floor: floor, Differ: e.differ, Unrestorable: e.unrestorable,
		Distrusted: e.distrusted(), Shortage: e.shortage(), Download: e.fetching(e.Clock.Now()),
	}
}

// shortage describes a lasting lack of snapshots, or returns "". e.mu is held.
func (e *Service) shortage() string {
	backupSuffices := e.inherited && e.store.First() <= e.store.Root().Seq+1
	if e.machine.Unrebuildable() && !backupSuffices {
		return "this replica's disk could not rebuild its state, because that needs versions that the program no longer supports; " +
			"keep the previous release until a snapshot is certified, which needs a quorum, and keep or SnapshotEvery (see docs/recovery.md)"
	}
	text := e.machine.Shortage(e.Clock.Now())
	if text == "" || e.distrusted() != "" { // that problem names the cause
		return ""
	}
	return text + "; certifying a new snapshot needs a quorum, so start any members that are down (see docs/recovery.md)"
}

// fetching returns the progress of the download, or nil if there is none. e.mu is held.
func (e *Service) fetching(now clock.Instant) *Download {
	s, left := e.machine.Progress()
	if s == nil {
		return nil
	}
	f := &Download{Seq: s.Cert.Seq, Of: s.Manifest.Size}
	f.Bytes = f.Of - min(f.Of, uint64(left)*snapshot.ChunkBytes)
	if took := now.Sub(e.fetchBegan).Seconds(); took > 0 && f.Bytes > e.bytesBefore {
		rate := float64(f.Bytes-e.bytesBefore) / took
		f.Rate, f.Left = uint64(rate), time.Duration(float64(f.Of-f.Bytes)/rate*float64(time.Second)).Round(time.Second)
	}
	return f
}

// reportEvery is the interval in which the progress of a fetch is logged.
const reportEvery = 10 * time.Second

// logProgress logs the progress of a download from time to time.
func (e *Service) logProgress(now clock.Instant) {
	e.mu.Lock()
	f := e.fetching(now)
	due := f != nil && f.Bytes < f.Of && now.Sub(e.lastReport) >= reportEvery
	if due {
		e.lastReport = now
	}
	e.mu.Unlock()
	if due {
		e.Log.Info("downloading a snapshot", "block", f.Seq, "bytes", f.Bytes, "total", f.Of, "bytes_per_second", f.Rate, "time_left", f.Left)
	}
}
