package share

import "github.com/twothirds-bft/twothirds/clock"

// unit is what one operation counts, so that the count fades as smoothly as the work.
const unit = 64

// Prices has the work that each client's operations have recently taken. The zero value is empty.
type Prices[K comparable] struct {
	Work       Accounts[K]
	operations Accounts[K]
}

// Age forgets old work. Call it with the current time before the other methods.
func (p *Prices[K]) Age(now clock.Instant) {
	p.Work.Age(now)
	p.operations.Age(now)
}

// Add records the work that some operations of a client have taken.
func (p *Prices[K]) Add(k K, operations int, done Work) {
	p.Work.Add(k, done)
	p.operations.Add(k, unit*Work(operations))
}

// Estimate returns the work that further operations of a client are likely to take. A client without recent operations is
// taken to be like the others.
func (p *Prices[K]) Estimate(k K, operations int) Work {
	work, units := p.Work.Of(k), p.operations.Of(k)
	if units == 0 {
		work, units = p.Work.Sum(), p.operations.Sum()
	}
	return min(work*unit*Work(operations)/max(units, 1), workMax)
}

// Clone returns an independent copy.
func (p *Prices[K]) Clone() Prices[K] { return Prices[K]{p.Work.Clone(), p.operations.Clone()} }
