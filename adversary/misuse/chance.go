package misuse

import (
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
)

// chance are applications that are not deterministic.
var chance = []Fault{
	{Name: "returns a map's entries in iteration order", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			if string(op) != "list" {
				return []byte(t.do(op))
			}
			var out []byte
			for k, v := range t { // fault
				out = append(out, k+v...)
			}
			return out
		}}
	}},
	{Name: "stops at the first matching entry of a map", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			if string(part(op, 0)) != "cut" {
				return []byte(t.do(op))
			}
			for k, v := range t { // fault
				if len(v) > 1 {
					delete(t, k)
					break
				}
			}
			return []byte("ok")
		}}
	}},
	{Name: "adds floating-point numbers in map iteration order", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			t.do(op)
			sum := 0.0
			for _, v := range t { // fault
				sum += 1 / (float64(v[0]) - 46.9)
			}
			return fmt.Append(nil, sum)
		}}
	}},
	{Name: "draws a random number", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			if string(part(op, 0)) == "put" {
				return fmt.Append(nil, "ticket ", rand.Uint32()) // fault
			}
			return []byte(t.do(op))
		}}
	}},
	{Name: "seeds a hash with maphash.MakeSeed", New: func() pbft.Application {
		t, seed := table{}, maphash.MakeSeed()
		return &machine{table: t, do: func(op []byte) []byte {
			t.do(op)
			return fmt.Append(nil, "shard ", maphash.Bytes(seed, op)%4) // fault
		}}
	}},
	{Name: "includes a memory address in its digest", New: func() pbft.Application {
		type item struct{ value *string }
		items := map[string]item{}
		return &machine{state: func() string { return fmt.Sprint(items) }, do: func(op []byte) []byte { // fault
			items[string(part(op, 1))] = item{new(string(part(op, 2)))}
			return []byte("ok")
		}}
	}},
	{Name: "uses the result of whichever goroutine finishes first", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			ch := make(chan string, 2)
			for _, name := range []string{"left", "right"} {
				go func() { ch <- name }() // fault
			}
			return []byte(t.do(op) + <-ch)
		}}
	}},
	{Name: "executes a block's operations concurrently", New: func() pbft.Application { return &parallel{} }},
	{Name: "returns before a goroutine has updated its state", New: func() pbft.Application {
		t, mu := table{}, sync.Mutex{}
		return &machine{state: func() string { mu.Lock(); defer mu.Unlock(); return t.String() }, do: func(op []byte) []byte {
			own := strings.Clone(string(op))
			go func() { mu.Lock(); defer mu.Unlock(); t.do([]byte(own)) }() // fault
			return []byte("ok")
		}}
	}},
	{Name: "expires a reservation by the local clock", New: func() pbft.Application {
		until := map[string]time.Time{}
		return &machine{state: func() string { return "" }, do: func(op []byte) []byte {
			key := string(part(op, 1))
			if time.Now().Before(until[key]) { // fault
				return []byte("taken")
			}
			until[key] = time.Now().Add(10 * time.Minute)
			return []byte("reserved")
		}}
	}},
	{Name: "removes entries with a timer", New: func() pbft.Application {
		t, mu := table{}, sync.Mutex{}
		return &machine{state: func() string { return "" }, do: func(op []byte) []byte {
			mu.Lock()
			defer mu.Unlock()
			key := string(part(op, 1))
			if string(part(op, 0)) == "put" {
				time.AfterFunc(time.Hour, func() { mu.Lock(); defer mu.Unlock(); delete(t, key) }) // fault
			}
			return []byte(t.do(op))
		}}
	}},
	{Name: "stores the current date", New: func() pbft.Application {
		days := map[string]string{}
		return &machine{state: func() string { return fmt.Sprint(days) }, do: func(op []byte) []byte {
			days[string(part(op, 1))] = time.Now().Format(time.DateOnly) // fault
			return []byte("ok")
		}}
	}},
	{Name: "abandons slow operations", Miss: "simulated time does not advance during a call", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			start, out := time.Now(), t.do(op)
			if time.Since(start) > time.Hour {
				return []byte("busy")
			}
			return []byte(out)
		}}
	}},
}

// parallel appends results in the order in which its goroutines finish.
type parallel struct{ machine }

func (p *parallel) Execute(b *pbft.Block) (out [][]byte) {
	var all sync.WaitGroup
	var mu sync.Mutex
	for i := range b.Ops {
		op := string(b.Ops[i].Data)
		all.Go(func() { // fault
			mu.Lock()
			defer mu.Unlock()
			out = append(out, []byte(op))
		})
	}
	all.Wait()
	return out
}
