package rpc

import (
	"context"
	"errors"

	cmtversion "github.com/cometbft/cometbft/proto/tendermint/version"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
	"github.com/cometbft/cometbft/version"

	"github.com/twothirds-bft/twothirds/abci/internal/node"
)

// Block implements Backend. The block's id has the hash that the application was given, which is not the Merkle root of
// the header. The last commit has no signatures.
func (r *Replica) Block(ctx context.Context, height int64) (*ctypes.ResultBlock, error) {
	return readJournal(ctx, r, func(n *node.Node) (*ctypes.ResultBlock, error) { return findBlock(n, height) })
}

func findBlock(n *node.Node, height int64) (*ctypes.ResultBlock, error) {
	status := n.Status()
	if height == 0 {
		if height = status.Height; height == 0 {
			return nil, errors.New("the chain has no block yet")
		}
	}
	h, err := n.Height(height)
	if err != nil {
		return nil, err
	}
	req := h.Request
	b := &types.Block{Data: types.Data{Txs: types.ToTxs(req.Txs)}, LastCommit: &types.Commit{Signatures: []types.CommitSig{}}}
	b.Evidence.Evidence = types.EvidenceList{}
	if len(h.LastHash) > 0 {
		b.LastCommit.Height, b.LastCommit.BlockID = height-1, blockID(h.LastHash)
	}
	b.Header = types.Header{
		Version: cmtversion.Consensus{Block: version.BlockProtocol}, ChainID: status.ChainID, Height: height, Time: req.Time,
		LastBlockID: b.LastCommit.BlockID, LastCommitHash: b.LastCommit.Hash(), DataHash: b.Data.Hash(), EvidenceHash: b.Evidence.Hash(),
		ValidatorsHash: h.ValidatorsHash, NextValidatorsHash: req.NextValidatorsHash, AppHash: h.LastAppHash, ProposerAddress: req.ProposerAddress,
	}
	if last, err := n.Height(height - 1); err == nil {
		b.LastResultsHash = last.ResultsHash
	}
	return &ctypes.ResultBlock{BlockID: blockID(req.Hash), Block: b}, nil
}

// blockID describes a block as having one part, because clients refuse an id without parts.
func blockID(hash []byte) types.BlockID {
	return types.BlockID{Hash: hash, PartSetHeader: types.PartSetHeader{Total: 1, Hash: hash}}
}
