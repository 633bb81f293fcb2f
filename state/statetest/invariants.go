package statetest

import (
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/state"
)

// read lends f a View of an image. Two views can be lent at once, with the indexes 0 and 1.
func (c *checker) read(index int, image statedb.Image, f func(*state.View)) {
	c.readers[index].Database().Load(image, 0)
	c.readers[index].Read(f)
}

// checkCall checks the state after a call.
func (m *machine) checkCall(c *call) {
	if (c.function == "Apply" || c.function == "Query") && m.main.isNewest(c.version) {
		checkReads(c)
	}
	if c.function == "" || c.function == "Query" || c.fate != usedUp {
		return
	}
	m.read(0, c.after, func(after *state.View) {
		if m.Invariant != nil {
			m.require(c, "Invariant", func() error { return m.Invariant(after) })
		}
		if m.Transition != nil && c != m.main.log[0] {
			m.read(1, c.before, func(before *state.View) {
				m.require(c, "Transition", func() error { return m.Transition(c.function, before, after) })
			})
		}
	})
	if c.function == "Expire" && !m.LazyDeadlines {
		m.checkCancelled(c)
	}
}

// readsExceed begins the error of a call that reads too much. It is a result, so it never changes.
const readsExceed = "state: what the call reads exceeds"

// checkReads fails if a call has exceeded the limit of its reads. The states of a test are too small to justify that.
func checkReads(c *call) {
	if !c.succeeded() && strings.HasPrefix(string(c.result[1:]), readsExceed) {
		fail(c, readsTooMuch, "%s reads without bound: %s", c.function, c.result[1:])
	}
}

// require fails if a function of the test returns an error.
func (m *machine) require(c *call, name string, check func() error) {
	m.calling = name
	if err := check(); err != nil {
		fail(c, brokenInvariant, "%s fails after %s: %v", name, c.function, err)
	}
	m.calling = ""
}

func (m *machine) checkExpectations(in *input, c *call) {
	if !in.intact() {
		return
	}
	if in.mustFail != "" && c.succeeded() {
		fail(c, missingRefusal, "%s succeeds although %s", c.function, in.mustFail)
	}
	value, err := decode(in.data, c.result)
	drawnBy, advice := "Workload", wrongResult
	if c.function == "Query" {
		drawnBy, advice = "Queries", wrongAnswer
	}
	if c.version < m.rules.NewestVersion {
		advice += ungatedRule
	}
	for _, check := range in.expected {
		m.read(0, c.after, func(after *state.View) {
			m.calling = drawnBy
			if wrong := check(after, string(value), err); wrong != nil {
				fail(c, advice, "Expect fails after %s in version %d: %v", c.function, c.version, wrong)
			}
			m.calling = ""
		})
	}
}

// deadlineIn returns the time of a deadline in an image, or the zero Time, and the agreed time.
func (m *machine) deadlineIn(image statedb.Image, name string) (at, now time.Time) {
	m.read(0, image, func(v *state.View) {
		at, _ = v.Deadline(name)
		now = v.Now()
	})
	return at, now
}

// checkDeadlines looks for a deadline that has passed when it is set, because it counts from an old agreed time. The
// user may also have asked for a time in the past, so the call is repeated with a fresh agreed time.
func (m *machine) checkDeadlines(c *call, repeat func(*replica) *call) {
	for key := range changes(c.before, c.after, deadlineKeys) {
		name := key[1:]
		at, now := m.deadlineIn(c.after, name)
		if !at.After(now) || at.After(c.clock) {
			continue
		}
		r := m.main.rewound(c)
		if !r.KeepsTime() { // this call was the first to use the time
			r.Database().Load(c.before.With(timeKey, m.main.image()), r.seq)
		}
		r.refresh()
		r.seq = c.seq - 1 // the name may depend on the block
		fresh, _ := m.deadlineIn(repeat(r).after, name)
		if fresh.After(c.clock) {
			fail(c, staleDeadline, "%s computes the deadline %q from View.Now, which is still %s, so it expires at once and not after %v",
				c.function, name, formatTime(now), fresh.Sub(c.clock))
		}
	}
}
