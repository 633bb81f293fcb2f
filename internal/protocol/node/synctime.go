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

// Note records a sync that ended now.
func (t *SyncTimes) Note(now clock.Instant, took clock.Duration) {
	if len(t.longest) == 0 || now.Sub(t.since) >= clock.Second {
		t.longest = append(t.longest[max(0, len(t.longest)+1-syncSeconds):], 0)
		t.since = now
	}
	newest := &t.longest[len(t.longest)-1]
	*newest = max(*newest, took)
}

// Typical returns the estimate, or 0 before the first sync.
func (t *SyncTimes) Typical() clock.Duration {
	if len(t.longest) == 0 {
		return 0
	}
	var room [syncSeconds]clock.Duration
	sorted := append(room[:0], t.longest...)
	slices.Sort(sorted)
	return sorted[(len(sorted)-1)/2]
}
