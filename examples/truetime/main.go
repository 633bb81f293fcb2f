// Command truetime shows what a cluster can know of the time, in a few seconds:
//
//	go run ./examples/truetime
//
// An auction closes by itself although one clock is hours off and another unknown. Then two people bid at two houses,
// one after the other, and a third tries to tell from the stamps who was first.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/examples/inprocess"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func main() {
	if err := run(context.Background(), os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, out io.Writer) error {
	if err := auction(ctx, out); err != nil {
		return err
	}
	atOnce, byHouse, err := twoHouses(ctx, false)
	if err != nil {
		return err
	}
	waited, _, err := twoHouses(ctx, true)
	fmt.Fprintf(out, `
Ann bids in Paris and tells Bob, who then bids in London. Their clocks are 80 ms apart. Was she first?
  by their stamps, if she tells him at once:         wrong %2d of %d times
  by their stamps, if she waits (clock.CommitWait):  wrong %2d of %d times
  by the time on which each house had agreed:        wrong %2d of %d times
`, atOnce, rounds, waited, rounds, byHouse, rounds)
	return err
}

// machine is the clock of another machine: this one's, but off.
type machine struct {
	by      time.Duration
	unknown bool
}

// bound is what these clocks say of their error.
const bound = 50 * time.Millisecond

func (m machine) Now() (clock.Interval, error) {
	if m.unknown {
		return clock.Interval{}, clock.ErrUnsynchronized
	}
	here, err := clock.SystemWall{Vouched: true}.Now()
	now := here.Earliest.Add(here.Latest.Sub(here.Earliest)/2 + m.by)
	return clock.Interval{Earliest: now.Add(-bound), Latest: now.Add(bound)}, err
}

// latest returns a time that has not come yet, by a clock that is within its bound.
func (m machine) latest() time.Time {
	now, err := m.Now()
	if err != nil {
		panic(err) // the clocks of people are known
	}
	return now.Latest
}

// open starts an auction house whose members have these clocks. What is sold is told to sold.
func open(name string, clocks [4]machine, sold func(*sale)) (*inprocess.Cluster, []*house, error) {
	var houses []*house
	c, err := inprocess.StartWithScratch(name, func(g message.Genesis, replica int) (pbft.Application, error) {
		h, err := newHouse(g)
		if replica == 3 { // all come to the same, so one is enough to tell us
			h.sold = sold
		}
		houses = append(houses, h)
		return h, err
	}, func(g message.Genesis, _ int) (pbft.Application, error) { return newHouse(g) })
	if err != nil {
		return nil, nil, err
	}
	for i, r := range c.Replicas {
		houses[i].Time.Start(r, agreed.Config{Wall: clocks[i], Logger: slog.New(slog.DiscardHandler)})
	}
	return c, houses, nil
}

// auction sells a lamp for two seconds.
func auction(ctx context.Context, out io.Writer) error {
	sold := make(chan string, 1)
	clocks := [4]machine{{by: 3 * time.Hour}, {unknown: true}, {by: 40 * time.Millisecond}, {by: -40 * time.Millisecond}}
	cluster, houses, err := open("house", clocks, func(s *sale) { sold <- s.String() })
	if err != nil {
		return err
	}
	defer cluster.Close()
	fmt.Fprintln(out, "Four replicas. One's clock is three hours ahead, and one does not know the time.")

	begin := machine{}.latest()
	ends := begin.Add(2 * time.Second)
	say := func(what string) { fmt.Fprintf(out, "%5.1f s  %s\n", machine{}.latest().Sub(begin).Seconds(), what) }
	for _, step := range []struct{ what, op string }{
		{"a lamp, for two seconds", fmt.Sprint("sell lamp ", ends.UnixNano())},
		{"ann bids 20", "bid lamp ann 20 0"},
		{"bob bids 30", "bid lamp bob 30 0"},
		{"nobody asks for anything any more", ""},
		{"ann bids 40", "bid lamp ann 40 0"},
	} {
		if step.op == "" {
			say(step.what)
			say(<-sold)
			continue
		}
		result, err := cluster.Do(ctx, step.op)
		if err != nil {
			return err
		}
		say(step.what + ": " + result)
	}
	for i, h := range houses {
		if err := h.Time.Trouble(); err != nil {
			fmt.Fprintf(out, "replica %d says: %v\n", i, err)
		}
	}
	return nil
}

// rounds is how often two people bid at two houses.
const rounds = 10

// twoHouses has Ann bid in Paris and then Bob, whom she tells, in London. It returns how often the second bid seems to
// be the first: by the stamps of their clocks, and by the time on which the houses had agreed.
func twoHouses(ctx context.Context, wait bool) (byStamp, byHouse int, err error) {
	ended := make(chan struct{})
	paris, _, err := open("Paris", [4]machine{}, func(*sale) { close(ended) })
	if err != nil {
		return 0, 0, err
	}
	defer paris.Close()
	london, _, err := open("London", [4]machine{}, nil)
	if err != nil {
		return 0, 0, err
	}
	defer london.Close()
	if _, err := paris.Do(ctx, fmt.Sprint("sell vase ", machine{}.latest().UnixNano())); err != nil {
		return 0, 0, err
	}
	<-ended // so in Paris they have looked at their clocks lately
	ann, bob := machine{by: 40 * time.Millisecond}, machine{by: -40 * time.Millisecond}
	for round := range rounds {
		first, err := place(ctx, paris, round, "ann", ann.latest())
		if err == nil && wait {
			err = clock.CommitWait(ctx, ann, first.Stamp)
		}
		if err != nil {
			return 0, 0, err
		}
		second, err := place(ctx, london, round, "bob", bob.latest())
		if err != nil {
			return 0, 0, err
		}
		if second.Stamp.Before(first.Stamp) {
			byStamp++
		}
		if second.Agreed.Before(first.Agreed) {
			byHouse++
		}
	}
	return byStamp, byHouse, nil
}

// place places a bid for a thing of its own in each round, and returns it as the house has it.
func place(ctx context.Context, house *inprocess.Cluster, round int, who string, stamp time.Time) (bid, error) {
	var shown string
	for _, op := range []string{
		fmt.Sprintf("sell lot%d %d", round, stamp.Add(time.Hour).UnixNano()),
		fmt.Sprintf("bid lot%d %s 1 %d", round, who, stamp.UnixNano()),
		fmt.Sprintf("show lot%d", round),
	} {
		var err error
		if shown, err = house.Do(ctx, op); err != nil {
			return bid{}, err
		}
	}
	var s sale
	err := json.Unmarshal([]byte(shown), &s)
	return s.best(), err
}
