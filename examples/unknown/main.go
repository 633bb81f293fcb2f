// Command unknown shows what one knows of a request without an answer, in 20 seconds:
//
//	go run ./examples/unknown
//
// Six things may have happened to it. Each is played on a cluster of its own, which counts, and three people ask it to
// add one: one waits, one gives up and asks later what became of it, and one gives up and sends it anew.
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

// counters is the replicated state: a counter for each name. An operation is a name, and adds one to its counter.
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
	return sha256.Sum256(fmt.Appendf(nil, "%#v", map[string]int(c))) // sorts the names, and quotes any bytes in them
}

// What may have happened to a request without an answer. The primary is replica 0, which orders the requests.
var cases = []struct {
	what    string
	primary bool // it happens to the primary, else to the links of who asks
	out, in inprocess.State
	forGood bool
}{
	{what: "the request is lost", out: inprocess.Loses},
	{what: "the request waits in a queue", out: inprocess.Holds},
	{what: "the server has died", primary: true, out: inprocess.Loses, in: inprocess.Loses, forGood: true},
	{what: "the server pauses, and goes on", primary: true, out: inprocess.Holds, in: inprocess.Holds},
	{what: "it is done, and the answer is lost", in: inprocess.Loses},
	{what: "it is done, and the answer is late", in: inprocess.Holds},
}

const (
	patience = 400 * time.Millisecond // of who gives up
	trouble  = 2 * time.Second        // how long it lasts
)

// outcome is what three people know in the end, and where their counters are.
type outcome struct {
	waits, asks, resends int
	unknown              *client.UnknownOutcomeError // what the second was told when he gave up
}

func run(ctx context.Context, out io.Writer) error {
	fmt.Fprintf(out, `Ann, Bob and Carl each ask a cluster to add one to a counter of theirs, and there is no answer. Ann waits. Bob and Carl
give up after %v. Bob asks later what became of his request, and Carl sends it anew. Their counters in the end:

%-36s Ann  Bob  Carl
`, patience, "what had happened")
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
When he gave up, Bob was told the same six times, for nobody can know more then:
  %v
`, told)
	return nil
}

// play plays one of the cases.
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
	if !is.forGood {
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

// three has three people do what they do, at one time.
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

// anew gives up and sends the same operation anew, which is another one: nobody can know that it is meant to be the
// same. It returns how far the counter is once both have an answer.
func anew(ctx context.Context, who *client.Client) (int, error) {
	first, err := giveUp(ctx, who, "carl")
	if err != nil {
		return 0, err
	}
	second, err := count(who.Do(ctx, []byte("carl")))
	if err != nil {
		return 0, err
	}
	late, err := count(who.Resolve(ctx, first)) // only to see it: the client goes on asking for it in any case
	return max(second, late), err
}

// giveUp does an operation without much patience.
func giveUp(ctx context.Context, who *client.Client, op string) (unknown *client.UnknownOutcomeError, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	result, err := who.Do(ctx, []byte(op))
	if errors.As(err, &unknown) {
		return unknown, nil
	}
	return nil, fmt.Errorf("%s was told %q, %w", op, result, err)
}

func count(result []byte, err error) (n int, _ error) {
	if err == nil {
		_, err = fmt.Sscan(string(result), &n)
	}
	return n, err
}
