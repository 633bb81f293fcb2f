package reads

import (
	"maps"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// strainedAfter is the delay of a review that shows that the processors are short, and strainLife for how long.
	strainedAfter = 3 * clock.Millisecond
	strainLife    = 2 * clock.Second

	// freeTime is the time that each of the first freeQueries of a job may take without a charge.
	freeTime    = 2 * clock.Millisecond
	freeQueries = 8
	// restFactor is the inverse of the part of each view's time that costly jobs may take while the processors are short.
	restFactor = 16
	// restAfter is the debt at which a client rests.
	restAfter = 3 * clock.Second
	// restMax bounds the debt for one job, however many clients there are.
	restMax = 5 * clock.Second
	// debtLife is how long an account is kept after it is paid. It outlasts a job, or the next one would count as the first.
	debtLife = 40 * clock.Second
)

// pace keeps costly queries from taking the processors that blocks need (spec Q8). Go has no priorities, and a process may get
// less processor time than it has threads. So a replica can only notice that its timers are late.
//
// While they are, and blocks are being executed, the clients share a fixed part of the views' time equally. Each costly job puts
// its client into debt, which time pays off. The pauses of such a process also make about one cheap job in ten slow. So a job is
// charged no more than its client's previous one has cost.
type pace struct {
	views int
	debts map[account]debt // of the clients with costly jobs; empty unless the processors are short

	now      clock.Instant // of the last review
	blocks   bool          // one has been executed since then
	strained clock.Instant // until then the processors count as short
}

// account separates the kinds of a client's jobs. Its READs wait for the end of a rest, and would leave nothing to its ordered
// queries, which cannot.
type account struct {
	client message.PublicKey
	kind   int
}

type debt struct {
	paid clock.Instant  // when it will be paid
	last clock.Duration // by how much the last job has exceeded the free time
}

func (p *pace) rests(client message.PublicKey, kind int) bool {
	return len(p.debts) > 0 && p.debts[account{client, kind}].paid.After(p.now.Add(restAfter))
}

func (p *pace) charge(j *Job, kind int, took clock.Duration, now clock.Instant) {
	if !now.Before(p.strained) {
		return
	}
	a := account{j.Client, kind}
	d := p.debts[a]
	excess := max(took-freeTime*clock.Duration(min(j.queries(), freeQueries)), 0)
	if !d.paid.After(now) {
		if excess == 0 { // cheap clients must not shrink the share of the others
			delete(p.debts, a)
			return
		}
		d.paid = now
	}
	cost := min(excess, d.last) * restFactor / clock.Duration(p.views) * clock.Duration(len(p.debts))
	d.paid = d.paid.Add(min(cost, restMax))
	d.last = excess
	p.debts[a] = d
}

func (j *Job) queries() int {
	if j.Read != nil {
		return len(j.Read.Queries)
	}
	return len(j.Request.Queries())
}

// review takes the delay of a review.
func (p *pace) review(now clock.Instant, late clock.Duration) {
	if late > strainedAfter && p.blocks {
		p.strained = now.Add(strainLife)
	}
	p.now = now
	p.blocks = false
	maps.DeleteFunc(p.debts, func(_ account, d debt) bool {
		return now.After(p.strained) || now.Sub(d.paid) > debtLife
	})
}
