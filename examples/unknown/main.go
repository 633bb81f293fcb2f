// Command unknown shows how a client should handle a request that gets no answer. It takes about 20 seconds:
//
//	go run ./examples/unknown
//
// The program injects six different faults, each into a new cluster that keeps counters. Three clients each increment a
// counter. The first waits for the answer. The second times out and calls Resolve. The third times out and submits the
// operation again, so its increment is executed twice.
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/inprocess"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func main() {
	if err := run(context.Background(), os.Stdout); err != nil {
		log.Fatal(err)
	}
}

// counters is the replicated state. An operation is the name of the counter to increment.
type counters map[string]int

// Execute implements pbft.Application.
func (c counters) Execute(b *pbft.Block) (results [][]byte) {
	for _, op := range b.Ops {
		c[string(op.Data)]++
		results = append(results, fmt.Append(nil, c[string(op.Data)]))
	}
	return results
}

// Digest implements pbft.Application.
func (c counters) Digest() pbft.Digest {
	return sha256.Sum256(fmt.Appendf(nil, "%#v", map[string]int(c))) // %#v sorts the names and quotes them
}

// cases lists the reasons for which a request may get no answer. Replica 0 is the primary.
var cases = []struct {
	what      string
	primary   bool // the fault affects the primary's links instead of the clients' links
	out, in   inprocess.State
	permanent bool
}{
	{what: "the request is lost", out: inprocess.Loses},
	{what: "the request is delayed", out: inprocess.Holds},
	{what: "the primary has crashed", primary: true, out: inprocess.Loses, in: inprocess.Loses, permanent: true},
	{what: "the primary pauses and resumes", primary: true, out: inprocess.Holds, in: inprocess.Holds},
	{what: "the reply is lost", in: inprocess.Loses},
	{what: "the reply is delayed", in: inprocess.Holds},
}

const (
	patience = 400 * time.Millisecond // timeout of the clients that give up
	trouble  = 2 * time.Second        // duration of a temporary fault
)

// outcome holds the final value of each client's counter.
type outcome struct {
	waits, asks, resends int
	unknown              *client.UnknownOutcomeError // the error that the second client got at its timeout
}

func run(ctx context.Context, out io.Writer) error {
	fmt.Fprintf(out, `Ann, Bob and Carl each increment their own counter once, and get no answer. Ann keeps waiting. Bob and Carl time out
after %v. Bob then calls Resolve, and Carl submits the operation again. These are the final values of the counters:

%-36s Ann  Bob  Carl
`, patience, "fault")
	var told error
	for i := range cases {
		o, err := play(ctx, i)
		if err != nil {
			return fmt.Errorf("%s: %w", cases[i].what, err)
		}
		fmt.Fprintf(out, "%-36s %3d  %3d  %4d\n", cases[i].what, o.waits, o.asks, o.resends)
		told = o.unknown
	}
	fmt.Fprintf(out, `
Bob got the same error in all six cases, because a client cannot tell them apart:
  %v
`, told)
	return nil
}

// play runs one of the cases.
func play(ctx context.Context, which int) (o outcome, err error) {
	is := cases[which]
	cluster, err := inprocess.Start("counters", func(message.Genesis, int) (pbft.Application, error) { return counters{}, nil })
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	var people [3]*client.Client
	var hit []*inprocess.Line
	for i := range people {
		var line *inprocess.Line
		if people[i], line, err = cluster.Client(); err != nil {
			return o, err
		}
		if _, err := people[i].Do(ctx, []byte("hello")); err != nil {
			return o, err
		}
		hit = append(hit, line)
	}
	if is.primary {
		hit = cluster.Lines[:1]
	}
	for _, line := range hit {
		line.Set(is.out, is.in)
	}
	if !is.permanent {
		over, cancel := context.WithTimeout(ctx, trouble)
		defer cancel()
		defer context.AfterFunc(over, func() {
			for _, line := range hit {
				line.Set(inprocess.Works, inprocess.Works)
			}
		})()
	}
	return three(ctx, people)
}

// three runs the three clients concurrently.
func three(ctx context.Context, people [3]*client.Client) (o outcome, err error) {
	var wait sync.WaitGroup
	var errs [3]error
	wait.Go(func() { o.waits, errs[0] = count(people[0].Do(ctx, []byte("ann"))) })
	wait.Go(func() {
		if o.unknown, errs[1] = giveUp(ctx, people[1], "bob"); errs[1] == nil {
			o.asks, errs[1] = count(people[1].Resolve(ctx, o.unknown))
		}
	})
	wait.Go(func() { o.resends, errs[2] = anew(ctx, people[2]) })
	wait.Wait()
	return o, errors.Join(errs[:]...)
}

// anew times out and submits the same operation again. The cluster treats that as a new operation. anew returns the
// value of the counter after both have been executed.
func anew(ctx context.Context, who *client.Client) (int, error) {
	first, err := giveUp(ctx, who, "carl")
	if err != nil {
		return 0, err
	}
	second, err := count(who.Do(ctx, []byte("carl")))
	if err != nil {
		return 0, err
	}
	late, err := count(who.Resolve(ctx, first)) // only to observe the result; the client retransmits the first request anyway
	return max(second, late), err
}

// giveUp submits an operation with a short timeout and expects an unknown outcome.
func giveUp(ctx context.Context, who *client.Client, op string) (*client.UnknownOutcomeError, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	result, err := who.Do(ctx, []byte(op))
	if unknown, ok := errors.AsType[*client.UnknownOutcomeError](err); ok {
		return unknown, nil
	}
	return nil, fmt.Errorf("operation %q: want an unknown outcome, got result %q and error %w", op, result, err)
}

func count(result []byte, err error) (n int, _ error) {
	if err == nil {
		_, err = fmt.Sscan(string(result), &n)
	}
	return n, err
}
