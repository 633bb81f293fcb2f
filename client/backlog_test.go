package client_test

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// laborer takes some virtual time for each operation, and returns how many it has executed.
type laborer struct {
	cost     time.Duration
	overhead time.Duration // for each block
	count    int
}

func (a *laborer) Digest() pbft.Digest { return pbft.Digest{} }

func (a *laborer) Execute(b *pbft.Block) (results [][]byte) {
	<-time.After(a.overhead + a.cost*time.Duration(len(b.Ops)))
	for range b.Ops {
		a.count++
		results = append(results, []byte(strconv.Itoa(a.count)))
	}
	return results
}

func laborers(primary, backups time.Duration) func(*fleet) {
	return func(f *fleet) {
		f.genesis.Interval = 128
		f.tune = func(cfg *pbft.Config) {
			cfg.Application = &laborer{cost: backups}
			if cfg.Self == 0 {
				cfg.Application = &laborer{cost: primary}
			}
		}
	}
}

// broadcaster sends each frame to all members, so that every backup times all of a client's requests.
type broadcaster struct {
	client.Endpoint
	members []message.Member
}

func (b broadcaster) Send(_ transport.Peer, f transport.Frame) bool {
	for _, m := range b.members {
		b.Endpoint.Send(m.Key, f)
	}
	return true
}

func broadcasting(cfg *client.Config) {
	connect := cfg.Connect
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
		e, err := connect(h, up)
		return broadcaster{e, cfg.Genesis.Members}, err
	}
}

// overtaken returns the most operations of a load that were executed while one of another client waited.
func (f *fleet) overtaken(load func()) (most int) {
	next := func() int {
		result, err := f.admin.Do(within(f.t, time.Hour), nil)
		require.NoError(f.t, err)
		count, err := strconv.Atoi(string(result))
		require.NoError(f.t, err)
		return count
	}
	last := next()
	var ended atomic.Bool
	go func() {
		load()
		ended.Store(true)
	}()
	for !ended.Load() {
		<-time.After(20 * time.Millisecond) // virtual; without a pause, this client would be a load of its own
		count := next()
		most = max(most, count-last)
		last = count
	}
	return most
}

// A bulk load waits in the pool, where another client passes it. It costs the primary its view only if that falls eight
// blocks behind the backups, and its successor then stays (spec B5).
func TestBulkLoadDelaysOnlyItsClient(t *testing.T) {
	longtest.Slow(t)
	const cost = 200 * time.Microsecond
	for name, c := range map[string]struct {
		primary time.Duration
		client  func(*client.Config)
		most    int
		views   message.View
	}{
		"equal replicas":               {cost, func(*client.Config) {}, 8000, 0},
		"a faster primary":             {cost / 2, func(*client.Config) {}, 16_000, 0},
		"a slightly slower primary":    {cost * 102 / 100, func(*client.Config) {}, 8000, 0},
		"a much slower primary":        {2 * cost, func(*client.Config) {}, 8000, 1},
		"requests sent to all members": {cost, broadcasting, 8000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inOneFleet(t, laborers(c.primary, cost), func(t *testing.T, f *fleet) {
				bulk := f.dialWith(c.client, 0, 1, 2, 3)
				most := f.overtaken(func() {
					_, errs := bulk.DoAll(within(t, time.Hour), slices.Repeat([][]byte{{1}}, 80_000))
					assert.Empty(t, errs)
				})
				require.Less(t, most, c.most)
				s := f.replicas[1].Status()
				require.LessOrEqual(t, s.View-message.View(s.Stats.Handovers), c.views)
				require.LessOrEqual(t, s.Stats.Handovers, uint64(1), "a client may complain once of the sudden wait (spec T13)")
			})
		})
	}
}

// An application that takes long for every block, however short, still gets long blocks (spec B5).
func TestOverheadOfBlocksDoesNotShortenThem(t *testing.T) {
	longtest.Slow(t)
	slow := func(f *fleet) {
		f.tune = func(cfg *pbft.Config) { cfg.Application = &laborer{overhead: 200 * time.Millisecond} }
	}
	inOneFleet(t, slow, func(t *testing.T, f *fleet) {
		_, errs := f.admin.DoAll(within(t, time.Hour), make([][]byte, 60_000))
		require.Empty(t, errs)
		require.Less(t, f.replicas[1].Status().Executed, message.Seq(50))
	})
}

// Backups do not depose a primary that holds their own requests, and Submit does not fail (spec B5, T1).
func TestBacklogOfMembersCostsNoView(t *testing.T) {
	longtest.Slow(t)
	const cost = time.Millisecond
	inOneFleet(t, laborers(cost, cost), func(t *testing.T, f *fleet) {
		_, err := f.admin.Do(within(t, time.Hour), nil) // shows that a short block is quick
		require.NoError(t, err)
		var load sync.WaitGroup
		for i := range 2700 {
			load.Go(func() {
				for range 2 {
					_, err := f.replicas[1+i%3].Submit(within(t, time.Hour), nil)
					assert.NoError(t, err)
				}
			})
		}
		load.Wait()
		require.Zero(t, f.replicas[1].Status().View)
	})
}
