package main

import (
	"log"
	"os"
	"testing"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestMain(m *testing.M) {
	// One simulation run suffices here. The tests of package state and the registry do the rest.
	if err := os.Setenv("TWOTHIRDS_SEED", "1"); err != nil {
		log.Fatal(err)
	}
	longtest.RunWithSlow(m, "^TestTally$")
}
