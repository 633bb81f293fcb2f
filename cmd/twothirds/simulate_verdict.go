package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// notSimulated is what no campaign checks, whatever its flags.
const notSimulated = "your application, goroutines, real files, TCP and TLS, Ed25519 and the gateways; see 'twothirds chaos --help'"

// enoughRuns is the size of a campaign that must reach all rare states, unless its flags exclude some (sim.Expected).
const enoughRuns = 1000

// printVerdict ends the output of a campaign in which no run has failed, and says what it has not checked.
func (r *verdicts) printVerdict(w io.Writer, t *sim.Tally) {
	fmt.Fprintln(w)
	if t.Worlds == 0 {
		fmt.Fprintln(w, "NOTHING WAS CHECKED: no seed was run.")
		return
	}
	fmt.Fprintln(w, "not simulated:", notSimulated)
	if len(t.Excluded) > 0 {
		fmt.Fprintln(w, "excluded by the flags:", strings.Join(t.Excluded, ", "))
	}
	rare := t.Unreached()
	switch {
	case len(rare) == 0:
	case t.Worlds < enoughRuns:
		fmt.Fprintln(w, "not reached:", strings.Join(rare, ", "))
	default:
		fmt.Fprintln(w, "never reached:", strings.Join(rare, ", ")) // 'make seeds' fails on this line
	}
	outcome := "Passed"
	if r.interrupted {
		outcome = "Interrupted"
	}
	runs := fmt.Sprintf("%d runs", t.Worlds)
	if t.Worlds == 1 {
		runs = "1 run"
	}
	all := len(sim.Expected())
	fmt.Fprintf(w, "%s: no violation was found in %s, which reached %d of %d rare states.", outcome, runs, all-len(rare), all)
	if t.Lying == 0 {
		fmt.Fprint(w, " No run had a Byzantine replica.")
	}
	fmt.Fprintln(w)
}
