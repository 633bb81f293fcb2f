package replicasim

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// A forgery changes the manifest of a snapshot, and the application's part of its stream.
type forgery func(m *snapshot.Manifest, app []byte)

func falseState(m *snapshot.Manifest, app []byte) {
	app[8] = textNote
	s := must(readState(bytes.NewReader(app)))
	m.State = s.digest()
}

// No voter has state, so none can vouch for a snapshot, and three founders' keys certify and confirm a false one. The voters must
// answer nothing from it, and must reach the true state without an operator (spec G9).
func TestForgedSnapshotInAStuckEpoch(t *testing.T) {
	longtest.Slow(t)
	for name, forge := range map[string]forgery{
		"false state":         falseState,
		"does not restore":    func(_ *snapshot.Manifest, app []byte) { app[8] = textNote },
		"just below the root": nil,
		"false chain":         func(m *snapshot.Manifest, _ []byte) { m.Point.Chain[0]++ },
	} {
		for _, app := range []appKind{appSnapshotter, appDurableSnapshotter} {
			t.Run(name+"/"+string(app), func(t *testing.T) {
				if forge != nil {
					longtest.Only(t)
				}
				t.Parallel()
				runScript(t, stuckConfig(app), func(t *testing.T, c *cluster) { misleadVoters(t, c, forge) })
			})
		}
	}
}

// No peer has a block that could expose the forgery, so only time ends its trial.
func TestTrialEndsInTime(t *testing.T) {
	longtest.Slow(t)
	runScript(t, stuckConfig(appSnapshotter), func(t *testing.T, c *cluster) {
		misleadVoters(t, c, falseState)
		require.True(t, c.await(5*time.Minute, func() bool {
			return c.count(func(n *node) bool { return errors.Is(n.lastError, pbft.ErrStartAgain) }) > 0
		}))
	})
}

func stuckConfig(app appKind) config {
	return config{Seed: 1, Replicas: 4, Interval: 4, Keep: 4096, Segment: 4096, Padding: 1000, Level: 1, Changes: true, App: app, Flush: 1}
}

// postdate returns a forgery that is later than all true snapshots, and that no checkpoint below the root exposes.
func (n *node) postdate() forgery {
	c := n.cluster
	for b, err := range n.running().replica.Blocks(c.ctx, c.history.Root().Seq-c.genesis.Interval-1) {
		return func(m *snapshot.Manifest, app []byte) {
			m.Point = message.Point{Seq: must(b, err).Block.Header.Seq, Chain: b.Parent.Extend(b.Block.Header.Digest())}
			binary.BigEndian.PutUint64(app, uint64(m.Point.Seq))
			falseState(m, app)
		}
	}
	return nil
}

// misleadVoters runs the attack while the correct founders are down. If forge is nil, it uses postdate.
func misleadVoters(t *testing.T, c *cluster, forge forgery) {
	c.perform(action{Do: "load", N: 40})
	c.perform(action{Do: "replace-all", N: 1, Ms: 60_000})
	require.True(t, c.await(time.Minute, func() bool { return c.history.Epoch() == 2 }))
	c.pass(time.Second)
	founders, voters := c.machines[:4], c.machines[4:]
	if forge == nil {
		forge = founders[0].postdate()
	}
	for _, n := range founders {
		stop(n, action{})
	}
	founders[0].byzantine, founders[0].retired = true, true
	founders[0].offerForgery(forge)
	fetched := func(n *node) bool { return n.joiner() && n.lastError != nil }
	require.True(t, c.await(5*time.Minute, func() bool { return c.count(fetched) >= 2 }))

	for _, n := range voters {
		if p := n.running(); p != nil && p.app.state().seq > 0 {
			ctx, cancel := context.WithTimeout(c.ctx, time.Second)
			_, _, err := p.replica.State(ctx)
			cancel()
			require.Error(t, err, "%v answers from the false state", n)
		}
	}
	voters[0].stop() // it must not trust that state after a restart either
}

// forgeSnapshot returns the certificate and the parts of a changed copy of the replica's newest certified snapshot. The
// first two founders sign it.
func (n *node) forgeSnapshot(forge forgery) (message.SnapshotCert, [][]byte) {
	c, cert := n.cluster, *n.newestCertificate()
	file := must(snapshot.Open(diskFiles{node: n}, cert.Seq))
	m, stream := file.Manifest, must(io.ReadAll(file.Reader()))
	app := stream
	for range 2 { // the session table and the offers
		app = app[4+binary.BigEndian.Uint32(app):]
	}
	forge(&m, app)
	m.Chunks = []message.Digest{sha256.Sum256(stream)}

	cert = message.SnapshotCert{Epoch: c.history.Of(m.Point.Seq), Seq: m.Point.Seq, Root: m.Root()}
	door := message.NewDoor(c.history.Cluster(), c.history.Through(cert.Epoch).Members(), crypto.Ed25519{}, false, c.genesis.Limits())
	for id := range message.ReplicaID(2) {
		vote := &message.Snapshot{Epoch: cert.Epoch, Seq: cert.Seq, Root: cert.Root}
		must(door.Sign(c.machines[id].key, id, vote))
		cert.Votes = append(cert.Votes, message.CertVote{Signer: id, Seq: cert.Seq, Sig: vote.Sig})
	}
	return cert, [][]byte{m.Append(nil), stream}
}

// forgeCheckpoint returns a certificate of the first three founders that confirms a manifest (spec C7).
func (c *cluster) forgeCheckpoint(m *snapshot.Manifest) *message.CheckpointCert {
	history := c.history.Through(c.history.Of(m.Point.Seq))
	door := message.NewDoor(history.Cluster(), history.Members(), crypto.Ed25519{}, false, c.genesis.Limits())
	cert := &message.CheckpointCert{CheckpointBody: message.CheckpointBody{
		Epoch: history.Epoch(), Seq: m.Point.Seq, Chain: m.Point.Chain, State: m.State, Clients: m.Clients, Members: history.Members().Digest(),
	}}
	for id := range message.ReplicaID(3) {
		vote := &message.Checkpoint{CheckpointBody: cert.CheckpointBody}
		must(door.Sign(c.machines[id].key, id, vote))
		cert.Votes = append(cert.Votes, message.CertVote{Signer: id, Seq: cert.Seq, Sig: vote.Sig})
	}
	return cert
}

// offerForgery takes the place of a replica that is down, and serves a forged snapshot until the run ends.
func (n *node) offerForgery(forge forgery) {
	c, members, joined := n.cluster, map[transport.Peer]string{}, make(chan struct{})
	cert, parts := n.forgeSnapshot(forge)
	checkpoint := c.forgeCheckpoint(must(snapshot.ParseManifest(parts[0])))
	for _, other := range c.nodes {
		members[other.key.Public()] = other.address()
	}
	var links transport.Endpoint
	links = must(c.network.Join(n.key.Public(), transport.Config{Members: members, Handler: func(from transport.Peer, data []byte) {
		<-joined
		switch m, _ := wire.Decode(bytes.Clone(data)); m := m.(type) {
		case *message.Status:
			links.Send(from, transport.Frame{Data: frameOf(&message.Holds{First: cert.Seq, Snapshots: []message.SnapshotCert{cert}})})
		case *message.Fetch:
			if m.Want.Seq == cert.Seq {
				links.Send(from, transport.Frame{Data: frameOf(checkpoint)})
			}
		case *message.FetchState:
			if m.Root == cert.Root {
				links.Send(from, transport.Frame{Data: frameOf(&message.State{Seq: m.Seq, Root: m.Root, Part: m.Part, Data: parts[m.Part]})})
			}
		}
	}}))
	close(joined)
	context.AfterFunc(c.ctx, func() { _ = links.Close() })
}
