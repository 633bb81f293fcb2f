package client

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// sender is the state of the code that sends. That code runs in the client's goroutine, or in the caller of an
// operation that has nothing to share a request with.
type sender struct {
	calls     atomic.Int32 // operations between dispatch and their outcome
	returning atomic.Int32 // goroutines that have an outcome and have not returned; the last of them wakes the sender
	alone     atomic.Bool  // the last operation found no other
	prompt    bool         // signing never waits, so it cannot keep a caller beyond its context
	timer     *time.Timer
	turn      chan struct{} // holds a token while a goroutine sends; unlike a mutex, it lets time pass under testing/synctest
	timerAt   clock.Instant // when the timer fires; zero if it is not set
	callsAt   clock.Instant // when sendDue must run again, or zero
	readsAt   clock.Instant // when sendReads or sendWatches must run again, or zero
}

func (s *sender) init(cfg *Config) {
	s.prompt, s.timer, s.turn = signing.Local(cfg.Key) || cfg.Genesis.Unsigned, time.NewTimer(math.MaxInt64), make(chan struct{}, 1)
}

// send is the client's only goroutine. It wakes when there may be something to send or a call times out. Requests that
// were queued in the meantime share one message.
func (c *Client) send() {
	defer close(c.stopped)
	s, changes := &c.sender, c.linkChanges()
	for fired := false; ; {
		s.turn <- struct{}{}
		if fired {
			s.timerAt, fired = clock.Instant{}, false
		}
		for c.sendDue() {
			continue
		}
		s.readsAt = sooner(c.sendReads(), c.sendWatches())
		s.setTimer(c.clock.Now())
		<-s.turn
		select {
		case <-c.wake:
			runtime.Gosched() // lets other goroutines queue their operations, so that they share the message
		case <-changes:
			c.noteClosedLinks()
			c.reviewRefusal()
		case <-s.timer.C:
			fired = true
		case <-c.closing:
			s.turn <- struct{}{} // never returned, so that callers send no more either
			s.timer.Stop()
			return
		}
	}
}

// noteClosedLinks tells the caller which links have closed (spec H4). It holds c.mu while it looks, so that it cannot
// undo the onUp of a newer link.
func (c *Client) noteClosedLinks() {
	c.mu.Lock()
	defer c.mu.Unlock()
	links, members := c.links(), c.Members()
	for i := range members.Len() {
		if l := links[members.At(i).Key]; l.Ups > 0 && !l.Connected {
			c.caller.LinkDown(i, c.clock.Now())
		}
	}
}

// congested returns the members whose links have bytes that the network has not taken yet. c.mu must be held.
func (c *Client) congested() (list []int) {
	links, members := c.links(), c.Members()
	for i := range members.Len() {
		if links[members.At(i).Key].QueuedBytes > 0 {
			list = append(list, i)
		}
	}
	return list
}

// dispatch has a queued operation sent. If neither it nor the one before it found another operation in progress, no
// other is likely to join its request, and the caller sends it. The caller must decrement sender.calls when the
// operation has ended.
func (c *Client) dispatch() {
	s := &c.sender
	alone := s.calls.Add(1) == 1
	wasAlone := s.alone.Swap(alone)
	if s.returning.Load() > 0 {
		return
	}
	if !alone || !wasAlone || !s.prompt || !s.tryTurn() {
		c.kick()
		return
	}
	defer func() { <-s.turn }()
	for range 2 { // the first turn sends, and the second one finds the timeout
		if !c.sendDue() {
			s.setTimer(c.clock.Now())
			return
		}
	}
	c.kick()
}

// tryTurn takes the turn if it is free.
func (s *sender) tryTurn() bool {
	select {
	case s.turn <- struct{}{}:
		return true
	default:
		return false
	}
}

// sendDue sends what is due now, and reports whether more may be. If not, the caller must call setTimer. The caller has
// the turn.
func (c *Client) sendDue() (more bool) {
	now := c.clock.Now()
	c.mu.Lock()
	out, history, ahead := c.caller.Output(now), c.history.Load(), c.epochs.takeDue()
	c.encode(out.Send)
	c.mu.Unlock()
	members := history.Members() // to which the indexes in out refer
	c.tellTransport(history)
	c.reportHome(members)
	c.greet(members, out.Greet)
	c.prefer(members, out.Prefer)
	if out.Ping {
		c.broadcast(members, mustEncode(&message.FetchHealth{}))
	}
	c.post(members, out.Send)
	if out.Recheck != nil {
		c.broadcast(members, mustEncode(&message.Requests{List: []message.Request{*out.Recheck}}))
	}
	c.ask(members, out.Ask)
	for _, peer := range ahead {
		c.sendTo(peer, fetchEpoch(members))
	}
	if out.Fetch {
		c.askAll(members)
	}
	if id := out.Disowned; id.Seq != 0 {
		c.cfg.Logger.Warn("client: the cluster does not know the session, as after a restore from a backup; opening a new one",
			"session", fmt.Sprintf("%d.%d", id.Seq, id.Pos))
	}
	for _, k := range out.Ended {
		signal(k.Tag.(*signatures).news)
	}
	if len(out.Sign) > 0 {
		c.post(c.launch(out.Sign))
	}
	c.sender.callsAt = out.Next
	return len(out.Send)+len(out.Sign) > 0 || !out.Next.IsZero() && !out.Next.After(now)
}

// setTimer makes the timer fire no later than callsAt and readsAt. A timer that fires early costs less than moving it
// for each operation, so it is postponed only once half of its time has passed.
func (s *sender) setTimer(now clock.Instant) {
	at := sooner(s.callsAt, s.readsAt)
	if !at.IsZero() && (s.timerAt.IsZero() || s.timerAt.After(at) || s.timerAt.Sub(now) < at.Sub(now)/2) {
		s.timerAt = at
		s.timer.Reset(at.Sub(now))
	}
}

// sooner returns the earlier of two times, of which zero means never.
func sooner(a, b clock.Instant) clock.Instant {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// launch signs calls without holding c.mu, and returns the parcels to send with the members that they refer to.
func (c *Client) launch(list []*caller.Call) (*message.Members, []caller.Parcel) {
	digests, errs := make([]message.Digest, 0, 4), make([]error, 0, 4) // so few stay on the stack
	var err error
	for _, x := range list {
		var digest message.Digest
		if !errors.Is(err, signing.ErrTimeout) { // a signer that hangs would delay reads and retransmissions once for each call
			digest, err = c.sign(x.Request())
		}
		digests, errs = append(digests, digest), append(errs, err)
	}
	now := c.clock.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	out := c.caller.Launch(list, digests, errs, now)
	c.encode(out)
	return c.Members(), out
}

func (c *Client) sign(r *message.Request) (message.Digest, error) {
	if err := c.validator.SignRequest(c.signer, r); err != nil {
		return message.Digest{}, err
	}
	if len(r.Sig) != 0 && len(r.Sig) != message.SignatureSize {
		return message.Digest{}, fmt.Errorf("client: the signer's signature has %d bytes", len(r.Sig))
	}
	return r.SignedDigest(c.validator.Cluster()), nil
}

// encode sets the frames of parcels. c.mu must be held.
func (c *Client) encode(out []caller.Parcel) {
	for i := range out {
		p := &out[i]
		c.scratch = message.Requests{List: p.Requests(c.scratch.List[:0]), From: uint8(p.From)}
		p.Frame = mustEncode(&c.scratch)
		clear(c.scratch.List)
	}
}

// mustEncode returns the frame of a message. It cannot fail, because the client has checked all sizes and signatures.
func mustEncode(m message.Message) []byte {
	frame, err := wire.Append(nil, m)
	if err != nil {
		panic("client: " + err.Error())
	}
	return frame
}

// post passes parcels to the links.
func (c *Client) post(members *message.Members, out []caller.Parcel) {
	for i := range out {
		p := &out[i]
		taker := p.Offer(members.Len(), func(i int) bool { return c.sendTo(members.At(i).Key, p.Frame) })
		if taker != p.To {
			c.mu.Lock()
			c.caller.Offered(p, taker, c.clock.Now())
			c.mu.Unlock()
			c.kick()
		}
	}
}

func (c *Client) broadcast(members *message.Members, frame []byte) {
	for i := range members.Len() {
		c.sendTo(members.At(i).Key, frame)
	}
}

func (c *Client) sendTo(peer transport.Peer, frame []byte) bool {
	return c.endpoint.Send(peer, transport.Frame{Class: transport.Control, Data: frame})
}
