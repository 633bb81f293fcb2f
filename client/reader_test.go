package client_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/leveltest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/transport"
)

// oracle answers "who" with its replica's id, a number with that many bytes, and other queries like readable.
type oracle struct {
	readable
	id message.ReplicaID
}

func (a *oracle) Query(q pbft.Query) ([]byte, error) {
	if n, err := strconv.Atoi(string(q.Data)); err == nil {
		return make([]byte, n), nil
	}
	if string(q.Data) == "who" {
		return fmt.Append(nil, "replica ", a.id), nil
	}
	return a.readable.Query(q)
}

type unorderedOracle struct{ oracle }

func (*unorderedOracle) UnorderedQueries() {}

// withOracles runs a test on replicas with an oracle. tune may change the fleet and each replica's configuration.
func withOracles(t *testing.T, tune func(*fleet, *pbft.Config), test func(*testing.T, *fleet)) {
	inOneFleet(t, func(f *fleet) {
		f.tune = func(cfg *pbft.Config) {
			cfg.Application = (&oracle{id: cfg.Self})
			if tune != nil {
				tune(f, cfg)
			}
		}
	}, test)
}

// onRead has a replica call pass before it handles a READ, and drop the READ if that returns false.
func onRead(cfg *pbft.Config, pass func() bool) {
	connect := cfg.Connect
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		return connect(func(from transport.Peer, frame []byte) {
			if m, _ := wire.Decode(frame); m.Kind() != message.KindRead || pass() {
				h(from, frame)
			}
		}, up)
	}
}

// counted returns a function that turns the outcome of a read into the number of operations that it has seen.
func counted(t *testing.T) func([]byte, error) uint64 {
	return func(answer []byte, err error) uint64 {
		t.Helper()
		require.NoError(t, err)
		require.Len(t, answer, 8)
		return binary.BigEndian.Uint64(answer)
	}
}

// loseReads loses all READs from now on but the first two. A weak quorum thus responds to the next read, and no quorum does.
func (p *probe) loseReads() {
	sent := 0
	p.dropping(func(m message.Message) bool {
		if m.Kind() == message.KindRead {
			sent++
		}
		return m.Kind() == message.KindRead && sent > 2
	})
}

// orderAtOnce makes a client's next reads ordered, by losing its READs from now on.
func (p *probe) orderAtOnce(t *testing.T) {
	counted(t)(p.Read(within(t, time.Minute), nil))
	p.loseReads()
	counted(t)(p.Read(within(t, time.Minute), nil))
}

// costs counts signatures and calls of the log.
type costs struct{ signed, writes, syncs atomic.Uint64 }

type countingSigner struct {
	crypto.Signer
	*costs
}

func (s countingSigner) Sign(b []byte) ([]byte, error) { s.signed.Add(1); return s.Signer.Sign(b) }

type countingLog struct {
	storage.Log
	*costs
}

func (l countingLog) Write(r []storage.Record) error { l.writes.Add(1); return l.Log.Write(r) }
func (l countingLog) Sync() error                    { l.syncs.Add(1); return l.Log.Sync() }

// A read takes one round trip and one message to and from each replica. Nobody signs, verifies, writes or syncs, and
// the client needs no session. Reads that begin together share the messages (spec Q1).
func TestCostOfRead(t *testing.T) {
	const hop = time.Millisecond
	var c costs
	withOracles(t, func(_ *fleet, cfg *pbft.Config) {
		cfg.Key, cfg.Log = countingSigner{cfg.Key, &c}, countingLog{cfg.Log, &c}
		onRead(cfg, func() bool { time.Sleep(hop); return true })
	}, func(t *testing.T, f *fleet) {
		cl := f.dialWith(func(cfg *client.Config) { cfg.Key = countingSigner{cfg.Key, &c} }, 0, 1, 2, 3)
		f.admin.works(t)
		time.Sleep(time.Second)
		sample := func() (s [4]uint64) {
			synctest.Wait()
			for _, r := range f.replicas[:4] {
				s[0] += r.Status().Checked
			}
			s[1], s[2], s[3] = c.signed.Load(), c.writes.Load(), c.syncs.Load()
			return s
		}
		before, began, messages := sample(), time.Now(), map[message.Kind]int{}
		require.NotContains(t, before, uint64(0), "a write has all of these costs")
		cl.dropping(func(m message.Message) bool { messages[m.Kind()]++; return false })
		for range 10 {
			require.EqualValues(t, 1, counted(t)(cl.Read(t.Context(), nil)))
			synctest.Wait()
		}
		_, errs := cl.ReadAll(t.Context(), make([][]byte, 256))
		require.Nil(t, errs)
		require.Equal(t, before, sample())
		require.EqualValues(t, 11, time.Since(began)/hop, "round trips")
		require.Equal(t, map[message.Kind]int{message.KindRead: 4 * 11, message.KindAnswers: 4 * 11}, messages)
	})
}

// writeBeforeReads has a replica write before each read while hot is set, so that no two answer from the same state.
func writeBeforeReads(f *fleet, cfg *pbft.Config, hot *atomic.Bool) {
	id := cfg.Self
	onRead(cfg, func() bool {
		if hot.Load() {
			time.Sleep(time.Duration(id) * time.Microsecond)
			_, _ = f.replicas[id].Submit(context.Background(), nil)
		}
		return true
	})
}

// While no two replicas answer from the same state, reads are ordered, and soon without an attempt. Once the writes
// cease, they skip ordering again (spec Q3).
func TestHotKey(t *testing.T) {
	longtest.Slow(t)
	var hot atomic.Bool
	withOracles(t, func(f *fleet, cfg *pbft.Config) {
		writeBeforeReads(f, cfg, &hot)
	}, func(t *testing.T, f *fleet) {
		var last uint64
		read := func(n int) client.ReadStats {
			for range n {
				count := counted(t)(f.admin.Read(within(t, time.Minute), nil))
				require.GreaterOrEqual(t, count, last)
				last = count
				time.Sleep(10 * time.Millisecond)
			}
			return f.admin.Status().Reads
		}
		synctest.Wait() // A link that came up during a read would add a message.
		hot.Store(true)
		require.Equal(t, client.ReadStats{Ordered: 1, Messages: 2}, read(1))
		require.EqualValues(t, 8, last)
		require.Equal(t, client.ReadStats{Ordered: 12, Messages: 2 * 6}, read(11))
		hot.Store(false)
		ordered := read(120).Ordered
		require.Equal(t, ordered, read(10).Ordered)
	})
}

// A client that can get no session keeps reading without ordering, and succeeds once the answers agree. Its operations
// fail meanwhile, but that interrupts no read (spec Q3, X11).
func TestReadNeedsNoSession(t *testing.T) {
	var hot atomic.Bool
	withOracles(t, func(f *fleet, cfg *pbft.Config) {
		f.genesis.Sessions, cfg.Genesis.Sessions = 1, 1
		writeBeforeReads(f, cfg, &hot)
	}, func(t *testing.T, f *fleet) {
		_, err := f.admin.Do(within(t, time.Minute), nil)
		require.NoError(t, err)
		late := f.dial(0, 1, 2, 3)
		hot.Store(true)
		time.AfterFunc(time.Second, func() { hot.Store(false) })

		counted(t)(late.Read(within(t, time.Minute), nil))

		require.False(t, hot.Load())
		require.Equal(t, client.ReadStats{Answered: 1, Ordered: 1, Messages: late.Status().Reads.Messages}, late.Status().Reads)
		_, err = late.Do(within(t, time.Minute), nil)
		require.ErrorIs(t, err, client.ErrSessionsFull)
		counted(t)(late.ReadStale(within(t, time.Minute), nil, client.Stale{}))
	})
}

// QueryOperation stands in wherever queries can be neither answered nor ordered. Without it, the error says why a read
// has failed (spec Q3).
func TestQueryOperation(t *testing.T) {
	longtest.Slow(t)
	for name, c := range map[string]struct {
		tune  func(*pbft.Config)
		query string
		want  string
	}{
		"no Query method":  {func(cfg *pbft.Config) { cfg.Application = new(counter) }, "", client.ErrNoQuery.Error()},
		"level 0":          {func(cfg *pbft.Config) { cfg.Genesis.Level = 0; leveltest.Hold(cfg) }, "who", "too few replicas have given the same answer"},
		"UnorderedQuerier": {func(cfg *pbft.Config) { cfg.Application = &unorderedOracle{oracle{id: cfg.Self}} }, "who", "too few replicas have given the same answer"},
		"too long":         {func(*pbft.Config) {}, fmt.Sprint(reads.AnswerMax + 1), client.ErrAnswerTooLong.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			withOracles(t, func(f *fleet, cfg *pbft.Config) { c.tune(cfg); f.genesis = cfg.Genesis }, func(t *testing.T, f *fleet) {
				_, err := f.admin.Read(within(t, 2*time.Second), []byte(c.query))
				require.ErrorContains(t, err, c.want)
				require.Zero(t, f.admin.count(message.KindRequests))
				require.Less(t, f.admin.Status().Reads.Messages, uint64(20))

				cl := f.dialWith(func(cfg *client.Config) { cfg.QueryOperation = func([]byte) []byte { return []byte("get") } }, 0, 1, 2, 3)
				for i := range uint64(8) { // the last ones are ordered at once
					result, err := cl.Read(within(t, time.Second), []byte(c.query))
					require.NoError(t, err)
					require.Equal(t, i+1, place(t, "get", result))
				}
			})
		})
	}
}

// Silence looks like a slow query, which an operation would only run again. The error names that cause (spec Q3).
func TestSilenceIsNotOrdered(t *testing.T) {
	withOracles(t, func(_ *fleet, cfg *pbft.Config) { onRead(cfg, func() bool { return false }) }, func(t *testing.T, f *fleet) {
		cl := f.dialWith(func(cfg *client.Config) { cfg.QueryOperation = func([]byte) []byte { return []byte("get") } }, 0, 1, 2, 3)

		_, err := cl.Read(within(t, 2*time.Second), nil)

		require.ErrorContains(t, err, "too few replicas have answered: the query may be slow")
		require.Zero(t, cl.count(message.KindRequests))
		require.Less(t, cl.Status().Reads.Messages, uint64(20))
	})
}

// If Query is not deterministic, the error shows the answers, and the other queries of the request succeed (spec Q3).
func TestOrderedAnswersDiffer(t *testing.T) {
	withOracles(t, nil, func(t *testing.T, f *fleet) {
		f.admin.orderAtOnce(t)
		_, errs := f.admin.ReadAll(within(t, time.Second), [][]byte{nil, []byte("who"), []byte("panic")})
		require.NoError(t, errs[0])
		require.ErrorAs(t, errs[1], new(*client.ResultsDifferError))
		require.ErrorContains(t, errs[1], `replica 1"`)
		require.ErrorIs(t, errs[2], client.ErrQuery)
	})
}

// Long queries and answers arrive without a timeout, whether they are ordered or not (spec Q3, Q4).
func TestLongReads(t *testing.T) {
	withOracles(t, nil, func(t *testing.T, f *fleet) {
		sizes := []int{100 << 10, reads.AnswerMax, 0, 70 << 10, 70 << 10, 70 << 10, 70 << 10, 1}
		var queries [][]byte
		for _, size := range sizes {
			queries = append(queries, fmt.Append(nil, size))
		}
		long := bytes.Repeat([]byte("q"), client.DefaultOpBytesMax-8)
		queries = append(queries, long, long, append(long, 'q'))
		sizes = append(sizes, 8, 8)
		for _, ordered := range []bool{false, true} {
			if ordered {
				f.admin.orderAtOnce(t)
			}
			answers, errs := f.admin.ReadAll(within(t, client.DefaultRetryMin/2), queries)
			for i, size := range sizes {
				require.NoError(t, errs[i])
				require.Equal(t, size, len(answers[i])) //nolint:testifylint // Len would print the answer
			}
			require.ErrorIs(t, errs[len(sizes)], client.ErrTooLarge)
			require.Equal(t, ordered, f.admin.Status().Reads.Ordered > 0)
		}
	})
}

// A learner abstains from linearizable reads. Stale reads count it, and work without a quorum (spec Q2, Q5).
func TestReadsWithLearner(t *testing.T) {
	withOracles(t, func(_ *fleet, cfg *pbft.Config) {
		if cfg.Self == 3 {
			cfg.Bootstrap, cfg.Learn = false, true
		}
	}, func(t *testing.T, f *fleet) {
		f.admin.works(t)
		require.EqualValues(t, 1, counted(t)(f.admin.Read(within(t, time.Minute), nil)))
		require.Zero(t, f.admin.Status().Reads.Ordered)
		time.Sleep(time.Second)

		require.NoError(t, f.replicas[2].Close())
		_, err := f.admin.Read(within(t, time.Second), nil)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "replica 2")
		require.NotErrorAs(t, err, new(*client.UnknownOutcomeError))

		require.NoError(t, f.replicas[1].Close())
		require.EqualValues(t, 1, counted(t)(f.admin.ReadStale(within(t, time.Second), nil, client.Stale{})))
		_, err = f.admin.ReadStale(within(t, time.Second), nil, client.Stale{AtLeast: 99})
		require.ErrorContains(t, err, "no quorum is reachable")
	})
}

// Reads see every completed write while all voters are replaced. An observer serves the stale reads that name it, and a
// client that has missed the change follows it (spec Q2, Q5, G11).
func TestReadsWhileMembersChange(t *testing.T) {
	longtest.Slow(t)
	withOracles(t, nil, func(t *testing.T, f *fleet) {
		reader, late := f.dial(0, 1, 2, 3), f.dial(0, 1, 2, 3)
		late.dropping(isEpoch)
		from := client.Stale{From: []message.ReplicaID{5}}
		_, err := reader.ReadStale(t.Context(), nil, from)
		require.ErrorIs(t, err, client.ErrNotMember)

		f.change("11110000")
		f.start(4, 5, 6, 7)
		time.Sleep(time.Second)
		answer, err := reader.ReadStale(within(t, time.Second), []byte("who"), from)
		require.NoError(t, err)
		require.Equal(t, "replica 5", string(answer))

		const writes = 24
		var wg sync.WaitGroup
		wg.Go(func() {
			if err := f.try("00001111", true); err != nil {
				t.Error(err)
			}
		})
		for i := range uint64(writes) {
			f.admin.works(t)
			require.Equal(t, i+1, counted(t)(reader.Read(within(t, time.Minute), nil)))
		}
		wg.Wait()
		late.dropping(nil)
		require.EqualValues(t, writes, counted(t)(late.Read(within(t, time.Minute), nil)))
		require.EqualValues(t, 2, late.Members().Epoch())
	})
}

// A read ends with its context or its client. A canceled one is withdrawn, and not sent again.
func TestReadEnds(t *testing.T) {
	withOracles(t, nil, func(t *testing.T, f *fleet) {
		cl := f.admin
		cl.dropping(func(m message.Message) bool { return m.Kind() == message.KindAnswers })
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		for range 2 {
			_, err := cl.Read(ctx, nil)
			require.Equal(t, context.Canceled, err)
		}
		time.Sleep(time.Second)
		require.Equal(t, 4+4, cl.count(message.KindRead))

		time.AfterFunc(time.Millisecond, func() { _ = cl.Close() })
		for range 2 {
			_, err := cl.ReadStale(t.Context(), nil, client.Stale{})
			require.Equal(t, client.ErrClosed, err)
		}
	})
}
