package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// A reader of Results gets nothing from a provisional state, which may be forged, and nothing that comes too late for
// the log (spec G9, X9).
func TestWhichResultsArePublished(t *testing.T) {
	l := parttest.NewLife(t)
	files := statesync.NewFiles(l, recovery.Files{Files: memory.New()}, nil)
	r := &Replica{life: l, exec: &apply.Executor{Files: files}}
	results := r.Results(t.Context())
	execute := r.publishing(func(exec.Batch) [][]byte { return nil })

	require.NoError(t, files.SetPhase(statesync.Tried))
	execute(exec.Batch{Point: message.Point{Seq: 1}})
	require.NoError(t, files.SetPhase(statesync.Confirmed))
	execute(exec.Batch{Point: message.Point{Seq: 2}})
	l.Stop(nil)
	execute(exec.Batch{Point: message.Point{Seq: 3}})

	var published []message.Seq
	for b, err := range results {
		if err == nil {
			published = append(published, b.Seq)
		}
	}
	require.Equal(t, []message.Seq{2}, published)
}
