package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
)

// TestMain lets the test binary stand in for the program in child processes.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == nodeCommand || os.Args[1] == "--alone") {
		main()
		return
	}
	m.Run()
}

func TestNamespaces(t *testing.T) {
	s, err := network.NewSwitch(1)
	if err != nil {
		t.Skip(err)
	}
	require.NoError(t, s.Close())
	o, err := parse(strings.Fields("--namespaces --bandwidth 10 --clients 2 --outstanding 2 --warm 0s --for 300ms"))
	require.NoError(t, err)
	for name, want := range map[string]string{
		"twothirds-signed-nodispersal": "twothirds/n=4/link=tls/log=wal/signed=on/dispersal=off",
		"etcd":                         "etcd/n=4",
	} {
		r, err := process(t.Context(), o, name)
		require.NoError(t, err)
		require.Equal(t, want+"/place=namespaces/regions=0s/bandwidth=10", r.System)
		require.Empty(t, r.Unsafe+r.Behind)
		require.Positive(t, r.Acknowledged)
	}
}
