// Command bidders offers lots to the auction in the directory net, and bids for them, until it gets SIGTERM. It prints each
// kind of operation with its result. Some operations mean something else once the auction has version 2. With the
// argument "repeat", it checks the replies to repeated envelopes instead.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/signed"
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func act(running context.Context, c *client.Client, number int) {
	key := must(crypto.Generate(rand.Reader))
	var nonce uint64
	send := func(kind, format string, args ...any) []byte {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		nonce++
		op := must(signed.Sign(key, "auction.example.com", nonce, fmt.Appendf(nil, format, args...)))
		result := must(c.Do(ctx, op))
		fmt.Printf("%s %s\n", kind, result)
		return result[1:]
	}
	for running.Err() == nil {
		lot := send("offer", `{"title": "%d-%d", "reserve": 50}`, number, nonce)
		send("low", `{"lot": %s, "amount": 10}`, lot)
		send("ambiguous", `{"lot": %s, "amount": 1000, "AMOUNT": 60}`, lot)
		send("mistyped", `{"lot": %s, "amount": 70, "reserve": "none"}`, lot)
		send("bid", `{"lot": %s, "amount": 80}`, lot)
	}
}

func main() {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	c := must(twothirds.Dial("net/genesis.toml", client.Config{}))
	defer c.Close()
	if len(os.Args) > 1 && os.Args[1] == "repeat" {
		repeat(c)
		return
	}
	var users sync.WaitGroup
	for number := range 8 {
		users.Go(func() { act(running, c, number) })
	}
	users.Wait()
}
