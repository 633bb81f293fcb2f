package pbft_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
)

// shop is an application in two versions: the first refuses to raise the price.
type shop struct {
	version string
	price   int
}

func (s *shop) Execute(b *pbft.Block) (results [][]byte) {
	for _, op := range b.Ops {
		switch {
		case string(op.Data) == "raise" && s.version == "1":
			results = append(results, []byte("refused"))
			continue
		case string(op.Data) == "raise":
			s.price++
		}
		results = append(results, fmt.Appendf(nil, "price %d", s.price))
	}
	return results
}

func (s *shop) Digest() pbft.Digest { return pbft.Digest{byte(s.price)} }

// sell gives each replica a version of the shop, and names the program after it.
func sell(versions string) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		v := versions[cfg.Self : cfg.Self+1]
		cfg.Application, cfg.Program = &shop{version: v}, "shop "+v
	}
}

// A program that comes to other results than clients were told does not start, whether a certificate shows that or not.
// The one that told them goes on, and so does one that answers old operations as it did (spec X9).
func TestToldResultsStay(t *testing.T) {
	for _, seq := range []int{3, 20} {
		t.Run(fmt.Sprintf("%d blocks", seq), func(t *testing.T) {
			inBubble(t, 4, sell("1111"), func(t *testing.T, c *cluster) {
				c.startAll()
				require.Equal(t, "price 0", string(c.submit(0, "read")))
				require.Equal(t, "refused", string(c.submit(0, "raise")))
				for range seq {
					c.submit(0, "read")
				}
				c.rest()
				c.closeAll()

				c.tune = sell("2222")
				for i := range c.reps {
					err := c.refuses(i)
					var told *pbft.RewrittenError
					require.ErrorAs(t, err, &told)
					require.Equal(t, `block 3, operation 1 ("raise"): clients were told "refused", this program says "price 1"`,
						strings.TrimPrefix(strings.Split(told.Error(), ". ")[0], "pbft: "))
					var diverged *core.DivergedError
					require.Equal(t, seq == 20, errors.As(err, &diverged), "%v", err)
				}

				c.tune = sell("1111")
				for i := range c.reps {
					c.start(i, false)
				}
				require.Equal(t, "price 0", string(c.submit(0, "read")))
			})
		})
	}
}

// The last result of a cluster that has become idle survives a power failure (spec X9).
func TestIdleReplicaSyncsItsResults(t *testing.T) {
	for _, n := range []int{1, 4} {
		inBubble(t, n, sell("1111"), func(t *testing.T, c *cluster) {
			c.startAll()
			c.submit(0, "raise")
			later(2 * time.Second)
			c.logs[0].(*memlog.Log).Crash(0)
			_ = c.reps[0].Close() // its log has failed

			c.tune = sell("2222")
			err := c.refuses(0)

			require.ErrorAs(t, err, new(*pbft.RewrittenError))
		})
	}
}

// failingShop is the first version of the shop, which is slow to refuse and panics at "break".
type failingShop struct {
	shop
	goOn chan struct{}
}

func (s *failingShop) Execute(b *pbft.Block) [][]byte {
	for _, op := range b.Ops {
		switch string(op.Data) {
		case "raise":
			<-s.goOn
		case "break":
			panic("broken")
		}
	}
	return s.shop.Execute(b)
}

// Results go to the log with the records that follow them. Those that no record follows, because the replica stops, are
// there too: a stop is the very time at which another program is started (spec X9).
func TestLastResultsBeforeAStopStay(t *testing.T) {
	app := &failingShop{shop: shop{version: "1"}}
	tune := func(cfg *pbft.Config) {
		sell("1111")(cfg)
		if cfg.Self == 1 {
			cfg.Application = app
		}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		app.goOn = make(chan struct{})
		c.startAll()
		told := make(chan []byte, 1)
		go func() {
			result, _ := c.reps[1].Submit(t.Context(), []byte("raise"))
			told <- result
		}()
		c.rest()
		c.submit(0, "break")
		c.rest()
		close(app.goOn)
		require.Equal(t, "refused", string(<-told))
		<-c.reps[1].Done()
		require.ErrorIs(t, c.reps[1].Err(), pbft.ErrApplication)

		c.tune = sell("2222")
		err := c.refuses(1)
		require.ErrorContains(t, err, `("raise"): clients were told "refused", this program says "price 1"`)
	})
}

// panickingLog calls a function at each write once it has one, and panics.
type panickingLog struct {
	storage.Log
	before atomic.Pointer[func()]
}

func (l *panickingLog) Write(recs []storage.Record) error {
	if f := l.before.Load(); f != nil {
		(*f)()
		panic("broken")
	}
	return l.Log.Write(recs)
}

// A log that has failed is not given the last results, however it failed (spec R3, X9).
func TestNoLastResultsForAFailedLog(t *testing.T) {
	app, log := &failingShop{shop: shop{version: "1"}}, &panickingLog{}
	tune := func(cfg *pbft.Config) {
		sell("1111")(cfg)
		if cfg.Self == 1 {
			log.Log, cfg.Log, cfg.Application = cfg.Log, log, app
		}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		app.goOn = make(chan struct{})
		c.startAll()
		told := make(chan struct{})
		go func() {
			defer close(told)
			_, _ = c.reps[1].Submit(t.Context(), []byte("raise"))
		}()
		c.rest()
		writes := 0
		log.before.Store(new(func() {
			writes++
			if writes == 1 {
				close(app.goOn)
				<-told
			}
		}))
		c.submit(0, "read")
		<-c.reps[1].Done()
		require.ErrorContains(t, c.reps[1].Err(), "broken")
		require.Equal(t, 1, writes)
	})
}

// sellAlike is like sell, but all versions have one name, as if a setting or the time decided the rules.
func sellAlike(versions string) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		sell(versions)(cfg)
		cfg.Program = "shop"
	}
}

// The same program is held to its results too. If they were wrong on one replica, that one recovers alone (spec X9).
func TestOwnWrongResultsAreReplaced(t *testing.T) {
	inBubble(t, 4, sellAlike("1112"), func(t *testing.T, c *cluster) {
		c.startAll()
		require.Equal(t, "refused", string(c.submit(0, "raise")))
		c.submit(0, "read")
		c.rest()
		require.NoError(t, c.reps[3].Close())

		c.tune = sellAlike("1111")
		err := c.refuses(3)
		var changed *pbft.RewrittenError
		require.ErrorAs(t, err, &changed)
		require.ErrorContains(t, err, fmt.Sprintf("set accept_results = %d on this replica", changed.Seq))

		cfg := c.config(3, false)
		cfg.AcceptResults = changed.Seq
		accepted, err := pbft.Start(cfg)
		require.NoError(t, err)
		require.NoError(t, accepted.Close())

		c.start(3, false)
		for range 20 {
			require.Equal(t, "price 0", string(c.submit(3, "read")))
		}
	})
}

// A log that names no program is not compared. Release 0.1 wrote such logs, and a divergence leaves one (spec X9).
func TestVoidResultsAreNotCompared(t *testing.T) {
	inBubble(t, 4, sell("1111"), func(t *testing.T, c *cluster) {
		c.startAll()
		require.Equal(t, "refused", string(c.submit(0, "raise")))
		c.rest()
		c.closeAll()
		c.tune = func(cfg *pbft.Config) {
			sell("2222")(cfg)
			require.NoError(t, cfg.Log.Write([]storage.Record{{Slot: pbft.SlotProgram}}))
		}
		for i := range c.reps {
			c.start(i, false)
		}
		require.Equal(t, "price 1", string(c.submit(0, "read")))
	})
}

// A block whose results are logged, but which a start cannot execute yet, is compared when it arrives (spec X9).
func TestResultsAreComparedAfterTheStart(t *testing.T) {
	inBubble(t, 4, sell("1111"), func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "read")
		c.rest()
		next := c.reps[3].Status().Executed + 1
		require.NoError(t, c.reps[3].Close())
		c.submit(0, "raise")
		c.tune = func(cfg *pbft.Config) {
			sell("1111")(cfg)
			const entryResults = 6
			require.NoError(t, cfg.Log.Write([]storage.Record{{Index: uint64(next), Data: []byte{entryResults, 2, 'o', 'k'}}}))
			require.NoError(t, cfg.Log.Sync())
		}

		c.start(3, false)
		c.rest()

		var changed *pbft.RewrittenError
		require.ErrorAs(t, c.reps[3].Err(), &changed)
		require.Equal(t, `"ok"`, changed.Told)
	})
}

// A long result is kept as a digest, and still tells another from it (spec X9).
func TestToldResultsThatAreLong(t *testing.T) {
	inBubble(t, 4, tell("short", 40), func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "read")
		c.rest()
		c.closeAll()
		c.tune = tell("other", 41)
		err := c.refuses(0)
		require.ErrorContains(t, err, "clients were told a longer result, with the SHA-256 ")
		c.tune = tell("equal", 40)
		c.start(0, false)
	})
}

func tell(program string, length int) func(*pbft.Config) {
	return func(cfg *pbft.Config) { cfg.Application, cfg.Program = echo(length), program }
}

// echo answers everything by so many letters.
type echo int

func (e echo) Execute(b *pbft.Block) [][]byte {
	return slices.Repeat([][]byte{bytes.Repeat([]byte("a"), int(e))}, len(b.Ops))
}

func (echo) Digest() pbft.Digest { return pbft.Digest{} }

// snapshotShop can write its state down.
type snapshotShop struct{ shop }

func (s *snapshotShop) Snapshot(w io.Writer) error {
	_, err := fmt.Fprintln(w, s.price)
	return err
}

func (s *snapshotShop) Restore(r io.Reader) error {
	_, err := fmt.Fscanln(r, &s.price)
	return err
}
