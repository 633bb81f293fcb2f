package statetest

import (
	"regexp"

	"github.com/twothirds-bft/twothirds/pbft"
)

// checkRemembered returns a report if Migrate leaves something in a variable on which later calls depend.
//
// A replica that restarts from its database loses that variable. The replicas of a test share it, and all give it the same
// value, so they never differ. This check therefore repeats a run while other clusters are founded in the same process.
func (c *checker) checkRemembered() string {
	if c.rules.Migrate == nil {
		return ""
	}
	c.counted = new(machine) // so these runs do not count as work
	alone := c.runBeside(func() {})
	for _, data := range otherInitialData(c.InitialData) {
		disturbed := c.runBeside(func() { newReplica(c.rules, data, expiriesInCheck).begin(c.rules.OldestVersion) })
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

const wordsVaried = 16

var alphanumeric = regexp.MustCompile(`[[:alnum:]]+`)

// otherInitialData returns empty data, and copies in which one of the first words ends with another digit. Numbers, names
// and hexadecimal keys mostly stay valid.
func otherInitialData(data string) []string {
	others := []string{""}
	for _, at := range alphanumeric.FindAllStringIndex(data, wordsVaried) {
		last, digit := at[1]-1, "1"
		if data[last] == '1' {
			digit = "2"
		}
		others = append(others, data[:last]+digit+data[last+1:])
	}
	return others
}
