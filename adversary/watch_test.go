package adversary_test

import (
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// locksTwice never releases its lock, so its second block waits forever.
type locksTwice struct {
	sum

	mu sync.Mutex
}

func (a *locksTwice) Execute(b *pbft.Block) [][]byte {
	a.mu.Lock()
	return a.sum.Execute(b)
}

func TestCallThatNeverReturnsIsNamed(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		*adversary.Patience = 2 * time.Second
		app := adversary.ForDir(func(string) (*locksTwice, error) { return &locksTwice{}, nil })
		begin := func() pbft.Application { return &locksTwice{} }
		switch os.Getenv("CALL") {
		case "Run":
			adversary.Run(t, adversary.Scenario{Replicas: 4, Decisions: 5}, app)
		case "Upgrade":
			adversary.Upgrade(t, begin, begin)
		default:
			adversary.Check(t, app)
		}
		return
	}
	for name, env := range map[string]string{
		"without a cluster": "TWOTHIRDS_SEED=", "in a simulation run": "TWOTHIRDS_SEED=1", "in a replay": "CALL=Run", "in an upgrade": "CALL=Upgrade",
	} {
		test := t.Name()
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tmp := t.TempDir()
			require.Contains(t, runInner(t, t.TempDir(), test, env, "TMPDIR="+tmp), "(*locksTwice).Execute has not returned for 2s")
			requireEmpty(t, tmp)
		})
	}
}

// Only the reduction of a failure tries a cluster with one member.
func TestCallThatNeverReturnsInReductionIsNamed(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		*adversary.Patience = 2 * time.Second
		adversary.Check(t, adversary.ForGenesis(func(g message.Genesis) (pbft.Application, error) {
			if len(g.Members) == 1 {
				return &locksTwice{}, nil
			}
			return &sum{}, nil
		}), adversary.Holds(func() []adversary.Invariant { return []adversary.Invariant{sixBlocks{}} }))
		return
	}
	t.Parallel()
	out := runInner(t, t.TempDir(), t.Name(), "TWOTHIRDS_SEED=1")
	require.Contains(t, out, "a sixth block was executed")
	require.Contains(t, out, "(*locksTwice).Execute has not returned for 2s")
}
