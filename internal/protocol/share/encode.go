package share

import (
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// Encoder passes on every field of this package's types in a fixed order, for the fingerprint by which a model checker
// recognizes a state.
type Encoder[K comparable] struct {
	Num     func(...uint64)
	Instant func(...clock.Instant)
	Key     func(K)
	Compare func(K, K) int
}

// Accounts encodes a.
func (e Encoder[K]) Accounts(a *Accounts[K]) {
	e.Num(uint64(len(a.of)), uint64(a.sum), uint64(a.squares), uint64(a.weights), uint64(a.weighted))
	e.Instant(a.aged)
	for _, k := range slices.SortedFunc(maps.Keys(a.of), e.Compare) {
		e.Key(k)
		e.Num(uint64(a.of[k].done), uint64(a.of[k].reserved))
	}
}

// Prices encodes p.
func (e Encoder[K]) Prices(p *Prices[K]) {
	e.Accounts(&p.Work)
	e.Accounts(&p.operations)
}

// Gate encodes g.
func (e Encoder[K]) Gate(g *Gate) {
	e.Num(uint64(g.flight), uint64(g.limit), uint64(g.lingering[0]), uint64(g.lingering[1]))
	e.Instant(g.period)
}

// Pass encodes p.
func (e Encoder[K]) Pass(p *Pass) {
	e.Num(uint64(p.Work), uint64(p.Light), uint64(p.queue))
	e.Instant(p.Entered)
}
