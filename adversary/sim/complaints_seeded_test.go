//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

func TestSeededShortTerms(t *testing.T) {
	requireFound(t, complained("primary", 100*ms, 150*ms), "M645", "I20")
	requireFound(t, complained("backups", 300*ms, 350*ms), "M646", "I20", "T8")
	requireFound(t, complained("backups", 300*ms, 350*ms), "M647", "T13")

	slowStart := complained("all", 0, 12*clock.Second)
	slowStart.Load = 10 * clock.Second
	slowStart.Heal = clock.Second
	slowStart.Term = 2 * clock.Second
	for r := range 4 {
		slowStart.Disks = append(slowStart.Disks, sim.Disk{Replica: r, Fault: sim.Slow, By: 40 * ms, To: clock.Second})
	}
	requireFound(t, slowStart, "M648", "T13")

	censored := complained("all", 300*ms, 350*ms)
	censored.Wide = true
	censored.Clients = 4
	censored.Load = 4 * clock.Second
	censored.Byzantine = []sim.Liar{{Replica: 1, Behaviour: "censor"}}
	censored.Rules = []sim.Rule{{Do: sim.Drop, Kinds: []string{"PREFER"}, Always: true}} // only the false complaint arrives
	requireFound(t, censored, "M649", "I20")

	requireFound(t, complainedByMember(), "M650", "I20", "T8")
}

func TestSeededComplaints(t *testing.T) {
	requireFound(t, unserved(), "M651", "T13")
	requireFound(t, unserved(), "M653", "T13")

	cutOff := unserved()
	cutOff.Rules[0].Kinds = []string{"REPLY", "HEALTH"}
	requireFound(t, cutOff, "M652", "T13")
}

func TestSeededVolumes(t *testing.T) {
	requireFound(t, floodedByBytes(), "M654", "T10")
	requireFound(t, floodedByBytes(), "M655", "D6")
}
