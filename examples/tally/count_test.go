package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state/statetest"
)

func TestNamesAreCountedSeparately(t *testing.T) {
	s := statetest.Open(t, rules)
	for _, name := range []string{"alice", "bob", "alice"} {
		_, err := s.Apply([]byte(name))
		require.NoError(t, err)
	}

	count, err := s.Query([]byte("alice"))

	require.NoError(t, err)
	require.Equal(t, "2", count)
}
