package main

import (
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cometbft/cometbft/privval"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// The members get the keys and the powers of a chain whose files CometBFT has written.
func TestTestnetWithValidatorKeys(t *testing.T) {
	t.Chdir(t.TempDir())
	doc := types.GenesisDoc{ChainID: "chain", GenesisTime: time.Unix(1, 0)}
	require.NoError(t, doc.SaveAs("unlisted.json"))
	var all []types.GenesisValidator
	for i := range 5 {
		pv := privval.GenFilePV(fmt.Sprintf("key%d.json", i), "state.json")
		pv.Save()
		all = append(all, types.GenesisValidator{PubKey: pv.Key.PubKey, Power: int64(10 + i)})
	}
	doc.Validators = all
	require.NoError(t, doc.SaveAs("five.json"))
	doc.Validators = []types.GenesisValidator{all[3], all[1], all[0], all[2]}
	require.NoError(t, doc.SaveAs("genesis.json"))
	const three = " --validator-key key0.json --validator-key key1.json --validator-key key2.json"
	const four = three + " --validator-key key3.json"

	for flags, powers := range map[string][]uint64{
		"--genesis genesis.json --spares 1":       {10, 11, 12, 13},
		"--genesis unlisted.json --power 5,6,7,8": {5, 6, 7, 8},
		"--power 9": {9, 9, 9, 9},
	} {
		require.NoError(t, os.RemoveAll("net"))
		commands := newNet(t, flags+four)
		cluster, _, err := twothirds.ReadGenesis("net/genesis.toml")
		require.NoError(t, err)
		require.Len(t, cluster.Founders(), 4)
		for i, m := range cluster.Founders() {
			want := base64.StdEncoding.EncodeToString(all[i].PubKey.Bytes()) + "\n"
			assert.Equal(t, want, succeed(t, fmt.Sprintf("key net/replica%d/key.pem", i)))
			assert.Equal(t, want, succeed(t, "key "+crypto.FormatPublic(m.Key)))
			assert.Equal(t, powers[i], m.Power, flags)
		}
		if words := strings.Fields(flags); words[0] == "--genesis" {
			assert.Equal(t, "{\n  \"twothirds_turns\": true,"+readFile(t, words[1])[1:], readFile(t, "net/genesis.json"))
		}
		node := background(t, commands[0])
		node.await(t, "replica started")
		assert.Zero(t, node.interrupt())
	}

	writeFile(t, "damaged.json", fmt.Sprintf(`{"priv_key": {"type": "tendermint/PrivKeyEd25519", "value": %q}}`, base64.StdEncoding.EncodeToString(make([]byte, 64))))
	writeFile(t, "short.json", `{"priv_key": {"type": "tendermint/PrivKeyEd25519", "value": "AAAA"}}`)
	for flags, want := range map[string]string{
		"--genesis genesis.json" + three:                          "copy your chain_id and app_state",
		"--genesis five.json" + four:                              "names only 4",
		"--genesis genesis.json --validator-key key4.json" + four: "key4.json is not among the validators",
		"--genesis unlisted.json" + four:                          "with --power",
		"--validator-key key1.json" + three:                       "hold the same key",
		"--validator-key genesis.json" + three:                    "has no Ed25519 priv_key",
		"--validator-key short.json" + three:                      "has no Ed25519 priv_key",
		"--validator-key net/replica0/key.pem" + three:            "key.pem is not valid JSON",
		"--validator-key damaged.json" + three:                    "is damaged",
	} {
		code, out := execute(t, "testnet --out x "+flags)
		assert.Equal(t, cli.ExitUsage, code, flags)
		assert.Contains(t, out, want, flags)
	}
	assert.NoDirExists(t, "x")
}
