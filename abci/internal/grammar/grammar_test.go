package grammar_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/grammar"
)

// scripted answers as the current step of a script says.
type scripted struct {
	abci.BaseApplication
	height   int64
	variant  string
	inCommit func()
}

func (a *scripted) Info(context.Context, *abci.RequestInfo) (*abci.ResponseInfo, error) {
	return &abci.ResponseInfo{LastBlockHeight: a.height}, nil
}

func (a *scripted) ProcessProposal(context.Context, *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	if a.variant == "reject" {
		return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_REJECT}, nil
	}
	return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_ACCEPT}, nil
}

func (a *scripted) OfferSnapshot(context.Context, *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	if a.variant == "reject" {
		return &abci.ResponseOfferSnapshot{Result: abci.ResponseOfferSnapshot_REJECT}, nil
	}
	return &abci.ResponseOfferSnapshot{Result: abci.ResponseOfferSnapshot_ACCEPT}, nil
}

func (a *scripted) Commit(context.Context, *abci.RequestCommit) (*abci.ResponseCommit, error) {
	switch a.variant {
	case "fail":
		return nil, errors.New("disk full")
	case "overlap":
		a.inCommit()
	}
	return &abci.ResponseCommit{}, nil
}

// play makes the calls of a script. A step is method[:height[:variant]], and Info reports the step's height.
func play(t *testing.T, script string) *grammar.Recorder {
	app, ctx, initial := new(scripted), t.Context(), int64(1)
	r := grammar.Record(app)
	app.inCommit = func() { _, _ = r.CheckTx(ctx, &abci.RequestCheckTx{}) }
	for step := range strings.FieldsSeq(script) {
		parts := append(strings.Split(step, ":"), "", "")
		h, _ := strconv.ParseInt(parts[1], 10, 64)
		app.height, app.variant = h, parts[2]
		at, votes, txs := time.Unix(h, 0), 0, [][]byte{[]byte("tx")}
		if (h != initial) != (app.variant == "votes") {
			votes = 1
		}
		switch app.variant {
		case "early":
			at = at.Add(-time.Second)
		case "other":
			txs = nil
		}
		commit := abci.CommitInfo{Votes: make([]abci.VoteInfo, votes)}
		switch parts[0] {
		case "restart":
			r.Restart()
		case "info":
			_, _ = r.Info(ctx, &abci.RequestInfo{})
		case "init":
			initial = h
			_, _ = r.InitChain(ctx, &abci.RequestInitChain{InitialHeight: h, Time: at})
		case "query":
			_, _ = r.Query(ctx, &abci.RequestQuery{})
		case "check":
			_, _ = r.CheckTx(ctx, &abci.RequestCheckTx{})
		case "prepare":
			_, _ = r.PrepareProposal(ctx, &abci.RequestPrepareProposal{Height: h, Time: at, LocalLastCommit: abci.ExtendedCommitInfo{Votes: make([]abci.ExtendedVoteInfo, votes)}})
		case "process":
			_, _ = r.ProcessProposal(ctx, &abci.RequestProcessProposal{Height: h, Time: at, Txs: txs, ProposedLastCommit: commit})
		case "finalize":
			_, _ = r.FinalizeBlock(ctx, &abci.RequestFinalizeBlock{Height: h, Time: at, Txs: txs, DecidedLastCommit: commit})
		case "commit":
			_, _ = r.Commit(ctx, &abci.RequestCommit{})
		case "extend":
			_, _ = r.ExtendVote(ctx, &abci.RequestExtendVote{})
		case "list":
			_, _ = r.ListSnapshots(ctx, &abci.RequestListSnapshots{})
		case "offer":
			_, _ = r.OfferSnapshot(ctx, &abci.RequestOfferSnapshot{})
		case "chunk":
			_, _ = r.ApplySnapshotChunk(ctx, &abci.RequestApplySnapshotChunk{})
		default:
			t.Fatalf("unknown step %q", step)
		}
	}
	return r
}

const one = "info init:1 process:1 finalize:1 commit "

func TestValidSequences(t *testing.T) {
	for _, script := range []string{
		one + "check query info:1 prepare:2 process:2:reject prepare:2 process:2 check finalize:2 list check commit",
		"info info init:7 prepare:7 process:7 finalize:7 commit process:8",
		"info:5 finalize:6 commit finalize:7 commit process:8 finalize:8 commit",
		"offer::reject offer chunk offer chunk chunk info:9 finalize:10 commit process:11",
		one + "process:2 finalize:2 restart info:1 finalize:2 commit",
		one + "restart info init:1 finalize:1 commit process:2",
		"info init:1 restart info init:1 process:1",
	} {
		require.NoError(t, play(t, script).Err(), script)
	}
}

func TestInvalidSequences(t *testing.T) {
	for script, want := range map[string]string{
		"init:1":                                     "before Info",
		one + "restart process:2":                    "before Info",
		"info process:1":                             "before InitChain",
		"info check":                                 "before InitChain",
		"info offer::reject chunk":                   "before InitChain",
		"info init:1 init:1":                         "has a state",
		"info:3 init:1":                              "has a state",
		"info init:1 offer":                          "has a state",
		one + "commit":                               "between two heights",
		"info offer info:4 finalize:5":               "before the first chunk",
		"info offer chunk finalize:5":                "before Info has confirmed",
		one + "process:3":                            "the next height is 2",
		one + "prepare:1":                            "the next height is 2",
		"info:4 finalize:4":                          "the next height is 5",
		one + "process:2:early":                      "not after the previous",
		"info init:1 process:1:early":                "before the genesis time",
		"info init:1 process:1:votes":                "has 1 votes",
		one + "process:2:votes":                      "has 0 votes",
		one + "finalize:2":                           "has not accepted it",
		one + "process:2:reject finalize:2":          "has not accepted it",
		one + "process:2 finalize:2:other":           "differs from the proposal",
		one + "restart info init:1 finalize:1:other": "committed at this height before",
		one + "process:2 query":                      "between an accepted",
		one + "process:2 process:2":                  "between an accepted",
		one + "process:2 finalize:2 prepare:3":       "between FinalizeBlock and Commit",
		one + "process:2 finalize:2 info":            "between FinalizeBlock and Commit",
		"info:1 finalize:2 finalize:3":               "between FinalizeBlock and Commit",
		"info:1 finalize:2 commit::overlap":          "Commit has not returned",
		"info:1 finalize:2 commit::fail process:3":   "after a call has failed",
		one + "extend":                               "vote extensions",
	} {
		require.ErrorContains(t, play(t, script).Err(), want, script)
		require.NoError(t, play(t, script[:strings.LastIndex(script, " ")+1]).Err(), "only the last call of %q is wrong", script)
	}
}

func TestErrNamesTheFirstCall(t *testing.T) {
	r := play(t, one+"check check process:3 restart commit")
	require.EqualError(t, r.Err(), "ProcessProposal(height 3) breaks the grammar of ABCI: the next height is 2; "+
		"the calls before it were [Info, InitChain, ProcessProposal(height 1), FinalizeBlock(height 1), Commit, CheckTx]")
	require.Equal(t, 2, r.Count("CheckTx"))
}
