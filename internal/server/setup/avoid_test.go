package setup

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A start and a reload refuse the same lists, and a refused reload changes nothing (spec V10).
func TestInvalidAvoidIsRefused(t *testing.T) {
	for list, want := range map[string]string{
		"[1, 2]": "voting power 2, and at most f = 1",
		"[7]":    "replica 7 is not a member",
		"[1, 1]": "replica 1 is listed twice",
		"[-1]":   "avoid",
		`["a"]`:  "avoid",
	} {
		path, set := nodeWith(t)
		set("avoid = [3]")
		n, err := ReadNode(path)
		require.NoError(t, err)
		n.gate.log = slog.New(slog.DiscardHandler)

		set("avoid = %s\nclient_keys = []", list)
		_, err = ReadNode(path)

		require.ErrorContains(t, err, want, list)
		require.ErrorContains(t, n.Reload(), want, list)
		require.Equal(t, []message.ReplicaID{3}, n.avoided())
		require.Nil(t, n.Clients().Keys)
	}
}

// A list that a change of members has made invalid does not prevent the reload of other settings.
func TestUnchangedAvoidIsAccepted(t *testing.T) {
	path, set := nodeWith(t)
	n, err := ReadNode(path)
	require.NoError(t, err)
	n.gate.log, n.gate.avoid = slog.New(slog.DiscardHandler), []message.ReplicaID{7}

	set("avoid = [7]\nclient_keys = []")

	require.NoError(t, n.Reload())
	require.NotNil(t, n.Clients().Keys)
}
