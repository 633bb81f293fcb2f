//go:build twothirds_bug

package sim_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// seededScenarios lists the files in testdata/seeded, with an invariant and the seeded bugs that violate it there. To add
// one, search with the bug enabled and save the failing scenario:
//
//	TWOTHIRDS_BUG=M63 go run ./internal/bug/overlay run ./cmd/twothirds simulate --for 60s
var seededScenarios = []struct {
	file, invariant string
	bugs            []string
}{
	{"budget-bundle", "I3", []string{"M581"}},
	{"budget-crowd", "X14", []string{"M585"}},
	{"budget-liar", "I10", []string{"M580"}},
	{"crash-during-download", "I13", []string{"M618"}},
	{"deferred-writes", "R7", []string{"M604"}},
	{"dispersal-1", "P3", []string{"M540", "M542", "M547"}},
	{"dispersal-1", "P4", []string{"M560", "M561"}},
	{"dispersal-2", "P3", []string{"M541"}},
	{"dispersal-2", "P4", []string{"M543"}},
	{"dispersal-3", "I18", []string{"M546"}},
	{"dispersal-4", "T8", []string{"M563"}},
	{"dispersal-members", "P3", []string{"M562"}},
	{"epoch-during-download", "G9", []string{"M147", "M423"}},
	{"fixes-1", "halt", []string{"M118"}},
	{"fixes-1", "I5", []string{"M120"}},
	{"fixes-2", "halt", []string{"M117", "M121"}},
	{"fixes-2", "I13", []string{"M119"}},
	{"fixes-2", "I2", []string{"M123"}},
	{"forge-past", "C7", []string{"M422"}},
	{"home-members", "G11", []string{"M531"}},
	{"home-reads", "I10", []string{"M530"}},
	{"keep-seat", "T8", []string{"M590", "M591"}},
	{"loss-after-congestion", "I13", []string{"M617"}},
	{"lost-blocks-1", "R2", []string{"M159"}},
	{"lost-blocks-2", "R2", []string{"M160"}},
	{"members-1", "G6", []string{"M48"}},
	{"members-1", "G4", []string{"M227"}},
	{"members-1", "F5", []string{"M228"}},
	{"members-1", "G5", []string{"M230"}},
	{"members-1", "I20", []string{"M235", "M236"}},
	{"members-1", "G9", []string{"M243"}},
	{"members-2", "D1", []string{"M233"}},
	{"members-3", "I17", []string{"M238"}},
	{"members-3", "I20", []string{"M239"}},
	{"old-snapshots", "I13", []string{"M616"}},
	{"omissions", "C5", []string{"M607"}},
	{"plans-1", "G14", []string{"M460", "M463"}},
	{"plans-1", "G15", []string{"M461", "M462"}},
	{"plans-2", "G14", []string{"M464"}},
	{"plans-2", "G15", []string{"M466"}},
	{"reactions-1", "I20", []string{"M12", "M29", "M50", "M92"}},
	{"reactions-2", "I20", []string{"M24", "M28", "M68", "M69", "M70", "M83", "M85", "M87", "M90", "M93"}},
	{"reactions-3", "I20", []string{"M26", "M30", "M79", "M95"}},
	{"reactions-4", "I20", []string{"M66", "M71", "M86", "M89"}},
	{"reactions-5", "I20", []string{"M99"}},
	{"reads", "Q1", []string{"M54", "M301"}},
	{"reads", "Q5", []string{"M303", "M304"}},
	{"reads-members", "Q2", []string{"M298"}},
	{"replaced-primary", "X2", []string{"M199"}},
	{"restart-after-download", "G9", []string{"M424"}},
	{"starve-latecomer", "C5", []string{"M420"}},
	{"unsigned-clients", "X2", []string{"M158"}},
	{"versions-1", "X8", []string{"M124", "M125"}},
	{"versions-1", "I18", []string{"M127"}},
	{"versions-2", "I9", []string{"M128"}},
	{"watches-1", "W2", []string{"M524"}},
	{"watches-1", "W3", []string{"M525", "M528"}},
	{"watches-1", "W1", []string{"M526"}},
	{"watches-1", "I13", []string{"M529"}},
	{"watches-2", "W3", []string{"M527"}},
}

// Each saved scenario violates an invariant with its seeded bugs, and none without them.
func TestSeededScenarios(t *testing.T) {
	for _, tc := range seededScenarios {
		for _, id := range tc.bugs {
			t.Run(id, func(t *testing.T) { requireFound(t, saved(t, "seeded/"+tc.file), id, tc.invariant) })
		}
	}
}

// requireFound requires a run of the scenario that violates one of the invariants with a seeded bug, and passes without
// it. It searches several schedules, because any change to the engine's messages reorders the events of a run.
func requireFound(t *testing.T, sc sim.Scenario, id string, invariants ...string) {
	t.Helper()
	const schedules = 200
	bug.Set(id)
	defer bug.Set()

	for i := range schedules {
		if f := sim.Play(sc).Failure; f != nil && slices.Contains(invariants, f.Oracle) {
			t.Logf("%s in schedule %d: %v", id, i, f)
			bug.Set()
			require.Nil(t, sim.Play(sc).Failure, "the run also fails without %s", id)
			return
		}
		sc.Seed++
	}

	t.Errorf("%s violates %s in none of %d schedules", id, invariants, schedules)
}
