package node

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// SyncTimes estimates the duration of a slow sync, for the timeouts of T2. The estimate is the median of the longest
// syncs of the last five seconds that had any. A single pause of the disk or the machine affects one or two of these
// seconds and does not change the estimate, however idle the replica is afterwards. A disk that has become slower
// changes it after three seconds.
type SyncTimes struct {
	since   clock.Instant    // the beginning of the newest second
	longest []clock.Duration // longest sync of each second, the newest last
}

const syncSeconds = 5

// An idle replica takes no samples. After syncLifetime without one, the old ones count as at most syncLapsed. They are
// not dropped, or each rare request to a cluster with slow disks would cost a view.
const (
	syncLifetime = 60 * clock.Second
	syncLapsed   = clock.Second
)

// lapse lowers the samples if the last one is old.
func (t *SyncTimes) lapse(now clock.Instant) {
	if now.Sub(t.since) < syncLifetime {
		return
	}
	for i, took := range t.longest {
		t.longest[i] = min(took, syncLapsed)
	}
}

// Note records a sync that ended now.
func (t *SyncTimes) Note(now clock.Instant, took clock.Duration) {
	if len(t.longest) == 0 || now.Sub(t.since) >= clock.Second {
		t.longest = append(t.longest[max(0, len(t.longest)+1-syncSeconds):], 0)
		t.since = now
	}
	newest := &t.longest[len(t.longest)-1]
	*newest = max(*newest, took)
}

// Typical returns the estimate, or 0 before the first sync. The driver must also call it while nothing is synced.
func (t *SyncTimes) Typical(now clock.Instant) clock.Duration {
	if len(t.longest) == 0 {
		return 0
	}
	t.lapse(now)
	var room [syncSeconds]clock.Duration
	sorted := append(room[:0], t.longest...)
	slices.Sort(sorted)
	return sorted[(len(sorted)-1)/2]
}
