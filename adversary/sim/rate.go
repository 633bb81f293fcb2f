package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks the measurement of link bandwidth (T2), and implements the exceptions that it makes to the checks of
// T1. Except for the pause of P8, they apply only to a replica that has sent a probe and keeps deciding blocks.

// rateChecks is the state of these checks since the replica last started.
type rateChecks struct {
	probed    bool
	probes    int           // since countedAt
	countedAt clock.Instant // beginning of the period in which probes are counted
	decided   message.Seq   // highest decided block after the last turn
	decidedAt clock.Instant // when decided last increased
	pausedTo  clock.Instant // latest end of the pause after a broadcast of requests
}

// Constants of T2.
const (
	probePause    = 5 * clock.Second
	assumedPerKB  = 82 * clock.Microsecond // before any probe
	slowestPerKB  = 100 * clock.Millisecond
	probesPerPeer = 2
	excusedMost   = 8 // number of timeouts by which decided blocks may postpone the timer of a signed request
)

// checkProbes returns a violation if the replica sends too many probes, or "". A probe is a pull by seq for blocks that
// the replica has already decided. Each probePause allows one round of probes, plus those that compare a late answer
// with the primary's.
func (x *received) checkProbes(o *oracle, h *host, out *core.Output, decided message.Seq) string {
	r, now := &x.rate, h.now()
	if decided > r.decided {
		r.decided, r.decidedAt = decided, now
	}
	for i := range out.Send {
		m, ok := out.Send[i].Msg.(*message.Fetch)
		if !ok || m.Want.Chain != (message.Digest{}) || m.From.Chain == (message.Digest{}) || m.Want.Seq == 0 || m.Want.Seq > decided {
			continue
		}
		if to := out.Send[i].To; !x.epoch.votes(to) {
			return fmt.Sprintf("probes its link to replica %d, which is an observer (G2)", to)
		}
		if now.Sub(r.countedAt) >= probePause || !r.probed {
			r.countedAt, r.probes = now, 0
		}
		r.probed = true
		if r.probes++; r.probes > probesPerPeer*o.w.sc.Replicas {
			return fmt.Sprintf("has sent %d probes within %v (T2)", r.probes, probePause)
		}
	}
	return ""
}

// busy reports whether the replica may have measured its links and has decided a block within the given time.
func (r *rateChecks) busy(now clock.Instant, within clock.Duration) bool {
	return r.probed && now.Sub(r.decidedAt) <= within
}

// excuse returns how late the progress timer may be. The timer never fires later than its usual limit after the last
// decision.
func (r *rateChecks) excuse(now clock.Instant, usual, timeout clock.Duration) clock.Duration {
	if !r.busy(now, usual) {
		return 0
	}
	return excusedMost * timeout
}

// noteBroadcast records the longest pause that may follow if an output broadcasts overdue requests (P8).
func (r *rateChecks) noteBroadcast(now clock.Instant, out *core.Output, peers int) {
	bytes, overdue, perKB := 0, false, assumedPerKB
	for _, s := range out.Send {
		if m, ok := s.Msg.(*message.Requests); ok && (s.Copy || s.All && m.Overdue) {
			overdue = overdue || s.All
			for i := range m.List {
				bytes += m.List[i].Size() + 4
			}
		}
	}
	if r.probed {
		perKB = slowestPerKB
	}
	if overdue {
		r.pausedTo = now.Add(10 * perKB * clock.Duration(peers) * clock.Duration(bytes) / 1024)
	}
}

// sparesLinks reports whether the replica need not broadcast its oldest request, because it has just broadcast some or
// its links may be full of blocks (P8).
func (r *rateChecks) sparesLinks(now clock.Instant, within clock.Duration) bool {
	return now.Before(r.pausedTo) || r.busy(now, within)
}
