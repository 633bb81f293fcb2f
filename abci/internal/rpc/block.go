package rpc

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/cometbft/cometbft/crypto/merkle"
	cmtversion "github.com/cometbft/cometbft/proto/tendermint/version"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
	"github.com/cometbft/cometbft/version"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// read reads a height, unless the call has ended.
func (s source) read(ctx context.Context, height int64) (*journal.Height, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return s.Height(height)
}

// results is like read, but fails if the height lacks its results.
func (s source) results(ctx context.Context, height int64) (*journal.Height, error) {
	h, err := s.read(ctx, height)
	if err == nil && !h.HasResults() {
		return nil, fmt.Errorf("this replica does not have the results of height %d; ask another replica", height)
	}
	return h, err
}

// block returns a height as a block. Its id has the hash that the application was given, which is not the Merkle root
// of the header. The last commit has no signatures. The header does not keep the journal's entry in memory.
func (s source) block(ctx context.Context, height int64) (*ctypes.ResultBlock, error) {
	h, err := s.read(ctx, height)
	if err != nil {
		return nil, err
	}
	req := h.Request
	b := &types.Block{Data: types.Data{Txs: types.ToTxs(req.Txs)}, LastCommit: new(types.Commit)}
	listEmpty(b)
	if len(h.LastHash) > 0 {
		b.LastCommit.Height, b.LastCommit.BlockID = height-1, blockID(bytes.Clone(h.LastHash))
	}
	b.Header = types.Header{
		Version: cmtversion.Consensus{Block: version.BlockProtocol}, ChainID: s.status.ChainID, Height: height, Time: req.Time,
		LastBlockID: b.LastCommit.BlockID, LastCommitHash: b.LastCommit.Hash(), DataHash: merkle.HashFromByteSlices(leaves(h)),
		ValidatorsHash: bytes.Clone(h.ValidatorsHash), NextValidatorsHash: req.NextValidatorsHash, AppHash: bytes.Clone(h.LastAppHash),
		EvidenceHash: b.Evidence.Hash(), ProposerAddress: req.ProposerAddress,
	}
	if last, err := s.Height(height - 1); err == nil {
		b.LastResultsHash = bytes.Clone(last.ResultsHash)
	}
	return &ctypes.ResultBlock{BlockID: blockID(req.Hash), Block: b}, nil
}

// listEmpty makes the empty lists of a block appear as such in JSON, because CosmJS refuses null.
func listEmpty(b *types.Block) {
	b.Evidence.Evidence, b.LastCommit.Signatures = types.EvidenceList{}, []types.CommitSig{}
	if b.Txs == nil {
		b.Txs = types.Txs{}
	}
}

// blockID describes a block as having one part, because clients refuse an id without parts.
func blockID(hash []byte) types.BlockID {
	return types.BlockID{Hash: hash, PartSetHeader: types.PartSetHeader{Total: 1, Hash: hash}}
}

func answerBlock(ctx context.Context, s source) (any, error) { return s.block(ctx, s.height) }

func answerHeader(ctx context.Context, s source) (any, error) {
	b, err := s.block(ctx, s.height)
	if err != nil {
		return nil, err
	}
	return &ctypes.ResultHeader{Header: &b.Block.Header}, nil
}

func answerResults(ctx context.Context, s source) (any, error) {
	h, err := s.results(ctx, s.height)
	if err != nil {
		return nil, err
	}
	r := h.Response
	return &ctypes.ResultBlockResults{
		Height: s.height, TxsResults: r.TxResults, FinalizeBlockEvents: r.Events, ValidatorUpdates: r.ValidatorUpdates,
		ConsensusParamUpdates: r.ConsensusParamUpdates, AppHash: r.AppHash,
	}, nil
}

// metasMax is the number of heights to which the route blockchain shortens a range, as in CometBFT.
const metasMax = 20

func bindBlockchain(p *params) answer {
	least, most := p.number("minHeight"), p.number("maxHeight")
	return func(ctx context.Context, s source) (any, error) {
		last := min(cmp.Or(most, s.height), s.height)
		first := max(least, s.status.Earliest, last-metasMax+1)
		if first > last {
			return nil, fmt.Errorf("min height %d can't be greater than max height %d", first, last)
		}
		res := &ctypes.ResultBlockchainInfo{LastHeight: s.height}
		for height := last; height >= first; height-- {
			b, err := s.block(ctx, height)
			if err != nil {
				return nil, err
			}
			meta := &types.BlockMeta{BlockID: b.BlockID, Header: b.Block.Header, NumTxs: len(b.Block.Txs)}
			b.Block.LastResultsHash = b.BlockID.Hash // the size must not depend on whether the replica has the previous height
			meta.BlockSize, res.BlockMetas = b.Block.Size(), append(res.BlockMetas, meta)
		}
		return res, nil
	}
}
