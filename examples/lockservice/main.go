//go:build unix

// Command lockservice shows why a distributed lock needs fencing tokens. It pauses the holder of a lock until the lease
// has expired, first with an unprotected file and then with a fence.Guard. It takes about ten seconds:
//
//	go run ./examples/lockservice
//
// The storage server and its two clients are separate processes. The holder is paused with SIGSTOP.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/lockservice/lock"
)

func main() {
	// The program must live to remove its files and its child processes, one of which may be paused.
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as it is under nohup
		signals = append(signals, syscall.SIGHUP)
	}
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

// run starts the role that args selects. Without arguments, it runs the demonstration, which starts the other roles.
func run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 0:
		return tell(ctx, os.Stdout)
	case len(args) == 4 && args[0] == "storage":
		return serve(args[1], args[2], args[3] == with)
	case len(args) == 4 && args[0] == "add":
		amount, err := strconv.Atoi(args[1])
		if err != nil {
			return err
		}
		return add(ctx, amount, args[2], args[3])
	}
	return errors.New("unexpected arguments; run lockservice without any")
}

// lease is how long a holder keeps the lock without renewing it.
const lease = 2 * time.Second

// add adds amount to the balance on a storage server and prints each step. Between the read and the write, it waits
// until its standard input delivers a line or is closed.
func add(ctx context.Context, amount int, genesis, url string) error {
	c, err := twothirds.Dial(genesis, client.Config{Logger: quiet})
	if err != nil {
		return err
	}
	defer c.Close()
	input := bufio.NewReader(os.Stdin)
	db := lock.New(c, "db", lease)
	for {
		token, err := db.Lock(ctx)
		if err != nil {
			return err
		}
		fmt.Printf("%s (grant %d)\n", locks, db.Number())
		balance, err := request(ctx, http.MethodGet, url, token, "")
		if err != nil {
			return err
		}
		fmt.Println(reads, balance)
		_, _ = input.ReadString('\n')

		had, err := strconv.Atoi(balance)
		if err != nil {
			return err
		}
		balance = strconv.Itoa(had + amount)
		_, err = request(ctx, http.MethodPut, url, token, balance)
		var no refused
		switch {
		case errors.As(err, &no):
			fmt.Printf("%s %s: %v\n", fails, balance, no)
		case err != nil:
			return err
		default:
			fmt.Println(writes, balance)
		}
		if err := db.Unlock(ctx); err != nil || no == "" {
			return err
		}
	}
}
