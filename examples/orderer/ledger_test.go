package main

import (
	"fmt"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestLedger(t *testing.T) {
	longtest.Slow(t)
	pay := func(src adversary.Source) []byte { return fmt.Appendf(nil, "pay %d", src.Draw("amount", 100)) }
	adversary.Check(t, adversary.ForDir(openLedger), adversary.Workload(pay))
}
