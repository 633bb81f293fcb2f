//go:build unix && !aix && !solaris

package harness

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroupEnded(t *testing.T) {
	require.True(t, groupEnded(syscall.ESRCH, "linux"))
	require.True(t, groupEnded(syscall.EPERM, "darwin"))
	require.False(t, groupEnded(syscall.EPERM, "linux"))
	require.False(t, groupEnded(syscall.EINVAL, "darwin"))
}
