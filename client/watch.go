package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/watchsource"
	"github.com/twothirds-bft/twothirds/internal/protocol/watch"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Errors of watches.
var (
	// ErrNoEvents means that the replicas' application does not implement pbft.EventSource.
	ErrNoEvents = errors.New("client: the application has no events; use package state, or implement pbft.EventSource")

	// ErrWatchDenied is wrapped, with the replicas' reason, if the application's AdmitWatcher has returned an error.
	ErrWatchDenied = errors.New("client: the application does not let this client watch")

	// ErrWatchStalled is wrapped if WatchWithin cannot tell whether there are new events. The cursor stays valid.
	ErrWatchStalled = errors.New("client: too few replicas confirm the next event, or that there is none; check the replicas and the network, and watch again")

	errEventsDiffer = errors.New("client: the replicas cannot read their events, or their events differ; see their logs, and check that the application is deterministic")
)

// Event is an event of the application that f+1 replicas have confirmed.
type Event struct {
	Cursor Cursor      // has the event's number; watch from it to get the next event
	Block  message.Seq // that emitted it; pass it as Stale.AtLeast to read a state that includes the event
	Data   []byte
}

// Watch yields the application's events after a cursor, in order and without gaps or duplicates, and then waits for new
// ones (spec W2). Each batch has at least one event and at most 128 KiB, and belongs to the caller. To continue after a
// restart, store the last event's cursor together with the batch's effects.
//
// Nothing is ordered, and f+1 correct replicas suffice. The next batch is requested when the loop's body has returned,
// so a slow loop delays nobody. Watch waits through failures of replicas and follows changes of members. Concurrent
// watches of one client share messages. Use WatchWithin to learn of an outage.
//
// The sequence ends after one error: an *ExpiredError, a *RestoredError, ErrWithdrawn, ErrOtherCluster, ErrWatchDenied,
// ErrNoEvents, ErrClosed or the error of ctx. It also fails as Do does if the replicas refuse this client's
// connections, and if their application cannot read an event or is not deterministic.
//
// A batch may end between two events of one operation. The client downloads each event from every voter, and never asks
// observers. All its watches together advance by at most 128 KiB per round trip.
func (c *Client) Watch(ctx context.Context, after Cursor) iter.Seq2[[]Event, error] {
	return c.WatchWithin(ctx, after, 0)
}

// WatchWithin is like Watch, but does not wait through an outage. It ends with ErrWatchStalled once a time has passed
// in which f+1 replicas have neither confirmed the next event nor said that there is none (spec W7). The error comes at
// most half of that time late. The client asks every voter four times per limit, so choose one of many round trips. A
// limit of 0 or less is none. It begins anew whenever another watch of this client, for which this one waits, is
// served.
//
// Faulty replicas cannot cause the error while f+1 correct voters answer in time and retain the events. They can hide an
// outage only together with a correct voter that lags.
func (c *Client) WatchWithin(ctx context.Context, after Cursor, limit time.Duration) iter.Seq2[[]Event, error] {
	return func(yield func([]Event, error) bool) {
		if err := c.checkClusterWithin(ctx, after, limit); err != nil {
			yield(nil, err)
			return
		}
		for at := after; ; {
			x := fetchAfter(at)
			x.Patience = limit
			r, err := c.fetch(ctx, x)
			if err != nil {
				yield(nil, err)
				return
			}
			batch := make([]Event, len(r.Events))
			for i, e := range r.Events {
				at = c.cursor(r.Generation, x.After+uint64(i)+1)
				batch[i] = Event{at, e.Block, bytes.Clone(e.Data)}
			}
			if !yield(batch, nil) {
				return
			}
		}
	}
}

// checkClusterWithin limits the search that a cursor from before a restore needs.
func (c *Client) checkClusterWithin(ctx context.Context, after Cursor, limit time.Duration) error {
	if limit <= 0 {
		return c.checkCluster(ctx, after)
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := c.checkCluster(limited, after)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return c.watchError(&watch.Result{Outcome: watch.Stalled})
	}
	return err
}

func (c *Client) newWatcher(members *message.Members) *watch.Watcher {
	return watch.New(watch.Config{
		Cluster: c.validator.Cluster(), Members: members, FirstID: rand.Uint64() >> 1, Timeout: c.cfg.RetryMin,
		Ended: func(x *watch.Fetch) { close(x.Tag.(chan struct{})) },
	})
}

// fetch submits a fetch and waits for its result. It returns an error unless the outcome is watch.Confirmed.
func (c *Client) fetch(ctx context.Context, x *watch.Fetch) (watch.Result, error) {
	x.AtLeast = max(c.Seen(), c.cfg.Genesis.RootSeq())
	refused, err := c.lockForRead(ctx)
	if err != nil {
		return watch.Result{}, err
	}
	done := make(chan struct{})
	x.Tag, x.Source = done, watchsource.Of(ctx)
	c.reading.watcher.Submit(x, c.clock.Now())
	c.mu.Unlock()
	c.kick()
	if err = c.awaitRead(ctx, done, refused); err == nil {
		return x.Result, c.watchError(&x.Result)
	}
	c.mu.Lock()
	c.reading.watcher.Cancel(x)
	c.mu.Unlock()
	c.kick()
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w%s", err, c.connectivity().missing)
	}
	return watch.Result{}, err
}

func (c *Client) watchError(r *watch.Result) error {
	switch r.Outcome {
	case watch.Confirmed:
		return nil
	case watch.Expired:
		return &ExpiredError{c.cursor(r.Generation, r.Removed)}
	case watch.Withdrawn:
		return ErrWithdrawn
	case watch.Stalled:
		return fmt.Errorf("%w%s", ErrWatchStalled, c.connectivity().missing)
	case watch.Unsupported:
		return ErrNoEvents
	case watch.Denied:
		if len(r.Reason) == 0 {
			return ErrWatchDenied
		}
		return fmt.Errorf("%w: %s", ErrWatchDenied, r.Reason)
	}
	return errEventsDiffer
}

// onEvents counts a member's answer to a WATCH.
func (c *Client) onEvents(peer transport.Peer, m *message.Events) {
	c.mu.Lock()
	c.reading.watcher.Hear(c.Members().IndexOfKey(peer), m)
	c.mu.Unlock()
	c.kick()
}

// sendWatches sends the watcher's output, and returns when to call it again, or zero. Only the sender calls it, so that
// no WATCH is overtaken by an earlier one, which would replace it at the replica.
func (c *Client) sendWatches() clock.Instant {
	now := c.clock.Now()
	c.mu.Lock()
	out, members := c.reading.watcher.Output(now), c.Members()
	c.mu.Unlock()
	for _, s := range out.Send {
		c.sendTo(members.At(s.To).Key, mustEncode(s.Watch))
	}
	if out.Fetch {
		c.askAll(members)
	}
	return out.Next
}
