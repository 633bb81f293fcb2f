package state_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

const year = 365 * 24 * time.Hour

// seatRules execute "hold NAME DURATION", "buy NAME", "order NAME", "crowd", "series INTERVAL" and "now". Other operations
// have no effect.
func seatRules(migrate func(*state.Tx)) state.Config {
	return state.Config{
		Migrate: func(tx *state.Tx) error {
			migrate(tx)
			return nil
		},
		Apply: applySeats,
		Expire: func(tx *state.Tx, name string) error {
			seat, isOrder := strings.CutPrefix(name, "order/")
			switch {
			case !isOrder:
				tx.Set(seat, []byte("free"))
			case string(tx.Get(seat)) == "held":
				tx.Set(seat, []byte("sold"))
				tx.CancelDeadline(seat)
			}
			return nil
		},
		Query: func(v *state.View, q pbft.Query) ([]byte, error) { return v.Get(string(q.Data)), nil },
	}
}

func applySeats(tx *state.Tx, op pbft.Op) ([]byte, error) {
	switch words := strings.Fields(string(op.Data)); words[0] {
	case "hold":
		d, _ := time.ParseDuration(words[2])
		tx.Set(words[1], []byte("held"))
		tx.SetDeadlineAfter(words[1], d)
	case "buy", "order":
		if string(tx.Get(words[1])) != "held" {
			return nil, errors.New("too late")
		}
		if words[0] == "order" {
			tx.SetDeadlineAfter("order/"+words[1], 0)
		}
	case "crowd":
		for i := range 20_000 {
			tx.SetDeadlineAfter(fmt.Sprint("crowd", i), time.Minute)
		}
	case "series":
		interval, _ := time.ParseDuration(words[1])
		for d := interval; d < time.Minute; d += interval {
			tx.SetDeadlineAfter(fmt.Sprint("series", d), d)
		}
	case "now":
		return tx.Now().MarshalText()
	}
	return nil, nil
}

var (
	plainSeats = seatRules(func(*state.Tx) {})
	freshSeats = seatRules((*state.Tx).RequireFreshNow)
)

// age returns how old the time is that an operation sees, from before it was sent.
func (c *virtualCluster) age() time.Duration {
	sent := time.Now()
	now, err := time.Parse("+"+time.RFC3339, c.do("now"))
	require.NoError(c.t, err)
	return sent.Sub(now)
}

// longestWait submits an operation every 200 ms for a while, and returns the longest latency and their sum.
func (c *virtualCluster) longestWait(op string, d time.Duration) (longest, sum time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		sent := time.Now()
		require.Regexp(c.t, `^\+`, c.do(op))
		longest, sum = max(longest, time.Since(sent)), sum+time.Since(sent)
	}
	return longest, sum
}

// An operation that waits through an outage comes after the deadlines that have passed (spec X19).
func TestLateOperationIsLate(t *testing.T) {
	longtest.Slow(t)
	for name, down := range map[string][]int{"all replicas": allFour, "two backups": {2, 3}, "the primary and a backup": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			inVirtualCluster(t, plainSeats, func(c *virtualCluster) {
				c.start(allFour...)
				c.do("hold seat 20s")
				time.Sleep(5 * time.Second)

				require.Equal(t, "-too late", c.buyAfterOutage("seat", down...))
			})
		})
	}
}

// buyAfterOutage stops replicas for a minute, and buys a seat just before they return.
func (c *virtualCluster) buyAfterOutage(seat string, down ...int) string {
	c.stop(down...)
	time.Sleep(time.Minute)
	bought := c.later("buy " + seat)
	for _, i := range down {
		time.Sleep(3 * time.Second)
		c.start(i)
	}
	return <-bought
}

// One hold leaves nothing behind that would cut the next one short.
func TestSecondOutage(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, plainSeats, func(c *virtualCluster) {
		c.start(allFour...)
		for _, seat := range []string{"first", "second"} {
			c.do("hold " + seat + " 20s")
			time.Sleep(5 * time.Second)
			require.Equal(t, "-too late", c.buyAfterOutage(seat, 2, 3), seat)
			time.Sleep(10 * time.Second)
		}
	})
}

// All clocks are within their error. The outage begins after the reading of the fastest one, and before the others.
func TestOutageAfterOwnReading(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, plainSeats, func(c *virtualCluster) {
		c.setClocks(900*time.Millisecond, 0)
		c.start(allFour...)
		c.do("hold seat 20s")
		time.Sleep(5 * time.Second)
		for before := c.hosts[0].replica.Status().Executed; c.hosts[0].replica.Status().Executed == before; {
			time.Sleep(50 * time.Millisecond)
		}
		require.Equal(t, "-too late", c.buyAfterOutage("seat", allFour...))
	})
}

// A job in steps keeps the earliest deadline at the agreed time, which must not hide the later ones.
func TestOutageDuringAJobInSteps(t *testing.T) {
	longtest.Slow(t)
	rules := plainSeats
	rules.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		if string(op.Data) == "job" {
			tx.SetDeadline("job", time.Time{})
			return nil, nil
		}
		return applySeats(tx, op)
	}
	rules.Expire = func(tx *state.Tx, name string) error {
		if steps := tx.Get("steps"); name == "job" && len(steps) < 400 {
			tx.Set("steps", append(steps, 0))
			tx.SetDeadline("job", time.Time{})
		}
		return plainSeats.Expire(tx, name)
	}
	inVirtualCluster(t, rules, func(c *virtualCluster) {
		c.start(allFour...)
		c.do("hold seat 20s")
		time.Sleep(5 * time.Second)
		c.do("job")
		time.Sleep(time.Second)
		require.Equal(t, "-too late", c.buyAfterOutage("seat", allFour...))
	})
}

// A primary that does not hold lets a late operation pass. Settling it in a deadline withstands that (spec X16, X19).
func TestSettlementWithstandsAFaultyPrimary(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, plainSeats, func(c *virtualCluster) {
		c.start(allFour...)
		c.do("hold timely 20s")
		c.do("hold late 20s")
		c.do("order timely")
		time.Sleep(5 * time.Second)
		c.stop(2, 3)
		c.setClocks(-year, 0, 1)
		time.Sleep(time.Minute)
		ordered := c.later("order late")
		time.Sleep(3 * time.Second)
		c.setClocks(0, 1)

		c.start(2, 3)

		require.Equal(t, "+", <-ordered)
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"sold", "free"}, []string{c.read("timely"), c.read("late")})
	})
}

// The time is fresh for the first operation and after a pause, and an idle cluster orders nothing (spec X19).
func TestFreshNow(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, freshSeats, func(c *virtualCluster) {
		c.start(allFour...)
		require.Less(t, c.age(), 5*time.Second)

		time.Sleep(10 * time.Second)
		before := c.hosts[0].replica.Status().Executed
		synctest.Sleep(2 * time.Minute)
		require.Equal(t, before, c.hosts[0].replica.Status().Executed)

		require.Less(t, c.age(), 5*time.Second)
		c.stop(allFour...)
		time.Sleep(time.Hour)
		c.start(allFour...)
		require.Less(t, c.age(), 5*time.Second)
	})
}

// After a pause, an operation waits for a request and for readings, but for no timer (spec X19). The time is virtual, and
// so counts message delays.
func TestQuietServiceAnswersAtOnce(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, freshSeats, func(c *virtualCluster) {
		c.delay = 100 * time.Microsecond
		c.start(allFour...)
		c.do("now")
		for range 5 {
			time.Sleep(10*time.Second + 17*time.Millisecond)

			afterPause, _ := c.longestWait("now", time.Nanosecond)
			next, _ := c.longestWait("now", time.Nanosecond)

			require.LessOrEqual(t, afterPause, 4*next)
		}
	})
}

// Among correct clocks, neither rule delays a steady load, whether or not that uses the time (spec X19).
func TestSteadyLoadIsNotHeld(t *testing.T) {
	longtest.Slow(t)
	for _, op := range []string{"nothing", "now", "hold seat 100ms"} {
		inVirtualCluster(t, freshSeats, func(c *virtualCluster) {
			c.setClocks(400*time.Millisecond, 0)
			c.start(allFour...)
			c.do("now")

			longest, _ := c.longestWait(op, 15*time.Second)

			require.Less(t, longest, 50*time.Millisecond, op)
		})
	}
}

// Wrong clocks delay clients by about a second, once (spec X19).
func TestWrongClocksDoNotStopTheService(t *testing.T) {
	longtest.Slow(t)
	for name, spoil := range map[string]func(*virtualCluster){
		"the primary is a year ahead":  func(c *virtualCluster) { c.setClocks(year, 0) },
		"the primary is 6 s ahead":     func(c *virtualCluster) { c.setClocks(6*time.Second, 0) },
		"three are a year behind":      func(c *virtualCluster) { c.setClocks(-year, 1, 2, 3) },
		"all differ":                   func(c *virtualCluster) { c.setClocks(time.Hour, 0); c.setClocks(-time.Hour, 1); c.setClocks(-year, 2) },
		"only the primary has a clock": func(c *virtualCluster) { unsynchronize(c, 1, 2, 3) },
		"nobody has a clock":           func(c *virtualCluster) { unsynchronize(c, allFour...) },
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualCluster(t, freshSeats, func(c *virtualCluster) {
				c.start(allFour...)
				c.do("hold seat 10s")
				time.Sleep(2 * time.Second)
				spoil(c)

				longest, sum := c.longestWait("now", 25*time.Second)

				require.Less(t, longest, 2*time.Second)
				require.Less(t, sum, 3*time.Second)
			})
		})
	}
}

func unsynchronize(c *virtualCluster, ids ...int) {
	for _, i := range ids {
		c.hosts[i].unsynchronized.Store(true)
	}
}

// Deadlines that the agreed time has reached hold nobody back, however many blocks they take (spec X19).
func TestDueDeadlinesDoNotHoldClients(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, plainSeats, func(c *virtualCluster) {
		c.start(allFour...)
		c.do("crowd")
		time.Sleep(59 * time.Second)

		longest, _ := c.longestWait("nothing", 10*time.Second)

		require.Equal(t, "free", c.read("crowd19999"))
		require.Less(t, longest, 50*time.Millisecond)
	})
}

// repairTime is the migration of docs/time.md.
func repairTime(tx *state.Tx) {
	wrong := tx.Now()
	tx.ResetTime()
	for name := range tx.SetAside("") {
		tx.SetDeadlineAfter(name, 0)
	}
	for name, at := range tx.Deadlines(wrong) {
		tx.SetDeadlineAfter(name, at.Sub(wrong))
	}
}

// Two clocks are ten years ahead for a second. A new version makes durations end again (spec X16).
func TestMigrationRepairsTheTime(t *testing.T) {
	longtest.Slow(t)
	rules := seatRules(func(tx *state.Tx) {
		if tx.Version() == 1 {
			repairTime(tx)
		}
	})
	inVirtualCluster(t, rules, func(c *virtualCluster) {
		c.start(allFour...)
		c.do("hold old 1h")
		time.Sleep(5 * time.Second)
		c.setClocks(10*year, 0, 1)
		time.Sleep(time.Second)
		c.setClocks(0, 0, 1)
		c.do("hold meanwhile 30s")
		time.Sleep(time.Minute)
		require.Equal(t, "held", c.read("meanwhile"))

		c.stop(allFour...)
		c.rules.NewestVersion = 1
		c.start(allFour...)
		time.Sleep(5 * time.Second)
		c.do("hold new 10s")
		time.Sleep(20 * time.Second)

		require.Equal(t, []string{"free", "held"}, []string{c.read("new"), c.read("meanwhile")})
		time.Sleep(20 * time.Second)
		require.Equal(t, "free", c.read("meanwhile"))
		require.Positive(t, c.age())
	})
}
