package sim

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// neverDrawn has the reason for everything that the default generator leaves out.
var neverDrawn = map[string]string{
	"field Scenario.Name":   "it only describes a scenario",
	"field Scenario.About":  "it only describes a scenario",
	"field Scenario.Test":   "it only describes a scenario",
	"field Scenario.Beyond": "generated scenarios stay within the fault model, so that every violation is a bug",
	"field Rule.Nth":        "it pins one message in a written scenario, and Rule.Percent can hit the same one",
}

// A new behaviour, kind of fault, field of a scenario or value of such a field must join the default search.
func TestDefaultSearchDrawsEverything(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(2000) {
		g := generate(Seed(seed), Options{})
		noteFields(reflect.ValueOf(g.s), drawn)
		for name := range g.has {
			drawn["fault "+name] = true
		}
		for _, l := range g.s.Byzantine {
			for name := range strings.FieldsFuncSeq(l.Behaviour, func(r rune) bool { return strings.ContainsRune("(,)", r) }) {
				drawn["behaviour "+name] = true
			}
		}
	}

	all := fieldsOf(reflect.TypeFor[Scenario](), typedStrings(t))
	for _, f := range Faults() {
		all = append(all, "fault "+f.Name)
	}
	for _, b := range liar.All() {
		all = append(all, "behaviour "+b.Name)
	}
	for _, name := range all {
		assert.True(t, drawn[name] || neverDrawn[name] != "", "the %s is never drawn; draw it, or give the reason in neverDrawn", name)
	}
	for name := range neverDrawn {
		assert.Contains(t, all, name)
		assert.False(t, drawn[name], "the %s is drawn; remove it from neverDrawn", name)
	}
}

// noteFields records the fields below v that are set, and the values of its strings.
func noteFields(v reflect.Value, drawn map[string]bool) {
	switch v.Kind() {
	case reflect.String:
		drawn[v.Type().Name()+" "+v.String()] = true
	case reflect.Slice:
		for i := range v.Len() {
			noteFields(v.Index(i), drawn)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			noteFields(value, drawn)
			if !value.IsZero() {
				drawn["field "+v.Type().Name()+"."+field.Name] = true
			}
		}
	}
}

// fieldsOf returns all that noteFields may record of a type.
func fieldsOf(t reflect.Type, constants map[string][]string) (names []string) {
	switch t.Kind() {
	case reflect.Slice:
		return fieldsOf(t.Elem(), constants)
	case reflect.Struct:
		for field := range t.Fields() {
			names = append(names, "field "+t.Name()+"."+field.Name)
			names = append(names, fieldsOf(field.Type, constants)...)
		}
	}
	for _, value := range constants[t.Name()] {
		names = append(names, t.Name()+" "+value)
	}
	return names
}

// typedStrings returns the string constants of this package by the name of their type, such as DiskFault.
func typedStrings(t *testing.T) map[string][]string {
	t.Helper()
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	constants := map[string][]string{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 {
				continue
			}
			kind, _ := spec.Type.(*ast.Ident)
			value, _ := spec.Values[0].(*ast.BasicLit)
			if kind != nil && value != nil && value.Kind == token.STRING {
				constants[kind.Name] = append(constants[kind.Name], strings.Trim(value.Value, `"`))
			}
		}
	}
	return constants
}

// The tables refer to kinds by name, so a misspelled or renamed one would silently have no effect.
func TestSwarmNamesExistingKinds(t *testing.T) {
	var o Options
	for name, list := range needs {
		o.With = append(o.With, name)
		o.With = append(o.With, list...)
	}
	for _, pair := range conflicts {
		o.With = append(o.With, pair[:]...)
	}
	for _, x := range groupChances {
		o.With = append(o.With, x.group)
	}
	require.NoError(t, o.Validate())
}

// Without also removes the kinds and goals that would bring a feature with them.
func TestWithoutRemovesWhatNeedsAFeature(t *testing.T) {
	for seed := range uint64(1000) {
		sc := Generate(Seed(seed), Options{Without: []string{"keep", "members", "budget", "evict"}})
		require.Zero(t, sc.Keep, "seed %d", seed)
		require.Empty(t, sc.Changes, "seed %d", seed)
		require.False(t, sc.Costly, "seed %d", seed)
		require.Zero(t, sc.Sessions, "seed %d", seed)
	}
}

// The cost and the yield of the default search rest on these shares.
func TestSharesOfRuns(t *testing.T) {
	const seeds = 4000
	count := map[string]float64{}
	add := func(name string, yes bool) {
		if yes {
			count[name]++
		}
	}
	for seed := range uint64(seeds) {
		g := generate(Seed(seed), Options{})
		sc := &g.s
		add("small", sc.Replicas <= 5 && len(sc.Changes) <= 3 && sc.Clients <= 6 && sc.Bundle <= 16)
		add("newest", sc.Levels.First >= message.NewestLevel())
		add("level 3", sc.Levels.First == message.BudgetLevel)
		add("level 4", sc.Levels.First == message.FoundingLevel)
		add("attack on level 4", len(sc.Byzantine) > 0 && strings.Contains(sc.Byzantine[0].Behaviour, "level-4"))
		add("healthy network", g.healthyUntilCatchUp())
		add("Byzantine primary", slices.ContainsFunc(sc.Byzantine, func(l Liar) bool { return l.Replica == 0 }))
		add("two faulty", sc.Replicas == 7 && sc.Joiners == 0)
	}

	for name, least := range map[string]float64{
		"small": 0.9, "newest": 0.6, "level 3": 0.08, "level 4": 0.5, "attack on level 4": 0.01, "healthy network": 0.45, "Byzantine primary": 0.3, "two faulty": 0.01,
	} {
		require.Greater(t, count[name]/seeds, least, name)
	}
}

// healthyUntilCatchUp reports whether the network has no faults, except those that begin after a replica's return. Most
// blocks are decided by then.
func (g *gen) healthyUntilCatchUp() bool {
	s := &g.s
	early := func(begin clock.Duration) bool { return g.returns == 0 || begin < g.returns }
	return s.Links.LossPercent+s.Links.SlowPercent == 0 &&
		!slices.ContainsFunc(s.Cuts, func(c Cut) bool { return early(c.From) }) &&
		!slices.ContainsFunc(s.Rules, func(r Rule) bool { return early(r.Begin) }) &&
		!slices.ContainsFunc(s.Pipes, func(p Pipe) bool { return early(p.Begin) })
}
