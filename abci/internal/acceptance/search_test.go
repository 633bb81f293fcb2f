//go:build linux

package acceptance

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// After 20 kills under load, each replica lists each of an account's transactions once. Every fifth kill hits all
// replicas. The account is the creator that kvstore names in the events of every transaction.
func TestSearchAfterKills(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(cmp.Or(*seed, rand.Uint64()), 0))
	c := newCluster(t, quick(0), embedded{}.command)
	c.start(c.members...)
	l := startLoad(c, *rate)
	for kill := 1; kill <= 20; kill++ {
		l.commitTo(c.members...)
		time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond) // varies the point of the kill
		victims := []int{random.IntN(founders)}
		if kill%5 == 0 {
			victims = c.members
		}
		c.signal(syscall.SIGKILL, victims)
		for _, id := range victims {
			require.False(t, c.awaitExit(id).said("rebuilding the index"), "replica %d has not resumed its index", id)
		}
		c.start(victims...)
	}
	l.commitTo(c.members...)
	l.verify()

	want := map[string]int{}
	for _, executed := range []map[string]string{l.acked, c.read(0, l.unknown)} {
		for key := range executed {
			want[key] = 1
		}
	}
	for _, id := range c.members {
		require.Equal(t, want, c.search(id, "app.creator='Cosmoshi Netowoko'"), "replica %d", id)
	}
	c.stop(c.members...)
}

// search returns how often each key appears in the pages of a search.
func (c *cluster) search(id int, query string) map[string]int {
	const size = 100
	found := map[string]int{}
	c.await("the index has caught up", func() bool {
		_, err := c.clients[id].TxSearch(c.ctx, query, false, nil, nil, "")
		return err == nil
	})
	for page := 1; ; page++ {
		res, err := c.clients[id].TxSearch(c.ctx, query, false, &page, new(size), "")
		require.NoError(c.t, err)
		for _, tx := range res.Txs {
			key, _, _ := bytes.Cut(tx.Tx, []byte("="))
			found[string(key)]++
		}
		if page*size >= res.TotalCount {
			return found
		}
	}
}
