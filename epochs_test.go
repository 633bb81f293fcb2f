package twothirds_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ReadEpochs returns the certificates beside a genesis, but only if they belong to its cluster.
func TestReadEpochs(t *testing.T) {
	founders := certtest.New("ours", 1)
	dir := t.TempDir()
	file := filepath.Join(dir, "genesis.toml")
	text := fmt.Appendf(nil, `name = "ours"
interval = 128

[[member]]
id = 0
key = "%x"
power = 1
address = "127.0.0.1:1"
`, founders.Genesis.Members[0].Key[:])
	require.NoError(t, os.WriteFile(file, text, 0o600))
	save := func(c *certtest.Cluster) {
		encoded := message.AppendEpochCerts(nil, c.Epochs.Certs()...)
		text := fmt.Appendf(nil, "certificates = [%q]", base64.StdEncoding.EncodeToString(encoded))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "epochs.toml"), text, 0o600))
	}

	certs, err := twothirds.ReadEpochs(file)
	require.NoError(t, err)
	require.Empty(t, certs)

	changed := founders.Replace(128, 1)
	save(changed)
	certs, err = twothirds.ReadEpochs(file)
	require.NoError(t, err)
	require.Equal(t, changed.Epochs.Certs(), certs)

	save(certtest.New("theirs", 1).Replace(128, 1))
	_, err = twothirds.ReadEpochs(file)
	require.ErrorContains(t, err, "epochs.toml: certificate 1")
}
