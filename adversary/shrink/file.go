package shrink

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
)

// File returns the reproduction as a scenario file for sim.ParseScenario. Comments say what breaks, how it was found,
// and how to replay it. name is the name of the file in these comments.
func (r *Report) File(name string) []byte {
	var b bytes.Buffer
	comment := func(format string, args ...any) {
		for line := range strings.Lines(fmt.Sprintf(format, args...)) {
			b.WriteString(strings.TrimRight("# "+line, " \n") + "\n")
		}
	}
	if r.Failure != nil {
		comment("%v", r.Failure)
		comment("")
	}
	if r.Scenario.Test != "" {
		comment("Reproduce:      %s", r.Scenario.Test)
	} else {
		comment("Reproduce:      twothirds replay %s", quote.Shell(name))
		comment("Show timeline:  twothirds explain %s", quote.Shell(name))
	}
	if r.Found != "" {
		comment("Found by:       %s", r.Found)
	}
	minimal := "every remaining message is needed"
	if !r.Minimal {
		minimal = "the time limit ended the search"
	}
	comment("Shrunk from %d events to %d; %s. %s %016x.", r.Before, r.Events, minimal, sim.TraceHash, r.Hash)
	b.WriteString("\n")
	b.Write(r.Scenario.TOML())
	return b.Bytes()
}
