package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// Values out of range are rejected before a command does anything.
func TestFlagsOutOfRange(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	for _, args := range [][]string{
		{"simulate", "--replicas", "200"}, {"simulate", "--replicas", "-1"}, {"simulate", "--decisions", "1000000"}, {"simulate", "--for", "-5s"},
		{"replay", "42", "--replicas", "200"}, {"exhaust", "--slots", "1,000"}, {"exhaust", "--for", "-1s"}, {"demo", "--for", "0s"},
		{"testnet", "--out", dir + "/a", "--redis-port", "99999"}, {"testnet", "--out", dir + "/b", "--redis-port", "7602"}, {"testnet", "--out", dir + "/c", "--port", "0"},
	} {
		_, errs, code := program(t, args...)
		require.Equal(t, cli.ExitUsage, code, args)
		require.Contains(t, errs, args[len(args)-2], args)
	}
}
