package virtual

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/longtest"
	"github.com/twothirds-bft/twothirds/internal/replica/node"
)

const megabit = 1e6 / 8

// throttle has a replica propose one request per round trip. It still proposes overdue requests first.
func throttle(t *testing.T, r *replica) {
	t.Helper()
	cfg, res := r.config(), r.disk.recover(r.w.root)
	cfg.Core.WindowBytes, cfg.Core.BlockBytes = 1, 64<<10
	res.Now, res.Bootstrap = r.w.now, true
	n, err := node.New(cfg, res)
	require.NoError(t, err)
	r.node = n
}

// The backups judge a primary by the rate that they measure among themselves. It keeps its view if it is nearly as fast
// as they are, and loses it if it is much slower, whether by its link or on purpose (spec T2).
func TestPrimaryIsJudgedByTheBackupsRate(t *testing.T) {
	for _, c := range []struct {
		name             string
		primary, backups int // Mbit/s
		throttles        bool
		views            uint64
	}{
		{name: "a little slower", primary: 7, backups: 10},
		{name: "much slower", primary: 4, backups: 20, views: 1},
		{name: "throttling", primary: 40, backups: 40, throttles: true, views: 1},
	} {
		for _, signed := range longtest.Pick([]bool{false}, []bool{false, true}) {
			t.Run(fmt.Sprintf("%s, signed %v", c.name, signed), func(t *testing.T) {
				if c.throttles {
					longtest.Only(t)
				}
				cfg := Config{Regions: regions.Config{Map: "50ms", Clients: "0"}, Bandwidth: c.backups * megabit, Signed: signed}
				w, err := newWorld(cfg, &benchmarks.Load{Clients: 64, Outstanding: 128, Payload: 256, For: 12 * time.Second, Drain: time.Second})
				require.NoError(t, err)
				w.replicas[0].line.perSecond = c.primary * megabit
				if c.throttles {
					throttle(t, w.replicas[0])
				}
				require.NoError(t, w.connect(t.Context()))
				require.Zero(t, system{w}.View())
				require.NoError(t, w.drive(t.Context()))
				require.NoError(t, w.wrong)
				require.Equal(t, c.views, system{w}.View())
			})
		}
	}
}
