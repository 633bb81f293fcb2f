package statetest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// tableObserver is the access.Observer of one store, and so of one release. It notes mistakes in the running call.
type tableObserver struct {
	replica *replica
	inRules bool // the functions of Test read through the same store, and may use any tables

	last map[string]any // the declaration that has used each name last
	seen map[any]uint32 // the version in which each declaration was used last
}

// steady reports whether an operation or a query runs, and no job is in progress. A job may be building an index, or
// converting records from one declaration to another.
func (o *tableObserver) steady() bool {
	r := o.replica
	return o.inRules && !r.inJob && r.running != nil && (r.running.function == "Apply" || r.running.function == "Query")
}

// Used implements access.Observer. Only declarations that take turns within a version are a mistake. Rules may also have
// one for each version, or declare a table anew in each call.
func (o *tableObserver) Used(table string, declaration any) {
	if !o.steady() {
		return
	}
	if version, seen := o.seen[declaration]; seen && version == o.replica.version && o.last[table] != declaration {
		o.report(sharedName, "", "uses one of two tables that have the name %q", table)
	}
	o.last[table], o.seen[declaration] = declaration, o.replica.version
}

// MetTwice implements access.Observer.
func (o *tableObserver) MetTwice(index, record string) {
	if o.inRules {
		o.report(metTwice, "", "meets the record %s twice in one loop over the index %s", record, index)
	}
}

// NotReady implements access.Observer.
func (o *tableObserver) NotReady(index string) {
	if o.inExpire() {
		o.replica.running.needs = index
	}
	if o.steady() {
		o.report(neverBuilt, index, "needs the index %s, which is not ready and is not being built", index)
	}
}

// Mistyped implements access.Observer.
func (o *tableObserver) Mistyped(name string, argument any) {
	if o.inRules {
		o.report(mistyped, "", "passes a prefix or a bound of type %T, which does not match the keys of %s", argument, name)
	}
}

// LookedUp implements access.Observer.
func (o *tableObserver) LookedUp(key string, found bool) {
	if !o.inExpire() || !o.replica.logging {
		return
	}
	c := o.replica.running
	if c.found == nil {
		c.found = make(map[string]bool)
	}
	if _, known := c.found[userKeys+key]; !known {
		c.found[userKeys+key] = found
	}
}

func (o *tableObserver) inExpire() bool {
	c := o.replica.running
	return o.inRules && c != nil && c.function == "Expire" && c.result == nil
}

// build is an index that the rules build themselves, with the deadline for its next step.
type build struct {
	index    access.Index
	deadline string
}

// Building implements access.Observer.
func (o *tableObserver) Building(index access.Index, deadline string) {
	r := o.replica
	r.builds = slices.DeleteFunc(slices.Clone(r.builds), func(b build) bool { return b.index.Name() == index.Name() })
	r.builds = append(r.builds, build{index, deadline})
}

// checkBuilds looks for a build that has lost its deadline. No call need fail for that, although a unique index then admits
// the keys of the records that it has not reached.
func (r *replica) checkBuilds() {
	if r.inJob {
		return
	}
	for _, b := range r.builds {
		r.Read(func(v *state.View) {
			if _, set := v.Deadline(b.deadline); !set && b.index.Scanning(v) {
				r.tables.report(neverBuilt, "", "leaves the index %s unfinished: the deadline %q has not continued Index.Build", b.index.Name(), b.deadline)
			}
		})
	}
}

// isNewest reports whether a version is the newest one of the new release.
func (r *replica) isNewest(version uint32) bool {
	return version == r.rules.NewestVersion && !r.released
}

// report ignores old versions and releases, because those must keep their mistakes.
func (o *tableObserver) report(advice, index, format string, args ...any) {
	r := o.replica
	if r.isNewest(r.version) {
		what := r.running.function + " " + fmt.Sprintf(format, args...)
		r.mistake = cmp.Or(r.mistake, &violation{what: what, advice: advice, at: r.running, index: index})
	}
}

// watch calls f, which runs the rules.
func (o *tableObserver) watch(f func()) {
	o.inRules = true
	defer func() { o.inRules = false }()
	f()
}

// hasDueWork reports whether a deadline or a step of an index may run without any time passing.
func (r *replica) hasDueWork() bool {
	a := r.Agenda()
	return a != nil && (a.Deadline <= a.Now || a.Unstarted != readings.None)
}

// takeMistake returns the first mistake with tables since its last call, or nil. An index that waits for the correction
// of records is none, because the old version was free to store them.
func (r *replica) takeMistake() *violation {
	v := r.mistake
	r.mistake = nil
	if v != nil && v.index != "" && strings.Contains(r.IndexProblem(), "the index "+v.index+" is not ready until") {
		return nil
	}
	return v
}

func (r *replica) edition() (edition int) {
	r.Read(func(v *state.View) { edition = access.Of(v).Edition() })
	return edition
}
