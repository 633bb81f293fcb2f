package statetest_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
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

func TestWrapperForALowerLevelPassesWithANote(t *testing.T) {
	rules := state.Config{Apply: func(*state.Tx, pbft.Op) ([]byte, error) { return nil, nil }}
	store, err := rules.Open(t.TempDir())
	require.NoError(t, err)
	defer store.Close()
	begin := storeprobe.InMemory(store)
	x := solo.Tester{Open: func(string) (pbft.Application, error) { return &oldWrapper{store: begin()}, nil }}

	fault := x.Find([][]solo.Op{{{Data: []byte("a")}, {Data: []byte("b")}}}, 0)

	require.Nil(t, fault)
	_, untested := x.Summary()
	require.Contains(t, fmt.Sprint(untested), "feature level 3")
}
