package main

import (
	"fmt"
	"io"
)

// report prints the survivors and a summary. It fails if a mutation of the set has survived without a reason, or
// if a reason is obsolete.
func report(w io.Writer, chosen []*mutation, verbose bool) error {
	var byTests, bySimulator, explained, unexplained, unsafe, obsolete int
	for _, m := range chosen {
		v := m.verdict
		line, notable := fmt.Sprintf("survived %d of %d relevant checks", v.passed, v.relevant), m.reason != ""
		switch {
		case v.foundBy != nil:
			line = fmt.Sprint("found by ", v.foundBy.suite.pkg, " ", v.foundBy.name)
			if notable {
				line += ", so its reason is obsolete"
				obsolete++
			}
			if v.foundBy.suite.simulator {
				bySimulator++
			} else {
				byTests++
			}
		case m.reason != "":
			line, notable = line+", with a reason", false
			explained++
		default:
			notable = true
			unexplained++
			if m.safety {
				unsafe++
			}
		}
		if notable || verbose {
			fmt.Fprintf(w, "%s\n\t-> %t: %s\n", m.name, m.constant, line)
		}
	}
	fmt.Fprintf(w, "%d mutations: tests found %d, the simulator found %d more, %d survived with a reason and %d without\n",
		len(chosen), byTests, bySimulator, explained, unexplained)
	fmt.Fprintln(w, "Not checked: other packages, whole conditions of cases and loops, other kinds of mutation, the long campaigns, and whether the reasons are true.")
	if unsafe > 0 {
		return fmt.Errorf("%d mutations of the set survived; add a test for each, or a reason to a file in %s", unsafe, reasonsDir)
	}
	if obsolete > 0 {
		return fmt.Errorf("%d reasons are obsolete; remove them from the files in %s", obsolete, reasonsDir)
	}
	return nil
}
