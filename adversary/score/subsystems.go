package score

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

// ruleGroups has the subject of each group of rules in docs/protocol.
var ruleGroups = map[string]string{
	"B": "blocks",
	"C": "checkpoints and snapshots",
	"D": "signatures and limits",
	"E": "evidence",
	"F": "feature levels",
	"G": "changes of members",
	"H": "a home replica",
	"K": "backups",
	"M": "model",
	"N": "normal case",
	"P": "dispersal",
	"Q": "reads",
	"R": "restart",
	"S": "status and retransmission",
	"T": "timers and pending requests",
	"V": "view change",
	"W": "watches",
	"X": "execution and clients",
}

func subsystem(x bug.Bug) string { return string(x.Layer) }

// ruleGroup returns the group of the first rule that a bug breaks, so that each bug counts once.
func ruleGroup(x bug.Bug) string {
	letter := x.Rule[:min(len(x.Rule), 1)]
	return letter + ": " + cmp.Or(ruleGroups[letter], "other rules")
}

// breakdown writes the score of the default search for each part of the engine, because the total can hide a part that
// the search hardly tests. It writes nothing if that search has not run.
func (t *Table) breakdown(b *strings.Builder, title string, partOf func(bug.Bug) string) {
	search := Strategies()[0].Name
	tried, found := map[string]int{}, map[string]int{}
	for _, x := range Bugs(0) {
		c := t.Get(x.ID, search)
		if c == nil {
			continue
		}
		tried[partOf(x)]++
		if c.Killed {
			found[partOf(x)]++
		}
	}
	if len(tried) == 0 {
		return
	}
	b.WriteString("\n")
	header(b, title, "found by the default search")
	for _, part := range slices.Sorted(maps.Keys(tried)) {
		row(b, part, share(found[part], tried[part]))
	}
}

// share formats a count with its percentage. It rounds down, so that a missed goal never looks met.
func share(n, all int) string { return fmt.Sprintf("%d of %d, %d %%", n, all, 100*n/max(all, 1)) }
