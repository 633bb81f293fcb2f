package chain

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	"github.com/cometbft/cometbft/types"
)

// Genesis is the content of CometBFT's genesis file. It must not be modified.
type Genesis struct {
	Doc *types.GenesisDoc
	// Turns says that the validators take turns from the first height on.
	Turns bool
	// Hash covers all that the application is told. It does not depend on the layout of the file, except on that of
	// app_state if Turns is false.
	Hash [sha256.Size]byte

	validators *Validators // nil if InitChain has to return them
}

// ParseGenesis parses CometBFT's genesis file, or the variant that the Cosmos SDK writes.
func ParseGenesis(text []byte) (*Genesis, error) {
	file := bytes.TrimPrefix(text, []byte("\uFEFF"))
	text, err := fromSDK(file)
	if err != nil {
		return nil, err
	}
	doc := new(types.GenesisDoc)
	if err := cmtjson.Unmarshal(text, doc); err != nil {
		return nil, fmt.Errorf("not a CometBFT genesis: %w", err)
	}
	var own struct {
		Turns bool `json:"twothirds_turns"`
	}
	if json.Unmarshal(file, &own) != nil {
		return nil, errors.New("twothirds_turns must be true or false, without quotes")
	}
	g, err := NewGenesis(doc)
	if err != nil || !own.Turns {
		return g, err
	}
	return g.WithTurns()
}

// SelectTurns returns a valid genesis file with the key that selects turns. It changes nothing else, and nothing if the
// file has that key.
func SelectTurns(text []byte) []byte {
	var keys map[string]json.RawMessage
	if json.Unmarshal(bytes.TrimPrefix(text, []byte("\uFEFF")), &keys) != nil || keys["twothirds_turns"] != nil {
		return text
	}
	return bytes.Replace(text, []byte("{"), []byte("{\n  \"twothirds_turns\": true,"), 1)
}

// WithTurns returns the genesis of a chain that takes turns from its first height on. Its hash ignores the white space,
// the escapes and the order of keys in app_state.
func (g *Genesis) WithTurns() (*Genesis, error) {
	req := g.request()
	var state any
	if len(req.AppStateBytes) > 0 {
		d := json.NewDecoder(bytes.NewReader(req.AppStateBytes))
		d.UseNumber()
		if err := d.Decode(&state); err != nil {
			return nil, fmt.Errorf("app_state is not JSON: %w", err)
		}
	}
	req.AppStateBytes = append(marshal(state), " with turns"...)
	with := &Genesis{Doc: g.Doc, Turns: true, validators: g.validators}
	return with, with.hash(req)
}

// NewGenesis validates a genesis and fills in its defaults. It keeps doc.
func NewGenesis(doc *types.GenesisDoc) (*Genesis, error) {
	if doc.GenesisTime.IsZero() { // CometBFT would take each machine's clock
		return nil, errors.New(`genesis_time is missing; set it to the same time on all replicas, such as "2026-01-01T00:00:00Z"`)
	}
	doc.GenesisTime = doc.GenesisTime.UTC()
	listed := make([]*types.Validator, len(doc.Validators))
	for i, v := range doc.Validators {
		if v.PubKey == nil {
			return nil, fmt.Errorf("validator %d has no pub_key", i)
		}
		var err error
		if listed[i], err = newValidator(v.PubKey, v.Power); err != nil {
			return nil, err
		}
	}
	if err := doc.ValidateAndComplete(); err != nil {
		return nil, err
	}
	if err := checkParams(doc.ConsensusParams); err != nil {
		return nil, err
	}
	g := &Genesis{Doc: doc}
	if len(listed) > 0 {
		var err error
		if g.validators, err = (*Validators)(nil).change(listed); err != nil {
			return nil, err
		}
	}
	return g, g.hash(g.request())
}

func (g *Genesis) hash(req *abci.RequestInitChain) error {
	b, err := req.Marshal()
	g.Hash = sha256.Sum256(append(b, g.Doc.AppHash...))
	return err
}

// request returns the argument of InitChain.
func (g *Genesis) request() *abci.RequestInitChain {
	params := g.Doc.ConsensusParams.ToProto()
	req := &abci.RequestInitChain{
		Time: g.Doc.GenesisTime, ChainId: g.Doc.ChainID, InitialHeight: g.Doc.InitialHeight, ConsensusParams: &params,
		AppStateBytes: bytes.Clone(g.Doc.AppState),
	}
	if g.validators != nil {
		req.Validators = types.TM2PB.ValidatorUpdates(g.validators.set)
	}
	return req
}

// checkParams refuses consensus parameters that are invalid or that the adapter cannot honor.
func checkParams(p *types.ConsensusParams) error {
	if err := p.ValidateBasic(); err != nil {
		return fmt.Errorf("invalid consensus parameters: %w; correct the application that returned them", err)
	}
	if h := p.ABCI.VoteExtensionsEnableHeight; h != 0 {
		return fmt.Errorf("vote_extensions_enable_height is %d, but vote extensions need CometBFT's votes and are not supported; set it to 0", h)
	}
	return nil
}
