package adversary

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/lab/refusals"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/state/result"
)

// This file has what is special about applications on package state.

// InitialData sets the initial data in the genesis of the simulated clusters, and in all blocks without a cluster.
func InitialData(data string) Option {
	return func(c *config) {
		c.initialData, c.own = data, true
		c.with = append(c.with, sim.WithInitialData(data))
	}
}

// Level3 tests a deployed service whose genesis has feature level 3 or lower, so that package state begins in edition 0.
// By default it begins in edition 3, as in a new cluster (docs/editions.md). A scenario that names its level keeps it.
func Level3() Option { return func(c *config) { c.level3 = true } }

// level returns the feature level of the tests without a cluster.
func (c *config) level() uint32 { return storeprobe.Level(c.level3) }

// founded returns a scenario with the level of the options, unless it names its own or runs the default application.
func (c *config) founded(sc Scenario) Scenario {
	if c.app != nil && sc.Levels == (sim.Levels{}) {
		sc.Levels.First = c.level()
	}
	return sc
}

// foundings returns the levels at which the simulated clusters of an application may begin. Rules for a new cluster need not
// work in edition 0.
func (c *config) foundings(app pbft.Application) sim.Foundings {
	switch {
	case c.level3:
		return sim.OlderClusters
	case storeprobe.Of(app) != nil && !c.bothLevels:
		return sim.NewClusters
	}
	return sim.AllClusters
}

// open returns an instance for the cluster of a scenario.
func (c *config) open(sc Scenario, dir string) (pbft.Application, error) {
	g := sc.Genesis()
	g.InitialData = c.initialData
	return c.app(g, dir)
}

// reportWork logs how many of the workload's operations a store refuses. Its warnings follow the test's other output.
func (c *config) reportWork(t *testing.T) (warn func()) {
	t.Helper()
	var work *refusals.Summary
	var failure, reset error
	var edition string
	c.mustWatch(t, func() {
		catch(func() { // the other steps of the check report a failure
			_ = c.sample(c.soloCluster(), func(app pbft.Application) {
				if session.ProgramOf(app).Oldest == 0 { // otherwise the state lacks what older versions have written
					storeprobe.OnFailedMigration(app, func(err error) { failure = err })
				}
				work, reset = c.measureWork(app)
				if c.level3 {
					edition = storeprobe.Of(app).EditionWarning(c.initialData)
				}
			})
		})
	})
	if failure = cmp.Or(failure, reset); failure != nil {
		t.Fatalf("%v\nPackage state/statetest finds the fewest operations that cause this.", failure)
	}
	if work != nil {
		t.Log(work)
	}
	return func() {
		t.Helper()
		if edition != "" {
			t.Log("warning:", edition)
			if !testing.Verbose() {
				fmt.Fprintf(os.Stderr, "%s: warning: %s\n", t.Name(), edition)
			}
		}
		if warning := work.Warning(); warning != "" {
			t.Log(warning)
			if !testing.Verbose() { // the log of a test that passes is not shown
				fmt.Fprintf(os.Stderr, "%s: %s\n%v\n", t.Name(), warning, work)
			}
		}
	}
}

// measureWork executes the workload on a new store, in each of its versions. It returns an error for a version that would
// write the initial state again.
func (c *config) measureWork(app pbft.Application) (*refusals.Summary, error) {
	var results refusals.Counter
	changed := false
	store := storeprobe.Of(app)
	program := session.ProgramOf(app)
	ops := slices.Concat(c.draw(sim.Seed(1), soloRounds*soloBlocks)...)
	s := step{version: program.Oldest, level: c.level()}
	blocks := 0
	submit := func() (postponed bool) {
		// Migrations and readings change the digest too, so they get a block of their own.
		b := s.block(blocks, c.initialData)
		b.Ops = storeprobe.Readings(store, s.op.Members, storeprobe.Start)
		app.Execute(b)
		before := app.Digest()
		out, postponed := storeprobe.Lend(s.block(blocks+1, c.initialData), nil, app.Execute)
		blocks += 2
		if !postponed {
			results.Add(out[0])
			changed = changed || app.Digest() != before
		}
		return postponed
	}
	for i, op := range ops {
		c.watcher.Progress()
		version := program.Oldest + uint32(uint64(i)*(uint64(program.Newest-program.Oldest)+1)/uint64(len(ops)))
		if version != s.version {
			if err := store.CheckReset(c.initialData, version); err != nil {
				return nil, fmt.Errorf("replicas would not offer version %d: %w (%s)", version, err, storeprobe.Locate(store.Function("Migrate")))
			}
		}
		s.version = version
		s.op = op
		if postponed := submit(); postponed { // it has waited for the time
			submit()
		}
	}
	return results.Summary(changed), nil
}

// survivingPanics returns a constructor whose stores treat a panic as they do in a replica. It is for a deployed release,
// which nobody can fix.
func survivingPanics(begin func() pbft.Application) func() pbft.Application {
	return func() pbft.Application {
		app := begin()
		if s := storeprobe.Of(app); s != nil {
			s.OnPanic(func(extension.Panic) {})
		}
		return app
	}
}

// panicAdvice returns the end of a report if the old release's result is that of a panic, or "".
func panicAdvice(old []byte) string {
	if _, err := result.Decode(old, nil); !errors.Is(err, result.ErrPanic) {
		return ""
	}
	return "\n\n" + storeprobe.Paragraph("", storeprobe.PanicAdvice)
}

// storeDifferences returns the sections of a report that name the rules and the keys of two releases, or "".
func storeDifferences(old, next pbft.Application) string {
	const indent, shown = "     ", 8
	one, two := storeprobe.Of(old), storeprobe.Of(next)
	if one == nil || two == nil {
		return ""
	}
	var b strings.Builder
	b.WriteString("\n\nwhere to look\n")
	for _, name := range []string{"Apply", "Expire", "Migrate"} {
		if at := storeprobe.Locate(two.Function(name)); at != "" {
			fmt.Fprintf(&b, "%s%-8s   %s\n", indent, name, at)
		}
	}
	list := one.Differences(one.Entries(), two.Entries())
	if len(list) > 0 {
		b.WriteString("\nwhat differs\n")
	}
	for _, d := range list[:min(len(list), shown)] {
		b.WriteString(storeprobe.Contrast(indent+d.Name, [2]string{"old", "new"}, d.Sides))
	}
	return b.String()
}

// withPauses adds steps in which the members read their clocks, if the application is on package state. A duration
// takes one such step to start and one to expire.
func withPauses(app pbft.Application, steps []step) (out []step) {
	if storeprobe.Of(app) == nil {
		return steps
	}
	for i, s := range steps {
		out = append(out, s)
		if i%4 == 3 {
			out = append(out, step{version: s.version, op: s.op, pause: true})
		}
	}
	return out
}
