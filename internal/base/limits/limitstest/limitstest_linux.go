package limitstest

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Descriptors limits the open files until the test ends. The test must not be parallel.
func Descriptors(t *testing.T, limit uint64) {
	var before syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before))
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: before.Max}))
	t.Cleanup(func() { require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before)) })
}
