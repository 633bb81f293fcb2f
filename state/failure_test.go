package state_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

func TestFunctionCannotSwallowAnErrorOfTheDatabase(t *testing.T) {
	for _, read := range []func(*state.View){
		func(v *state.View) { v.Get("key") },
		func(v *state.View) { _ = maps.Collect(v.Prefix("")) },
	} {
		for _, query := range []bool{false, true} {
			dir, broken := memoryDir(t), &errorfs.Toggle{Injector: errorfs.ErrInjected.If(errorfs.Reads)}
			statedb.Mounts.Store(dir, errorfs.Wrap(vfs.NewMem(), broken))
			var swallowed, stopped any
			swallow := func(v *state.View, _ pbft.Query) ([]byte, error) {
				defer func() { swallowed = recover() }()
				broken.On()
				read(v)
				return nil, nil
			}
			s := openStore(t, state.Config{CacheBytes: 1, Query: swallow, Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
				if tx.Block() > 1 {
					return swallow(&tx.View, pbft.Query{})
				}
				tx.Set("key", nil)
				return nil, nil
			}}, dir)
			s.Execute(&pbft.Block{Seq: 1, Ops: make([]pbft.Op, 1)})
			var snapshot strings.Builder
			require.NoError(t, s.Snapshot(&snapshot))
			require.NoError(t, s.Restore(strings.NewReader(snapshot.String()))) // now the key is only on the disk

			func() {
				defer func() { stopped = recover() }()
				if query {
					_, _ = s.Query(pbft.Query{})
				} else {
					s.Execute(&pbft.Block{Seq: 2, Ops: make([]pbft.Op, 1)})
				}
			}()

			require.NotNil(t, swallowed)
			require.IsType(t, exec.Aborted{}, stopped)
			require.ErrorContains(t, stopped.(error), "injected error")
		}
	}
}
