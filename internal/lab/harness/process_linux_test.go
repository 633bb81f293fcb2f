package harness

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// A caller that is told of an exit may restart the replica at once, so the process must not count as running any more.
func TestStateIsKnownWhenAnExitIsReported(t *testing.T) {
	reported := make(chan struct{})
	p, err := StartProcess(exec.Command("false"), ProcessOptions{Exited: func(error) {
		close(reported)
		<-t.Context().Done()
	}})
	require.NoError(t, err)
	t.Cleanup(func() { <-p.Done() })

	<-reported

	require.NotNil(t, p.State())
}
