// Command follower mirrors the events of the asset registry into SQLite. It can be killed at any time, and continues
// without gaps or duplicates. It is a separate module so that the library does not depend on SQLite.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func main() {
	genesis := flag.String("genesis", "net/genesis.toml", "the cluster's genesis `file`")
	file := flag.String("db", "registry.db", "the SQLite database `file`, which is created if it is missing")
	acceptGaps := flag.Bool("accept-gaps", false, "skip events that the cluster no longer retains")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatalf("unexpected argument %q; see --help", flag.Arg(0))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := run(ctx, *genesis, *file, *acceptGaps)
	if ctx.Err() == nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, genesis, file string, acceptGaps bool) error {
	founders, err := cert.ReadMembers(genesis)
	if err != nil {
		return err
	}
	m, err := openMirror(file)
	if err != nil {
		return fmt.Errorf("open database %q: %w", file, err)
	}
	defer m.db.Close()
	epochs, err := m.epochs(founders.Cluster())
	if err != nil {
		return fmt.Errorf("read the stored epochs: %w", err)
	}
	c, err := twothirds.Dial(genesis, client.Config{Epochs: epochs})
	if err != nil {
		return err
	}
	defer c.Close()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return followEvents(ctx, c, m, acceptGaps) })
	group.Go(func() error { return followMembers(ctx, c, m, founders.Cluster()) })
	return group.Wait()
}

// patience is how long the replicas may be silent before the follower warns.
const patience = 15 * time.Second

type watcher interface {
	WatchWithin(ctx context.Context, after client.Cursor, limit time.Duration) iter.Seq2[[]client.Event, error]
}

// followEvents copies events until ctx ends or an error needs an operator.
func followEvents(ctx context.Context, c watcher, m *mirror, acceptGaps bool) error {
	for {
		err := copyEvents(ctx, c, m, acceptGaps)
		if errors.Is(err, client.ErrWithdrawn) { // the cluster may no longer retain all events, so the operator decides
			return fmt.Errorf("%w: start the follower with a new --db, and compare the two databases to see what has changed", err)
		}
		if errors.Is(err, client.ErrWatchStalled) {
			slog.Warn("the mirror may be out of date", "err", err)
			continue
		}
		if restored, ok := errors.AsType[*client.RestoredError](err); ok {
			slog.Warn("the cluster was restored; moving later events to the table undone", "after", restored.Common.Event)
			err = m.rewind(restored.Common)
		} else if expired, ok := errors.AsType[*client.ExpiredError](err); ok {
			if !acceptGaps {
				return fmt.Errorf("the cluster no longer retains the events up to %d; copy the database of another follower, or pass --accept-gaps", expired.Oldest.Event)
			}
			continue // the next watch skips them
		}
		if err != nil {
			return err
		}
	}
}

// copyEvents watches from the stored cursor until the first error.
func copyEvents(ctx context.Context, c watcher, m *mirror, acceptGaps bool) error {
	after, err := m.cursor()
	if err != nil {
		return fmt.Errorf("read the stored cursor: %w", err)
	}
	slog.Info("watching", "after", after.Event)
	after.OrOldest = acceptGaps
	for events, err := range c.WatchWithin(ctx, after, patience) {
		if err == nil {
			err = m.add(events)
		}
		if err != nil {
			return err
		}
		if skipped := events[0].Cursor.Event - 1; skipped > after.Event {
			slog.Warn("skipping events that are no longer retained", "through", skipped)
		}
		after = events[len(events)-1].Cursor
	}
	return nil
}

// followMembers stores each change of members, so that the next start finds the cluster even if its founders are gone.
// It has its own loop because members also change while there are no events.
func followMembers(ctx context.Context, c *client.Client, m *mirror, cluster message.Digest) error {
	var stored message.Epoch
	for tick := time.Tick(250 * time.Millisecond); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
		if known := c.Members().Epoch(); known > stored { // Members sends no message
			epochs, _ := c.Epochs(ctx) // even with an error, it returns those that the client knows
			if err := m.setEpochs(cluster, epochs); err != nil {
				return fmt.Errorf("store the epochs: %w", err)
			}
			stored = known
		}
	}
}
