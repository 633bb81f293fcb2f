package statetest_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// oldWrapper counts the operations of a store, which is correct only below feature level 3.
type oldWrapper struct {
	store pbft.Application
	count int
}

func (w *oldWrapper) Execute(b *pbft.Block) [][]byte {
	w.count += len(b.Ops)
	return w.store.Execute(b)
}

func (w *oldWrapper) Digest() pbft.Digest {
	return sha256.Sum256(fmt.Append(nil, w.count, w.store.Digest()))
}

// charger counts an operation before it charges for it, and runs a store as a module.
type charger struct{ oldWrapper }

func (c *charger) Execute(b *pbft.Block) [][]byte {
	return b.Each(func(op pbft.Op, budget *pbft.Budget) []byte {
		results := c.oldWrapper.Execute(&pbft.Block{Seq: message.Seq(c.count + 1), Ops: []pbft.Op{op}})
		budget.Charge(1, 1)
		return results[0]
	})
}

var twoOperations = [][]solo.Op{{{Data: []byte("a")}, {Data: []byte("b")}}}

// Code that charges by itself is meant for level 3, so its store does not excuse it.
func TestOwnChargesAroundAStoreAreChecked(t *testing.T) {
	begin := inMemory(storing(func() any { return 1 }))
	x := solo.Tester{Open: func(string) (pbft.Application, error) { return &charger{oldWrapper{store: begin()}}, nil }}

	fault := x.Find(twoOperations, 0)

	require.NotNil(t, fault)
	require.EqualValues(t, "postpone", fault.Cause)
}

// unread fails a test if its state is read, which would race with the timers of an application that passes.
type unread struct {
	oldWrapper

	t *testing.T
}

func (u *unread) DescribeState() string {
	u.t.Error("the state was read")
	return ""
}

func TestWrapperForALowerLevelPassesWithANote(t *testing.T) {
	rules := state.Config{Apply: func(*state.Tx, pbft.Op) ([]byte, error) { return nil, nil }}
	store, err := rules.Open(t.TempDir())
	require.NoError(t, err)
	defer store.Close()
	begin := storeprobe.InMemory(store)
	x := solo.Tester{Open: func(string) (pbft.Application, error) { return &unread{oldWrapper{store: begin()}, t}, nil }}

	fault := x.Find(twoOperations, 0)

	require.Nil(t, fault)
	_, untested := x.Summary()
	require.Contains(t, fmt.Sprint(untested), "feature level 3")
}
