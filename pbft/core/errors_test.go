package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec C2: the error blames the results of operations only if they differ and the states do not.
func TestDivergedErrorSaysWhatDiffers(t *testing.T) {
	other := message.Digest{1}
	for own, want := range map[message.CheckpointBody]string{
		{Clients: other}:               "the results of operations or the session limits differ",
		{Clients: other, State: other}: "this replica has state",
		{Members: other}:               "this replica has state",
	} {
		require.ErrorContains(t, &core.DivergedError{Own: own}, want)
	}
}

func TestShowResults(t *testing.T) {
	session := message.SessionID{Seq: 3, Pos: 4}
	list := []core.Result{
		{Session: session, Number: 1, Seq: 5, Size: 2, Start: []byte("ok")},
		{Session: session, Number: 2, Index: 1, Seq: 6, Size: 100, Start: []byte("long")},
	}
	require.Empty(t, core.ShowResults(nil))
	require.Equal(t, "; this replica's latest results, to compare with those of other replicas:"+
		` operation 1.0 of session 3.4 in block 5: "ok", operation 2.1 of session 3.4 in block 6: "long"... (100 bytes)`, core.ShowResults(list))
}
