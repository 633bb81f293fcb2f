package sim

import (
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/internal/syntax"
	"github.com/twothirds-bft/twothirds/adversary/liar"
)

// This file interprets the names in Options.Only, With and Without. A Byzantine behaviour in one of the first two stands
// for an entry of Options.Behaviours and for the kinds of faults that it needs, so the generator sees only kinds.

// attackedFeatures lists the behaviours that have no effect in a run without a certain kind of fault.
var attackedFeatures = []struct {
	feature string
	attacks []liar.Behaviour
}{
	{"keep", liar.Sources},
	{"members", liar.Changing},
	{"rise", liar.Levels},
	{"budget", liar.Postponing},
	{"prefer", liar.Repliers},
	{"reads", liar.Reading},
	{"reads", liar.Confirming},
	{"member-reads", liar.Pointing},
	{"watch", liar.Watching},
	{"dispersal", liar.Dispersing},
}

// isFault reports whether name is that of a kind of fault or of a group.
func isFault(name string) bool {
	return slices.ContainsFunc(Faults(), func(f Fault) bool { return name == f.Name || name == f.Group })
}

// separate divides a list into faults and behaviours. A flag splits its value at every comma, so the parts of a
// combination such as compose(a,b) are joined again.
func separate(list []string) (faults, behaviours []string) {
	if len(list) == 0 {
		return nil, nil
	}
	names, _ := syntax.Split(strings.Join(list, ",")) // liar.Parse refuses what is unbalanced
	for _, name := range names {
		if isFault(name) {
			faults = append(faults, name)
		} else {
			behaviours = append(behaviours, name)
		}
	}
	return faults, behaviours
}

// kindsFor returns the kinds of faults that a run needs for a behaviour to have an effect.
func kindsFor(behaviour string) []string {
	names := strings.FieldsFunc(behaviour, func(r rune) bool { return strings.ContainsRune("(,)", r) })
	kinds := []string{"liar"}
	for _, x := range attackedFeatures {
		if slices.ContainsFunc(x.attacks, func(b liar.Behaviour) bool { return slices.Contains(names, b.Name) }) {
			kinds = append(kinds, x.feature)
		}
	}
	return kinds
}

// resolved returns equivalent options whose Only and With name no behaviour.
func (o Options) resolved() Options {
	for _, list := range []*[]string{&o.Only, &o.With} {
		faults, behaviours := separate(*list)
		for _, b := range behaviours {
			faults = append(faults, kindsFor(b)...)
		}
		*list = faults
		o.Behaviours = slices.Concat(o.Behaviours, behaviours)
	}
	return o
}

// validateNames returns an error if a name is unknown, or if the options keep a named behaviour from acting.
func (o *Options) validateNames() error {
	for _, name := range slices.Concat(o.Without, o.Sometimes) {
		switch {
		case isFault(name):
		case liar.Find(name) != nil:
			return wrong("", "%q is a single behaviour, which can only be selected; exclude the group liars, or select the behaviours that you want", name)
		default:
			return wrong("", "unknown kind of fault %q; 'twothirds list faults' prints the names", name)
		}
	}
	_, behaviours := separate(slices.Concat(o.Only, o.With))
	for _, b := range behaviours {
		if err := o.validateBehaviour(b); err != nil {
			return err
		}
	}
	return nil
}

func (o *Options) validateBehaviour(text string) error {
	if liar.Find(text) == nil && !strings.Contains(text, "(") {
		return wrong("", "unknown fault or behaviour %q; 'twothirds list faults' and 'twothirds list behaviours' print the names", text)
	}
	if _, err := liar.Parse(text); err != nil {
		return wrong("", "%w", err)
	}
	needed := kindsFor(text)
	for _, f := range Faults() {
		switch {
		case slices.Contains(needed, f.Name) && f.in(o.Without):
			return wrong("", "the behaviour %q needs the fault %q; do not exclude it", text, f.Name)
		case f.Group == "goals" && o.requests(&f):
			return wrong("", "the goal %q would take the place of the behaviour %q; run a campaign for each", f.Name, text)
		}
	}
	return nil
}

// excluded returns the value of Tally.Excluded.
func (o Options) excluded() (names []string) {
	o = o.resolved()
	s := o.requested()
	for _, k := range replicaFaults {
		if o.namesReplicaFault() && !slices.Contains(o.With, k.Name) && !k.in(o.Only) {
			names = append(names, k.Name)
		}
	}
	hasGoal := slices.ContainsFunc(goals, func(k goal) bool { return s.has[k.Name] })
	for _, k := range goals {
		if !s.has[k.Name] && (hasGoal || len(o.Behaviours) > 0 || o.namesReplicaFault()) {
			names = append(names, k.Name)
		}
	}
	var brought []string
	for _, f := range Faults() {
		if s.has[f.Name] {
			brought = append(brought, f.implied()...)
		}
	}
	for _, f := range Faults() {
		if !s.allows(&f) && !slices.Contains(brought, f.Name) {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(o.Behaviours) > 0 {
		names = append(names, "other behaviours")
	}
	if o.Replicas > 0 {
		names = append(names, "other cluster sizes")
	}
	return names
}
