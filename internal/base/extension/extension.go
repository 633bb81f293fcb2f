// Package extension lets the replica and the test tools call methods of state.Store that are no part of its API. Unlike
// a type assertion, that also works for an application that embeds the Store.
package extension

// Point gives an extension to the type that embeds it. It has no exported fields or methods.
type Point struct{ value any }

// New returns a Point whose extension has the methods of value.
func New(value any) Point { return Point{value} }

func (p Point) extension() any { return p.value }

// As returns the extension of an application, if it has one that implements T. Package state must assert at compile
// time that it implements T, because a mismatch looks like an application without a store.
func As[T any](application any) (methods T, ok bool) {
	if p, extended := application.(interface{ extension() any }); extended {
		methods, ok = p.extension().(T)
	}
	return methods, ok
}

// StandIn marks an application in a test that embeds the Store, and that the replica is to treat like the Store itself.
// It stores nothing else, and notices in Applied that its database has been replaced. The parameter keeps other modules
// from implementing it.
type StandIn interface{ StandsIn(Point) }
