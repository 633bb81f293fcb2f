//go:build linux

package acceptance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const writers = 8

// load writes keys through broadcast_tx_commit, each once, and remembers what the replicas have answered.
type load struct {
	c    *cluster
	stop func() // waits for the transactions in flight
	keys atomic.Int64

	mu      sync.Mutex
	acked   map[string]string
	unknown map[string]string // the answer was an error, so these may have been executed
	height  int64             // the highest that was acknowledged
}

// startLoad starts writers that send to each of the replicas in turn, whether or not it runs.
func startLoad(c *cluster, perSecond int) *load {
	l := &load{c: c, acked: map[string]string{}, unknown: map[string]string{}}
	ctx, cancel := context.WithCancel(c.t.Context())
	tick := time.NewTicker(time.Second / time.Duration(perSecond))
	var running sync.WaitGroup
	for range writers {
		running.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
				}
				l.writeNext()
			}
		})
	}
	l.stop = func() { cancel(); running.Wait(); tick.Stop() }
	c.t.Cleanup(l.stop)
	return l
}

// writeNext sends a new key to the next replica in turn.
func (l *load) writeNext() bool {
	n := l.keys.Add(1)
	return l.write(int(n)%len(l.c.clients), n)
}

// write sends the key of a number to a replica, and reports whether it was acknowledged.
func (l *load) write(id int, n int64) bool {
	key, value := fmt.Sprintf("key%d", n), fmt.Sprintf("%d.%s", n, strings.Repeat("v", 100))
	res, err := l.c.clients[id].BroadcastTxCommit(l.c.ctx, kvstore.NewTx(key, value))
	if errors.Is(err, syscall.ECONNREFUSED) { // nothing was sent
		return false
	}
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.unknown[key] = value
		return false
	}
	if assert.True(l.c.t, res.CheckTx.IsOK() && res.TxResult.IsOK() && res.Height > 0, "replica %d answered %+v for %s", id, res, key) {
		l.acknowledge(key, value, res.Height)
	}
	return true
}

func (l *load) acknowledge(key, value string, height int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked[key], l.height = value, max(l.height, height)
}

func (l *load) acknowledged() (count int, height int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked), l.height
}

// submit puts a transaction into a replica's mempool.
func (l *load) submit(id int, key, value string) {
	res, err := l.c.clients[id].BroadcastTxSync(l.c.t.Context(), kvstore.NewTx(key, value))
	if err == nil { // the transaction may kill the replica before it answers
		require.Zero(l.c.t, res.Code, res.Log)
	}
}

// commitTo waits until each of some replicas has acknowledged a new transaction.
func (l *load) commitTo(ids ...int) {
	l.c.t.Helper()
	l.c.awaitEach("acknowledges a transaction", ids, func(id int) bool { return l.write(id, l.keys.Add(1)) })
}

// verify ends the load. It checks that every member has every acknowledged key, and that all agree on the other keys,
// on the height and on its hashes. It returns the applications' common state, and the number of keys that were written.
func (l *load) verify() (state abci.ResponseInfo, written int) {
	c := l.c
	c.t.Helper()
	l.stop()
	l.commitTo(c.members...) // a mempool proposes in order, so it holds no earlier transaction afterwards
	state = c.awaitAgreement(l.height)
	var executed map[string]string // of the unknown ones
	for i, id := range c.members {
		found := c.read(id, l.acked)
		for key, value := range l.acked {
			require.Equal(c.t, value, found[key], "replica %d has lost %s", id, key)
		}
		found = c.read(id, l.unknown)
		if i == 0 {
			executed = found
		}
		require.Equal(c.t, executed, found, "replicas %d and %d", c.members[0], id)
	}
	c.t.Logf("replicas %v agree on height %d and app hash %X; each has all %d acknowledged keys, and the same %d of %d keys with an unknown outcome",
		c.members, state.LastBlockHeight, state.LastBlockAppHash, len(l.acked), len(executed), len(l.unknown))
	return state, len(l.acked) + len(executed)
}

// read returns a replica's values of those of some keys that it has.
func (c *cluster) read(id int, keys map[string]string) map[string]string {
	var mu sync.Mutex
	var readers sync.WaitGroup
	found := map[string]string{}
	for part := range slices.Chunk(slices.Collect(maps.Keys(keys)), len(keys)/writers+1) {
		readers.Go(func() {
			for _, key := range part {
				res, err := c.clients[id].ABCIQuery(c.t.Context(), "", []byte(key))
				if !assert.NoError(c.t, err, "replica %d", id) {
					return
				}
				mu.Lock()
				if len(res.Response.Value) > 0 {
					found[key] = string(res.Response.Value)
				}
				mu.Unlock()
			}
		})
	}
	readers.Wait()
	return found
}

// awaitAgreement waits until the applications of all members report the same height, which is at least a given one. It
// checks that their app hashes and the hashes of that height are equal.
func (c *cluster) awaitAgreement(least int64) abci.ResponseInfo {
	c.t.Helper()
	c.awaitHeight(least, c.members...)
	states := make([]abci.ResponseInfo, len(c.members))
	c.await("all replicas are at the same height", func() bool {
		for i, id := range c.members {
			info, err := c.clients[id].ABCIInfo(c.t.Context())
			if err != nil {
				return false
			}
			states[i] = info.Response
		}
		return !slices.ContainsFunc(states, func(s abci.ResponseInfo) bool { return s.LastBlockHeight != states[0].LastBlockHeight })
	})
	hashes := make([]string, len(c.members))
	for i, id := range c.members {
		block, err := c.clients[id].Block(c.t.Context(), &states[0].LastBlockHeight)
		require.NoError(c.t, err)
		hashes[i] = block.BlockID.Hash.String()
		require.NotEmpty(c.t, hashes[i])
		require.Equal(c.t, hashes[0], hashes[i], "the block hashes of replicas %d and %d", c.members[0], id)
		require.Equal(c.t, states[0], states[i], "the applications of replicas %d and %d", c.members[0], id)
	}
	return states[0]
}
