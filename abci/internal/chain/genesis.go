package chain

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	"github.com/cometbft/cometbft/types"
)

// Genesis is the content of CometBFT's genesis file. It must not be modified.
type Genesis struct {
	Doc *types.GenesisDoc
	// Hash covers all that the application is told. It does not depend on the layout of the file outside app_state.
	Hash [sha256.Size]byte

	validators *Validators // nil if InitChain has to return them
}

// ParseGenesis parses CometBFT's genesis file, or the variant that the Cosmos SDK writes.
func ParseGenesis(text []byte) (*Genesis, error) {
	text, err := fromSDK(bytes.TrimPrefix(text, []byte("\uFEFF")))
	if err != nil {
		return nil, err
	}
	doc := new(types.GenesisDoc)
	if err := cmtjson.Unmarshal(text, doc); err != nil {
		return nil, fmt.Errorf("not a CometBFT genesis: %w", err)
	}
	return NewGenesis(doc)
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
	request, err := g.request().Marshal()
	if err != nil {
		return nil, err
	}
	g.Hash = sha256.Sum256(append(request, doc.AppHash...))
	return g, nil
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
