package caller

import (
	"bytes"
	"errors"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has what the driver of package reads needs from a Caller.

// Seen returns the highest block that has executed an operation with an accepted result (spec Q5).
func (c *Caller) Seen() message.Seq { return c.seen }

// Timeout returns how long to wait for members after some number of transmissions, judging by the latency of requests.
func (c *Caller) Timeout(tries int) clock.Duration { return c.retryTimeout(tries) }

// WrongGenesis returns an error while f+1 members have another genesis.
func (c *Caller) WrongGenesis() error { return c.wrongGenesis }

// AbandonQueries reports whether x is an unsettled request of queries for which no caller waits. It does so only once.
func (x *Call) AbandonQueries() bool {
	awaited := slices.ContainsFunc(x.ops, func(o *Op) bool { return !o.abandoned })
	if x.req.Type != message.RequestQuery || x.Ended() || awaited || x.unwanted {
		return false
	}
	x.unwanted = true
	return true
}

// Repeatable reports whether an ordered read that has ended with err may succeed if it is ordered again. Replicas do
// not keep the answers to queries, so a lost reply ends as ErrForgotten (spec Q3).
func Repeatable(err error) bool {
	if errors.Is(err, ErrResultTooLong) {
		return false
	}
	return errors.Is(err, ErrForgotten) || errors.Is(err, ErrSessionExpired) || errors.Is(err, ErrUnanswered) ||
		errors.Is(err, ErrRefused) || errors.Is(err, ErrBundleRejected)
}

// leavesQueries reports whether a reply may have left its last queries unanswered. Correct replicas run out of time at
// different queries, so such a reply contradicts no other (spec Q4).
func (x *Call) leavesQueries(r *message.Reply) bool {
	const emptyAnswer = "\x00\x00\x00\x00" // its length
	return x.req.Type == message.RequestQuery && bytes.HasSuffix(r.Result, []byte(emptyAnswer))
}
