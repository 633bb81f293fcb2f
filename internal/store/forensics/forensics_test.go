package forensics_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/emu"
	"github.com/twothirds-bft/twothirds/internal/store/forensics"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Unless a test says otherwise, members 0 and 1 collude, and sign no more than they must.
var colluders = []message.ReplicaID{0, 1}

func replica(t *testing.T, id message.ReplicaID) *emu.Driver {
	d := emu.New(t, emu.Config{Self: id})
	for _, name := range []string{"a", "b", "c", "d"} {
		d.Request(name) // so that a name has the same key in all drivers
	}
	return d
}

// decide has a replica decide one block with the colluders.
func decide(d *emu.Driver, view message.View, on message.Point, name string) *emu.Block {
	v := d.View(view)
	b := v.Block(on, name)
	v.Propose(b)
	v.Prepare(b.Point, colluders...)
	v.Commit(b.Point, colluders...)
	d.RequireDecided(b.Point)
	return b
}

func enter(d *emu.Driver, view message.View, pc *message.PrepareCert) {
	d.View(view).ViewChange(pc, colluders...)
	d.View(view).NewView(pc, 0, 1, 3)
}

// branches has the ways in which replica 3 decides against block "a" of view 0.
var branches = map[string]func(*emu.Driver){
	"equivocation": func(d *emu.Driver) { decide(d, 0, d.Root(), "b") },
	"amnesia": func(d *emu.Driver) {
		enter(d, 1, nil)
		decide(d, 1, d.Root(), "b")
	},
	"amnesia in a view that decides nothing": func(d *emu.Driver) {
		enter(d, 1, nil)
		b := d.View(1).Block(d.Root(), "b")
		d.View(1).Propose(b)
		enter(d, 4, d.View(1).PrepareCert(b.Point, 0, 1, 3))
		decide(d, 4, b.Point, "c")
	},
	"a hidden certificate of a higher block": func(d *emu.Driver) {
		b := d.View(0).Block(d.Root(), "b")
		c := d.View(0).Block(b.Point, "c")
		d.View(0).Propose(b, c)
		enter(d, 1, d.View(0).PrepareCert(c.Point, 0, 1, 3))
		decide(d, 1, c.Point, "d")
	},
}

// fork returns the logs of replicas 2 and 3 after a fork.
func fork(t *testing.T, branch func(*emu.Driver)) (*message.Door, forensics.Records, forensics.Records) {
	x, y := replica(t, 2), replica(t, 3)
	decide(x, 0, x.Root(), "a")
	branch(y)
	return x.Door(), x.Disk(), y.Disk()
}

func analyse(t *testing.T, door *message.Door, logs ...forensics.Log) *forensics.Findings {
	found, err := forensics.Analyse(door, logs)
	require.NoError(t, err)
	for _, e := range found.Proofs {
		_, err := door.Evidence(e)
		require.NoError(t, err)
	}
	return found
}

// The logs of both branches convict exactly the colluders, and one log convicts nobody (spec E2).
func TestForkConvictsTheColluders(t *testing.T) {
	for name, branch := range branches {
		t.Run(name, func(t *testing.T) {
			door, x, y := fork(t, branch)

			found := analyse(t, door, x, y)

			require.Equal(t, colluders, found.Convicted(0))
			require.Equal(t, message.Seq(1), found.Fork.Parted)
			require.Equal(t, &forensics.Findings{}, analyse(t, door, x, x))
			require.Equal(t, &forensics.Findings{}, analyse(t, door, y))
		})
	}
}

// forge returns copies of a log's messages, with broken signatures, and with true signatures in other places.
func forge(log forensics.Records) (forged forensics.Records) {
	broken := func(votes []message.CertVote) []message.CertVote {
		votes = slices.Clone(votes)
		for i := range votes {
			votes[i].Sig = make([]byte, len(votes[i].Sig))
		}
		return votes
	}
	for _, r := range log {
		switch m := r.Message.(type) {
		case *message.PrepareCert:
			unsigned, moved, rebased := *m, *m, *m
			unsigned.Votes = broken(m.Votes)
			moved.Chain[0]++
			rebased.Base++
			forged = append(forged, core.Record{Message: &unsigned}, core.Record{Message: &moved}, core.Record{Message: &rebased})
		case *message.CommitCert:
			higher, moved := *m, *m
			higher.Seq, higher.Votes = m.Seq+5, broken(m.Votes)
			for i := range higher.Votes {
				higher.Votes[i].Seq += 5
			}
			moved.Chain[0]++
			forged = append(forged, core.Record{Message: &higher}, core.Record{Message: &moved})
		case *message.NewView:
			other := *m
			other.Changes = slices.Clone(m.Changes)
			for i := range other.Changes {
				other.Changes[i].Rank.Seq += 7
			}
			forged = append(forged, core.Record{Message: &other})
		}
	}
	return forged
}

// A forged log neither hides a culprit nor adds one, wherever it stands among the others.
func TestForgedLogChangesNothing(t *testing.T) {
	for name, branch := range branches {
		door, x, y := fork(t, branch)
		forged := forge(slices.Concat(x, y))
		for at := range 3 {
			found := analyse(t, door, slices.Insert([]forensics.Log{x, y}, at, forensics.Log(forged))...)

			require.Equal(t, colluders, found.Convicted(0), name)
			require.NotNil(t, found.Fork, name)
		}
		require.Equal(t, &forensics.Findings{}, analyse(t, door, forged, x), name)
	}
}

// A faulty quorum can sign a decision of a later view alone. That shows a fork, and convicts nobody.
func TestQuorumForksWithoutAWitness(t *testing.T) {
	x := replica(t, 2)
	decide(x, 0, x.Root(), "a")
	other := x.View(5).CommitCert(x.View(5).Block(x.Root(), "b").Point, 0, 1, 3)

	found := analyse(t, x.Door(), forensics.Records(x.Disk()), forensics.Records{{Message: other}})

	require.NotNil(t, found.Fork)
	require.Empty(t, found.Proofs)
}

// A faulty quorum can make a correct primary inherit an invalid block of its own view. That proof is only conditional
// (spec E1).
func TestInheritedBlockConvictsNobody(t *testing.T) {
	d := replica(t, 1)
	v := d.View(1)
	b := v.BlockOf(d.Root(), []byte("invalid"))
	v.ViewChange(d.View(0).PrepareCert(b.Point, 0, 2, 3), 0, 2, 3)
	e := &message.Evidence{Kind: message.EvidencePayload, Culprit: 1, First: v.RequirePrepare(b.Point), Fork: d.Root().Chain, Header: b.Header, Raw: b.Raw}

	found := analyse(t, d.Door(), forensics.Records(d.Disk()), forensics.Records{{Evidence: e}})

	require.Len(t, found.Proofs, 1)
	require.Empty(t, found.Convicted(0))
}
