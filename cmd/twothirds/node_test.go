package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func TestPortInUseIsTransient(t *testing.T) {
	base, err := freePorts(6)
	require.NoError(t, err)
	taken, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", base+4))
	require.NoError(t, err)
	defer taken.Close()
	dir, used, free := filepath.Join(t.TempDir(), "net"), taken.Addr().String(), fmt.Sprint("127.0.0.1:", base+5)
	_, errs, code := program(t, "testnet", "--out", dir, "--port", fmt.Sprint(base))
	require.Zero(t, code, errs)
	for command, own := range map[string]string{"node": "key = 'replica0/key.pem'\nlog = 'replica0/log'", "gateway": "key = 'gateway/key.pem'"} {
		for listen, admin := range map[string]string{used: free, free: used} {
			file := filepath.Join(dir, command+".toml")
			require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "genesis = 'genesis.toml'\n%s\nlisten = %q\nadmin = %q\n", own, listen, admin), 0o600))
			_, errs, code := program(t, command, "--config", file)
			require.Equal(t, cli.ExitTransient, code, errs)
			require.Contains(t, errs, used)
		}
	}
}
