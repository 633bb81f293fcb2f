package main

import (
	"fmt"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func drawName(src adversary.Source) []byte { return fmt.Append(nil, "name", src.Draw("name", 5)) }

func TestTally(t *testing.T) {
	longtest.Slow(t)
	t.Setenv("TWOTHIRDS_SEED", "1") // one simulation run; the tests of package state and the registry do the rest
	adversary.Check(t, adversary.ForDir(rules.Open), adversary.Workload(drawName))
}
