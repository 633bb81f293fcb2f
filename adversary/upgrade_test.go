package adversary_test

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/examples/seats"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// release is a release of seats.Seats that may have a bug.
type release struct {
	seats.Seats
	newest uint32
	hasty  bool // it uses its newest version instead of the block's
	sparse bool // its snapshots lose the version of the state
	closed bool // it rejects the old release's snapshots
	costly bool // it charges for each operation
}

func (r *release) Versions() (oldest, newest uint32) { return 0, r.newest }

func (r *release) Execute(b *pbft.Block) [][]byte {
	if r.costly {
		b.Each(func(_ pbft.Op, budget *pbft.Budget) []byte { budget.Charge(7, 0); return nil })
	}
	if r.hasty {
		own := *b
		own.Version = r.newest
		b = &own
	}
	return r.Seats.Execute(b)
}

func (r *release) Restore(from io.Reader) error {
	err := r.Seats.Restore(from)
	if r.sparse {
		r.Version = 0
	}
	if r.closed && r.Version < r.newest {
		return fmt.Errorf("this is of version %d", r.Version)
	}
	return err
}

func upgrade(t *testing.T, next release) {
	inner(t)
	adversary.Upgrade(t,
		func() pbft.Application { return &release{} },
		func() pbft.Application { r := next; return &r },
		adversary.Worlds(100), adversary.ShrinkFor(0), adversary.Decisions(5),
		adversary.Workload(func(src adversary.Source) []byte {
			return fmt.Appendf(nil, "%s %d ann", []string{"book", "cancel"}[src.Draw("verb", 2)], src.Draw("seat", 2))
		}))
}

func TestInnerHasty(t *testing.T)  { upgrade(t, release{newest: 1, hasty: true}) }
func TestInnerSparse(t *testing.T) { upgrade(t, release{newest: 1, sparse: true}) }
func TestInnerCostly(t *testing.T) { upgrade(t, release{newest: 1, costly: true}) }
func TestInnerClosed(t *testing.T) { upgrade(t, release{newest: 1, closed: true}) }

// A bug in a new release is found without a cluster if it shows in blocks that the old release also supports, and
// otherwise in the simulation runs.
func TestFaultsOfReleases(t *testing.T) {
	longtest.Slow(t)
	for test, want := range map[string]string{
		"TestInnerHasty":  `(?s)a different (result|digest) than the old one in a block of version 0.*1\. version 0: `,
		"TestInnerCostly": `(?s)a different charge than the old one.*0 bytes written.*7 bytes written`,
		"TestInnerClosed": `(?s)the new program cannot restore a snapshot of the other one: this is of version 0`,
		"TestInnerSparse": `(?s)app at .*state digest after Restore is.*restarts with a program that supports versions 0 to 1`,
	} {
		t.Run(test, func(t *testing.T) {
			t.Parallel()
			require.Regexp(t, want, runInner(t, t.TempDir(), test))
		})
	}
}
