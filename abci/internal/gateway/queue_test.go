package gateway

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc/rpctest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

var falseReports = []relay.Report{
	{State: relay.Missing}, {State: relay.Full}, {State: relay.Held}, {State: relay.Executed, Height: 1 << 60}, {State: relay.Refused, Code: 9},
}

func (c *mockCluster) accept(txs ...string) {
	for _, tx := range txs {
		res, err := c.BroadcastSync(c.request(), types.Tx(tx))
		require.NoError(c.t, err)
		require.Equal(c.t, &ctypes.ResultBroadcastTx{Hash: types.Tx(tx).Hash()}, res)
	}
}

func (c *mockCluster) lookUp(tx string) error {
	_, err := c.Tx(c.request(), hashOf(tx), false)
	return err
}

func (c *mockCluster) queued() int { return len(c.queue.list(0).items) }

// sendSeries sends transactions one after the other. Some depend on their predecessor, some are invalid, and some turn
// invalid in the mempools. It returns those that must be executed, and those that were accepted and must fail.
func (c *mockCluster) sendSeries(client string, random *rand.Rand) (valid, revoked []string) {
	send := func(tx string) (accepted bool) {
		for {
			time.Sleep(time.Duration(random.IntN(60)) * time.Millisecond)
			res, err := c.BroadcastSync(c.t.Context(), types.Tx(tx))
			if err == nil {
				return res.Code == 0
			}
			if !strings.HasPrefix(err.Error(), mempool.ErrFull.Error()) {
				return false
			}
		}
	}
	for i := range 15 {
		tx, victim := fmt.Sprint(client, i), fmt.Sprint(client, i, " victim")
		switch kind := random.IntN(10); {
		case kind == 0:
			assert.False(c.t, send(tx+" after nothing"))
		case kind == 1:
			tx = "revoke " + victim
		case kind < 6 && i > 0:
			tx += " after " + valid[i-1]
		}
		assert.True(c.t, send(tx), tx)
		valid = append(valid, tx)
		if tx == "revoke "+victim && send(victim) {
			revoked = append(revoked, victim)
		}
	}
	return valid, revoked
}

// disturb changes what the Byzantine mock 0 claims, or restarts, delays or heals a correct one.
func (c *mockCluster) disturb(random *rand.Rand) {
	i, pause := 1+random.IntN(3), []time.Duration{20 * time.Millisecond, 300 * time.Millisecond, callTimeout + time.Second}[random.IntN(3)]
	switch random.IntN(20) {
	case 0, 1:
		c.set(0, func(b *behavior) { b.claims = &falseReports[random.IntN(len(falseReports))] })
	case 2, 3:
		c.mocks[i].restart(1 + random.IntN(10))
	case 4:
		c.set(i, func(b *behavior) { b.delay = pause })
	case 5:
		c.set(i, func(b *behavior) { b.lag = pause })
	case 6:
		c.set(i, func(b *behavior) { b.losesReplies = true })
	case 7, 8, 9, 10, 11, 12:
		c.set(i, func(b *behavior) { b.delay, b.lag, b.losesReplies = time.Millisecond, 0, false })
	}
}

// Beside a validator that censors and gives false reports, and correct ones that restart, lag and fill up, each
// accepted transaction is executed once and in order, or its failure is reported.
func TestExecutedOnceInOrder(t *testing.T) {
	for seed := range uint64(longtest.Pick(3, 12)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withTurns(t, 8, func(c *mockCluster) {
				const clients = "ABC"
				var valid, revoked [len(clients)][]string
				var finished atomic.Int64
				for i, client := range clients {
					go func() {
						defer finished.Add(1)
						valid[i], revoked[i] = c.sendSeries(string(client), rand.New(rand.NewPCG(seed, uint64(client))))
					}()
				}
				for random := rand.New(rand.NewPCG(seed, 0)); int(finished.Load()) < len(clients) || c.queued() > 0; {
					c.step()
					c.disturb(random)
					c.turn(1+random.IntN(3), 1)
					time.Sleep(50 * time.Millisecond)
				}
				for i := range c.mocks {
					c.set(i, func(b *behavior) { b.delay, b.lag = time.Millisecond, 0 })
				}
				time.Sleep(2 * callTimeout) // for late calls
				c.giveTurns(1, 2, 3)
				for i, client := range clients {
					others := func(tx string) bool { return !strings.ContainsRune(tx, client) }
					require.Equal(c.t, valid[i], slices.DeleteFunc(slices.Clone(c.executed()), others))
					for _, tx := range revoked[i] {
						require.ErrorContains(c.t, c.lookUp(tx), "has failed")
					}
				}
			})
		})
	}
}

func TestOneReportDecidesNothing(t *testing.T) {
	for _, claim := range falseReports {
		withTurns(t, 0, func(c *mockCluster) {
			c.set(0, func(b *behavior) { b.claims, b.delay = &claim, 0 })
			refused, err := c.BroadcastCommit(c.request(), types.Tx("b after a"))
			require.NoError(c.t, err)
			require.EqualValues(c.t, 2, refused.CheckTx.Code)
			require.EqualError(c.t, c.lookUp("b after a"), "not found", "refusals must not push out the failures of accepted transactions")
			for height := range int64(2) { // a transaction that is sent again gets its new result
				go c.giveTurns(1)
				res, err := c.BroadcastCommit(c.request(), types.Tx("a"))
				require.NoError(c.t, err)
				require.Equal(c.t, height+1, res.Height)
			}
		})
	}
}

func TestFailedRecheckIsReported(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		c.accept("a", "b after a", "")
		c.execute("revoke a")
		c.giveTurns(0)
		require.Equal(c.t, []string{"revoke a", ""}, c.executed())
		require.Regexp(c.t, "has failed after the gateway accepted it: .* refuses it with code 2: log", c.lookUp("b after a"))

		c.execute("a") // as a Byzantine proposer may
		require.NoError(c.t, c.lookUp("a"))
		c.accept("b after a")
		require.EqualError(c.t, c.lookUp("b after a"), "not found")
		_, err := c.BroadcastSync(c.request(), types.Tx("b after a"))
		require.ErrorIs(c.t, err, mempool.ErrDuplicate)
	})
}

// CheckTx may depend on a local setting, such as a minimum fee.
func TestValidatorsDisagree(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		for i := range 2 {
			c.set(i, func(b *behavior) { b.dislikes, b.delay = "a", 0 })
		}
		c.accept("a", "b")
		time.Sleep(2 * grace)
		c.set(0, func(b *behavior) { b.dislikes = "nothing" }) // a refused transaction is not checked again
		c.giveTurns(0, 1)
		require.Empty(c.t, c.executed(), "a validator that refuses a does not propose b first")
		c.giveTurns(2, 3)
		require.Equal(c.t, []string{"a", "b"}, c.executed())

		for i := range 3 {
			c.set(i, func(b *behavior) { b.dislikes, b.delay = "c", 0 })
		}
		go c.giveTurns(3)
		c.accept("c")
	})
}

func TestReasonsAreConfirmed(t *testing.T) {
	c, unknown := &mockCluster{t: t}, mempool.ErrUnknown.Error()
	c.setPowers(1, 1, 1, 1)
	for want, logs := range map[string][3]string{
		"^true$":                        {unknown, "true", "true"},
		"^" + unknown:                   {"false", unknown + " 1", unknown + " 2"},
		`not confirmed .*0: "false\\n"`: {"false\n", "a", "b"},
	} {
		said := make(verdicts)
		for i, log := range logs {
			said[c.Members().At(i).ID] = relay.Report{State: relay.Refused, Log: log}
		}
		require.Regexp(t, want, said.refusal(c.Members()))
	}
}

// Two lagging validators and a Byzantine one would be a quorum that refuses b.
func TestLaggingValidatorsRefuseNothing(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		for i := range 2 {
			c.set(i, func(b *behavior) { b.lag = 3 * grace })
		}
		c.execute("a")
		require.NoError(c.t, c.lookUp("a"))
		c.set(2, func(b *behavior) { b.claims = &relay.Report{State: relay.Refused} })
		c.accept("b after a")
	})
}

func TestReplacedValidatorsLoseNothing(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		c.setPowers(1, 1, 0, 0)
		c.accept("a", "b after a")
		require.Equal(c.t, []int64{0, 0}, c.offers()[2:])
		c.setPowers(0, 0, 1, 1)
		c.giveTurns(2, 3)
		require.Equal(c.t, []string{"a", "b after a"}, c.executed())
		require.Zero(c.t, c.queued())
	})
}

func TestFullMempools(t *testing.T) {
	withTurns(t, 1, func(c *mockCluster) {
		c.accept("a")
		_, err := c.BroadcastAsync(c.request(), types.Tx("waits"))
		require.ErrorIs(c.t, err, mempool.ErrUnknown)
		_, err = c.BroadcastAsync(c.request(), types.Tx("refused"))
		require.ErrorIs(c.t, err, mempool.ErrFull)
		c.giveTurns(0, 1, 2)
		require.Equal(c.t, []string{"a", "waits"}, c.executed())
		c.accept("refused")
	})
}

func TestQueueIsBounded(t *testing.T) {
	for size, count := range map[int]int{1000: relay.ItemsMax, offerBytesMax: queueBytesMax / offerBytesMax} {
		synctest.Test(t, func(t *testing.T) {
			c, q, bytes := &mockCluster{t: t}, newQueue(), make([]byte, size+count)
			_, _ = rand.NewChaCha8([32]byte{}).Read(bytes)
			for i := range count {
				_, err := q.add(bytes[i:i+size], 1<<62)
				require.NoError(t, err)
			}
			_, err := q.add(bytes[count:], 0)
			require.ErrorIs(t, err, mempool.ErrFull)
			l := q.list(0)
			require.NoError(t, checkSize(encode(rpc.RelayMethod, args{"items": relay.EncodeItems(l.items)})))
			items, err := relay.DecodeItems(relay.EncodeItems(l.items))
			require.NoError(t, err)
			require.Len(t, items[0].Tx, size)

			c.setPowers(1)
			q.note(0, l, slices.Repeat([]relay.Report{{State: relay.Held}}, count), jury{members: c.Members()})
			time.Sleep(lifetime + time.Second)
			q.review(jury{members: c.Members()})
			require.ErrorContains(t, q.failure(items[0].Hash), "not executed within 10m")
			_, err = q.add(bytes[count:], 0)
			require.NoError(t, err)
		})
	}
}

// One replica cannot make the gateway send a transaction to all.
func TestSwitchToTurns(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		c.mocks[0].restart(0)
		time.Sleep(2 * watchEvery)
		_, err := c.BroadcastCommit(c.request(), c.txFor(1))
		require.NoError(c.t, err)
		require.Equal(c.t, []int64{0, 1, 0, 0}, c.offers())

		for i := range c.mocks {
			c.set(i, func(b *behavior) { b.starting = true })
		}
		time.Sleep(2 * watchEvery)
		_, err = c.BroadcastSync(c.request(), types.Tx("a"))
		require.ErrorContains(c.t, err, "catching up")

		for i, m := range c.mocks {
			c.set(i, func(b *behavior) { b.starting = false })
			m.restart(0)
		}
		time.Sleep(2 * watchEvery)
		c.accept("a")
		require.Equal(c.t, 1, c.queued())
	})
}

// Half of the validators refuse a, which the others never propose. Those then drop b, which only they have taken.
func TestDisputedTransactionsStallNoOthers(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		for i := range 2 {
			c.set(i, func(b *behavior) { b.dislikes = "a" })
		}
		c.accept("a", "b")
		c.execute("revoke b")
		time.Sleep(time.Second)
		c.accept("c")
		c.giveTurns(0)
		require.Equal(c.t, []string{"revoke b", "c"}, c.executed())
		require.ErrorContains(c.t, c.lookUp("b"), "has failed")
	})
}

func TestRefusalWhileHalfAreUnreachable(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		for i := range 2 {
			c.set(i, func(b *behavior) { b.losesReplies = true })
		}
		c.accept("a")
		for i := range 2 {
			c.mocks[i].server.Close()
		}
		time.Sleep(2 * watchEvery)
		res, err := c.BroadcastSync(c.request(), types.Tx("invalid"))
		require.NoError(c.t, err)
		require.EqualValues(c.t, 2, res.Code)

		c.execute("revoke a")
		time.Sleep(2 * grace)
		require.Equal(c.t, 1, c.queued(), "the unreachable validators may still propose a")
	})
}

// The client does not wait for a, and the only validator that has it restarts.
func TestOrderBeforeAcceptance(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		for i := range 3 {
			c.set(i, silent)
		}
		_, _ = c.queue.add([]byte("a"), 0)
		time.Sleep(time.Second)
		c.mocks[3].restart(0)
		_, _ = c.queue.add([]byte("b"), 0)
		c.giveTurns(3)
		require.Equal(c.t, []string{"a", "b"}, c.executed())
	})
}

// A socket's transactions do not wait for each other's replies, up to a limit. Any other call waits for them.
func TestSocketPipelinesTransactions(t *testing.T) {
	withTurns(t, 0, func(c *mockCluster) {
		l := rpctest.Listen()
		defer rpc.Serve(l, c.gateway, 0, quiet).Close()
		ws, res, err := l.DialSocket(nil)
		require.NoError(c.t, err)
		defer res.Body.Close()
		var txs []string
		for i := range 100 {
			txs = append(txs, fmt.Sprint(i))
		}
		go func() {
			for _, tx := range append(txs[:100:100], "invalid") {
				_ = ws.WriteMessage(websocket.TextMessage, encode("broadcast_tx_async", args{"tx": []byte(tx)}))
			}
			_ = ws.WriteMessage(websocket.TextMessage, encode("broadcast_tx_async", args{}))
		}()
		synctest.Wait()
		require.InDelta(c.t, 64, c.queued(), 2)
		time.Sleep(rpc.Timeout + time.Second) // a reply that is read late is still right
		expect := func(want string) {
			_, text, err := ws.ReadMessage()
			require.NoError(c.t, err)
			require.Contains(c.t, string(text), want)
		}
		for _, tx := range txs {
			expect(fmt.Sprintf(`"hash":"%X"`, hashOf(tx)))
		}
		expect(`"code":2`)
		expect("tx must be given")
		c.giveTurns(0)
		require.Equal(c.t, txs, c.executed())
	})
}
