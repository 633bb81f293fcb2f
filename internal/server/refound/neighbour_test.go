package refound_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/server/refound"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

func TestRefoundLeavesTheEpochsOfANeighbour(t *testing.T) {
	h := usedHome(t, "self = 0\n")
	other := certtest.New("shop", 1)
	g := other.Genesis
	member := genesis.Member{Key: crypto.FormatPublic(g.Members[0].Key), Power: 1, Address: "127.0.0.1:7100"}
	require.NoError(t, setup.Write(h.path("shop.toml"), genesis.File{Name: g.Name, Interval: uint64(g.Interval), Level: g.Level, Members: []genesis.Member{member}}))
	theirs := fmt.Sprintf("certificates = %q", genesis.FormatHistory(other.Replace(128, 1).Epochs))
	h.write("genesis.epochs.toml", h.files()["epochs.toml"])
	h.write("epochs.toml", theirs)

	h.restores(changed, refound.Options{})

	require.Equal(t, theirs, h.files()["epochs.toml"])
}
