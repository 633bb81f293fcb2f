package share

import (
	"maps"

	"github.com/twothirds-bft/twothirds/clock"
)

// Work is about a microsecond of one processor.
type Work = int64

// Signature is the work of verifying one signature in a batch.
const Signature Work = 30

const (
	// step is the time in which an account loses an eighth. A steady load thus leaves one second's work in it.
	step = clock.Second / 8
	// slack is the work that is within any share. A pause of the process is charged to whoever is being served.
	slack Work = 50_000
	// workMax is the most that counts of one account, so that the sum of the squares cannot overflow.
	workMax Work = 16_000_000
	// accountsMax is the number of accounts at which the small ones are forgotten.
	accountsMax = 1 << 14
)

// Accounts has the recent work of each source. The zero value is empty.
type Accounts[K comparable] struct {
	of                map[K]account
	sum, squares      Work // of the accounts' totals
	weights, weighted Work // the sums of their weights, and of the totals times those
	aged              clock.Instant
}

type account struct {
	done     Work // fades with time
	reserved Work // the estimate for unfinished work, which does not fade
}

func (a account) total() Work { return min(a.done+a.reserved, workMax) }

// Age forgets old work. Call it with the current time before the other methods.
func (a *Accounts[K]) Age(now clock.Instant) {
	if len(a.of) == 0 {
		a.aged = now
		return
	}
	passed := now.Sub(a.aged)
	if passed < step {
		return
	}
	a.aged = now.Add(-passed % step)
	for k, old := range a.of { // order: each account changes by itself
		next := old
		for steps := passed / step; steps > 0 && next.done > 0; steps-- {
			next.done = next.done * 7 / 8
		}
		a.replace(k, old, next)
	}
}

// Add charges a source for finished work.
func (a *Accounts[K]) Add(k K, done Work) { a.Settle(k, 0, done) }

// Reserve charges a source an estimate for work that begins. The charge stays until Settle.
func (a *Accounts[K]) Reserve(k K, estimate Work) { a.Settle(k, -estimate, 0) }

// Settle replaces an estimate by the work that was really done.
func (a *Accounts[K]) Settle(k K, estimate, done Work) {
	if len(a.of) >= accountsMax {
		a.forgetSmall()
	}
	old := a.of[k]
	a.replace(k, old, account{done: min(old.done+done, workMax), reserved: max(old.reserved-estimate, 0)})
}

// forgetSmall forgets the accounts that have at most twice the mean, which are at least half of all.
func (a *Accounts[K]) forgetSmall() {
	small := 2 * a.sum / Work(len(a.of))
	for k, old := range a.of { // order: each account changes by itself
		if old.total() <= small {
			a.replace(k, old, account{})
		}
	}
}

func (a *Accounts[K]) replace(k K, old, next account) {
	before, after := old.total(), next.total()
	a.sum += after - before
	a.squares += after*after - before*before
	a.weights += weight(after) - weight(before)
	a.weighted += after*weight(after) - before*weight(before)
	switch {
	case after == 0:
		delete(a.of, k)
	case a.of == nil:
		a.of = map[K]account{k: next}
	default:
		a.of[k] = next
	}
}

// Of returns the recent work of a source.
func (a *Accounts[K]) Of(k K) Work { return a.of[k].total() }

// Sum returns the recent work of all sources.
func (a *Accounts[K]) Sum() Work { return a.sum }

// weight says how much an account counts in a mean. Nearly idle keys must not lower that mean. But if the weight kept growing,
// two greedy keys would raise it so far that neither is over its share.
func weight(total Work) Work { return min(total, slack) }

// Over reports whether a source has had more than twice the mean of the others. The source with the least work is never over
// its share, and neither is a lone one.
func (a *Accounts[K]) Over(k K) bool {
	own := a.Of(k)
	if own <= slack || own == a.sum {
		return false
	}
	mean := (a.weighted - own*weight(own)) / (a.weights - weight(own))
	return own > 2*mean
}

// Dominated reports whether one source has had more than about three quarters of all work.
func (a *Accounts[K]) Dominated() bool { return a.sum == 0 || a.squares/a.sum > a.sum*9/16 }

// Contested reports whether the sources other than the heaviest have together had more than about 50 ms.
func (a *Accounts[K]) Contested() bool { return a.sum > 0 && a.sum-a.squares/a.sum > 2*slack }

// Clone returns an independent copy.
func (a *Accounts[K]) Clone() Accounts[K] {
	b := *a
	b.of = maps.Clone(a.of)
	return b
}
