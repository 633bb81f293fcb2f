package statetest

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"runtime"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

// violation is a rule that the application has broken. A check throws it as a panic, which ends the step.
type violation struct {
	what   string
	advice string // also identifies the rule
	at     *call  // the last call that the report shows
	test   string // the function of Test that is involved, or ""
	site   string // the source line of a panic
	index  string // the one that is not ready, or ""

	sides       [2]string // the labels of differences
	differences []storeprobe.Difference
}

func fail(at *call, advice, format string, args ...any) {
	panic(&violation{what: fmt.Sprintf(format, args...), advice: advice, at: at})
}

// function returns the field of state.Config that is implicated.
func (v *violation) function() string { return cmp.Or(v.at.function, "Expire") }

// The advice for each rule.
const (
	brokenInvariant   = "The check held before the last step. Compare the writes of that step with what it should do. If the step should not have happened, look at the earlier ones: a deadline that expires wrongly lacks a Tx.CancelDeadline, and an operation between the steps of a migration may have treated an entry in the wrong form. If a step has an extreme number, look for an overflow or a missing range check."
	wrongResult       = "Compare the result and the writes of the last step with what Draw.Expect requires."
	wrongAnswer       = "Compare the answer with the keys that the earlier steps have written. Between the steps of a migration, a query must handle entries in both forms."
	ungatedRule       = " This is not the newest version, so a new rule may lack a test of View.Version."
	missingRefusal    = "The workload has called Draw.MustFail for the last step. Add the check that refuses it."
	acceptsForgery    = "Anybody can send such an operation. Verify the signature of every kind of operation before you act on it, and return an error if it is wrong or empty."
	keepsForgery      = "Anybody can send such an operation, and use up another user's nonce. Verify the signature of every kind of operation, and call Tx.Keep only after that."
	acceptsAlteration = "A gateway can alter an operation. Verify the signature, and let it cover every field that Apply uses, including the nonce."
	acceptsReplay     = "Anybody who has seen a signed operation can send it again. Accept only the signer's next nonce, store that it is used, and call Tx.Keep only after both. Never delete or reset a nonce, also not in Migrate."
	refusalReturns    = "An error discards the record of the nonce too, so anybody can submit a refused operation again. Verify the signature, store the nonce, and then call Tx.Keep before anything else can fail. If the workload draws a future nonce on purpose, call Draw.MustFail for it, with the word nonce in the reason. If refusals need not be final, set Test.RefusalsNotFinal."
	takesWithdrawal   = "A client withdraws an envelope by signing this payload with its nonce, and expects that to change nothing. Return an error if string(op.Data) == signed.Withdrawal, before Apply writes anything. If this version is deployed, do that in a new one, behind a test of View.Version."
	staleDeadline     = "The agreed time can be behind the clocks. Use Tx.SetDeadlineAfter for a duration, and not Now().Add."
	uncancelled       = "Call Tx.CancelDeadline with the same name where Apply deletes the key. Otherwise the deadline stays in the state, and may hit a later use of its name. If Expire handles the missing key on purpose, set Test.LazyDeadlines."
	expireFails       = "No client gets this error. The writes are discarded, and the deadline does not run again. If an earlier operation has removed what the deadline is for, it must call Tx.CancelDeadline with the same name. Otherwise make Expire handle this state."
	endlessDeadlines  = "Expire sets a deadline that is due at once, again and again, so the cluster would never be idle. A job in steps must store its progress and end. A periodic one needs Tx.SetDeadlineAfter."
	migrateFails      = "A cluster would not begin this version. Migrate must accept every state that the earlier version can reach. It also runs on the empty state in block 1, where it may need the initial data."
	migrateRemembers  = "A replica that restarts or restores a snapshot does not run Migrate again, and a trial runs it for versions that have not begun. Store the value with Tx.Set, and read it from the state in each call."
	migrationGrows    = "Migrate has the limits of one operation, so a cluster with a large state could never begin this version. Migrate a bounded number of keys, and continue in a deadline (docs/application.md). If the state cannot grow that large, set Test.SmallState."
	stepGrows         = "This step of the migration has no bound. Count the entries, stop after a fixed number, and set the deadline again. If the state cannot grow that large, set Test.SmallState."
	scanGrows         = "Execution waits for a query, so any client could stall the replicas. End the loop after one page of entries. If this range cannot grow that large, set Test.SmallState."
	changedRule       = "Both releases run side by side during an upgrade, and the new one executes old blocks again. Keep the results, error texts, writes, events and deadlines of old versions exactly. Put each change, each new operation and the first use of the time behind a test of View.Version. A new JSON field changes old versions even if they do not use it, because a value of the wrong type is now refused. Decode with tx.Decode, and give the field the tag since:\"N\", where N is its first version. A new field of a record needs the option omitzero, and must stay zero in old versions. A new index needs Since(N), and an entry in Config.Indexes."
	changedReads      = "From edition 2 on, the amount that a call reads decides whether it exceeds its limit, and how many deadlines a block runs. So replicas that read differently can diverge under load. Keep the look-ups and loops of old versions exactly, even needless ones. Put each new read behind a test of View.Version, which does not count itself."
	rulesPanic        = "Clients can send any bytes. Validate the input and the stored values before you use them, and return an error. From edition 2 on, a panic fails its operation or sets its deadline aside. In older editions, a panic in Expire stops every replica, and in edition 0 so does one in Apply. If this version is deployed in an edition that survives the panic, the function must return state.ErrPanic at the place of the panic, and the fix needs a new version. If Expire misses a key, the step that has deleted it must also call Tx.CancelDeadline."
	admissionPanics   = "AdmitClient gets any bytes from any client, before the signature of an envelope is verified. The payload may be empty. Check the error of signed.Parse and each length, and return an error. A replica would reject the operation and report a problem. The fix needs no new version."
	watcherPanics     = "Any client can ask to watch, in every state. Return an error for one that the state does not know. A replica would refuse the client and report a problem."
	metricsPanic      = "A replica collects the metrics at any time, also before the first operation, and would report this as a problem. If the collector needs something that only your program sets up, leave Config.Metrics nil in the test."
	readsTooMuch      = "The state of this test is small, so look for a loop that follows a cycle of records, or whose length a client chooses. Bound that loop, or refuse the operation that closes the cycle. If this version is deployed, change Apply and Expire only in a new one."
	meetsScan         = "The deadline is lost, and no client learns of it. While a new index is built, reading it fails, and a unique one refuses new keys. Call Tx.AdoptEdition(3) in Migrate, at the latest in the version that adds the index, so that the deadline waits for the scan. Or let Expire set the deadline again with Tx.SetDeadlineAfter and return nil, unless the index is Ready. If that version is deployed, adopt the edition in a new one. Also check that state.Config.Indexes lists the index."
	expireExceeds     = "Expire has the limits of one operation. Look for a loop over a cycle of records, bound the sizes that Apply accepts, and split a long job into steps that each set the deadline again."
	expireEnded       = "The store has ended the call with this error. If a record does not match its Go type, keep the stored fields in that type, or convert the record before Expire reads it."
	staysAside        = " Later deadlines overtake this one until it runs again in the next version. If this version is deployed, the fix needs a new one."
	restoresInitial   = "Replicas would not offer this version, because it would undo operations, and could give a replaced key its rights back. Write the initial state only if tx.Version() == 0. If the version resets the key on purpose, or has begun in a cluster already, keep its writes and call Tx.AllowReset in it."
	sharedName        = "Two calls of table.New with one name share their keys, so each overwrites the other's records and bypasses its indexes. Give each table its own name. If this version is deployed, do that in a new one."
	mistyped          = "Each argument of All or Page must have the type of the key's next field, and so must the bounds of a table.Range. A range comes last."
	metTwice          = "The body of the loop has moved the record to a later key of the index. Read the records first, as in range slices.Collect(index.All(tx)). If this version is deployed, do that in a new one."
	neverBuilt        = "Nothing builds the index, so it would never become ready. From edition 1 on, list it in state.Config.Indexes in the release that adds it. Otherwise call Index.Build from Migrate in the index's first version and from Expire for its deadline, and return its error."
	libraryFault      = "Package state handles this by itself, so this is a bug in twothirds and not in your rules. Please report it with this output."
	testPanics        = "This function belongs to the test. It must handle every state that the rules can reach, including the empty one and those of all versions. If the state is invalid, look at the writes of the last step. Draw.Damage and Draw.Signature may return bytes of any length."
)

// asideAdvice returns the advice for the reason for which the store has set a deadline aside.
func asideAdvice(reason string) string {
	if strings.Contains(reason, " exceeds ") {
		return expireExceeds + staysAside
	}
	return expireEnded + staysAside
}

// explain turns the value of a panic into a violation. It must be called on the panicking stack.
func (m *machine) explain(p any) *violation {
	v, ok := p.(*violation)
	switch {
	case ok:
	case m.calling != "":
		at := m.main.log[min(m.checked, len(m.main.log)-1)]
		v = &violation{what: fmt.Sprintf("%s panics: %v", m.calling, p), advice: testPanics, at: at, site: panicSite()}
	default:
		v = &violation{at: m.main.running, site: panicSite()}
		v.advice = panicAdvice(v.function())
		v.what = fmt.Sprintf("%s panics: %v", v.function(), p)
		if m.oldReleaseStopped() {
			v.what = "in the old release, " + v.what
		}
	}
	v.test = m.calling
	return v
}

// libraryFunction matches the functions that call the application, and those that it calls on a Tx or a Draw.
var libraryFunction = regexp.MustCompile(`^github\.com/twothirds-bft/twothirds/(state|state/statetest|pbft|internal/store/statedb|adversary/solo|adversary/sim)\.`)

// panicSite returns the innermost lines of a panic outside the runtime and the library, as lines of a report.
func panicSite() string {
	const shown = 4
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	var lines []string
	for more := true; more && len(lines) < shown; {
		var f runtime.Frame
		f, more = frames.Next()
		if strings.HasSuffix(f.Function, "statetest.(*checker).run") { // the other frames only lead to Check
			break
		}
		if !libraryFunction.MatchString(f.Function) && !strings.HasPrefix(f.Function, "runtime.") {
			lines = append(lines, locationLine("panic", storeprobe.Position(f.File, f.Line)+"   "+path.Base(f.Function)))
		}
	}
	return strings.Join(lines, "")
}
