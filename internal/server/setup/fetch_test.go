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

func (answering) Send(transport.Peer, transport.Frame) bool { return true }

// fetching returns a fetcher that does not know yet that the first member is at Via.
func fetching(t *testing.T) (*fetcher, *message.Members) {
	key, err := NewKey(filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	c, err := ReadCluster(filepath.Join(written(t), "genesis.toml"))
	require.NoError(t, err)
	members := c.Epochs.Members()
	return &fetcher{
		Key: key, Via: "there:1", Members: true, cluster: c,
		net: &Links{Endpoint: answering{key: members.At(0).Key}}, wrong: make(map[transport.Peer]string),
	}, members
}

var otherHello = &message.Hello{Cluster: message.Digest{1}}

// The link to a member can be up before the attempt at Via has shown that the member is there.
func TestMemberOfAnotherClusterAnswersEarly(t *testing.T) {
	x, members := fetching(t)

	x.handle(members.At(0).Key, otherHello)
	x.handle(members.At(0).Key, &message.EpochStatus{Answer: true})

	require.Contains(t, x.review(), "there:1 belongs to cluster")
	require.False(t, x.current, "the epoch of another cluster says nothing about this one")
}

// A replica announces its epoch before it answers a HELLO.
func TestAnotherClusterExplainsAnInvalidCertificate(t *testing.T) {
	x, members := fetching(t)
	invalid := &message.EpochStatus{Epoch: 1, Cert: &message.EpochCert{}}

	x.handle(members.At(0).Key, invalid)
	require.Contains(t, x.review(), "not valid")

	x.handle(members.At(0).Key, otherHello)
	x.handle(members.At(0).Key, invalid)
	require.Contains(t, x.review(), "belongs to cluster")
}

func TestComplaintConcernsOneLink(t *testing.T) {
	x, members := fetching(t)
	x.handle(members.At(0).Key, otherHello)

	x.handle(members.At(1).Key, &message.EpochStatus{Answer: true})
	require.True(t, x.current, "another member is still believed")

	x.handle(members.At(0).Key, nil)
	require.Empty(t, x.review(), "a new link may lead to another process")
}
