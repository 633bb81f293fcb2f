package ration

import "github.com/twothirds-bft/twothirds/clock"

// burst is the time for which a bucket saves up its rate.
const burst = clock.Second

// bucket is a token bucket, kept as the time up to which its tokens are spent. The zero value is full.
type bucket struct{ spent clock.Instant }

// take returns how long the caller must wait for units tokens, at rate tokens per second. If the wait is at most most,
// it spends the tokens.
func (b *bucket) take(now clock.Instant, units, rate int, most clock.Duration) clock.Duration {
	wait := clock.Duration(units) * clock.Second / clock.Duration(rate)
	if b.spent.IsZero() {
		wait -= burst
	} else {
		wait -= min(now.Sub(b.spent), burst)
	}
	if wait <= most {
		b.spent = now.Add(wait)
	}
	return max(wait, 0)
}
