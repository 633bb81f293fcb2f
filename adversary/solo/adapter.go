package solo

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Adapter is an application that runs a program written for another interface, such as ABCI. Reports then name the
// methods and the fields of that program, because its author knows nothing of the adapter.
type Adapter interface {
	// Adapted returns the program, and a reference to its contract.
	Adapted() (program any, contract string)
	// Wording returns the texts for a cause, or the zero value if the program cannot be at fault.
	Wording(Cause) Wording
}

// Wording has the texts of the report for one cause.
type Wording struct {
	Methods []string  // that the cause implicates
	Summary string    // the first part of Fault.What; $ stands for the methods
	Sides   [2]string // labels of the two replicas
	Action  string    // the step that the test adds to a block, if any
	Advice  string
}

// ProgramError is the value with which an Adapter panics when its program has failed.
type ProgramError struct {
	Methods []string // that are implicated
	What    string   // such as "Commit panics at height 3"
	Detail  string   // such as the value of the panic
	Advice  string
	Callers []uintptr // the stack during the program's panic, from runtime.Callers; nil if it did not panic
}

// Error implements error.
func (e *ProgramError) Error() string {
	if at, _ := panicLocation(e.Callers); at.file != "" {
		return fmt.Sprintf("%s: %s (%v)", e.What, e.Detail, at)
	}
	return e.What + ": " + e.Detail
}

// subject returns the value whose methods and fields a report names.
func subject(app pbft.Application) any {
	if a, ok := app.(Adapter); ok {
		program, _ := a.Adapted()
		return program
	}
	return app
}

// wordingOf returns the texts for a cause, and whether they are an adapter's.
func (d *difference) wordingOf(cause Cause) (w Wording, adapted bool) {
	if a, ok := d.describer.(Adapter); ok {
		if w := a.Wording(cause); w.Summary != "" {
			return w, true
		}
		ofClock := cause == second || cause.skipsYears()
		if ofClock || cause == zone || cause == environment || cause == unknown { // adapters do not know these causes
			w = wordings[cause]
			w.Methods = a.Wording(Chance).Methods
			if ofClock {
				w.Advice = a.Wording(Time).Advice
			}
			return w, true
		}
	}
	return wordings[cause], false
}

// ownMethods leaves out the defaults that the program inherits from an embedded struct without fields, unless there are
// no other methods.
func (d *difference) ownMethods(methods []string) []string {
	t := reflect.TypeOf(subject(d.describer))
	if t == nil || t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return methods
	}
	own := slices.DeleteFunc(slices.Clone(methods), func(name string) bool {
		at := methodLocation(t, name)
		return at.file != "" && slices.ContainsFunc(reflect.VisibleFields(t.Elem()), func(f reflect.StructField) bool {
			return f.Anonymous && f.Type.Size() == 0 && methodLocation(f.Type, name) == at
		})
	})
	if len(own) == 0 {
		return methods
	}
	return own
}

// adapt rewords the report and its summary if an adapter's program is at fault.
func (r *report) adapt(f *Fault) {
	w, adapted := r.wordingOf(r.cause)
	w.Methods = r.ownMethods(w.Methods)
	summary := strings.Replace(w.Summary, "$", strings.Join(w.Methods, " or "), 1)
	switch {
	case r.blamed != nil && f.Cause == Misuse:
		r.Methods, r.Advice = r.ownMethods(r.blamed.Methods), r.blamed.Advice
	case r.blamed != nil && adapted:
		r.Wording, f.What = w, summary+": after a restart, "+r.violation()
	case adapted && r.what != nothing && r.what != beginning:
		r.inDigest = false // the digest is the adapter's
		r.Wording, f.What = w, summary+": "+r.symptom()
	}
}
