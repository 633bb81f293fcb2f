package gateway_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/examples/kv/gateway"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// countingStore counts the operations that its Store postpones.
type countingStore struct {
	*kv.Store

	postponed *atomic.Int64
}

func (s countingStore) Execute(b *pbft.Block) [][]byte {
	results := s.Store.Execute(b)
	for i := range b.Ops {
		if b.Postponed(i) {
			s.postponed.Add(1)
		}
	}
	return results
}

// Long values fill a small reply cache, so that pipelines with GETs are postponed. Each of their commands is still
// executed once, and in order (spec X15).
func TestPostponedPipelines(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := foundCluster(t, message.Genesis{Interval: 128, Unsigned: true, Level: message.BudgetLevel, ReplyBytes: 64 << 10})
		connect := servePipes(t, gateway.Config{Doer: c.client, Reader: c.client})
		value := strings.Repeat("v", 20<<10)
		quoted := strconv.Quote(value)
		require.Equal(t, []string{"+OK"}, connect().stream("SET long "+value))

		var users sync.WaitGroup
		for i := range 8 {
			u, incr := connect(), fmt.Sprint("INCR n", i)
			users.Go(func() {
				for round := range 4 {
					got := u.stream(incr, "GET long", incr)
					if got[0] != fmt.Sprint(":", 2*round+1) || got[1] != quoted || got[2] != fmt.Sprint(":", 2*round+2) {
						t.Errorf("user %d, round %d: %.80s", i, round, got)
					}
				}
			})
		}
		users.Wait()

		require.Positive(t, c.postponed.Load())
	})
}
