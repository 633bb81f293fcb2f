package adversary_test

import (
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/pbft"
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
		adversary.Check(t, adversary.ForApp(func() *locksTwice { return &locksTwice{} }))
		return
	}
	for name, env := range map[string]string{"without a cluster": "TWOTHIRDS_SEED=", "in a simulation run": "TWOTHIRDS_SEED=1"} {
		test := t.Name()
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, runInner(t, t.TempDir(), test, env), "(*locksTwice).Execute has not returned for 2s")
		})
	}
}
