package rpc

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"github.com/cometbft/cometbft/crypto/ed25519"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
)

func bindValidators(p *params) answer {
	page := p.page()
	return func(ctx context.Context, s source) (any, error) {
		all, err := s.validators(ctx)
		if err != nil {
			return nil, err
		}
		res := &ctypes.ResultValidators{BlockHeight: s.height, Total: len(all)}
		for i, v := range all {
			if page.has(i) {
				res.Validators, res.Count = append(res.Validators, v), res.Count+1
			}
		}
		return res, page.check(len(all))
	}
}

// validators returns the validators of the call's height. The last commit of the following height has their addresses
// and powers, but the journal does not have their keys.
func (s source) validators(ctx context.Context) ([]*types.Validator, error) {
	switch s.height {
	case s.status.Height + 1:
		return describe(s.status.Current.List()), nil
	case s.status.Height:
		return describe(s.status.Last.List()), nil
	}
	if first := s.Genesis().InitialHeight; s.height < first {
		return nil, fmt.Errorf("height %d is not available, lowest height is %d", s.height, first)
	}
	following, err := s.read(ctx, s.height+1)
	if err != nil {
		return nil, err
	}
	known := describe(slices.Concat(s.status.Last.List(), s.status.Voters.List(), s.Founders()))
	var all []*types.Validator
	for _, vote := range following.Request.DecidedLastCommit.Votes {
		i := slices.IndexFunc(known, func(v *types.Validator) bool { return bytes.Equal(v.Address, vote.Validator.Address) })
		if i < 0 {
			return nil, fmt.Errorf("the validators of height %d are not available: %X has left, and replicas keep only the keys of the first and the current validators",
				s.height, vote.Validator.Address)
		}
		all = append(all, types.NewValidator(known[i].PubKey, vote.Validator.Power))
	}
	return all, nil
}

func describe(list []chain.Validator) (all []*types.Validator) {
	for _, v := range list {
		all = append(all, types.NewValidator(ed25519.PubKey(v.Key[:]), v.Power))
	}
	return all
}

// answerParams has only the current parameters and the updates in the journal. So it knows those of a past height if
// the height before has set all of them, or if no height has updated them since.
func answerParams(ctx context.Context, s source) (any, error) {
	res := &ctypes.ResultConsensusParams{BlockHeight: s.height, ConsensusParams: types.ConsensusParams(s.status.Params)}
	if s.height > s.status.Height {
		return res, nil
	}
	if before, err := s.read(ctx, s.height-1); err == nil {
		u, unused := before.Response.ConsensusParamUpdates, s.status.Params.Authority == types.AuthorityParams{} // ABCI of 0.38 lacks it
		if u != nil && u.Block != nil && u.Evidence != nil && u.Validator != nil && u.Version != nil && (u.Authority != nil || unused) {
			res.ConsensusParams = types.ConsensusParams{}.Update(u)
			return res, nil
		}
	}
	for height := s.height; height <= s.status.Height; height++ {
		h, err := s.read(ctx, height)
		if err != nil {
			return nil, err
		}
		if !h.HasResults() || h.Response.ConsensusParamUpdates != nil || s.status.Height-height >= searchHeightsMax {
			return nil, fmt.Errorf("the consensus parameters of height %d are not available; leave out the height to get the current ones", s.height)
		}
	}
	return res, nil
}

// chunkBytes is the size of CometBFT's chunks of a genesis.
const chunkBytes = 16 << 20

func answerGenesis(_ context.Context, s source) (any, error) {
	if len(s.Genesis().AppState) > chunkBytes {
		return nil, errors.New("genesis response is large, please use the genesis_chunked API instead") // clients match CometBFT's words
	}
	return &ctypes.ResultGenesis{Genesis: s.Genesis()}, nil
}

func bindChunk(p *params) answer {
	i := p.number("chunk")
	return func(_ context.Context, s source) (any, error) {
		text, err := s.GenesisJSON()
		if err != nil {
			return nil, err
		}
		chunks := slices.Collect(slices.Chunk(text, chunkBytes))
		if i >= int64(len(chunks)) {
			return nil, fmt.Errorf("chunk must be from 0 to %d", len(chunks)-1)
		}
		return &ctypes.ResultGenesisChunk{ChunkNumber: int(i), TotalChunks: len(chunks), Data: base64.StdEncoding.EncodeToString(chunks[i])}, nil
	}
}

func bindCheck(p *params) answer {
	tx := p.tx()
	return func(ctx context.Context, s source) (any, error) {
		res, err := s.CheckTx(ctx, tx)
		if err != nil {
			return nil, err
		}
		return &ctypes.ResultCheckTx{ResponseCheckTx: *res}, nil
	}
}

func bindUnconfirmed(p *params) answer { return unconfirmed(p.pageSize("limit")) }

// unconfirmed lists the oldest transactions of the mempool. With a limit of 0 it only counts all of them.
func unconfirmed(limit int) answer {
	return func(ctx context.Context, s source) (any, error) {
		c, err := s.Unconfirmed(ctx, limit)
		if err != nil {
			return nil, err
		}
		res := &ctypes.ResultUnconfirmedTxs{Count: c.Len, Total: c.Len, TotalBytes: c.Bytes}
		if limit > 0 {
			res.Count, res.Txs = len(c.Oldest), types.ToTxs(c.Oldest)
		}
		return res, nil
	}
}
