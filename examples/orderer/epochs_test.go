package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A follower that has the last block of an epoch must no longer trust the keys of that epoch.
func TestLastHeadOfAnEpochRetiresItsKeys(t *testing.T) {
	longtest.Slow(t)
	l := newLab(t)
	founding := l.newFollower(new([]block), nil) // before the change, which may be saved beside the genesis
	end := l.passAnEpoch()

	for member := range 4 { // a member that lagged may lack that head
		f := *founding
		receive := l.stream(&f, member)
		for f.tip.seq < end.Stable.Seq {
			require.NoError(t, f.advance(receive))
		}
		require.EqualValues(t, 1, f.members.Epoch())
	}
}

// After a fix, a follower and a member may have different certificates for the end of an epoch. The follower would refuse the
// member's head of that block, so it must get a later one.
func TestFollowerWithAnotherEndOfAnEpoch(t *testing.T) {
	longtest.Slow(t)
	l := newLab(t)
	end := l.passAnEpoch()
	end.Stable.State[0]++
	history := l.certifyAgain(end)

	for member := range 4 { // a member that lagged may lack that head
		var blocks []block
		l.catchUp(l.newFollower(&blocks, history), member)
		l.requireWhole(blocks)
	}
}

// passAnEpoch adds the spare as an observer, and lets the founders execute a later block. It returns the certificate of the change.
func (l *lab) passAnEpoch() message.EpochCert {
	l.load(1, 1)
	c, err := twothirds.Dial(l.genesis(), client.Config{})
	require.NoError(l.t, err)
	defer c.Close()
	spare, err := twothirds.ReadNode(l.file(4, "node.toml"))
	require.NoError(l.t, err)
	l.change(c, append(c.Members().List(), message.Member{ID: 4, Key: spare.Key.Public(), Address: l.ports[4]}))
	certs, err := c.Epochs(l.ctx)
	require.NoError(l.t, err)
	l.load(1, 1)
	for member := range 4 {
		l.await("a block of the new epoch", func() bool { return l.status(member).Executed > certs[0].Stable.Seq })
	}
	return certs[0]
}

// certifyAgain has the founders sign an altered end of the first epoch, and returns the history with that end.
func (l *lab) certifyAgain(end message.EpochCert) *message.Epochs {
	genesis, _, err := twothirds.ReadGenesis(l.genesis())
	require.NoError(l.t, err)
	cluster, _, err := genesis.Cluster()
	require.NoError(l.t, err)
	vote := message.Checkpoint{CheckpointBody: end.Stable.CheckpointBody}
	for i, v := range end.Stable.Votes {
		node, err := twothirds.ReadNode(l.file(int(v.Signer), "node.toml"))
		require.NoError(l.t, err)
		end.Stable.Votes[i].Sig, err = node.Key.Sign(vote.AppendSigned(nil, cluster))
		require.NoError(l.t, err)
	}
	history, err := genesis.Epochs(crypto.Ed25519{}, []message.EpochCert{end})
	require.NoError(l.t, err)
	return history
}

// stream connects a follower to a member, and returns a function that receives the next delivery.
func (l *lab) stream(f *follower, member int) func() (delivery, error) {
	conn, err := dialGRPC(l.ports[member])
	require.NoError(l.t, err)
	l.t.Cleanup(func() { conn.Close() })
	stream, err := callDeliver(l.ctx, conn, f.request())
	require.NoError(l.t, err)
	return func() (d delivery, err error) {
		err = stream.RecvMsg(&d)
		return d, err
	}
}
