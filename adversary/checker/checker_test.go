package checker_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/checker"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

func isMalformed(err error) bool { return errors.Is(err, wire.ErrMalformed) }

// TestAgreement: the engine and the checker agree on the verdict and content of generated messages (I4). Enough
// messages of each kind must be accepted, and enough refused.
func TestAgreement(t *testing.T) {
	proven, refused := map[checker.Claim]int{}, map[checker.Claim]int{}
	seeds := longtest.Pick(2400, 12_000)
	for seed := range uint64(seeds) {
		what, ok := generate(t, seeded(seed))
		if ok {
			proven[what]++
		} else {
			refused[what]++
		}
	}
	t.Logf("proven %v, refused %v", proven, refused)
	for what := checker.Voted; what <= checker.Guilty; what++ {
		require.Greater(t, proven[what], seeds/60, what)
		require.Greater(t, refused[what], seeds/60, what)
	}
}

// FuzzAgreement has a fuzzer make the choices of TestAgreement.
func FuzzAgreement(f *testing.F) {
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, choices []byte) { generate(t, ofBytes(choices)) })
}

// FuzzBytes has a fuzzer change the encoding. Its seeds are valid messages of a cluster of four.
func FuzzBytes(f *testing.F) {
	for what := checker.Voted; what <= checker.Guilty; what++ {
		w := newWorld(f, ofBytes(nil))
		b := w.frame(what)
		if what != checker.Guilty {
			require.Equal(f, what, w.agree(b))
		} else {
			require.Equal(f, what, w.agreeEvidence(b))
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		w := newWorld(t, ofBytes(nil))
		w.agree(b)
		w.agreeEvidence(b)
	})
}
