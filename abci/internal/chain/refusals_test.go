package chain_test

import (
	"bytes"
	"testing"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft"
)

var voteExtensions = &cmtproto.ConsensusParams{Abci: &cmtproto.ABCIParams{VoteExtensionsEnableHeight: 7}}

func TestRefusedAtTheStart(t *testing.T) {
	for want, spoil := range map[string]func(r *rig){
		"vote_extensions_enable_height is 9.*set it to 0":                  func(r *rig) { r.doc.ConsensusParams.ABCI.VoteExtensionsEnableHeight = 9 },
		"after InitChain: vote_extensions_enable_height is 7.*set it to 0": func(r *rig) { r.app.init.ConsensusParams = voteExtensions },
		"sets unsigned.*create a cluster without":                          func(r *rig) { r.cfg.Cluster.Unsigned = true },
		`^the first validators .*\(power 9\).*give both the same`:          func(r *rig) { r.doc.Validators[3].Power = 9 },
		`after InitChain: .*\(power 7\).*give both the same`:               func(r *rig) { r.app.init.Validators = []abci.ValidatorUpdate{power(4, 7)} },
		`after InitChain: the first validators are \[\].*give both`:        func(r *rig) { r.doc.Validators = nil },
	} {
		r := newRig(t)
		spoil(r)
		err := r.refuses(func(r *rig) error {
			_, err := r.try(proposal(0, "a"))
			return err
		})
		says(t, err, want)
		require.Nil(t, r.app.processed)
	}
}

func TestJournalThatContradictsInfo(t *testing.T) {
	for want, spoil := range map[string]func(a *hashApp){
		"reports height 9, but the journal ends at height 3":           func(a *hashApp) { a.height = 9 },
		"height 3 and app hash ABCD, but height 3 has the app hash .+": func(a *hashApp) { a.hashes[3] = []byte{0xAB, 0xCD} },
		"replay height 3: .*has changed or is not deterministic": func(a *hashApp) {
			a.height, a.amend = 2, func(res *abci.ResponseFinalizeBlock) { res.TxResults[0].GasUsed++ }
		},
	} {
		r := newRig(t).open().heights("a", "b", "c")
		r.checkpoint()
		spoil(r.app)
		r.app.onCommit = func() { t.Error("committed") }
		err := r.refuses((*rig).CatchUp)
		says(t, err, want+".*set aside its data and the journal")
		require.ErrorIs(t, err, pbft.ErrDiscardState)
		require.False(t, r.View().Ready)
	}
}

func TestJournalOfAnotherGenesis(t *testing.T) {
	r := newRig(t).open().heights("a")
	r.doc.AppState = []byte("{}")
	says(t, r.refuses((*rig).CatchUp), "genesis has the hash [0-9A-F]{64}.*use the chain's own genesis file")
}

func TestStopsBeforeCommit(t *testing.T) {
	type response = abci.ResponseFinalizeBlock
	updates := func(list ...abci.ValidatorUpdate) func(*response) {
		return func(res *response) { res.ValidatorUpdates = list }
	}
	for want, amend := range map[string]func(*response){
		"vote_extensions_enable_height is 7.*set it to 0": func(res *response) { res.ConsensusParamUpdates = voteExtensions },
		"MaxGas.*-7.*correct": func(res *response) {
			res.ConsensusParamUpdates = &cmtproto.ConsensusParams{Block: &cmtproto.BlockParams{MaxBytes: -1, MaxGas: -7}}
		},
		"0 results for 1 transactions; it must return one for each": func(res *response) { res.TxResults = nil },
		"2 results for 1 transactions; it must return one for each": func(res *response) { res.TxResults = append(res.TxResults, res.TxResults[0]) },
		"none may be nil": func(res *response) { res.TxResults[0] = nil },

		"0202.* is of type secp256k1.*use only those": updates(abci.UpdateValidator(bytes.Repeat([]byte{2}, 33), 1, "secp256k1")),
		"Got 3, expected 32.*use only":                updates(abci.Ed25519ValidatorUpdate([]byte{1, 2, 3}, 1)),
		"not a valid Ed25519 key.*use only":           updates(abci.ValidatorUpdate{Power: 1}),
		"negative: -7.*correct":                       updates(power(1, -7)),
		"duplicate entry.*correct":                    updates(power(1, 5), power(1, 6)),
		"failed to find validator [0-9A-F]+.*correct": updates(power(4, 0)),
		"empty set.*correct":                          updates(power(0, 0), power(1, 0), power(2, 0), power(3, 0)),
		"exceeds max.*correct":                        updates(power(0, 1<<59), power(1, 1<<59)),
	} {
		r := newRig(t).open().heights("a")
		r.app.amend = amend
		_, err := r.try(proposal(0, "b"))
		says(t, err, "(?s)^height 2: stopped before Commit: .*"+want)

		r.app.amend = nil
		_, again := r.try(proposal(0, "c"))
		require.Equal(t, err, again, "the application is in the middle of a height")
		_, err = r.Query(new(abci.RequestQuery))
		require.ErrorIs(t, err, chain.ErrNotReady)
		_, last := r.cfg.Journal.Range()
		require.Equal(t, []int64{1, 1, 1}, []int64{r.app.height, last, r.View().Height})

		r.seq = 0 // a corrected application goes on
		require.EqualValues(t, 2, r.open().heights("a", "b").app.height)
	}
}

func TestValidatorThatTheParametersForbid(t *testing.T) {
	r := newRig(t)
	r.doc.ConsensusParams.Validator.PubKeyTypes = []string{"secp256k1"}
	r.open().update(power(3, 0))
	r.app.amend = func(res *abci.ResponseFinalizeBlock) { res.ValidatorUpdates = []abci.ValidatorUpdate{power(4, 1)} }
	_, err := r.try(proposal(0))
	says(t, err, `stopped before Commit: .*pub_key_types is \[secp256k1\].*add "ed25519"`)
}

func TestInvalidAnswersAboutProposals(t *testing.T) {
	r := newRig(t).open().heights("a")
	_, _, err := r.Prepare(keys[0], txsOf("inflate"))
	says(t, err, "1 transactions of 65529 bytes.*max_tx_bytes = 65525; fix the application")
	_, err = r.try(proposal(0, "undecided"))
	says(t, err, "status UNKNOWN; it must return ACCEPT or REJECT")
}

// If the engine were told to discard the state, it would choose the same snapshot at every start.
func TestSnapshotThatDoesNotRestoreIsBlamed(t *testing.T) {
	snapshot := newRig(t).open().heights("a", "b", "c", "d").snapshot()
	r := newRig(t).open()
	r.app.hashes[3] = []byte("left over")
	err := r.refusesSnapshot(snapshot)
	says(t, err, "does not reach the state of the snapshot: the application reports height 3 and app hash")
	require.NotErrorIs(t, err, pbft.ErrDiscardState)
}

func TestRefusedSnapshots(t *testing.T) {
	snapshot := newRig(t).open().heights("a", "b", "c", "d").snapshot()
	for want, txs := range map[string][]string{
		"heights 3 to 4.*the application is at height 2.*set aside its data": {"a", "b"},
		"heights 3 to 4.*the application is at height 5.*set aside its data": {"a", "b", "c", "x", "e"},
		"reports height 3 and app hash .*set aside its data":                 {"a", "b", "x"},
		"reports height 4 and app hash .*set aside its data":                 {"a", "b", "c", "x"},
	} {
		r := newRig(t).open().heights(txs...).open()
		err := r.refusesSnapshot(snapshot)
		says(t, err, want)
		require.ErrorIs(t, err, pbft.ErrDiscardState)
		require.Nil(t, r.app.offer)
		require.EqualValues(t, len(txs), r.app.height)
	}

	description := func(format uint32) []byte {
		b, _ := (&abci.Snapshot{Height: 3, Format: format, Chunks: 2}).Marshal()
		return b
	}
	says(t, newRig(t).refusesSnapshot(bytes.Replace(snapshot, description(1), description(2), 1)), "REJECT_FORMAT for the snapshot of height 3 in format 2; check")
	for size := 0; size < len(snapshot); size += 97 {
		require.Error(t, newRig(t).refusesSnapshot(snapshot[:size]), size)
	}
}
