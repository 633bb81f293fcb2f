package reads

import "github.com/twothirds-bft/twothirds/clock"

// policy decides whether linearizable reads are ordered at once, because too many attempts without ordering fail (spec
// Q3). An attempt costs about half as much as ordering, so it pays if half of them succeed.
type policy struct {
	failures int  // moving average of the share of failed attempts, out of always
	ordering bool // failures has exceeded a half, and has not fallen below a quarter since

	// stalls counts the timeouts since the last attempt that members have answered, if the first was due to a slow
	// query or a slow cluster. That says little about later reads, so it is not part of failures.
	stalls int

	// While reads are ordered, a few are also attempted without ordering. Nobody waits for these probes.
	probing   bool
	skipped   int // reads since the last probe
	nextProbe clock.Instant
}

const (
	always = 1 << 10
	// One read in probeEvery is a probe, or more after the first stalls, and at most one per probePause.
	probeEvery     = 1 << probeDoublings
	probeDoublings = 4
	probePause     = 50 * clock.Millisecond
)

// atOnce reports whether reads are ordered without an attempt.
func (p *policy) atOnce() bool { return p.ordering || p.stalls > 0 }

// note counts an attempt.
func (p *policy) note(succeeded bool) {
	p.stalls = 0
	p.failures -= (p.failures + 7) / 8
	if !succeeded {
		p.failures += always / 8
	}
	p.ordering = p.failures > always/2 || p.ordering && p.failures > always/4
}

// fail counts a read that a batch has not settled. If that has cost a whole timeout, the next read does not try. If
// faulty members may have caused the timeout, it takes many probes to try again, because they could repeat it.
func (p *policy) fail(b *batch, x *Read) {
	switch {
	case b.enough():
		p.note(false)
	case b.stalled(), x.probe && p.stalls > 0:
		p.stalls = min(p.stalls+1, 1+probeDoublings)
	default:
		p.failures = max(p.failures, always/2)
		p.note(false)
	}
}

// probes reports whether the next read that is ordered at once should also be a probe.
func (p *policy) probes(now clock.Instant) bool {
	every := probeEvery
	if !p.ordering {
		every = 1 << (p.stalls - 1)
	}
	p.skipped++
	if p.probing || p.skipped < every || now.Before(p.nextProbe) {
		return false
	}
	p.probing, p.skipped, p.nextProbe = true, 0, now.Add(probePause)
	return true
}
