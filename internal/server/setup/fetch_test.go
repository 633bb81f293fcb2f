package setup

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// answering is an endpoint that is connected to one key, and finds that key wherever it expects another.
type answering struct {
	Endpoint

	key transport.Peer
}

func (a answering) Link(expected transport.Peer) (transport.Link, bool) {
	if expected != a.key {
		return transport.Link{LastErr: &transport.IdentityError{Peer: a.key}}, true
	}
	return transport.Link{Connected: true}, true
}

func (answering) SetMembers(map[transport.Peer]string) error { return nil }

// The link to a member can be up before the attempt at Via has shown that the member is there.
func TestMemberOfAnotherClusterAnswersEarly(t *testing.T) {
	key, err := NewKey(filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	c, err := ReadCluster(filepath.Join(written(t), "genesis.toml"))
	require.NoError(t, err)
	member := c.Epochs.Members().At(0).Key
	x := &fetcher{
		Fetch: Fetch{Key: key, Via: "there:1", Members: true}, cluster: c,
		net: &Links{Endpoint: answering{key: member}}, wrong: make(map[transport.Peer]string),
	}

	x.handle(member, &message.Hello{Cluster: message.Digest{1}})
	x.handle(member, &message.EpochStatus{Answer: true})

	require.Contains(t, x.review(), "there:1 belongs to cluster")
	require.False(t, x.current, "the epoch of another cluster says nothing about this one")
}
