package main

import (
	"fmt"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary"
)

func drawName(src adversary.Source) []byte { return fmt.Append(nil, "name", src.Draw("name", 5)) }

func TestTally(t *testing.T) {
	adversary.Check(t, adversary.ForDir(rules.Open), adversary.Workload(drawName))
}
