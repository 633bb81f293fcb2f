package sim

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestFaultsMeetDownloads(t *testing.T) {
	longtest.Slow(t)
	c := Campaign{From: 1, To: 60, Options: Options{With: []string{"keep"}, Without: []string{"liars", "goals", "members"}}}

	tally := c.Run()

	require.Empty(t, tally.Failures)
	for _, mark := range []string{partLost, partRepeated, partOnNarrowLink, viewDuringDownload, downloaderRestarted, sourceRestarted, sourceCompacted} {
		assert.Positive(t, tally.Marks[mark], mark)
	}
}

// A search that bars a kind of fault does not get it during a catch-up either.
func TestCatchUpHasOnlyAllowedFaults(t *testing.T) {
	for seed := range uint64(100) {
		sc := Generate(Seed(seed), Options{Only: []string{"keep", "lag", "duplicate"}})

		require.Empty(t, sc.Pipes, "seed %d", seed)
		require.Empty(t, sc.Pauses, "seed %d", seed)
		for _, r := range sc.Rules {
			require.Equal(t, Duplicate, r.Do, "seed %d", seed)
		}
	}
}
