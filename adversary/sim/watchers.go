package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/internal/protocol/watch"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has simulated clients watch events. As in a real client, package watch decides whom to ask and what to
// accept (spec W2, W3, W5).

// Rare states of runs with Scenario.Watch.
const (
	watchParked   = "watch waited for an event"
	watchExpired  = "cursor expired"
	watchSurveyed = "last event found"
	watchSwitched = "event confirmed in a later epoch"
)

// The watches of each client.
const (
	eagerWatch   = iota // asks for the next events at once
	slowWatch           // pauses between batches, and at times has a time limit and accepts a gap
	fickleWatch         // also cancels, and skips to the last event
	distantWatch        // waits for an event that never comes
	watchCount
)

// watching is what a client has for its watches.
type watching struct {
	watcher  *watch.Watcher // of the current process; nil if the scenario has no watches
	src      Source
	alarm    events.Alarm
	cursors  [watchCount]uint64  // they outlast a process
	pinned   [watchCount]*uint64 // the generation of each cursor, or nil
	skipping *watch.Fetch        // the last fetch of slowWatch that accepts a gap, or nil
}

// startWatching resumes the watches in a new client process.
func (c *simClient) startWatching() {
	if c.w.sc.Watch == 0 {
		return
	}
	s := &c.watching
	s.src, s.cursors[distantWatch] = split(c.src, 51, c.nonce), 1<<40
	s.watcher = watch.New(watch.Config{Members: c.epochs.Members(), FirstID: c.nonce << 32, Timeout: 50 * clock.Millisecond, Ended: c.onFetched})
	for i := range watchCount {
		c.fetchEvents(i)
	}
}

// fetchEvents schedules the next fetch of a watch.
func (c *simClient) fetchEvents(i int) {
	s, process := &c.watching, c.nonce
	later := func(f func(*watch.Watcher)) {
		most := uint64(300*clock.Millisecond) >> s.src.Draw("soon", 8)
		if i == eagerWatch {
			most = 1
		}
		c.w.after(clock.Duration(s.src.Draw("pause", most)), func() {
			if c.nonce == process {
				c.watchTurn(f)
			}
		})
	}
	later(func(watcher *watch.Watcher) {
		x := &watch.Fetch{After: s.cursors[i], Tag: i}
		if again := s.pinned[i]; again != nil {
			x.Pinned, x.Again = true, *again
		}
		if i == slowWatch && x.After%2 == 1 {
			x.OrOldest, x.Patience = true, 2*clock.Second
			s.skipping = x
		}
		if i == fickleWatch && chance(s.src, "survey", 50) {
			x.Survey, x.AtLeast = true, c.ackedAt
		}
		watcher.Submit(x, c.w.now)
		if i != fickleWatch || !chance(s.src, "cancel", 50) {
			return
		}
		later(func(watcher *watch.Watcher) {
			watcher.Cancel(x)
			if x.Outcome == watch.Open {
				c.fetchEvents(i)
			}
		})
	})
}

// watchTurn gives an input to the watcher, if there is one, and sends what is due.
func (c *simClient) watchTurn(input func(*watch.Watcher)) {
	s := &c.watching
	if s.watcher == nil {
		return
	}
	input(s.watcher)
	out := s.watcher.Output(c.w.now)
	for _, p := range out.Send {
		for _, h := range c.w.hosts {
			if c.index(h.id) == p.To && h.core != nil {
				c.sendRead(h, p.Watch, func() { h.onWatch(c, p.Watch) })
			}
		}
	}
	if out.Fetch {
		c.FetchEpoch()
	}
	s.alarm.Set(out.Next, c.w.at, func() { c.watchTurn(func(*watch.Watcher) {}) })
}

// onFetched checks the outcome of a fetch, and lets its watch go on.
func (c *simClient) onFetched(x *watch.Fetch) {
	w, i := c.w, x.Tag.(int)
	cursor := &c.watching.cursors[i]
	last, keepers := uint64(0), 0 // the last event of a correct replica; the correct voters that can still send the next one
	for _, h := range w.hosts {
		if h.faulty {
			continue
		}
		last = max(last, h.lastEvent)
		withdrawn := x.Pinned && h.fix.again > x.Again
		if c.model().votes(h.id) && w.removedBy(h.lastEvent) <= x.After && !withdrawn {
			keepers += c.model().powers[h.id]
		}
	}
	if x.Outcome == watch.Stalled {
		c.fetchEvents(i)
		return
	}
	if x.After != *cursor && (!x.OrOldest || *cursor >= w.removedBy(last) || x.After > last) {
		w.fail("W3", fmt.Sprintf("client %d skips events %d to %d, but correct replicas retain %d to %d", c.id, *cursor+1, x.After, w.removedBy(last)+1, last))
	}
	*cursor = x.After
	c.checkGeneration(x)
	switch {
	case x.Outcome == watch.Withdrawn: // the simulated events are the same in each generation
	case x.Outcome == watch.Failed && w.mistaken && keepers < c.model().weak(): // neither expiry nor withdrawal has f+1
	case x.Outcome == watch.Confirmed && !x.Survey:
		w.Sometimes(watchSwitched, c.epochs.Epoch() > 0)
		for _, e := range x.Events {
			*cursor++
			if want := eventAt(*cursor); *cursor > last || e.Block != want.Block || !bytes.Equal(e.Data, want.Data) {
				w.fail("W2", fmt.Sprintf("client %d accepts %.8x of block %d as event %d, which no correct replica has sent", c.id, e.Data, e.Block, *cursor))
			}
		}
	case x.Outcome == watch.Confirmed:
		w.Sometimes(watchSurveyed, true)
		*cursor = x.Last
		if x.Last < emittedBy(x.AtLeast) || x.Last > last || x.Removed > w.removedBy(last) {
			w.fail("W3", fmt.Sprintf("client %d believes that events %d to %d are retained, but the last one is between %d and %d", c.id, x.Removed+1, x.Last, emittedBy(x.AtLeast), last))
		}
	case x.Outcome == watch.Expired:
		w.Sometimes(watchExpired, true)
		*cursor = x.Removed
		if x.Removed <= x.After || x.Removed > w.removedBy(last) || keepers >= c.model().weak() {
			w.fail("W3", fmt.Sprintf("client %d skips events %d to %d as expired, but %d correct voters can send the first, and none has removed event %d", c.id, x.After+1, x.Removed, keepers, w.removedBy(last)+1))
		}
	default:
		w.fail("W3", fmt.Sprintf("client %d gives up a watch that no correct replica refuses", c.id))
	}
	w.hashEvent(9, uint64(c.id), uint64(i), *cursor)
	c.fetchEvents(i)
}

// checkGeneration checks that no faulty replica has chosen or ended the generation of a watch, and notes it (spec W6).
func (c *simClient) checkGeneration(x *watch.Fetch) {
	reached, pinned := x.Generation, new(x.Generation)
	if x.Outcome == watch.Withdrawn {
		reached, pinned = x.Again+1, nil
	}
	if !slices.ContainsFunc(c.w.hosts, func(h *host) bool { return !h.faulty && h.fix.again >= reached }) {
		c.w.fail("W6", fmt.Sprintf("client %d believes in recovery generation %d, which no correct replica has reached", c.id, reached))
	}
	c.watching.pinned[x.Tag.(int)] = pinned
}

// awaitsWatchers reports whether a watch lacks events up to a block.
func (w *World) awaitsWatchers(s message.Seq) bool {
	return w.sc.Watch > 0 && slices.ContainsFunc(w.clients, func(c *simClient) bool { return c.watchedTo() < emittedBy(s) })
}

// watchedTo returns the event that all watches have passed. Late in a run, skipped events count too: under an attacker's
// endless load, each event may be removed before a distant client can ask for it (spec W8).
func (c *simClient) watchedTo() uint64 {
	cursors := c.watching.cursors
	if x := c.watching.skipping; x != nil && c.w.elapsed() > c.w.sc.deadline()-c.w.sc.Limit/4 {
		cursors[slowWatch] = max(cursors[slowWatch], x.After)
	}
	return slices.Min(cursors[:])
}
