// Package pulls fetches the blocks and certificates that this replica lacks, and answers the pulls of others (spec N9, D2).
//
// Asking one peer for whatever is missing fails in three ways. The data is usually still in flight, so an eager pull doubles
// the traffic. A faulty peer can stay silent, or invent a need by voting for a chain that does not exist. And a busy cluster
// decides more in a round trip than fits into one answer. So each kind of need (needs.go) waits on its own timer and rotates
// over the peers (pull.go), and a replica that is far behind pulls ranges from all backups at once (prefetch.go).
//
// These invariants hold:
//   - This package decides nothing. It passes each answer to [kernel.Actions.Pulled] as the validator has verified it.
//   - A peer has at most one unanswered ordinary pull, and an answer that nobody has asked for is dropped.
//   - A range is stored only if a certificate proves it, and the stored ranges take at most PrefetchBytes.
//   - A peer gets a bounded number of answers in each turn.
package pulls

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/ranges"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
)

// Config has the fields of core.Config that only this package needs.
type Config struct{ AnswerBytes, BlockBytes int }

// Puller holds the pulls of one replica, in both directions.
type Puller struct {
	*part.Env

	cfg      Config
	peers    *peers.Table
	traffic  []traffic // by member
	pulls    pulls
	prefetch prefetch
}

// traffic describes the pulls between this replica and one peer.
type traffic struct {
	served      int           // pulls of this peer that were answered in this turn
	built       int           // how much of AnswerBytes the answers from memory have used up in this turn
	sentNewView bool          // it was sent the NEW-VIEW in this turn
	asked       clock.Instant // when it was last asked for its NEW-VIEW
	pulled      pullSample    // of its last large answer, beyond the round trip
	answerTime  pullSample    // of its last answer to an ordinary pull, from the first attempt
}

// New returns a Puller without pulls.
func New(env *part.Env, table *peers.Table, cfg Config) *Puller {
	return &Puller{
		Env: env, cfg: cfg, peers: table, traffic: make([]traffic, env.N), pulls: pulls{byPeer: make([]openPull, env.N)},
		prefetch: prefetch{pulls: make([]rangePull, ranges.Most(env.Interval)*env.N), interval: env.Interval, answerMax: cfg.AnswerBytes},
	}
}

// EndTurn renews the limits on answers, and sets the timers of the pulls.
func (c *Puller) EndTurn() {
	c.resetServed()
	c.planPulls()
}

// Deadline returns when OnTimer has something to do, or zero.
func (c *Puller) Deadline() clock.Instant { return c.pulls.due }

// OnTimer sends the pulls that are due.
func (c *Puller) OnTimer() {
	if c.Due(c.pulls.due) {
		c.pull()
	}
}

// OnPing applies new estimates of the round trips to the outstanding pulls.
func (c *Puller) OnPing() {
	c.updateGrace()
	c.prefetch.shorten(c.rangeTimeout())
}
