package statetest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/lab/refusals"
)

// tally is the work that the runs have done, counted on one replica.
type tally struct {
	results        refusals.Counter // of the operations as the workload has meant them
	changed        bool             // one of them has changed the state
	succeeded      map[uint32]bool  // by version
	hostile        int              // damaged, forged and replayed operations
	signed         bool             // the workload calls Draw.Signature
	damages        bool             // it calls Draw.Damage
	answered       bool
	expectsAnswers bool // Test.Queries calls Draw.Expect
	scans          map[string]*scan
	replayRefusals map[string]bool // the shapes of the results of replays
	calls          map[string]int  // by function
	migrations     map[uint32]*migration
	withdrawals    map[uint32]*withdrawals
	traceless      map[string]bool // the refusals that change nothing, and whether they follow the signature check
	gaps           []string
	probes         int
	repeats        int // replies that begin with result.Repeated
	postponed      int
	waits, asides  int    // calls of Expire that the store has undone
	met            bool   // an older deadline has been due in the first block of a new version
	expectPanic    string // describes the first one

	// These are about the newest version.
	edition      int
	staleNow     bool
	indexProblem string // the first one with which a run has ended
}

func (m *machine) count(s *submission) {
	m.counted = cmp.Or(m.counted, m)
	if m.counted != m {
		return
	}
	m.signed = m.signed || s.signed
	m.damages = m.damages || s.payload != nil
	if !s.intact() || s.step.kind == replayed {
		m.hostile++
		return
	}
	m.collection.offer(*s, m.origin)
	m.results.Add(s.call.result)
	m.changed = m.changed || s.call.hasEffect()
	if s.call.succeeded() {
		m.succeeded[s.call.version] = true
	}
}

// countCalls ends a run that has passed.
func (c *checker) countCalls() {
	if c.counted == nil {
		return
	}
	c.noteWarnings(c.counted.main)
	c.callHooks(c.counted.sent)
	c.tryWithdrawals(c.counted)
	log := c.counted.main.log[1:]
	for i, call := range log {
		c.countCall(call)
		switch {
		case call.function != "Migrate":
		case c.current >= c.Runs: // the deadlines of a meeting are no steps of the migration
			c.met = c.met || meetsDeadline(log[i:])
		case call.version > c.rules.OldestVersion:
			c.noteMigration(withFirstSteps(log[i:]))
		}
	}
}

// meetsDeadline reports whether an older deadline is due in the block of the migration that begins a log.
func meetsDeadline(log []*call) bool {
	return slices.ContainsFunc(log, func(c *call) bool {
		return c.function == "Expire" && c.seq == log[0].seq && !log[0].changed(deadlineKeys+c.name)
	})
}

func (t *tally) countCall(c *call) {
	switch c.fate {
	case usedUp:
		t.calls[c.function]++
	case waiting:
		t.waits++
	case setAside:
		t.asides++
	}
	if isRepeat(c.result) {
		t.repeats++
	}
	if c.postponed {
		t.postponed++
	}
	t.answered = t.answered || c.function == "Query" && c.succeeded()
}

// noteWarnings inspects the replica of a run that has passed.
func (c *checker) noteWarnings(r *replica) {
	c.edition = r.edition()
	c.indexProblem = cmp.Or(c.indexProblem, r.IndexProblem())
	if a := r.Agenda(); a != nil && !a.Fresh {
		c.staleNow = c.staleNow || slices.ContainsFunc(r.log, func(call *call) bool { return call.staleNow && call.version == r.version })
	}
}

// warnings returns a line for each thing that is often a mistake.
func (c *checker) warnings() (lines string) {
	const adopt = "call tx.AdoptEdition(3) in Migrate, in a new version (docs/editions.md)\n"
	switch {
	case c.edition == 0:
		lines += "warning: the rules adopt no edition, so a panic in Apply or Expire stops every replica; " + adopt
	case c.edition == 1 && c.rules.Expire != nil:
		lines += "warning: the rules lack edition 2, so a panic in Expire stops every replica, and a deadline is lost if it " +
			"exceeds a limit or needs an index that is being built; " + adopt
	}
	if c.expectPanic != "" {
		lines += "warning: Expect panics, which only costs time, " + c.expectPanic
	}
	if c.old != nil && c.old.NewestVersion == c.rules.NewestVersion {
		lines += "warning: both releases have the same NewestVersion, so no new field, operation or index can begin\n"
	}
	if c.staleNow {
		lines += "warning: Apply has read an old View.Now, which begins in 1970 and does not move in an idle cluster; " +
			"if it stores or compares that time, " + adopt
	}
	if c.indexProblem != "" {
		lines += "warning: at the end of a run, " + abbreviate(c.indexProblem) + "; that is expected if the workload stores such records, " +
			"but reads of the index can fail meanwhile, and in edition 2 that sets a deadline aside, " +
			"so an operation must be able to correct records without it\n"
	}
	return lines + c.olderWithdrawals()
}

// summary says what a test that has passed has done, and what not.
func (c *checker) summary(work *refusals.Summary) string {
	gaps := c.gaps
	for i := range uint64(c.rules.NewestVersion-c.first().OldestVersion) + 1 {
		if version := c.first().OldestVersion + uint32(i); !c.succeeded[version] {
			gaps = append(gaps, fmt.Sprintf("VERSION %d, because no operation succeeded in it", version))
		}
	}
	for _, refusal := range slices.Sorted(maps.Keys(c.traceless)) {
		if c.traceless[refusal] && !c.replayRefusals[refusals.Shape(refusal)] {
			gaps = append(gaps, fmt.Sprintf("whether the refusal %q is final; it follows the signature check and keeps no nonce, so Tx.Keep may be missing", refusal))
			break
		}
	}
	for _, gap := range []struct {
		applies bool
		text    string
	}{
		{c.Invariant == nil && c.Transition == nil, "whether the states are right; set Test.Invariant"},
		{c.rules.Query != nil && !c.answered, "answers, because no query succeeded; draw valid ones in Test.Queries"},
		{c.answered && !c.expectsAnswers, "whether answers are right; call Draw.Expect in Test.Queries"},
		{c.rules.ConcurrentQueries && !detectsRaces(), "whether Query shares a variable with other calls; run go test -race"},
		{c.rules.Expire != nil && c.calls["Expire"]+c.asides == 0, "Expire, because no deadline became due; draw operations that set one"},
		{c.calls["Expire"] > 0 && !c.LateOperations, "operations that a faulty member lets overtake a deadline; set Test.LateOperations"},
		{!c.signed, "forgeries and replays of signed operations; if users sign, call Draw.Sign or Draw.Signature"},
		{c.signed && !c.damages, "bad input behind the signature check; call Draw.Damage before you sign"},
		{c.old == nil && c.rules.NewestVersion > 0, "whether old versions still have the rules of the last release; call Upgrade"},
		{c.meetings() > 0 && !c.met, "deadlines that are due when the new version begins, because none was; draw operations that set one in the version before"},
		{c.rules.Expect != nil && c.calls["Expect"] == 0, "Expect, which the store does not call after Tx.RequireSignatures"},
		{c.rules.AdmitClient != nil || c.rules.AdmitWatcher != nil, "whether AdmitClient and AdmitWatcher admit the right clients; call them in a unit test"},
		{true, "what is fixed when a process starts, such as flags and the host name; large states; clusters"},
	} {
		if gap.applies {
			gaps = append(gaps, gap.text)
		}
	}
	var counts string
	if c.repeats > 0 {
		counts = fmt.Sprintf("%d envelopes were told an earlier outcome, and %d were postponed.\n", c.repeats, c.postponed)
	}
	if c.waits+c.asides > 0 {
		counts += fmt.Sprintf("Deadlines waited for a scan %d times, and were set aside %d times.\n", c.waits, c.asides)
	}
	return fmt.Sprintf("%d runs passed, with %d queries, %d deadlines, %d migrations, %d odd values of JSON fields, and %d further operations that were damaged, forged or replayed.\n%s%v\n%snot tested: %s",
		c.Runs, c.calls["Query"], c.calls["Expire"], c.calls["Migrate"], c.probes, c.hostile, counts, work, c.warnings(), strings.Join(gaps, "\nnot tested: "))
}
