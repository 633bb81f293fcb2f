package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/dev/lint"
)

// except begins an entry that takes a function or a file out of the set.
const except = "except "

var safetyRule = regexp.MustCompile(`^([NVR]\d+|C1|G[5-9])$`)

// A set says which functions protect against faulty parties. Its entries name packages, such as "pbft/message", files,
// such as "pbft/core/core.go", and functions, such as "pbft/core Core.onStatus".
type set remarks

// packages returns the directories of the packages that the entries concern, in order.
func (s set) packages() (list []string) {
	for entry := range s {
		name, _, _ := strings.Cut(strings.TrimPrefix(entry, except), " ")
		if path.Ext(name) == ".go" {
			name = path.Dir(name)
		}
		list = append(list, path.Clean(name))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// entries returns the names under which an entry can select a function, the most specific one first.
func (f function) entries() []string {
	return []string{f.fullName(), path.Join(f.pkg, f.file.name), f.pkg}
}

// has reports whether a function is in the set. The most specific entry decides. Without any, the function is in the
// set if it cites a safety rule.
func (s set) has(f function) bool {
	for _, name := range f.entries() {
		if _, found := s[except+name]; found {
			return false
		}
		if _, found := s[name]; found {
			return true
		}
	}
	return slices.ContainsFunc(lint.Cited(f.text()), safetyRule.MatchString)
}

// check returns an error for each entry that selects none of the functions, or that another one contradicts.
func (s set) check(all []function) error {
	exists := map[string]bool{}
	for _, f := range all {
		for _, name := range f.entries() {
			exists[name] = true
		}
	}
	var errs []error
	for _, entry := range slices.Sorted(maps.Keys(s)) {
		if !exists[strings.TrimPrefix(entry, except)] {
			errs = append(errs, fmt.Errorf("%s: %q names no code; follow the code to its new name or file", s[entry].path, entry))
		}
		if _, found := s[except+entry]; found {
			errs = append(errs, fmt.Errorf("%s: %q is both in the set and excepted; keep one entry", s[entry].path, entry))
		}
	}
	return errors.Join(errs...)
}

// A project is the code of a module that can be mutated.
type project struct {
	set       set
	functions []function  // all those of the set's packages
	mutations []*mutation // of those functions
}

// load reads the set, its packages, and the reasons of the survivors, from the module at root.
func load(root string) (*project, error) {
	entries, err := readRemarks(root, setDir)
	if err != nil {
		return nil, err
	}
	p := &project{set: set(entries)}
	for _, pkg := range p.set.packages() {
		list, err := functions(root, pkg, false)
		if err != nil && !errors.As(err, new(*fs.PathError)) { // If there is no such directory, check names the entry.
			return nil, err
		}
		p.functions = append(p.functions, list...)
	}
	if err := p.set.check(p.functions); err != nil {
		return nil, err
	}
	p.mutations = mutations(p.functions, p.set)
	reasons, err := readRemarks(root, reasonsDir)
	if err != nil {
		return nil, err
	}
	return p, explain(p.mutations, reasons)
}

// explain gives the mutations their reasons. It returns an error for each reason that names none of them.
func explain(all []*mutation, reasons remarks) error {
	unused := maps.Clone(reasons)
	for _, m := range all {
		m.reason = reasons[m.name].reason
		delete(unused, m.name)
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(unused)) {
		errs = append(errs, fmt.Errorf("%s: there is no condition %q; remove the line, or update it if its reason still holds", unused[name].path, name))
	}
	return errors.Join(errs...)
}
