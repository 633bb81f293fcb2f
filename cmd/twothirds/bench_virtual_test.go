package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func TestBenchInVirtualTime(t *testing.T) {
	longtest.Slow(t)
	args := []string{"bench", "--class", "C", "--clients", "2", "--outstanding", "2", "--for", "50ms", "--warm", "0", "--delay", "1ms"}
	stdout, stderr, code := program(t, args...)
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, ", simulated: ")
	require.Contains(t, stdout, "/signed=on")
	require.Contains(t, stdout, "links: 1ms one way between replicas")
	require.Contains(t, stdout, "in replicas (simulated)")
	again, _, _ := program(t, args...)
	require.Equal(t, stdout, again, "a seed has the same figures each time")

	stdout, stderr, code = program(t, append(args[:len(args)-2:len(args)-2], "--regions", "5ms,world")...)
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "/regions=5ms")
	require.Contains(t, stdout, "/regions=world")

	stdout, stderr, code = program(t, append(args, "--signed=false")...)
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "/signed=off")

	stdout, stderr, code = program(t, append(args, "--slow", "1", "--home")...)
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "/home=on")
	require.Contains(t, stdout, "slow: 1 of the replicas")
	_, stderr, code = program(t, "bench", "--slow", "1")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "requires --class C")

	stdout, stderr, code = program(t, append(args, "--bandwidth", "20")...)
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "/bandwidth=20,")
	require.Contains(t, stdout, "20 Mbit/s into and out of each machine")
	stdout, stderr, code = program(t, "bench", "--bandwidth", "20", "--warm", "0", "--for", "50ms")
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "20 Mbit/s in each direction")

	_, stderr, code = program(t, append(args, "--procs", "2")...)
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "--class C does not support")
}
