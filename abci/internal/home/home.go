// Package home reads the files in the config directory of a CometBFT node.
package home

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	cmtcrypto "github.com/cometbft/cometbft/crypto"
	"github.com/cometbft/cometbft/crypto/ed25519"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	"github.com/pelletier/go-toml/v2"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/crypto"
)

// ReadGenesis reads a genesis.json. It refuses a chain that cannot run on the adapter, as far as that file and the
// config.toml beside it show.
func ReadGenesis(file string) (*chain.Genesis, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; name CometBFT's genesis.json of this chain", err)
	}
	if err != nil {
		return nil, err
	}
	genesis, err := chain.ParseGenesis(text)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		if filepath.Base(file) == "genesis.toml" {
			return nil, fmt.Errorf("%s is the engine's genesis; name CometBFT's genesis.json, which 'twothirds-abci testnet' writes beside it", file)
		}
		return nil, fmt.Errorf("%s, line %d: %w", file, 1+bytes.Count(text[:min(syntax.Offset, int64(len(text)))], []byte("\n")), err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return genesis, checkMempool(filepath.Join(filepath.Dir(file), "config.toml"))
}

// ReadTOML decodes those keys of the operator's own file for which a struct has fields.
func ReadTOML(file string, into any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return toml.NewDecoder(transform.NewReader(bytes.NewReader(text), unicode.BOMOverride(transform.Nop))).Decode(into)
}

// checkMempool refuses an application that expects InsertTx and ReapTxs. ABCI has no call that would tell.
func checkMempool(file string) error {
	var config struct{ Mempool struct{ Type string } }
	switch err := ReadTOML(file, &config); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("read the type of the mempool from %s: %w; correct that file, or move genesis.json to another directory", file, err)
	case config.Mempool.Type == "app":
		return fmt.Errorf(`%s: the mempool's type is "app", but an application-side mempool is not supported, and InsertTx and ReapTxs are never called; `+
			`set type = "flood" if the application also works with CheckTx`, file)
	}
	return nil
}

// ReadKey reads a priv_validator_key.json.
func ReadKey(file string) (*crypto.PrivateKey, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if text = bytes.TrimPrefix(text, []byte("\uFEFF")); !json.Valid(text) {
		return nil, fmt.Errorf("%s is not valid JSON; name an intact priv_validator_key.json", file)
	}
	var saved struct {
		Key cmtcrypto.PrivKey `json:"priv_key"`
	}
	// The decoder's error is left out, because it may quote the key.
	if cmtjson.Unmarshal(text, &saved) != nil || saved.Key == nil || saved.Key.Type() != ed25519.KeyType || len(saved.Key.Bytes()) != ed25519.PrivateKeySize {
		return nil, fmt.Errorf("%s has no Ed25519 priv_key; name a priv_validator_key.json with a key of that type", file)
	}
	seed, public := saved.Key.Bytes()[:ed25519.SeedSize], saved.Key.Bytes()[ed25519.SeedSize:]
	key, err := crypto.Generate(bytes.NewReader(seed))
	if err != nil {
		return nil, err
	}
	if key.Public() != crypto.PublicKey(public) {
		return nil, fmt.Errorf("%s is damaged: the two halves of priv_key do not belong together; restore it from a backup", file)
	}
	return key, nil
}
