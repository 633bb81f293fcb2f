package chain_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestInitChainGetsTheGenesis(t *testing.T) {
	r := newRig(t)
	r.doc.InitialHeight = 1000
	r.app.init = abci.ResponseInitChain{AppHash: []byte("own"), ConsensusParams: &cmtproto.ConsensusParams{Version: &cmtproto.VersionParams{App: 7}}}
	require.NoError(t, r.open().CatchUp())
	require.Empty(t, r.app.inits, "the engine may still download a snapshot")
	_, err := r.Query(new(abci.RequestQuery))
	require.ErrorIs(t, err, chain.ErrNotReady)

	r.block()
	require.Equal(t, []byte("own"), r.View().AppHash)
	require.EqualValues(t, 7, r.View().Params.Version.App)
	require.EqualValues(t, 1000, r.block(proposal(0))[0].Height)
	require.Empty(t, r.app.finalized.DecidedLastCommit.Votes)
	require.Equal(t, []*abci.RequestInitChain{{
		Time: genesisTime, ChainId: "test", InitialHeight: 1000, AppStateBytes: []byte(`{"a": 1}`),
		ConsensusParams: new(r.doc.ConsensusParams.ToProto()), Validators: types.TM2PB.ValidatorUpdates(foundersSet(t)),
	}}, r.app.inits)
}

func TestInitChainMayReturnTheValidators(t *testing.T) {
	r := newRig(t)
	r.doc.Validators, r.app.init.Validators = nil, types.TM2PB.ValidatorUpdates(foundersSet(t))
	r.open().heights("a")
	require.Equal(t, foundersSet(t).Hash(), r.app.finalized.NextValidatorsHash)
}

func foundersSet(t *testing.T) *types.ValidatorSet {
	return updated(t, new(types.ValidatorSet), power(0, 100), power(1, 100), power(2, 100), power(3, 100))
}

func updated(t *testing.T, set *types.ValidatorSet, updates ...abci.ValidatorUpdate) *types.ValidatorSet {
	changes, err := types.PB2TM.ValidatorUpdates(updates)
	require.NoError(t, err)
	set = set.Copy()
	require.NoError(t, set.UpdateWithChangeSet(changes))
	return set
}

func TestHeightsCountAcceptedProposals(t *testing.T) {
	r := newRig(t).open()
	only := func(height int64) pbft.Op {
		return pbft.Op{Client: keys[1], Data: chain.Proposal{Only: height}.Encode()}
	}
	var got []string
	for _, o := range r.block(
		proposal(0, "a"), proposal(1, "reject"), proposal(4, "b"), pbft.Op{Client: keys[0], Data: []byte("a=b")}, pbft.Op{Client: keys[0]},
		only(2), only(2), only(4), proposal(2, strings.Repeat("x", r.cfg.Cluster.Limits().OpBytes-6)), proposal(3, "c", ""),
	) {
		got = append(got, fmt.Sprint(o.Height, " ", o.Verdict))
	}
	superseded, malformed := "0 "+chain.Superseded.String(), "0 ignored as malformed"
	require.Equal(t, []string{
		"1 accepted", "0 rejected by ProcessProposal", "0 ignored because its sender is not a validator", malformed, malformed,
		"2 accepted", superseded, superseded, "0 ignored because it exceeds max_bytes", "3 accepted",
	}, got)
	require.EqualValues(t, 3, r.app.height)
}

func TestTheThreeCallsDescribeOneHeight(t *testing.T) {
	r := newRig(t).open().heights("a")
	r.agree(time.Hour)
	height, txs, err := r.Prepare(keys[2], txsOf("b", "c"))
	require.NoError(t, err)
	r.block(pbft.Op{Client: keys[2], Data: chain.Proposal{Only: height, Txs: txs}.Encode()})

	f := r.app.finalized
	require.Equal(t, txsOf("b", "c"), f.Txs)
	require.True(t, foundersSet(t).HasAddress(f.ProposerAddress))
	require.Equal(t, chain.Address(keys[2]), f.ProposerAddress)
	require.Empty(t, f.Misbehavior)
	require.Equal(t, &abci.RequestProcessProposal{
		Txs: f.Txs, ProposedLastCommit: f.DecidedLastCommit, Hash: f.Hash, Height: 2, Time: f.Time, NextValidatorsHash: f.NextValidatorsHash, ProposerAddress: f.ProposerAddress,
	}, r.app.processed)
	want := &abci.RequestPrepareProposal{
		MaxTxBytes: r.View().MaxTxBytes, Txs: f.Txs, Height: 2, Time: f.Time, NextValidatorsHash: f.NextValidatorsHash, ProposerAddress: f.ProposerAddress,
	}
	for _, v := range f.DecidedLastCommit.Votes {
		want.LocalLastCommit.Votes = append(want.LocalLastCommit.Votes, abci.ExtendedVoteInfo{Validator: v.Validator, BlockIdFlag: v.BlockIdFlag})
	}
	require.Equal(t, want, r.app.prepared)
}

func TestHashCoversTheHeight(t *testing.T) {
	seen := map[string]string{}
	for name, play := range map[string]func(r *rig){
		"base":     func(r *rig) { r.open().heights("a").block(proposal(0, "b", "c")) },
		"previous": func(r *rig) { r.open().heights("x").block(proposal(0, "b", "c")) },
		"proposer": func(r *rig) { r.open().heights("a").block(proposal(1, "b", "c")) },
		"order":    func(r *rig) { r.open().heights("a").block(proposal(0, "c", "b")) },
		"bounds":   func(r *rig) { r.open().heights("a").block(proposal(0, "bc", "")) },
		"time":     func(r *rig) { r.open().heights("a").agree(time.Second); r.block(proposal(0, "b", "c")) },
		"height":   func(r *rig) { r.doc.InitialHeight = 5; r.open().heights("a").block(proposal(0, "b", "c")) },
		"chain":    func(r *rig) { r.doc.ChainID = "other"; r.open().heights("a").block(proposal(0, "b", "c")) },
	} {
		r := newRig(t)
		play(r)
		require.Len(t, r.app.finalized.Hash, 32)
		require.Empty(t, seen[string(r.app.finalized.Hash)], name)
		seen[string(r.app.finalized.Hash)] = name
	}
}

func TestTimeIsAgreedAndIncreases(t *testing.T) {
	r := newRig(t).open()
	next := func() time.Duration { return r.heights("a").app.finalized.Time.Sub(genesisTime) }
	r.agree(-time.Hour)
	require.Equal(t, time.Nanosecond, next())
	r.agree(time.Hour)
	require.Equal(t, time.Hour, next())
	require.Equal(t, time.Hour+time.Nanosecond, next())
	require.Equal(t, time.UTC, r.app.finalized.Time.Location())
}

// The test keeps the three sets of CometBFT's state with its own types.
func TestValidatorUpdatesHaveCometBFTsDelays(t *testing.T) {
	r := newRig(t).open()
	last, current, next := new(types.ValidatorSet), foundersSet(t), foundersSet(t)
	for _, updates := range [][]abci.ValidatorUpdate{{power(4, 500)}, {power(1, 0), power(2, 7)}, nil, {power(5, 100), power(1, 1), power(4, 0)}, nil, nil, nil} {
		for i, key := range keys {
			verdict := r.block(proposal(i, "reject"))[0].Verdict
			require.Equal(t, current.HasAddress(chain.Address(key)), verdict == chain.Rejected, "only the current validators propose")
		}
		r.update(updates...)
		require.Equal(t, next.Hash(), r.app.finalized.NextValidatorsHash)
		votes := r.app.finalized.DecidedLastCommit.Votes
		require.Len(t, votes, last.Size())
		for i, v := range last.Validators {
			require.Equal(t, abci.VoteInfo{Validator: types.TM2PB.Validator(v), BlockIdFlag: cmtproto.BlockIDFlagCommit}, votes[i])
		}
		last, current, next = current, next, updated(t, next, updates...)

		r.checkpoint()
		require.NoError(t, r.open().CatchUp()) // all three sets survive a restart
	}
}

func TestVotersFollowValidators(t *testing.T) {
	r := newRig(t).open()
	follows := func(after time.Duration, updates ...abci.ValidatorUpdate) bool {
		r.agree(after)
		before := r.View().Voters.String()
		r.update(updates...)
		if len(updates) > 0 {
			require.Equal(t, before, r.View().Voters.String(), "the update is not in effect yet")
		}
		v := r.heights("a").View()
		return v.Voters.String() == v.Current.String()
	}
	require.False(t, follows(0, power(0, 103), power(1, 97)), "0.75% has moved")
	require.True(t, follows(time.Second, power(0, 104), power(1, 96)), "small changes add up to 1%")
	require.False(t, follows(time.Minute, power(0, 200)), "the last change was 59 seconds ago")
	require.True(t, follows(time.Minute+2*time.Second), "the change is not forgotten")
	require.True(t, follows(time.Minute+3*time.Second, power(4, 1)), "a new key does not wait")
	require.True(t, follows(time.Minute+4*time.Second, power(4, 0), power(5, 1)), "a replaced key does not wait")
	require.True(t, follows(time.Minute+5*time.Second, power(5, 0)), "a removed key does not wait")
	require.False(t, follows(time.Hour, power(0, 200<<48), power(1, 96<<48), power(2, 100<<48), power(3, 100<<48)), "the shares are the same")
}

func TestOnlyVotersSignaturesArePassedOn(t *testing.T) {
	r := newRig(t)
	var heard []message.PublicKey
	r.cfg.OnSignature = func(voter message.PublicKey, _ []byte) { heard = append(heard, voter) }
	members, err := message.NewMembers(1, append(r.cfg.Cluster.Founders(), message.Member{ID: 4, Key: keys[4]}))
	require.NoError(t, err)
	r.open()
	for _, key := range keys[3:] {
		r.block(pbft.Op{Client: key, Members: members, Data: chain.Signature(make([]byte, message.SignatureSize))})
	}
	require.Equal(t, keys[3:4], heard)
	require.NoError(t, r.AdmitClient(keys[0], nil))
	says(t, r.AdmitClient(keys[5], nil), "send transactions to its JSON-RPC address")
}

func TestOnlyDeterministicResultsAreReplicated(t *testing.T) {
	play := func(amend func(*abci.ResponseFinalizeBlock)) (*rig, []chain.Outcome) {
		r := newRig(t).open().heights("a", "b")
		r.app.amend = amend
		return r, r.block(proposal(0, "c"), proposal(0, "d")) // the height of the application's snapshot, and the next
	}
	base, outcomes := play(nil)
	events := []abci.Event{{Type: "transfer"}}
	noisy, noisyOutcomes := play(func(res *abci.ResponseFinalizeBlock) {
		tx := res.TxResults[0]
		res.Events, tx.Events, tx.Log, tx.Info, tx.Codespace = events, events, "log", "info", "sdk"
	})
	require.Equal(t, outcomes, noisyOutcomes)
	require.Equal(t, base.Digest(), noisy.Digest())
	require.Equal(t, base.snapshot(), noisy.snapshot())
	h, err := noisy.cfg.Journal.Height(4)
	require.NoError(t, err)
	require.Equal(t, events, h.Response.TxResults[0].Events)

	for name, amend := range map[string]func(*abci.ResponseFinalizeBlock){
		"code":       func(res *abci.ResponseFinalizeBlock) { res.TxResults[0].Code = 1 },
		"data":       func(res *abci.ResponseFinalizeBlock) { res.TxResults[0].Data = nil },
		"gas wanted": func(res *abci.ResponseFinalizeBlock) { res.TxResults[0].GasWanted = 1 },
		"gas used":   func(res *abci.ResponseFinalizeBlock) { res.TxResults[0].GasUsed = 1 },
		"app hash":   func(res *abci.ResponseFinalizeBlock) { res.AppHash = nil },
	} {
		r, other := play(amend)
		require.NotEqual(t, outcomes, other, name)
		require.NotEqual(t, base.snapshot(), r.snapshot(), name)
		r.app.amend = nil
		later, _ := play(nil)
		require.NotEqual(t, later.heights("e").Digest(), r.heights("e").Digest(), "a later height must not hide the %s", name)
	}
}

func TestConsensusParameters(t *testing.T) {
	r, base := newRig(t).open(), newRig(t).open().heights("a")
	params := r.doc.ConsensusParams.ToProto()
	r.app.amend = func(res *abci.ResponseFinalizeBlock) { res.ConsensusParamUpdates = &params }
	require.Equal(t, base.Digest(), r.heights("a").Digest(), "equal values are no change")

	params.Block.MaxBytes, params.Evidence.MaxBytes = 20_000, 0
	limit := r.heights("b").View().MaxTxBytes
	require.Equal(t, types.MaxDataBytesNoEvidence(20_000, 4), limit)
	largest := strings.Repeat("x", int(limit-chain.Size(make([]byte, limit))+limit))
	require.Equal(t, limit, types.ComputeProtoSizeForTxs(types.ToTxs(txsOf(largest))))
	_, txs, err := r.Prepare(keys[0], txsOf(largest, ""))
	require.NoError(t, err)
	require.Len(t, txs, 1)
	require.Equal(t, chain.TooLarge, r.block(proposal(0, largest+"x"))[0].Verdict)
	r.heights(largest)
}

func TestCommitFollowsASyncAndExcludesQueries(t *testing.T) {
	r := newRig(t).open().heights("a")
	seen := make(chan int64, 1)
	r.app.amend = func(*abci.ResponseFinalizeBlock) {
		go func() {
			info, _ := r.Info()
			seen <- info.GetLastBlockHeight()
		}()
	}
	r.app.onCommit = func() {
		require.EqualValues(t, 2, r.store.Heights.Last())
		require.Zero(t, r.store.Heights.Unsynced())
		require.EqualValues(t, 1, r.View().Height)
	}
	r.heights("b")
	require.EqualValues(t, 2, <-seen)
}

func TestCompactionKeepsWhatIsNeeded(t *testing.T) {
	for name, c := range map[string]struct{ retain, interval, checkpoint, first int64 }{
		"zero retains everything":    {0, 0, 8, 1},
		"the height before retain":   {5, 0, 8, 4},
		"the last checkpoint":        {8, 0, 2, 2},
		"the application's snapshot": {8, 3, 8, 6},
	} {
		r := newRig(t)
		r.app.retain, r.cfg.SnapshotInterval = c.retain, c.interval
		for r.open(); r.app.height < 8; {
			r.heights("a")
			if r.app.height == c.checkpoint {
				r.checkpoint()
			}
		}
		require.NoError(t, r.Forget(1))
		first, _ := r.cfg.Journal.Range()
		require.Equal(t, c.first, first, name)
	}
}

func TestFrozenSnapshotSurvivesCompaction(t *testing.T) {
	r := newRig(t).open().heights("a", "b", "c", "d")
	want := r.snapshot()
	write, err := r.Application().(pbft.Freezer).Freeze()
	require.NoError(t, err)
	r.app.retain = 7
	r.heights("e", "f", "g").checkpoint()
	require.NoError(t, r.Forget(r.seq-1))
	var got bytes.Buffer
	require.NoError(t, write(&got))
	require.Equal(t, want, got.Bytes())
}

func TestSnapshotWaitsForTheApplicationsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).open().heights("a", "b", "c")
		delete(r.app.hashes, 3)
		began := time.Now()
		says(t, r.Application().(pbft.Snapshotter).Snapshot(new(bytes.Buffer)), "lists no snapshot of height 3; have it make one every 3 heights")
		require.GreaterOrEqual(t, time.Since(began), 10*time.Second) // virtual time
	})
}

func TestRestore(t *testing.T) {
	txs := []string{"a", "b", "c", "d", "e"}
	for _, c := range []struct{ source, own, inits, offered int }{{0, 0, 1, 0}, {2, 0, 1, 0}, {3, 0, 0, 3}, {5, 0, 0, 3}, {5, 3, 0, 0}, {5, 4, 0, 0}, {5, 5, 0, 0}} {
		source, r := newRig(t).open(), newRig(t).open().heights(txs[:c.own]...)
		source.agree(time.Hour)
		snapshot := source.heights(txs[:c.source]...).snapshot()
		r.app.inits = nil
		require.NoError(t, r.open().restore(snapshot), c)
		require.Len(t, r.app.inits, c.inits, c)
		require.EqualValues(t, c.offered, r.app.offer.GetSnapshot().GetHeight(), c)
		require.Equal(t, source.app.hashes[int64(c.offered)], r.app.offer.GetAppHash(), c)
		require.Equal(t, snapshot, r.snapshot(), c)
		r.seq = source.seq
		require.Equal(t, source.heights("f").Digest(), r.heights("f").Digest(), c)
	}
}
