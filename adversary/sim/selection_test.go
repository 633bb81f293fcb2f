package sim

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
)

func TestEveryBehaviourCanBeNamed(t *testing.T) {
	for _, b := range liar.All() {
		name := b.Name
		if isFault(name) {
			name = "compose(" + name + ")"
		}
		for _, o := range []Options{{With: []string{name}, Without: []string{"mend"}}, {Only: []string{name}}} {
			require.NoError(t, o.Validate())

			sc := Generate(Seed(1), o)

			require.NoError(t, sc.Validate(), name)
			require.NotEmpty(t, sc.Byzantine, name)
			require.Equal(t, name, sc.Byzantine[0].Behaviour)
		}
	}
}

func TestNamedBehaviourBringsItsFeature(t *testing.T) {
	for _, f := range attackedFeatures {
		for _, b := range f.attacks {
			g := generate(Seed(1), Options{Only: []string{"sometimes(50", b.Name + ")"}})

			require.True(t, g.has[f.feature], b.Name)
		}
	}
}

func TestNameOfAFaultSelectsTheFault(t *testing.T) {
	sc := Generate(Seed(1), Options{Only: []string{"replay"}})

	require.Empty(t, sc.Byzantine)
	require.Equal(t, Replay, sc.Rules[0].Do)
}

func TestWrongSelections(t *testing.T) {
	for want, o := range map[string]Options{
		`unknown fault or behaviour "silnet"`: {With: []string{"silnet"}},
		`unknown name "silnet"`:               {Only: []string{"compose(silent", "silnet)"}},
		`"compose(silent"`:                    {With: []string{"compose(silent"}},
		`unknown kind of fault "crsh"`:        {Without: []string{"crsh"}},
		"a single behaviour":                  {Without: []string{"silent"}},
		`needs the fault "liar"`:              {With: []string{"silent"}, Without: []string{"liars"}},
		`needs the fault "keep"`:              {With: []string{liar.Sources[0].Name}, Without: []string{"keep"}},
		`the goal "keep-seat"`:                {With: []string{"silent", "keep-seat"}},
	} {
		require.ErrorContains(t, o.Validate(), want)
	}
}

func TestExcludedKinds(t *testing.T) {
	require.Empty(t, Options{}.excluded())
	for _, c := range []struct {
		o       Options
		in, out []string
	}{
		{Options{Without: []string{"keep", "liar"}}, []string{"keep", "break", "source", "overstay"}, []string{"crash", "twin"}},
		{Options{Only: []string{"break", "disks"}}, []string{"crash", "liar"}, []string{"break", "keep", "amnesia"}},
		{Options{With: []string{"members", "amnesia"}}, []string{"proofs", "liar", "overstay"}, []string{"members", "amnesia"}},
		{Options{With: []string{"keep-seat"}}, []string{"overstay"}, []string{"keep-seat", "liar"}},
		{Options{With: []string{"silent"}, Replicas: 4}, []string{"twin", "other behaviours", "other cluster sizes"}, []string{"liar", "crash"}},
	} {
		excluded := c.o.excluded()

		require.Subset(t, excluded, c.in)
		for _, name := range c.out {
			require.NotContains(t, excluded, name)
		}
		for seed := range uint64(100) {
			g := generate(Seed(seed), c.o)
			require.False(t, slices.ContainsFunc(excluded, func(name string) bool { return g.has[name] }), "seed %d with %+v", seed, c.o)
		}
	}
}

func TestMergeKeepsWhatEveryCampaignExcluded(t *testing.T) {
	var total Tally

	total.Merge(&Tally{Worlds: 1, Excluded: []string{"crash", "loss"}})
	total.Merge(&Tally{})
	total.Merge(&Tally{Worlds: 1, Excluded: []string{"loss", "pause"}})

	require.Equal(t, []string{"loss"}, total.Excluded)
}
