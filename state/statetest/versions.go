package statetest

import (
	"bytes"
	"fmt"
	"math"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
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
	before := m.main.image()
	if s.has(sharesBlock | atDeadline) {
		m.beginAmongDeadlines(s, version)
	} else {
		m.act(func(r *replica) { r.begin(version) })
		m.checkDeadlines(m.main.log[first], func(r *replica) *call { return r.migrate(version) })
		m.rushed = rushedOperations
	}
	m.checkInitialValues(m.main.log[first], before)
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

// checkInitialValues fails if replicas would not have offered the version of a migration.
func (m *machine) checkInitialValues(c *call, before statedb.Image) {
	if m.main.released {
		return
	}
	if v := m.main.checkReset(before, c.seq-1, c.version); v != nil {
		v.at = c
		panic(v)
	}
}

// checkReset makes a replica's check for a migration that writes the initial state again. It uses another store, so that
// the log has none of its calls.
func (r *replica) checkReset(before statedb.Image, seq message.Seq, version uint32) *violation {
	rules := r.rules
	rules.OldestVersion = 0 // a replica would skip the check, but writes that depend on no version are still there
	store, err := rules.Open(statedb.InMemory)
	must(err)
	trial, _ := extension.As[internals](store)
	trial.Database().Load(before, seq)
	if err := trial.CheckReset(r.initialData, version); err != nil {
		return &violation{what: fmt.Sprintf("Migrate for version %d writes the initial state again: %v", version, err), advice: restoresInitial}
	}
	return nil
}

// equalValues tells an absent key from an empty value.
func equalValues(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
