package main

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/examples/inprocess"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var clocks = flag.Bool("clocks", false, "order writes by clocks instead of consensus, which makes TestStory and TestPlacesFollowTime fail")

// byClocks stands in for consensus and orders writes by timestamps. Each write sees a clock that is slightly behind the
// previous one.
func byClocks() ordered {
	var mu sync.Mutex
	now := int64(10_000)
	n := newNode("A", func() int64 { now--; return now })
	return func(op string) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		words := strings.Fields(op)
		if words[0] != "get" {
			n.write(words[1], words[len(words)-1])
		}
		c := n.cells[words[1]]
		return fmt.Sprint(c.stamp, " ", c.value), nil
	}
}

// In each of the program's cases, last-write-wins loses an acknowledged write and consensus does not.
func TestStory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b strings.Builder
		if *clocks {
			require.NoError(t, tell(&b, byClocks()))
		} else {
			require.NoError(t, run(t.Context(), &b))
		}
		out := b.String()
		require.Contains(t, out, "last write wins   all writes are acknowledged, and the price is 10\n", out)
		require.Contains(t, out, "consensus         all writes are acknowledged, and the price is 15\n", out)
		require.Equal(t, 2, strings.Count(out, "timestamps 10000 and 10005"), "both cases have the same timestamps")
		require.Contains(t, out, "the cart holds \"eggs\"\n     vector clocks   neither [", out)
		require.Contains(t, out, `retries, and the cart holds "milk eggs"`, out)
		require.Contains(t, out, "the seat is ann's at one node and bob's at the other", out)
		require.Regexp(t, `consensus         the seat is (ann|bob)'s, and`, out)
	})
}

// write is one write in a history. Its writer's clock is skewed.
type write struct {
	asked, told time.Time       // true time
	stamp       int64           // by the writer's clock, in milliseconds
	seen        map[*write]bool // the writes that really precede it
	clock       vector
	seq, index  int // position in the log
}

// see records that the writer has seen an older write, and therefore everything that precedes it.
func (w *write) see(old *write) {
	if old == nil {
		return
	}
	w.seen[old] = true
	maps.Copy(w.seen, old.seen)
	for name, n := range old.clock {
		w.clock[name] = max(w.clock[name], n)
	}
}

// history runs five concurrent writers. Before each write, a writer reads its own latest write and that of a random
// writer.
func history(t *testing.T, c *inprocess.Cluster, seed uint64) (writes []*write) {
	var mu sync.Mutex
	var newest [5]*write
	var people sync.WaitGroup
	for who := range newest {
		people.Go(func() {
			rng := rand.New(rand.NewPCG(seed, uint64(who)))
			behind := rng.Int64N(20)
			for range 20 {
				time.Sleep(time.Duration(rng.IntN(3)) * time.Millisecond)
				w := &write{seen: map[*write]bool{}, clock: vector{}}
				mu.Lock()
				w.see(newest[who])
				w.see(newest[rng.IntN(len(newest))])
				mu.Unlock()
				w.clock[string(rune('A'+who))]++
				w.asked, w.stamp = time.Now(), time.Now().UnixMilli()-behind
				place, err := c.Do(t.Context(), "put x "+fmt.Sprint(who))
				w.told = time.Now()
				if err == nil {
					_, err = fmt.Sscanf(place, "%d.%d", &w.seq, &w.index)
				}
				if *clocks {
					w.seq = int(w.stamp)
				}
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				newest[who], writes = w, append(writes, w)
				mu.Unlock()
			}
		})
	}
	people.Wait()
	return writes
}

// A write that was acknowledged before another began has a lower log position, regardless of the writers' clocks.
// Vector clocks distinguish causally ordered writes from concurrent ones. Timestamps do not: some of them contradict
// causality.
func TestPlacesFollowTime(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c, err := inprocess.Start("places", func(message.Genesis, int) (pbft.Application, error) { return &registers{}, nil })
		require.NoError(t, err)
		defer c.Close()
		ordered, together, misled := 0, 0, 0
		for seed := range uint64(3) {
			writes := history(t, c, seed)
			for _, a := range writes {
				for _, b := range writes {
					if b.seen[a] || a.told.Before(b.asked) {
						ordered++
						require.True(t, a.seq < b.seq || a.seq == b.seq && a.index < b.index, "%v has position %d.%d, but the later write %v has %d.%d",
							a.clock, a.seq, a.index, b.clock, b.seq, b.index)
					}
					require.Equal(t, b.seen[a], a.clock.before(b.clock), "%v and %v", a.clock, b.clock)
					if !b.seen[a] && !a.seen[b] {
						together++
					}
					if b.seen[a] && a.stamp > b.stamp {
						misled++
					}
				}
			}
		}
		require.Greater(t, min(ordered, together, misled), 1000, "too few pairs: %d ordered, %d concurrent, %d with misleading timestamps", ordered, together, misled)
	})
}

// Keys and values may be any bytes. A snapshot preserves them, and the digest tells them apart.
func TestArbitraryBytesSurviveSnapshot(t *testing.T) {
	digests := map[pbft.Digest]bool{}
	for _, odd := range []string{"\xfc", "\xff", "\ufffd", "\x00"} {
		var before, after registers
		before.apply("1.0", "put k"+odd+" v"+odd)
		var snapshot bytes.Buffer
		require.NoError(t, before.Snapshot(&snapshot))
		require.NoError(t, after.Restore(&snapshot))
		require.Equal(t, "1.0 v"+odd, after.apply("2.0", "get k"+odd))
		require.Equal(t, before.Digest(), after.Digest())
		digests[after.Digest()] = true
	}
	require.Len(t, digests, 4)
}

func TestRegisters(t *testing.T) {
	longtest.Slow(t)
	adversary.Check(t, adversary.ForApp(func() *registers { return &registers{} }), adversary.Worlds(longtest.Pick(5, 50)),
		adversary.Workload(func(src adversary.Source) []byte {
			key, value := src.Draw("key", 3), src.Draw("value", 10)
			if src.Draw("verb", 2) == 0 {
				return fmt.Appendf(nil, "put %d %d", key, value)
			}
			return fmt.Appendf(nil, "replace %d %d.0 %d", key, src.Draw("place", 9), value)
		}))
}
