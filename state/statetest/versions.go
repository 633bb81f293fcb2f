package statetest

import (
	"bytes"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

// In an ordinary run, a version begins when no deadline is due, and the scan of a small table ends before the next one is.
// So short further runs, the meetings, let deadlines fall due in the first block of a version. They run there after
// Migrate, and before the first step of any scan.

// meetings returns the number of those runs.
func (c *checker) meetings() int {
	if c.rules.Expire == nil || c.rules.NewestVersion == c.first().OldestVersion || !c.isNew(c.rules.NewestVersion) {
		return 0
	}
	return max(c.Runs/2, 2)
}

// isNew reports whether the rules of a version can presumably still be changed.
func (c *checker) isNew(version uint32) bool {
	if c.old != nil {
		return version > c.old.NewestVersion
	}
	return version == c.rules.NewestVersion
}

// meetingScript is script for a meeting.
func (c *checker) meetingScript(run int) (blocks [][]solo.Op) {
	const burst = 3 // operations
	src := sim.Seed(uint64(run) + 1)
	add := func(count int, k kind, flags flag) {
		for range count {
			s := step{kind: k, flags: flags, seed: src.Draw("", math.MaxUint64)}
			blocks = append(blocks, []solo.Op{{Data: s.encode()}})
		}
	}
	for version := c.first().OldestVersion; version < c.rules.NewestVersion; version++ {
		add(burst, plain, insists)
		if !c.isNew(version + 1) {
			add(1, nextVersion, 0)
			add(1, passTime, 0)
			continue
		}
		add(1, passTime, 0) // some tables get their records only from deadlines
		add(int(src.Draw("", uint64(c.Steps/3+1))), plain, 0)
		add(burst, plain, insists|sharesBlock)
		add(1, nextVersion, []flag{sharesBlock, atDeadline}[run%2])
		if c.rules.Query != nil {
			add(1, plain, asQuery)
		}
	}
	add(burst, plain, insists)
	add(1, passTime, 0)
	return blocks
}

func (m *machine) nextVersion(s step) {
	if !s.has(sharesBlock) {
		m.act((*replica).settle)
	}
	version := m.main.version + 1
	if m.old != nil && version > m.old.NewestVersion {
		m.shadow = nil
	}
	first := len(m.main.log)
	if s.has(sharesBlock | atDeadline) {
		m.beginAmongDeadlines(s, version)
	} else {
		m.act(func(r *replica) { r.begin(version) })
		m.checkDeadlines(m.main.log[first], func(r *replica) *call { return r.migrate(version) })
		m.rushed = rushedOperations
	}
	m.checkInitialValues(m.main.log[first])
	m.startShadow()
}

// migrate executes the first block of a version, and returns its call of Migrate.
func (r *replica) migrate(version uint32) *call {
	first := len(r.log)
	r.version = version
	r.block(nil)
	return r.log[first]
}

// beginAmongDeadlines begins a version in the block that has the readings for the next deadlines.
func (m *machine) beginAmongDeadlines(s step, version uint32) {
	m.rushed = 0 // so the deadlines of the next operation fall due as early in a scan as they can
	m.act(func(r *replica) {
		if s.has(atDeadline) {
			r.clock, r.expiries = storeprobe.ToDeadline(r, r.clock), 0
		}
		r.version = version
		r.block(storeprobe.Readings(r, members(), r.clock))
	})
	if s.has(atDeadline) && !m.LateOperations { // an operation would overtake a deadline that waits
		m.act((*replica).settle)
	}
}

// checkInitialValues looks for a migration that undoes an operation, because it writes the initial state again.
func (m *machine) checkInitialValues(c *call) {
	if m.main.released {
		return
	}
	initial := m.main.log[0]
	for _, key := range initial.created() {
		restores := func(c *call) bool { return c.changed(key) && equalValues(c.after.Get(key), initial.after.Get(key)) }
		if !restores(c) || m.lastWriter(key, c) != "Apply" {
			continue
		}
		// A reset that belongs to one version is intended, so a version that the rules do not know must repeat it.
		if restores(m.migrateBeyond(c)) {
			fail(c, restoresInitial, "Migrate for version %d gives the key %q its initial value again, which an operation had changed", c.version, key[1:])
		}
	}
}

// migrateBeyond repeats a migration for the version after the newest one. That may fail in any way.
func (m *machine) migrateBeyond(c *call) (repeated *call) {
	r := m.main.rewound(c)
	defer func() {
		_ = recover()
		repeated = r.log[0]
	}()
	return r.migrate(m.rules.NewestVersion + 1)
}

// lastWriter returns the function that has changed a key last before a call, or "".
func (m *machine) lastWriter(key string, before *call) string {
	for _, c := range slices.Backward(m.main.log[:slices.Index(m.main.log, before)]) {
		if c.changed(key) {
			return c.function
		}
	}
	return ""
}

// equalValues tells an absent key from an empty value.
func equalValues(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
