package solo

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Fields may differ after Restore without harm: caches, buffers and statistics do. An experiment tells them from the
// fields that cause a failure. The script is replayed, and after each Restore some fields of the new instance get the
// values that they had in the old one. If the failure disappears, those fields cause it.

// field is a field of an application, or of a struct that is nested in it.
type field struct {
	path  string        // as in value.path
	value reflect.Value // settable
}

// contains reports whether the part of the state at path lies within the field at fieldPath.
func contains(fieldPath, path string) bool {
	rest, ok := strings.CutPrefix(path, fieldPath)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// fieldsOf returns the fields of an application, each before those that are nested in it. A struct of another package
// counts as one field unless it is embedded, because its parts may not make sense separately.
func fieldsOf(app pbft.Application) (list []field) {
	seen := map[unsafe.Pointer]bool{}
	var walk func(path string, v reflect.Value, pkg string, embedded bool)
	walk = func(path string, v reflect.Value, pkg string, embedded bool) {
		for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
			if v.Kind() == reflect.Pointer {
				if seen[v.UnsafePointer()] {
					return
				}
				seen[v.UnsafePointer()] = true
			}
			v = v.Elem()
		}
		if v.Kind() != reflect.Struct || len(list) > stepsMax {
			return
		}
		t := v.Type()
		if t.PkgPath() != "" {
			if !embedded && t.PkgPath() != pkg {
				return
			}
			pkg = t.PkgPath()
		}
		for i := range t.NumField() {
			f := field{path + "." + t.Field(i).Name, v.Field(i)}
			if f.value.CanAddr() {
				f.value = reflect.NewAt(f.value.Type(), f.value.Addr().UnsafePointer()).Elem() // also if it is unexported
				list = append(list, f)
			}
			if strings.Count(f.path, ".") < depthMax {
				walk(f.path, f.value, pkg, t.Field(i).Anonymous)
			}
		}
	}
	walk(rootName(app), reflect.ValueOf(subject(app)), "", true)
	return list
}

// swapFields exchanges fields between two instances. Unlike copying, this leaves each resource with one owner, which
// closes it.
func swapFields(a, b pbft.Application, paths []string) {
	ofA, ofB := fieldsOf(a), fieldsOf(b)
	for _, path := range paths {
		at := func(f field) bool { return f.path == path }
		i, k := slices.IndexFunc(ofA, at), slices.IndexFunc(ofB, at)
		if i < 0 || k < 0 || ofA[i].value.Type() != ofB[k].value.Type() {
			continue
		}
		x, y := ofA[i].value, ofB[k].value
		old := reflect.New(x.Type()).Elem()
		old.Set(x)
		x.Set(y)
		y.Set(old)
	}
}

// restoredState is how a replica differs, directly after Restore, from the one that kept running.
type restoredState struct {
	described []value  // lines of DescribeState
	values    []value  // fields, elements and entries
	fields    []string // the innermost fields that contain values
	causes    []string // those of fields that were shown to cause the failure
}

// compareRestored leaves out the parts that Digest writes. They cache the digest, so their old values would hide a
// failure that another field causes.
func compareRestored(running, restored pbft.Application) *restoredState {
	one, two := viewOf(running), viewOf(restored)
	r := &restoredState{described: compareLines(one.description, two.description), values: compareParts(one.parts, two.parts)}
	fields := fieldsOf(restored)
	guard(func() {
		restored.Digest()
		cached := map[string]bool{}
		for _, v := range compareParts(two.parts, newParts(restored)) {
			cached[v.path] = true
		}
		r.values = slices.DeleteFunc(r.values, func(v value) bool { return cached[v.path] })
	}, func(any) {}) // the comparison of the digests reports a Digest that fails
	for _, v := range r.values {
		for _, f := range slices.Backward(fields) {
			if contains(f.path, v.path) {
				if !slices.ContainsFunc(r.fields, func(outer string) bool { return contains(outer, f.path) }) {
					r.fields = append(r.fields, f.path)
				}
				break
			}
		}
	}
	return r
}

// shown returns the differences for the report. If the causes are known, other fields are left out.
func (r *restoredState) shown() []value {
	switch {
	case len(r.causes) > 0:
		return slices.DeleteFunc(slices.Clone(r.values), func(v value) bool {
			return !slices.ContainsFunc(r.causes, func(f string) bool { return contains(f, v.path) })
		})
	case len(r.described) > 0:
		return r.described
	}
	return withoutEmptySlices(r.values)
}

// restart replaces the second replica by a new instance that restores its snapshot.
func (p *play) restart([]step) {
	old, snapshot := p.two.app, p.two.snapshot()
	p.two.doing = constructor
	p.two.instance, p.two.given, p.two.restarted = p.start(p.newDir()), nil, true
	checkVerifier := p.two.verify(snapshot) // while it has another state, whose digest it might return
	if err := p.two.restore(bytes.NewReader(snapshot), p.seq); err != nil {
		panic(misuse{what: fmt.Sprintf("Restore rejects the snapshot taken after %s: %v", thisOp, err), rule: "Restore must accept everything that Snapshot writes."})
	}
	if len(p.carried) > 0 {
		swapFields(old, p.two.app, p.carried)
	}
	if p.inspect {
		p.restored = compareRestored(p.one.app, p.two.app)
	}
	p.compareStates()
	p.compareSnapshots()
	p.compareEvents(0)
	checkVerifier()
}

// verify calls VerifySnapshot, if the application has it. check compares the outcome with the digest of that time.
func (a *actor) verify(snapshot []byte) (check func()) {
	v, ok := a.app.(pbft.SnapshotVerifier)
	if !ok {
		return func() {}
	}
	const method, rule = "VerifySnapshot", "A replica compacts its log only if VerifySnapshot returns the digest of the state in the snapshot. Compute it from the snapshot's contents, and not from the current state."
	a.call(method)
	got, err := v.VerifySnapshot(bytes.NewReader(snapshot))
	return func() {
		want := a.digest()
		a.doing = method
		switch {
		case err != nil:
			panic(misuse{what: fmt.Sprintf("%s rejects the snapshot taken after %s: %v", method, thisOp, err), rule: rule})
		case got != want:
			panic(misuse{
				what: method + " disagrees with Digest after " + thisOp, rule: rule,
				sides: [2]string{"Digest", method}, values: []value{{"digest", [2]string{want.String(), got.String()}}},
			})
		}
	}
}

// findCauses returns a minimal set of fields whose old values make a failure disappear, or nil if there is none.
func (s *search) findCauses(d *difference) []string {
	cures := func(fields []string) bool {
		x := *d.trial
		x.carried = fields
		return len(fields) > 0 && !s.late() && !s.failed() && s.try(&x, d.script, 3*d.tries) == nil && !s.late()
	}
	for _, f := range d.restored.fields {
		if cures([]string{f}) {
			return []string{f}
		}
	}
	causes := d.restored.fields
	if !cures(causes) {
		return nil
	}
	for i := len(causes) - 1; i >= 0; i-- {
		if fewer := slices.Delete(slices.Clone(causes), i, i+1); cures(fewer) {
			causes = fewer
		}
	}
	if s.late() {
		return nil // the set may still have fields that do no harm
	}
	return causes
}
