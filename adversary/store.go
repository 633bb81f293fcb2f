package adversary

import (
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
	var failure error
	var edition string
	c.mustWatch(t, func() {
		catch(func() { // the other steps of the check report a failure
			_ = c.sample(c.soloCluster(), func(app pbft.Application) {
				if session.ProgramOf(app).Oldest == 0 { // otherwise the state lacks what older versions have written
					storeprobe.OnFailedMigration(app, func(err error) { failure = err })
				}
				work = c.measureWork(app)
				edition = storeprobe.Of(app).EditionWarning(c.initialData)
			})
		})
	})
	if failure != nil {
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

// measureWork executes the workload on a new store, in each of its versions.
func (c *config) measureWork(app pbft.Application) *refusals.Summary {
	var results refusals.Counter
	changed := false
	program := session.ProgramOf(app)
	ops := slices.Concat(c.draw(sim.Seed(1), soloRounds*soloBlocks)...)
	for i, op := range ops {
		c.watcher.Progress()
		s := step{op: op, version: program.Oldest + uint32(uint64(i)*(uint64(program.Newest-program.Oldest)+1)/uint64(len(ops)))}
		// Migrations and readings change the digest too, so they get a block of their own.
		b := s.block(2*i, c.initialData)
		b.Ops = storeprobe.Readings(storeprobe.Of(app), op.Members, storeprobe.Start)
		app.Execute(b)
		before := app.Digest()
		results.Add(app.Execute(s.block(2*i+1, c.initialData))[0])
		changed = changed || app.Digest() != before
	}
	return results.Summary(changed)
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
