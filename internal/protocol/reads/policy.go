package reads

import "github.com/twothirds-bft/twothirds/clock"

// policy decides whether linearizable reads are ordered at once, because too many attempts without ordering fail (spec
// Q3). An attempt costs about half as much as ordering, so it pays if half of them succeed.
type policy struct {
	failures int  // moving average of the share of failed attempts, out of always
	ordering bool // failures has exceeded a half, and has not fallen below a quarter since

	// While reads are ordered, a few are also attempted without ordering. Nobody waits for these probes.
	probing   bool
	skipped   int // reads since the last probe
	nextProbe clock.Instant
}

const (
	always = 1 << 10
	// One read in probeEvery is a probe, and at most one per probePause.
	probeEvery = 16
	probePause = 50 * clock.Millisecond
)

// note counts an attempt.
func (p *policy) note(succeeded bool) {
	p.failures -= (p.failures + 7) / 8
	if !succeeded {
		p.failures += always / 8
	}
	p.ordering = p.failures > always/2 || p.ordering && p.failures > always/4
}

// fail counts a read that its rounds have not settled. After a timeout, the next read does not try, and it takes many probes to
// try again. A faulty member may have caused that timeout, and could repeat it.
func (p *policy) fail(timeout bool) {
	if timeout {
		p.failures = max(p.failures, always/2)
	}
	p.note(false)
}

// probes reports whether the next read that is ordered at once should also be a probe.
func (p *policy) probes(now clock.Instant) bool {
	p.skipped++
	if p.probing || p.skipped < probeEvery || now.Before(p.nextProbe) {
		return false
	}
	p.probing, p.skipped, p.nextProbe = true, 0, now.Add(probePause)
	return true
}
