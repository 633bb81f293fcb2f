// Package watchsource lets a gateway tell its client on whose behalf a watch runs, so that the gateway's callers take turns
// (spec W5). The client's API has no such parameter, so a context carries it.
package watchsource

import "context"

type key struct{}

// With returns a context for the watches of a source, which must be comparable.
func With(ctx context.Context, source any) context.Context {
	return context.WithValue(ctx, key{}, source)
}

// Of returns the source that a context names, or nil.
func Of(ctx context.Context) any { return ctx.Value(key{}) }
