package pbft_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/transport"
)

// A faulty primary answers each client once, so late that the client takes the cluster for overloaded and spares the
// backups its next request. Then it orders nothing. That neither stretches its term, nor keeps the clients from its
// successor (spec T8, X2).
func TestSlowAnswersGainNoTime(t *testing.T) {
	longtest.Slow(t)
	const (
		term    = 30 * time.Second
		clients = 4
		faulty  = 1
	)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		answerAt := time.Now().Add(term + 10*time.Second)
		c.tune = func(cfg *pbft.Config) {
			cfg.TimeoutMin = 2 * time.Second
			cfg.Term = term
			if cfg.Self == faulty {
				c.hearClientsOnlyAt(answerAt, cfg)
			}
		}
		c.startAll()
		var served [clients]atomic.Bool
		for i := range served {
			write := c.newClient(0)
			go func() {
				for {
					_, err := write(t.Context(), make([]byte, 16<<10))
					if err != nil {
						return
					}
					served[i].Store(c.reps[0].Status().View > faulty)
					time.Sleep(2 * time.Second)
				}
			}()
		}
		t.Cleanup(func() { time.Sleep(2 * time.Second) })
		later(term)
		for time.Now().Before(answerAt) {
			c.submit(faulty, "restarts the progress timers")
			c.rest()
		}

		later(term - 12*time.Second)
		require.EqualValues(t, faulty, c.reps[0].Status().View, "the attack is noticed too early for this test")
		synctest.Sleep(10 * time.Second)

		require.EqualValues(t, faulty+1, c.reps[0].Status().View)
		for i := range served {
			require.True(t, served[i].Load(), "client %d", i)
		}
	})
}

// hearClientsOnlyAt holds a replica's first operation from each client until a time, and drops the later ones.
func (c *cluster) hearClientsOnlyAt(at time.Time, cfg *pbft.Config) {
	connect := cfg.Connect
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		return connect(func(from transport.Peer, data []byte) {
			_, member := c.members[from]
			switch {
			case member || len(data) < 1<<10:
				h(from, data)
			case time.Now().Before(at):
				time.Sleep(time.Until(at))
				h(from, data)
			}
		}, up)
	}
}
