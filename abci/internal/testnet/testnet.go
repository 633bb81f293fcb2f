// Package testnet creates the files of a new cluster for an ABCI application: those of the engine, and a genesis.json
// whose validators are its members.
package testnet

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cometbft/cometbft/crypto/ed25519"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// opBytesMax is the largest op_bytes in a genesis.toml.
const opBytesMax = 255 << 10

// Net is the directory of a cluster.
type Net string

// Write creates a cluster in a directory that does not exist. Unless engine says otherwise, an operation may be as
// large as the engine allows, and the log is not compacted.
func Write(dir string, engine twothirds.Testnet) (Net, error) {
	if err := writeEngine(dir, engine); err != nil {
		return "", err
	}
	n := Net(dir)
	cluster, _, err := twothirds.ReadGenesis(n.EngineGenesis())
	if err != nil {
		return "", err
	}
	doc := Genesis(cluster)
	doc.GenesisTime = time.Now().UTC().Truncate(time.Second)
	text, err := cmtjson.MarshalIndent(doc, "", "  ")
	if err != nil {
		return "", err
	}
	return n, os.WriteFile(n.Genesis(), chain.SelectTurns(append(text, '\n')), 0o644)
}

// WriteFor is like Write for a chain that has a genesis.json already, which it copies with turns selected.
func WriteFor(dir string, engine twothirds.Testnet, genesisFile string) (Net, error) {
	text, err := os.ReadFile(genesisFile)
	if err != nil {
		return "", err
	}
	if err := writeEngine(dir, engine); err != nil {
		return "", err
	}
	return Net(dir), os.WriteFile(Net(dir).Genesis(), chain.SelectTurns(text), 0o644)
}

func writeEngine(dir string, engine twothirds.Testnet) error {
	engine.OpBytes, engine.KeepBytes = cmp.Or(engine.OpBytes, opBytesMax), cmp.Or(engine.KeepBytes, -1)
	return engine.Write(dir)
}

// Genesis returns a CometBFT genesis with the default parameters, whose validators are a cluster's founders. Its time
// is the start of 1970.
func Genesis(cluster message.Genesis) *types.GenesisDoc {
	name := cmp.Or(cluster.Name, "twothirds")
	doc := &types.GenesisDoc{
		GenesisTime: time.Unix(0, 0).UTC(), ChainID: name[:min(len(name), types.MaxChainIDLen)], InitialHeight: 1, ConsensusParams: types.DefaultConsensusParams(),
	}
	for _, m := range cluster.Founders() {
		key := ed25519.PubKey(m.Key[:])
		doc.Validators = append(doc.Validators, types.GenesisValidator{Address: key.Address(), PubKey: key, Power: int64(m.Power), Name: fmt.Sprintf("replica%d", m.ID)})
	}
	return doc
}

// Genesis returns the path of genesis.json.
func (n Net) Genesis() string { return filepath.Join(string(n), "genesis.json") }

// EngineGenesis returns the path of genesis.toml.
func (n Net) EngineGenesis() string { return filepath.Join(string(n), "genesis.toml") }

// Dir returns the directory of a replica.
func (n Net) Dir(replica int) string {
	return filepath.Join(string(n), fmt.Sprintf("replica%d", replica))
}

// Node returns the path of a replica's node.toml.
func (n Net) Node(replica int) string { return filepath.Join(n.Dir(replica), "node.toml") }
