package statesync

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// A replica notices that a snapshot is missing or damaged when it serves it, or in the background (spec C8).

const (
	// lookEvery is how often the replica checks that its snapshot files exist.
	lookEvery = 10 * time.Second
	// scrubEvery is the pause between two readings of all snapshots. It grows by a second for each scrubBytes of them.
	scrubEvery = 5 * time.Minute
	scrubBytes = 4 << 20
	// localRetryMax bounds the pause after a local snapshot has failed, which doubles each time.
	localRetryMax = 10 * time.Minute
)

// LogLost logs that a snapshot is missing or damaged.
func LogLost(log *slog.Logger, seq message.Seq, why error) {
	log.Error("a snapshot is missing or damaged; it is removed and will be replaced", "block", seq, "err", why)
}

// scrub is the goroutine that checks the snapshots. It calls saveLocal when a restart would find none to start from.
func (e *Service) scrub(saveLocal func()) error {
	e.checkUntested()
	now := e.Clock.Now()
	nextScrub, nextLocal, retry := now.Add(scrubEvery), now, lookEvery
	for {
		e.mu.Lock()
		unsaved, size := e.machine.Unsaved(), e.machine.Size()
		e.mu.Unlock()
		if now = e.Clock.Now(); now.Sub(nextLocal) > retry {
			retry = lookEvery
		}
		if unsaved && !now.Before(nextLocal) {
			saveLocal()
			nextLocal, retry = now.Add(retry), min(2*retry, localRetryMax)
		}
		select {
		case <-e.Done():
			return nil
		case <-e.damaged:
			continue
		case <-time.After(lookEvery):
		}
		e.lookForFiles()
		if !e.Clock.Now().Before(nextScrub) {
			e.readAll()
			nextScrub = e.Clock.Now().Add(scrubEvery + time.Duration(size/scrubBytes)*time.Second)
		}
	}
}

// snapshots returns the snapshots that the replica relies on, oldest first.
func (e *Service) snapshots() []transfer.Own {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.machine.Snapshots()
}

// relies reports whether the replica relies on a snapshot.
func (e *Service) relies(seq message.Seq, root message.Digest) bool {
	return slices.ContainsFunc(e.snapshots(), func(s transfer.Own) bool { return s.Seq == seq && s.Root == root })
}

// lookForFiles finds snapshots that were deleted.
func (e *Service) lookForFiles() {
	relied := e.snapshots() // first, so that each of them was complete before the directory is read
	there, err := snapshot.List(e.files.Dir)
	for _, s := range relied {
		if err == nil && !slices.Contains(there, s.Seq) {
			e.checkLost(s.Seq, s.Root, fs.ErrNotExist)
		}
	}
}

// readAll reads every snapshot to its end, slowly.
func (e *Service) readAll() {
	for _, s := range e.snapshots() {
		e.checkLost(s.Seq, s.Root, e.files.Dir.Verify(s.Seq, s.Root, e.files.unhurried(io.Discard)))
	}
}

// checkLost takes the error of reading a snapshot. If its content is lost and the replica relies on it, the snapshot is
// logged once, removed and withdrawn, and a replacement is requested.
func (e *Service) checkLost(seq message.Seq, root message.Digest, err error) {
	e.losing.Lock()
	defer e.losing.Unlock()
	if !recovery.IsDamage(err) || !e.relies(seq, root) {
		return
	}
	LogLost(e.Log, seq, errors.Join(err, e.files.Dir.Remove(seq)))
	e.Update(func(m *transfer.Machine) { m.Lost(seq) })
	signal(e.damaged)
}

// onBlocksLost says that the log lacks blocks below first.
func (e *Service) onBlocksLost(first message.Seq) {
	e.Update(func(m *transfer.Machine) { m.Cut(first) })
	signal(e.damaged)
}
