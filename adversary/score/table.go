package score

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// Table holds all results, one Cell per bug and strategy. A search that continues after a false alarm adds another
// cell for Clean.
type Table struct {
	Cells []Cell `json:"cells"`
}

// Goal is the share of bugs of a class that must be killed.
type Goal struct {
	Class   bug.Class
	Percent int    // of the bugs
	Within  Budget // by at least one strategy
}

// Goals holds the goal of each class, for a search that reaches the limit of that class. See [Table.Goals].
var Goals = []Goal{
	{bug.Easy, 100, Budget{Worlds: 2000}},
	{bug.Medium, 95, Budget{Worlds: 2000}},
	{bug.Directed, 80, Budget{CPU: 10 * time.Minute}},
}

// shortGoals are the goals for the budget of 'make score-full'. They lie a little below what that search finds, so that
// it fails when the search gets worse. The other classes have none, because a short search meets their full goals.
var shortGoals = []Goal{
	{bug.Directed, 70, Budget{CPU: 30 * time.Second}},
}

// Goals returns the goal by which these results are judged, for each class. That is the lower goal of a short search if
// a search for a missed bug has stopped before the limit of its class.
func (t *Table) Goals() []Goal {
	goals := slices.Clone(Goals)
	for i, g := range goals {
		short := slices.IndexFunc(shortGoals, func(s Goal) bool { return s.Class == g.Class })
		if short >= 0 && t.stoppedEarly(g) {
			goals[i] = shortGoals[short]
		}
	}
	return goals
}

// stoppedEarly reports whether a strategy could still find one of the missed bugs within the limit of a goal.
func (t *Table) stoppedEarly(g Goal) bool {
	missed := t.Survivors(g)
	return slices.ContainsFunc(t.Cells, func(c Cell) bool {
		return slices.Contains(missed, c.Bug) && !t.Has(Job{Bug: c.Bug, Strategy: c.Strategy, Budget: g.Within})
	})
}

// String formats a goal.
func (g Goal) String() string {
	if g.Within.CPU > 0 {
		return fmt.Sprintf("%d %% in %v of CPU time", g.Percent, g.Within.CPU)
	}
	return fmt.Sprintf("%d %% in %d runs", g.Percent, g.Within.Worlds)
}

// within reports whether a cell killed its bug within a budget.
func (b Budget) within(c *Cell) bool {
	return c != nil && c.Killed && (b.Worlds == 0 || c.Worlds <= b.Worlds) && (b.CPU == 0 || c.CPU <= b.CPU)
}

// ParseTable parses the output of JSON.
func ParseTable(b []byte) (*Table, error) {
	t := &Table{}
	if err := configfile.ReadJSON(b, t, "cells"); err != nil {
		return nil, fmt.Errorf("score: %w", err)
	}
	return t, nil
}

// JSON returns the sorted table. It omits the scenarios, which can be reproduced from the strategy and the seed or run.
func (t *Table) JSON() []byte {
	out := Table{Cells: slices.Clone(t.Cells)}
	for i := range out.Cells {
		out.Cells[i].Scenario = ""
	}
	slices.SortStableFunc(out.Cells, func(a, b Cell) int {
		return cmp.Or(cmp.Compare(a.Bug, b.Bug), cmp.Compare(a.Strategy, b.Strategy))
	})
	b, err := json.MarshalIndent(out, "", " ")
	must(err)
	return append(b, '\n')
}

// Put adds a cell, or replaces the one of the same bug and strategy.
func (t *Table) Put(c Cell) {
	if old := t.Get(c.Bug, c.Strategy); old != nil {
		*old = c
		return
	}
	t.Cells = append(t.Cells, c)
}

// Get returns the cell for a bug and a strategy, or nil.
func (t *Table) Get(name, strategy string) *Cell {
	for i := range t.Cells {
		if c := &t.Cells[i]; c.Bug == name && c.Strategy == strategy {
			return c
		}
	}
	return nil
}

// Has reports whether a job is unnecessary, because its cell has killed the bug, used at least the same budget, or
// exhausted the strategy.
func (t *Table) Has(j Job) bool {
	c := t.Get(j.Bug, j.Strategy)
	return c != nil && (c.Killed || c.Ended || j.Budget.Worlds > 0 && c.Worlds >= j.Budget.Worlds || j.Budget.CPU > 0 && c.CPU >= j.Budget.CPU)
}

// Killed reports whether a strategy killed a bug within the goal of its class.
func (t *Table) Killed(x bug.Bug) bool {
	return slices.ContainsFunc(Goals, func(g Goal) bool {
		return g.Class == x.Class && slices.ContainsFunc(t.Cells, func(c Cell) bool { return c.Bug == x.ID && g.Within.within(&c) })
	})
}

// Bugs returns the measurable bugs of a class, or of all classes if class is 0. It omits bugs that are not implemented
// or lie outside the engine.
func Bugs(class bug.Class) []bug.Bug {
	return slices.DeleteFunc(bug.All(), func(b bug.Bug) bool {
		return b.Waits != "" || b.Layer.Surrounds() || class != 0 && b.Class != class
	})
}

// Survivors returns the bugs of a class that no strategy killed within the limit of that class.
func (t *Table) Survivors(g Goal) (ids []string) {
	for _, x := range Bugs(g.Class) {
		if !t.Killed(x) {
			ids = append(ids, x.ID)
		}
	}
	return ids
}

// FalseAlarms returns the cells in which the engine without a bug failed.
func (t *Table) FalseAlarms() []Cell {
	return slices.DeleteFunc(slices.Clone(t.Cells), func(c Cell) bool { return c.Bug != Clean || !c.Killed })
}
