package disk_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// class is one kind of disk fault, with what a log must guarantee in spite of it.
type class struct {
	name     string
	odds     disk.Odds
	capacity int64
	rot      bool // bits flip between two runs of the log
	image    bool // an old image is restored once
	// damages means that synced bytes may change. The log may then refuse to open, and must name a damaged record. It
	// may also drop the last synced records if no later one is intact (the package doc of storage/wal says why).
	damages bool
	// lies means that acknowledged records may disappear without a trace. The log must keep only what it synced before
	// the first such fault. No log on a single disk can do better, and the protocol counts the replica as faulty (spec
	// M4, R4).
	lies bool
}

var classes = []class{
	{name: "torn writes"},
	{name: "sync errors", odds: disk.Odds{SyncError: 12}},
	{name: "read errors", odds: disk.Odds{ReadError: 25}},
	{name: "full", capacity: 24 << 10},
	{name: "rot", rot: true, damages: true},
	{name: "lost writes", odds: disk.Odds{LostWrite: 40}, damages: true},
	{name: "misdirected writes", odds: disk.Odds{Misdirected: 40}, damages: true},
	{name: "stale reads", odds: disk.Odds{StaleRead: 8}, damages: true},
	{name: "lost syncs", odds: disk.Odds{LostSync: 12}, damages: true, lies: true},
	{name: "old image", image: true, lies: true},
}

// TestLogOnFailingDisk (spec N7, R2, R3; I5, A30, A31): on every class of disk, the log either holds a prefix of the
// written records that includes all acknowledged ones, or refuses to open and names a damaged record. Acknowledged
// records may only be missing where the class says that this cannot be detected. The log never returns other records.
func TestLogOnFailingDisk(t *testing.T) {
	longtest.Slow(t)
	seeds := longtest.Pick(10, 60)
	for i := range classes {
		c := &classes[i]
		t.Run(c.name, func(t *testing.T) {
			var opened, refused, lacked, faults int
			for seed := range uint64(seeds) {
				l := &logRun{t: t, class: c, draw: seeded(seed), group: map[int]int{}}
				l.disk = disk.New(l.draw)
				log, err := wal.Create(dir, l.options())
				require.NoError(t, err)
				l.log, l.disk.Odds, l.disk.Capacity = log, c.odds, c.capacity
				for range 6 {
					l.live()
					l.end()
					acked := l.acked
					if !l.open() {
						refused++
						break
					}
					opened++
					if l.written < acked {
						lacked++
					}
				}
				faults += len(l.disk.Faults())
			}
			t.Logf("%d faults; opened %d times, refused %d, %d lacked something acknowledged", faults, opened, refused, lacked)
			if !longtest.Enabled() {
				return // a small sample does not reach every outcome
			}
			require.Equal(t, c.name != "torn writes", faults > 0)
			require.Equal(t, c.damages, refused > 0)
			if c.lies {
				require.NotZero(t, lacked, "this class must cause undetectable losses")
			}
			require.Greater(t, opened, seeds)
		})
	}
}
