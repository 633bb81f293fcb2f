package abcitest

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/adversary/solo"
)

var _ solo.Adapter = (*replica)(nil)

// Adapted implements solo.Adapter.
func (r *replica) Adapted() (program any, contract string) {
	return r.app.Application, "spec/abci/abci++_app_requirements.md in CometBFT's repository"
}

// Wording implements solo.Adapter.
func (r *replica) Wording(cause solo.Cause) solo.Wording {
	if cause == solo.Restored && r.config.interval == 0 {
		return replayed
	}
	return wordings[cause]
}

var wordings = map[solo.Cause]solo.Wording{
	solo.Chance: {
		Methods: []string{"ProcessProposal", "FinalizeBlock"}, Summary: "$ is not deterministic", Sides: [2]string{"one replica", "the other"},
		Advice: "Two new instances got the same calls. Remove any dependence on map iteration order, random numbers, goroutines, the clock, files and package variables, also from InitChain and Commit. Only logs and events may differ.",
	},
	solo.Time: {
		Methods: []string{"ProcessProposal", "FinalizeBlock"}, Summary: "$ depends on the clock", Sides: [2]string{"at once", "a day later"},
		Action: "advance the clock of one replica by a day",
		Advice: "Replicas execute a height at different times, and again after a restart. Use the field Time of the request instead of time.Now.",
	},
	solo.Written: {
		Methods: []string{"ListSnapshots", "LoadSnapshotChunk"}, Summary: "the application's snapshots are not deterministic", Sides: [2]string{"one replica", "the other"},
		Action: "call ListSnapshots and LoadSnapshotChunk on both replicas",
		Advice: "A replica downloads only a snapshot that several others have, so its description and its chunks must be the same on all. Write maps in the order of their keys.",
	},
	solo.Saved: {
		Methods: []string{"ListSnapshots", "LoadSnapshotChunk"}, Summary: "$ changes the state", Sides: [2]string{"not called", "called"},
		Action: "call ListSnapshots and LoadSnapshotChunk on one replica",
		Advice: "Replicas read snapshots at different times, so that must not affect later results or app hashes.",
	},
	solo.Admitted: {
		Methods: []string{"CheckTx", "PrepareProposal", "ProcessProposal"}, Summary: "CheckTx, PrepareProposal or ProcessProposal changes the state",
		Sides:  [2]string{"not called", "called"},
		Action: "call CheckTx, PrepareProposal and ProcessProposal on one replica, with the next transactions",
		Advice: "Replicas check different transactions, and a proposal may never become a height. These methods must work on a copy of the state. Only FinalizeBlock and Commit may change the state itself.",
	},
	solo.Restored: {
		Methods: []string{"LoadSnapshotChunk", "ApplySnapshotChunk"}, Summary: "a snapshot does not reproduce the state", Sides: [2]string{"kept running", "restored"},
		Action: "replace one replica by a new instance, which restores the last snapshot and executes the later heights",
		Advice: "A snapshot must have all the state that later heights depend on, and ApplySnapshotChunk must rebuild it. InitChain is not called then, and the later heights come without ProcessProposal.",
	},
}

// replayed takes the place of the wording of solo.Restored if the application has no snapshots.
var replayed = solo.Wording{
	Methods: []string{"ProcessProposal", "FinalizeBlock"}, Summary: "a replay does not reproduce the state", Sides: [2]string{"kept running", "replayed"},
	Action: "replace one replica by a new instance, which executes all heights again without ProcessProposal",
	Advice: "A replica that recovers calls only FinalizeBlock and Commit, so they must not depend on anything that ProcessProposal has left behind.",
}

// The advice that a report gives when a method has failed.
const (
	executeAdvice = "This stops every replica. A Byzantine validator can propose any bytes without calling CheckTx or PrepareProposal. " +
		"Have ProcessProposal reject such a proposal, or have FinalizeBlock give the transaction a code other than 0 and skip it."
	initAdvice     = "No replica can begin the chain. If the application needs an app_state, set it with abcitest.Genesis. It must keep the validators of the request."
	checkAdvice    = "Clients can send any bytes. Reject an invalid transaction with a code other than 0."
	prepareAdvice  = "This stops the replica that proposes. PrepareProposal must accept all transactions that have passed CheckTx, and keep to MaxTxBytes."
	snapshotAdvice = "With abcitest.SnapshotInterval, the application must make a snapshot at every multiple of the interval, list it and serve its chunks."
)

// blame turns an error of the adapter into a failure of the method that was called last.
func (r *replica) blame(err error, advice string) *solo.ProgramError {
	method, at := r.app.last, ""
	if r.app.height > 0 {
		at = fmt.Sprintf(" at height %d", r.app.height)
	}
	if method == "InitChain" {
		advice = initAdvice
	}
	e := &solo.ProgramError{Methods: []string{method}, What: method + " fails" + at, Detail: err.Error(), Advice: advice}
	for _, known := range []string{"replay ", fmt.Sprintf("height %d: ", r.app.height), method + ": "} {
		e.Detail = strings.TrimPrefix(e.Detail, known)
	}
	if p, ok := errors.AsType[*appconn.PanicError](err); ok {
		e.What, e.Detail, e.Callers = method+" panics"+at, fmt.Sprint(p.Value), p.Callers
	}
	if advice == executeAdvice && method != "ProcessProposal" { // which has let the proposal pass
		e.Methods = []string{"ProcessProposal", method}
	}
	return e
}

func (r *replica) blameRestore(err error) *solo.ProgramError {
	w := replayed
	if r.app.restored != nil {
		w = wordings[solo.Restored]
	}
	if d, ok := errors.AsType[*chain.UnfaithfulError](err); ok {
		return &solo.ProgramError{Methods: w.Methods, What: fmt.Sprintf("%s of height %d", w.Summary, r.app.height), Detail: d.Problem, Advice: w.Advice}
	}
	return r.blame(err, w.Advice)
}

// incoherent says that ProcessProposal has rejected what PrepareProposal returned.
func incoherent(height int64, txs [][]byte) *solo.ProgramError {
	return &solo.ProgramError{
		Methods: []string{"PrepareProposal", "ProcessProposal"}, What: fmt.Sprintf("ProcessProposal rejects a correct validator's proposal at height %d", height),
		Detail: fmt.Sprintf("PrepareProposal has just returned [%s]", chain.DescribeTxs(txs)),
		Advice: "ProcessProposal must accept whatever PrepareProposal returns in the same state, also on another replica. Have PrepareProposal leave out the transactions that it would reject. " +
			"The verdict must not depend on the clock, on chance, or on anything that CheckTx or PrepareProposal has left behind.",
	}
}

// DescribeOp implements pbft.Describer.
func (r *replica) DescribeOp(op []byte) string {
	if txs, ok := parseUnchecked(op); ok {
		if op[0] == opAppended {
			return chain.DescribeTxs(txs) + " appended to a prepared proposal"
		}
		return chain.DescribeTxs(txs) + " in an unprepared proposal"
	}
	if _, ok := parseWait(op); ok {
		return string(op)
	}
	return r.machine.DescribeOp(op)
}

// DescribeResult implements pbft.ResultDescriber.
func (*replica) DescribeResult(_, result []byte) string { return string(result) }

// DescribeState implements pbft.StateDescriber.
func (r *replica) DescribeState() string { return r.machine.DescribeState() }

// resultsShown bounds the transactions in the result of an operation. The digest covers all.
const resultsShown = 4

// describeOutcome puts an outcome in words, with the results of the transactions in place of their hash.
func (r *replica) describeOutcome(o chain.Outcome) []byte {
	h, err := r.journal.Height(o.Height)
	if err != nil { // the operation has not become a height
		return []byte(o.Verdict.String())
	}
	text := fmt.Appendf(nil, "height %d, app hash %s", o.Height, chain.DescribeHash(o.AppHash))
	for _, tx := range h.Response.TxResults[:min(len(h.Response.TxResults), resultsShown)] {
		text = fmt.Appendf(text, "; code %d", tx.Code)
		if len(tx.Data) > 0 {
			text = fmt.Appendf(text, ", data %s", chain.DescribeBytes(tx.Data))
		}
		if tx.GasUsed != 0 || tx.GasWanted != 0 {
			text = fmt.Appendf(text, ", gas %d of %d", tx.GasUsed, tx.GasWanted)
		}
	}
	return text
}
