package statetest

import (
	"regexp"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft"
)

// checkRemembered returns a report if Migrate leaves something in a variable on which later calls depend.
//
// A replica that restarts from its database loses that variable. The replicas of a test share it, and all give it the same
// value, so they never differ. This check therefore repeats a run while other clusters are founded in the same process.
func (c *checker) checkRemembered() string {
	c.counted = new(machine) // so these runs do not count as work
	alone := c.runBeside(func() {})
	if alone.main.edition() == 0 { // Tests that are older than edition 1 may not expect other initial data.
		return ""
	}
	for _, data := range otherInitialData(c.InitialData) {
		disturbed := c.runBeside(func() { c.migrateWith(data) })
		steps := len(alone.ends)
		v := c.contrast([2]side{alone.sideAfter(steps, "alone"), disturbed.sideAfter(steps, "after another Migrate")}, 0)
		if v != nil {
			v.advice = migrateRemembers
			return v.function() + " depends on a variable that Migrate sets: " + v.what + "\n\n" + disturbed.describe(v, false)
		}
	}
	return ""
}

// runBeside repeats the first run, and calls a function after each step.
func (c *checker) runBeside(other func()) *machine {
	m := c.newMachine()
	for _, block := range c.script(0) {
		m.Execute(&pbft.Block{Ops: []pbft.Op{{Data: block[0].Data}}})
		other()
	}
	return m
}

// migrateWith takes a new replica through all versions, or until the rules fail or panic, as they may with this data.
func (c *checker) migrateWith(data string) {
	defer func() { _ = recover() }()
	r := newReplica(c.rules, genesis{data, c.genesis().level}, expiriesInCheck)
	r.begin(c.rules.OldestVersion)
	for r.failure == nil && r.version < c.rules.NewestVersion {
		r.begin(r.version + 1)
	}
}

const wordsVaried = 32

// wordOrName matches a word, together with what follows if it is a name in JSON.
var wordOrName = regexp.MustCompile(`\w+("\s*:)?`)

// otherInitialData returns empty data, and copies in each of which one of the first words differs.
func otherInitialData(data string) []string {
	others := []string{""}
	for _, at := range wordOrName.FindAllStringIndex(data, -1) {
		if word := data[at[0]:at[1]]; !strings.HasSuffix(word, ":") && len(others) <= wordsVaried {
			others = append(others, data[:at[0]]+otherWord(word)+data[at[1]:])
		}
	}
	return others
}

// otherWord changes a word so that a boolean, a number, a name or a hexadecimal key mostly stays valid.
func otherWord(word string) string {
	stem, last := word[:len(word)-1], word[len(word)-1]
	switch {
	case word == "true":
		return "false"
	case word == "false":
		return "true"
	case last == '1':
		return stem + "2"
	}
	return stem + "1"
}
