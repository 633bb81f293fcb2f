package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/relay"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc/rpctest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// mockCluster is a gateway with mock replicas, in virtual time. Their chain has one transaction in each height.
type mockCluster struct {
	*gateway

	t       *testing.T
	mocks   []*mock
	members atomic.Pointer[message.Members]
	steps   atomic.Int64
	cutOff  atomic.Bool // the engine's addresses do not answer

	mu    sync.Mutex // guards chain and the behavior of each mock
	chain []string
}

// behavior is how a mock differs from a correct and fast replica.
type behavior struct {
	delay  time.Duration // of each answer
	lag    time.Duration // until it sees a new height
	forges bool          // it makes up a result for everything
	log    string
	event  string
	key    byte
	value  []byte                                               // replaces the answer to a query
	take   func(tx types.Tx) (*ctypes.ResultBroadcastTx, error) // replaces the mempool
	search func(rpc.Read) (any, error)

	// These change its status.
	understates bool // it reports height 0
	hasNoStatus bool
	cluster     string

	// These apply if the chain takes turns.
	claims       *relay.Report // replaces every report
	dislikes     string        // CheckTx refuses this transaction
	losesReplies bool
	starting     bool
}

type mock struct {
	rpc.Backend // the routes that no test calls

	c        *mockCluster
	listener *rpctest.Listener
	server   *rpc.Server
	offered  atomic.Int64
	height   atomic.Int64
	is       behavior

	validator atomic.Pointer[validator] // is set if the chain takes turns
}

var (
	quiet      = slog.New(slog.DiscardHandler)
	trueEvents = []abci.Event{{Type: "event", Attributes: []abci.EventAttribute{}}}
)

// inCluster runs a test with four replicas of power 1. Each of prepare is called before the gateway starts.
func inCluster(t *testing.T, test func(c *mockCluster), prepare ...func(c *mockCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &mockCluster{t: t}
		c.setPowers(1, 1, 1, 1)
		replicas, err := newReplicas(map[message.ReplicaID]string{0: "http://r0", 1: "http://r1", 2: "http://r2", 3: "http://r3"})
		require.NoError(t, err)
		for id := range message.ReplicaID(4) {
			m := &mock{c: c, listener: rpctest.Listen(), is: behavior{key: byte(id + 1), cluster: "original", log: "log", event: "event", dislikes: "invalid", delay: time.Millisecond}}
			m.server, c.mocks = rpc.Serve(m.listener, m, 0, quiet), append(c.mocks, m)
			t.Cleanup(m.server.Close)
			replicas[id].http.Transport.(*http.Transport).DialContext = m.listener.Dial
		}
		for _, f := range prepare {
			f(c)
		}
		c.gateway = start("gateway", "original", replicas, c, quiet)
		defer time.Sleep(time.Minute) // lets lagging mocks finish
		defer c.close()
		time.Sleep(watchEvery / 2)
		test(c)
	})
}

func (c *mockCluster) setPowers(powers ...uint64) {
	var list []message.Member
	for i, power := range powers {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i + 1)}, Power: power})
	}
	members, err := message.NewMembers(1, list)
	require.NoError(c.t, err)
	c.members.Store(members)
}

// step ends the tests if the gateway spins. Virtual time would stand still then, so that no timeout could.
func (c *mockCluster) step() {
	if c.steps.Add(1) == 100_000 {
		go func() { panic("the gateway spins") }() // the HTTP server would recover a panic of this goroutine
	}
}

func (c *mockCluster) Members() *message.Members { c.step(); return c.members.Load() }

func (c *mockCluster) Epochs(context.Context) ([]message.EpochCert, error) {
	if c.cutOff.Load() {
		return nil, errors.New("cut off")
	}
	return nil, nil
}

func (c *mockCluster) set(i int, change func(*behavior)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.mocks[i].is)
}

func silent(b *behavior)  { b.delay = time.Hour }
func forging(b *behavior) { b.forges, b.delay = true, 0 }

func (c *mockCluster) execute(tx string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chain = append(c.chain, tx)
	for _, m := range c.mocks {
		time.AfterFunc(m.is.lag, func() { m.height.Add(1) })
	}
}

// request returns the context that the server gives a call.
func (c *mockCluster) request() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), rpc.Timeout)
	c.t.Cleanup(cancel)
	return ctx
}

// lastTx asks the gateway for the last transaction of the chain.
func (c *mockCluster) lastTx() string {
	res, err := c.Query(c.request(), &abci.RequestQuery{})
	if err != nil {
		return err.Error()
	}
	return string(res.Response.Value)
}

// txFor returns a new transaction whose first choice is a replica.
func (c *mockCluster) txFor(id message.ReplicaID) types.Tx {
	for i := range 1000 {
		if tx := types.Tx(fmt.Sprint(time.Now().UnixNano(), i)); c.candidates(tx)[0].id == id {
			return tx
		}
	}
	panic("the replica is never the first choice")
}

func (c *mockCluster) offers() (all []int64) {
	for _, m := range c.mocks {
		all = append(all, m.offered.Load())
	}
	return all
}

// wait delays an answer, and returns the mock's behavior and the heights that it has.
func (m *mock) wait(ctx context.Context) (behavior, []string) {
	m.c.mu.Lock()
	b := m.is
	m.c.mu.Unlock()
	m.c.step()
	sleep(ctx, b.delay)
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return b, m.c.chain[:m.height.Load()]
}

func (m *mock) Height() int64 {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.is.forges {
		return 1 << 60
	}
	return m.height.Load()
}

func (m *mock) Health(ctx context.Context) error { m.wait(ctx); return nil }

func (m *mock) Status(ctx context.Context) (*rpc.Status, error) {
	b, _ := m.wait(ctx)
	s := rpc.NewStatus("mock", "mock", message.PublicKey{b.key})
	s.SyncInfo.LatestBlockHeight, s.SyncInfo.EarliestBlockHeight, s.Adapter.MempoolTxs = m.Height(), int64(b.key), 5
	s.Adapter.TakesTurns, s.SyncInfo.CatchingUp = m.validator.Load() != nil, b.starting
	s.Adapter.Cluster = b.cluster
	if b.understates {
		s.SyncInfo.LatestBlockHeight = 0
	}
	if b.hasNoStatus {
		return nil, errors.New("unreachable")
	}
	return s, nil
}

// Query returns the last transaction, and reports no height.
func (m *mock) Query(ctx context.Context, q *abci.RequestQuery) (*ctypes.ResultABCIQuery, error) {
	b, chain := m.wait(ctx)
	res := abci.ResponseQuery{Log: b.log, Height: q.Height}
	switch {
	case b.forges:
		res.Value = []byte("forged")
	case b.value != nil:
		res.Value = b.value
	case len(chain) > 0:
		res.Value = []byte(chain[len(chain)-1])
	}
	return &ctypes.ResultABCIQuery{Response: res}, nil
}

func (m *mock) Tx(ctx context.Context, hash digest, _ bool) (*ctypes.ResultTx, error) {
	b, chain := m.wait(ctx)
	res := &ctypes.ResultTx{Hash: hash[:], TxResult: abci.ExecTxResult{Data: []byte("true"), Log: b.log, Events: []abci.Event{{Type: b.event}}}}
	for i, tx := range chain {
		if digest(types.Tx(tx).Hash()) == hash {
			res.Height = int64(i + 1)
		}
	}
	if b.forges {
		res.Height, res.TxResult.Data = 1<<60, []byte("forged")
	}
	if res.Height == 0 {
		return nil, errors.New("not found")
	}
	return res, nil
}

func (m *mock) BroadcastSync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error) {
	m.offered.Add(1)
	b, _ := m.wait(ctx)
	switch {
	case b.take != nil:
		return b.take(tx)
	case string(tx) == "invalid":
		return &ctypes.ResultBroadcastTx{Code: 2, Log: b.log}, nil
	}
	m.c.execute(string(tx))
	return &ctypes.ResultBroadcastTx{Data: []byte("unconfirmed")}, nil
}

func answering(res *ctypes.ResultBroadcastTx, err error) func(*behavior) {
	return func(b *behavior) { b.take = func(types.Tx) (*ctypes.ResultBroadcastTx, error) { return res, err } }
}

// Whatever one replica does, each transaction is executed once, has its true result soon, and is then read.
func TestOneFaultyReplica(t *testing.T) {
	for name, fault := range map[string]func(c *mockCluster){
		"none":       func(*mockCluster) {},
		"silent":     func(c *mockCluster) { c.set(0, silent); time.Sleep(watchEvery + callTimeout) },
		"crashed":    func(c *mockCluster) { c.mocks[0].server.Close() },
		"lagging":    func(c *mockCluster) { c.set(0, func(b *behavior) { b.lag = 30 * time.Second }) },
		"forging":    func(c *mockCluster) { c.set(0, forging) },
		"own events": func(c *mockCluster) { c.set(0, func(b *behavior) { b.delay, b.event, b.log = 0, "forged", "forged" }) },
		"refusing":   func(c *mockCluster) { c.set(0, answering(&ctypes.ResultBroadcastTx{Code: 9}, nil)) },
		"full":       func(c *mockCluster) { c.set(0, answering(nil, mempool.ErrFull)) },
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *mockCluster) {
				fault(c)
				began := time.Now()
				for i := range 20 {
					res, err := c.BroadcastCommit(c.request(), types.Tx(fmt.Sprint(i)))
					require.NoError(c.t, err)
					require.EqualValues(c.t, i+1, res.Height)
					require.Equal(c.t, abci.ExecTxResult{Data: []byte("true"), Log: "log", Events: trueEvents}, res.TxResult)
					require.Equal(c.t, fmt.Sprint(i), c.lastTx())
				}
				require.Less(c.t, time.Since(began), 1500*time.Millisecond)
				require.NotContains(c.t, c.offers()[1:], int64(0), "the load is spread")
				_, err := c.Tx(c.request(), digest{}, false)
				require.EqualError(c.t, err, "not found")
				status, err := c.Status(c.request())
				require.NoError(c.t, err)
				require.Equal(c.t, ctypes.SyncInfo{LatestBlockHeight: 20}, ctypes.SyncInfo{
					LatestBlockHeight: status.SyncInfo.LatestBlockHeight, EarliestBlockHeight: status.SyncInfo.EarliestBlockHeight,
				})
				require.Zero(c.t, status.Adapter)
				require.NoError(c.t, c.Health(c.request()))
			})
		})
	}
}

// A Byzantine replica repeats an old state, which a lagging correct replica confirms. Both are faster than the others.
func TestReadYourWrites(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		c.execute("forged")
		c.set(0, forging)
		c.set(1, func(b *behavior) { b.lag, b.delay = 30*time.Second, 0 })
		_, err := c.BroadcastCommit(c.request(), c.txFor(2))
		require.NoError(c.t, err)
		require.Equal(c.t, c.chain[1], c.lastTx())

		_, err = c.Query(c.request(), &abci.RequestQuery{Height: 1 << 50})
		require.NoError(c.t, err)
		time.Sleep(2 * watchEvery)
		require.EqualValues(c.t, 2, c.Height(), "neither a client nor one replica can raise the floor")
	})
}

// No two replicas are ever at the same height at the same time.
func TestVotesAccumulate(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		for i := range c.mocks {
			c.set(i, func(b *behavior) { b.lag = time.Duration(i) * 25 * time.Millisecond })
		}
		for i := range 1000 {
			time.AfterFunc(time.Duration(i)*20*time.Millisecond, func() { c.execute(fmt.Sprint("tx", i)) })
		}
		time.Sleep(time.Second)
		require.Regexp(c.t, `^tx[45]\d$`, c.lastTx())
	})
}

func TestUnconfirmedPartsAreLeftOut(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		for i := range c.mocks {
			c.set(i, func(b *behavior) { b.log = fmt.Sprint(i) })
		}
		res, err := c.BroadcastCommit(c.request(), types.Tx("a"))
		require.NoError(c.t, err)
		require.Equal(c.t, abci.ExecTxResult{Data: []byte("true"), Log: leftOut("the log and the info"), Events: trueEvents}, res.TxResult)
		refused, err := c.BroadcastSync(c.request(), types.Tx("invalid"))
		require.NoError(c.t, err)
		require.Equal(c.t, &ctypes.ResultBroadcastTx{Code: 2, Log: leftOut("the log"), Hash: types.Tx("invalid").Hash()}, refused)
		taken, err := c.BroadcastSync(c.request(), types.Tx("b"))
		require.NoError(c.t, err)
		require.Empty(c.t, taken.Data)
		require.Contains(c.t, taken.Log, "only the route tx confirms it")

		for i := range c.mocks {
			c.set(i, func(b *behavior) { b.event = fmt.Sprint(i) })
		}
		c.set(0, silent)
		found, err := c.Tx(c.request(), digest(res.Hash), false)
		require.NoError(c.t, err)
		require.Equal(c.t, abci.ExecTxResult{Data: []byte("true"), Log: leftOut("the log, the info, the events and the codespace")}, found.TxResult)
		answer, err := c.Query(c.request(), &abci.RequestQuery{})
		require.NoError(c.t, err)
		require.Equal(c.t, leftOut("the log and the info"), answer.Response.Log)
	})
}

// A validator takes a transaction, does not propose it, and forges its result. The gateway does not send it elsewhere,
// because the validator might only be slow. The client's next attempt succeeds. The chain does not take turns.
func TestSwallowedTransaction(t *testing.T) {
	for name, take := range map[string]func(*behavior){
		"taken":     answering(&ctypes.ResultBroadcastTx{}, nil),
		"unknown":   answering(nil, mempool.ErrUnknown),
		"duplicate": answering(nil, mempool.ErrDuplicate),
		"no reply": func(b *behavior) {
			b.take = func(types.Tx) (*ctypes.ResultBroadcastTx, error) { panic(http.ErrAbortHandler) }
		},
	} {
		for _, commit := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", commit), func(t *testing.T) {
				inCluster(t, func(c *mockCluster) {
					c.set(0, take)
					c.set(0, forging)
					tx := c.txFor(0)
					if commit {
						_, err := c.BroadcastCommit(c.request(), tx)
						require.Regexp(c.t, "the outcome of the transaction is unknown: no answer was confirmed|already exists in cache, says replica 0", err)
					} else {
						_, _ = c.BroadcastSync(c.request(), tx)
					}
					time.Sleep(rotation)
					require.Equal(c.t, []int64{1, 0, 0, 0}, c.offers())
					res, err := c.BroadcastCommit(c.request(), tx)
					require.NoError(c.t, err)
					require.EqualValues(c.t, 1, res.Height)
				})
			})
		}
	}
}

func TestRepeatedTransactionGetsItsNewResult(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		for i := range c.mocks {
			c.set(i, func(b *behavior) { b.lag = 50 * time.Millisecond })
		}
		for height := range int64(2) {
			res, err := c.BroadcastCommit(c.request(), types.Tx("a"))
			require.NoError(c.t, err)
			require.Equal(c.t, height+1, res.Height)
		}
	})
}

func TestVotingPower(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		c.execute("a")
		c.set(0, forging)
		c.set(1, forging)
		c.setPowers(1, 1, 4, 4)
		require.Equal(c.t, "a", c.lastTx())
		c.setPowers(0, 0, 1, 1)
		require.Equal(c.t, "a", c.lastTx())
		c.setPowers(1, 0, 1, 1, 1)
		c.set(3, silent)
		require.Contains(c.t, c.lastTx(), "no answer was confirmed by f+1 replicas")
	})
}

func TestOneServerVotesOnce(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		c.execute("a")
		require.Equal(c.t, "a", c.lastTx())
	}, func(c *mockCluster) {
		c.set(0, forging)
		c.set(1, forging)
		c.set(1, func(b *behavior) { b.key = 1 })
	})
	for want, urls := range map[string]map[message.ReplicaID]string{
		"have the same URL":        {0: "http://LocalHost:80/", 1: "tcp://localhost"},
		"replica 1: the URL must":  {0: "[::1]:1", 1: "ftp://node"},
		"or http://node:1 if":      {0: "https://node", 1: "node:1"},
		"or http://192.0.2.1:1 if": {0: "tcp://192.0.2.1:1"},
		"needs the JSON-RPC URL":   {},
	} {
		require.ErrorContains(t, Run(t.Context(), Config{Listen: "127.0.0.1:0", Genesis: "unread", Replicas: urls}), want)
	}
}

// The members of the genesis may all have been replaced, so they do not count until the cluster has answered.
func TestUnknownMembers(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		c.execute("a")
		require.Contains(c.t, c.lastTx(), "does not know the current members: cut off")
		require.Error(c.t, c.Health(c.request()))
		c.cutOff.Store(false)
		require.Equal(c.t, "a", c.lastTx())
	}, func(c *mockCluster) { c.cutOff.Store(true) })
}

// Clients that are not written in Go tell an empty list from a missing one.
func TestEmptyListsSurvive(t *testing.T) {
	require.NoError(t, decode([]byte(`{"result":{"proof":{"proof":{"total":"1","aunts":[]}}}}`), func(res *ctypes.ResultTx) error {
		text, err := cmtjson.Marshal(&txForms(*res)[0])
		require.Contains(t, string(text), `"aunts":[]`)
		return err
	}))
}

// The panic may be the gateway's own fault, so the error must not only blame the reply.
func TestPanicWhileDecodingIsNamed(t *testing.T) {
	err := decode([]byte(`{"result":{}}`), func(*ctypes.ResultTx) error { panic("in the gateway") })

	require.ErrorIs(t, err, errMalformed)
	require.ErrorContains(t, err, "in the gateway")
}

func TestHostileReplies(t *testing.T) {
	text := func(s string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, s) }
	}
	for i, c := range []struct {
		reply http.HandlerFunc
		want  string
	}{
		{text("<html>"), "not the JSON-RPC result"},
		{text(`{"result":null}`), "not the JSON-RPC result"},
		{text(`{"result":{"block":7}}`), "not the JSON-RPC result"},
		{text(`{"result":{"block":{"evidence":{"evidence":[{"type":"tendermint/PubKeyEd25519","value":""}]}}}}`), "not the JSON-RPC result"},
		{text(strings.Repeat(" ", replyBytesMax+1)), "larger than"},
		{text(`{"result":{"block":{"evidence":{"evidence":[` + strings.Repeat(`{"type":"tendermint/event/NewEvidence","value":{"evidence":`, 100) + "null" + strings.Repeat("}}", 100) + "]}}}}"), "nested more than"},
		{text(`{"result":{"block":{"last_commit":{"signatures":[` + strings.Repeat("0,", 1<<17) + "0]}}}}"), "more than 131072 values"},
		{text(`{"error":{"data":"\\\"` + strings.Repeat("[,", 1<<17) + `"}}`), `[,[,`},
		{text(`{"error":{"data":"\n` + strings.Repeat("x", 1<<20) + `"}}`), `"\nxxx`},
		{func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X", strings.Repeat("x", headerBytesMax)) }, "has not answered"},
		{func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/other", http.StatusTemporaryRedirect)
		}, "not the JSON-RPC result"},
		{func(w http.ResponseWriter, r *http.Request) {
			for i := 0; i < 60 && sleep(r.Context(), time.Second); i++ {
				_, _ = io.WriteString(w, " ")
				w.(http.Flusher).Flush()
			}
		}, "broke off"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, server := rpctest.Listen(), &http.Server{Handler: c.reply}
			go func() { _ = server.Serve(l) }()
			defer time.Sleep(time.Minute)
			defer server.Close()
			replicas, err := newReplicas(map[message.ReplicaID]string{0: "http://r0"})
			require.NoError(t, err)
			replicas[0].http.Transport.(*http.Transport).DialContext = l.Dial
			q := question[ctypes.ResultBlock]{method: "block"}
			err = q.ask(t.Context(), &gateway{ctx: t.Context()}, replicas[0], nil).err
			require.ErrorContains(t, err, c.want, i)
			require.Less(t, len(err.Error()), 2*quoteBytesMax)
			require.NotErrorIs(t, err, errNotSent)
		})
	}
}

// The gateway does not keep trying what must fail for its size.
func TestTooLarge(t *testing.T) {
	inCluster(t, func(c *mockCluster) {
		began := time.Now()
		_, err := c.Query(c.request(), &abci.RequestQuery{Data: make([]byte, rpc.BodyBytesMax/2)})
		require.ErrorContains(c.t, err, "a replica accepts at most 3200000")
		_, err = c.BroadcastSync(c.request(), make([]byte, rpc.BodyBytesMax*3/4))
		require.ErrorContains(c.t, err, "tx too large")
		require.Equal(c.t, began, time.Now(), "no replica was asked")

		c.execute("a")
		huge := func(b *behavior) { b.value, b.delay = make([]byte, replyBytesMax*3/4), 0 }
		c.set(0, huge)
		require.Equal(c.t, "a", c.lastTx())
		c.set(1, huge)
		c.set(2, huge)
		c.set(3, silent)
		require.Contains(c.t, c.lastTx(), "the answer is too large for the gateway")
		require.Less(c.t, time.Since(began), linger)
	})
}

// A certificate that the system does not trust keeps the call from being sent.
func TestHTTPS(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"result":{"code":7}}`) }))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	server.StartTLS()
	defer server.Close()
	replicas, err := newReplicas(map[message.ReplicaID]string{0: server.URL})
	require.NoError(t, err)
	transport := replicas[0].http.Transport.(*http.Transport)
	transport.TLSHandshakeTimeout, transport.DialContext = 0, nil // the machine may be slow
	_, err = callForClient[ctypes.ResultBroadcastTx](t.Context(), replicas[0], nil)
	require.ErrorIs(t, err, errNotSent)
	require.ErrorContains(t, err, "certificate")

	transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
	res, err := callForClient[ctypes.ResultBroadcastTx](t.Context(), replicas[0], nil)
	require.NoError(t, err)
	require.EqualValues(t, 7, res.Code)
}
