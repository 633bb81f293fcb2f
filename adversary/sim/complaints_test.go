package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

const (
	handedOverEarly = "primary handed over after a short term"
	suspectedEarly  = "primary suspected after a short term"
)

// lightLoad has fast disks and links, so that no queue lengthens a short term.
func lightLoad() sim.Scenario {
	return sim.Scenario{
		Seed: 1, Decisions: 100, Clients: 1, Ahead: 1, Views: true, Load: 2 * clock.Second, Term: 6 * clock.Second,
		SyncMax: ms / 4, ExecMax: ms / 4, Links: sim.Links{DelayMin: ms / 2, DelayMax: ms, InOrder: true},
	}
}

// complained has a client complain falsely to an audience, in each half floor of a period.
func complained(audience string, from, to clock.Duration) sim.Scenario {
	sc := lightLoad()
	sc.Floods = []sim.Flood{{Kind: sim.FloodComplaints, Keys: 1, Audience: audience, Replica: 1, Every: 100 * ms, From: from, To: to}}
	return sc
}

func complainedByMember() sim.Scenario {
	sc := lightLoad()
	sc.Byzantine = []sim.Liar{{Replica: 3, Behaviour: "complain"}}
	return sc
}

// unserved keeps a client's replies from it, while its pings are answered.
func unserved() sim.Scenario {
	sc := lightLoad()
	sc.Load = 0
	sc.Decisions = 5
	sc.Heal = 8 * clock.Second
	sc.Rules = []sim.Rule{{Do: sim.Drop, Kinds: []string{"REPLY"}}}
	return sc
}

// floodedByBytes has a Byzantine backup forward far more than its budget and its allowance.
func floodedByBytes() sim.Scenario {
	const bytes = 48 << 10
	sc := lightLoad()
	sc.Load = 500 * ms
	sc.OpBytes = bytes
	sc.Byzantine = []sim.Liar{{Replica: 3, Behaviour: "resign"}}
	sc.Floods = []sim.Flood{{Kind: sim.FloodOperations, Keys: 4, Replica: 1, Bytes: bytes, Forwarded: true, Every: ms, To: 400 * ms}}
	return sc
}

func TestComplaintsShortenTerms(t *testing.T) {
	longtest.Slow(t)
	for _, tc := range []struct {
		name          string
		sc            sim.Scenario
		reached, none string
	}{
		{"to the primary", complained("primary", 300*ms, 350*ms), handedOverEarly, suspectedEarly},
		{"to the backups", complained("backups", 300*ms, 350*ms), suspectedEarly, handedOverEarly},
		{"to one backup", complained("", 300*ms, 350*ms), suspectedEarly, "view changed"},
		{"in the first floor", complained("all", 100*ms, 150*ms), "complaint ignored at the start of a term", "view changed"},
		{"by a member", complainedByMember(), suspectedEarly, handedOverEarly},
		{"by a correct client", unserved(), "correct client complained", suspectedEarly},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := sim.Play(tc.sc)

			require.Nil(t, r.Failure)
			require.Positive(t, r.Marks[tc.reached])
			require.Zero(t, r.Marks[tc.none])
		})
	}
}

func TestFloodOfBytesMeetsBothLimits(t *testing.T) {
	longtest.Slow(t)

	r := sim.Play(floodedByBytes())

	require.Nil(t, r.Failure)
	require.Positive(t, r.Marks["requests forwarded beyond a member's budget"])
	require.Positive(t, r.Marks["link paused for the bytes of its requests"])
}
