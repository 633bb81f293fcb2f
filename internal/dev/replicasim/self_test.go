package replicasim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

// These tests check the simulation itself, on clusters whose replicas are never started.

func idleCluster(cfg config) *cluster {
	cfg.Replicas = 4
	return newCluster(cfg, &report{}, nil)
}

// Two operations were acknowledged one after the other. Each case is a final state and the check that it must fail.
func TestChecksNoticeWrongStates(t *testing.T) {
	first, second := entry{ID: 1, Block: 2, Mark: opTricky}, entry{Position: 1, ID: 2, Block: 3, Mark: opBinary}
	unfixed, moved := first, second
	unfixed.Mark, moved.Block = markWrong, 4
	for _, tc := range []struct {
		check string
		state state
	}{
		{"", state{note: binaryNote, entries: []entry{first, second}}},
		{"lost write", state{note: binaryNote, entries: []entry{second}}},
		{"lost write", state{note: mangledNote, entries: []entry{first, second}}},
		{"executed twice", state{note: binaryNote, entries: []entry{first, second, second}}},
		{"real-time order", state{note: binaryNote, entries: []entry{second, first}}},
		{"wrong state", state{note: binaryNote, entries: []entry{unfixed, second}}},
		{"result", state{note: binaryNote, entries: []entry{first, moved}}},
	} {
		c := idleCluster(config{})
		c.clients.calls = []call{
			{id: 1, op: opTricky, order: 1, result: first.bytes()},
			{id: 2, op: opBinary, after: 1, order: 2, result: second.bytes()},
		}
		c.checkState(c.nodes[0], tc.state)
		require.Equal(t, tc.check, c.check, "%+v: %s", tc.state, c.detail)
	}
}

func TestFaultBudget(t *testing.T) {
	c := idleCluster(config{Byzantine: []int{0}})
	require.False(t, c.nodes[1].afford((*node).loseVotes), "the Byzantine replica uses up f")
	require.True(t, c.nodes[1].afford((*node).loseBlocks))
	require.False(t, c.nodes[2].afford((*node).loseBlocks), "f+1 correct logs must stay")

	c = idleCluster(config{})
	for _, n := range c.nodes {
		n.process.Store(&process{})
		require.True(t, n.afford((*node).loseSnapshots))
	}
	require.True(t, c.nodes[0].afford((*node).mayCrash))
	require.False(t, c.nodes[1].afford((*node).mayCrash), "a quorum must keep its state")
	c.nodes[1].noteStop(true)
	require.True(t, c.nodes[1].afford((*node).mayCrash), "a graceful stop has saved its state")
}

// A replica whose process has ended or is about to cannot replace its snapshots, even if the operator has not noticed.
func TestFaultBudgetCountsEndingProcesses(t *testing.T) {
	for name, end := range map[string]func(*cluster){
		"a crash is armed":   func(c *cluster) { kill(c, action{On: []int{0}, N: 5}) },
		"a crash has struck": func(c *cluster) { kill(c, action{On: []int{0}}) },
		"it has stopped":     func(c *cluster) { close(c.nodes[0].running().ended) },
		"the earlier of two crashes is still armed": func(c *cluster) {
			kill(c, action{On: []int{0, 1}, N: 5})
			kill(c, action{On: []int{0}})
			c.nodes[0].process.Store(&process{})
		},
	} {
		c := idleCluster(config{})
		for _, n := range c.nodes {
			n.process.Store(&process{killed: make(chan struct{}), ended: make(chan struct{})})
		}
		end(c)
		c.nodes[0].loseSnapshots()
		c.nodes[3].loseSnapshots()
		require.True(t, c.nodes[0].dependent, name)
		require.False(t, c.nodes[3].dependent, name)
	}
}

// A crash that strikes one replica at its third write silences the other victim at the same moment.
func TestDeadProcessesNeitherWriteNorSend(t *testing.T) {
	c := idleCluster(config{})
	for _, n := range c.nodes {
		n.process.Store(&process{node: n, killed: make(chan struct{})})
	}
	require.True(t, kill(c, action{On: []int{0, 1}, N: 3}))
	n := c.nodes[0]
	f, err := processFS{n.disk, n.running()}.Create("file")
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("a"), 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("b"), 1)
	require.ErrorIs(t, err, errDead)
	require.Equal(t, "a", string(n.disk.Content("file")))
	require.False(t, processEndpoint{p: c.nodes[1].running()}.Send(n.key.Public(), transport.Frame{}))
	require.NoError(t, c.nodes[2].running().write())
}
