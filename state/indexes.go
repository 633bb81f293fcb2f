package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// Index is an *Index of package state/table.
type Index interface{ access.Sealed }

// indexes is what a store knows about the indexes of its rules. Only listed may decide an outcome.
type indexes struct {
	listed []access.Index // Config.Indexes, by name

	// known also has the other indexes of their tables, and of the tables that the rules have used since the start. That is
	// how the store finds an index that is missing in the list.
	known   []*knownIndex
	untried bool // known has grown since the last trial

	used map[string]bool // see FirstUse; nil in the store of a trial; views share it, so it is replaced and never modified

	warnings []string // of the last trial
}

// knownIndex keeps the last examples of skipped records, so that they are not read again after each block.
type knownIndex struct {
	access.Index

	skipped  uint64
	examples string

	survey *survey // nil before the first one
}

func newIndexes(list []Index) (indexes, error) {
	all := indexes{used: make(map[string]bool)}
	for i, sealed := range list {
		if sealed == nil {
			return all, fmt.Errorf("state: Config.Indexes[%d] is nil", i)
		}
		index := access.Unseal(sealed)
		if all.find(index.Name()) != nil {
			return all, fmt.Errorf("state: Config.Indexes has the index %s twice", index.Name())
		}
		all.listed = append(all.listed, index)
		for _, sibling := range index.Siblings() {
			all.notice(sibling)
		}
	}
	slices.SortFunc(all.listed, func(a, b access.Index) int { return strings.Compare(a.Name(), b.Name()) })
	return all, nil
}

// find returns a listed index, or nil.
func (all *indexes) find(name string) access.Index {
	for _, index := range all.listed {
		if index.Name() == name {
			return index
		}
	}
	return nil
}

func (all *indexes) notice(index access.Index) {
	if !slices.ContainsFunc(all.known, func(k *knownIndex) bool { return k.Name() == index.Name() }) {
		all.known = append(all.known, &knownIndex{Index: index})
		all.untried = true
	}
}

func (all *indexes) markUsed(name string) {
	if !all.used[name] {
		used := map[string]bool{name: true}
		maps.Copy(used, all.used)
		all.used = used
	}
}

// merge adds the indexes that another store has noticed or used.
func (all *indexes) merge(other *indexes) {
	for _, k := range other.known {
		all.notice(k.Index)
	}
	for name := range other.used {
		all.markUsed(name)
	}
}

// count rises whenever an index is first noticed or used.
func (all *indexes) count() int { return len(all.known) + len(all.used) }

func (all *indexes) warn(format string, args ...any) {
	all.warnings = append(all.warnings, fmt.Sprintf(format, args...))
}

// TrialOutdated implements extension.Store.
func (s extended) TrialOutdated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.learnFromViews()
	return s.indexes.untried
}

// IndexProblem implements extension.Store.
func (s extended) IndexProblem() string {
	var problems []string
	s.view(func(v *View) {
		s.learnFromViews()
		for _, index := range s.indexes.known {
			if text := index.problem(v); text != "" {
				problems = append(problems, text)
			}
		}
	})
	return strings.Join(problems, "; ")
}

func (k *knownIndex) problem(v *View) string {
	status := k.Status(v)
	switch {
	case status.Dormant:
		return fmt.Sprintf("the index %s is not being built, because state.Config.Indexes lacked it when this version began; "+
			"docs/indexes.md has the repair", k.Name())
	case status.AwaitsBuild && v.store.indexes.find(k.Name()) != nil && v.Version() == v.store.cfg.NewestVersion:
		return listIgnored(k) // in an older version, the list may be meant for a coming edition
	case status.Skipped == 0:
		return k.foreseenProblem(v)
	case status.Skipped != k.skipped: // after the scan, records only leave the set
		k.skipped, k.examples = status.Skipped, strings.Join(k.Examples(v), ", ")
	}
	return fmt.Sprintf("the index %s is not ready until its skipped records are changed or deleted (%d left): %s", k.Name(), k.skipped, k.examples)
}
