package pbft_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// A voter has missed the end of epoch 0, and the retired keys have gone on with it beyond that end. It then learns the true history,
// by which its last blocks belong to epoch 2. One faulty member could complete its signature to a proof (spec G16).
func TestMisledVoterSignsNoResultForALaterEpoch(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		certs, _ := c.retireThreeFounders()
		root := certs[len(certs)-1].Stable.Seq
		c.startAll()
		client := newRemote(t, c)
		session := client.open(0)
		for c.reps[3].Status().Stable.Seq <= root {
			c.submit(0, "forged")
		}
		q := message.Request{Session: session, Number: 1, Op: []byte("invented")}
		client.ask(0, q)
		reply := client.ask(3, q)
		signatures := func(m message.Message) (count int) {
			client.net.Send(c.keys[3].Public(), transport.Frame{Data: encoded(t, m)})
			c.rest()
			for len(client.signed) > 0 {
				if _, signed := (<-client.signed).(*message.Result); signed {
					count++
				}
			}
			return count
		}

		for i := range certs {
			signatures(&message.EpochStatus{Epoch: 2, Cert: &certs[i]})
		}

		require.EqualValues(t, 2, c.reps[3].Members().Epoch())
		require.NoError(t, c.reps[3].Err())
		require.Zero(t, signatures(&message.Certify{Session: q.Session, Number: q.Number, Request: reply.Request}))
	})
}

// Such a voter does not read from its forged state, although that is beyond the read points of the true voters (spec G16, Q9).
func TestMisledVoterDoesNotRead(t *testing.T) {
	shortEpochs(t, func(t *testing.T, c *cluster) {
		certs, keys := c.retireThreeFounders()
		root := certs[len(certs)-1].Stable.Seq
		c.tune = func(cfg *pbft.Config) { cfg.Application = &sleeper{counter: cfg.Application.(*counter)} }
		c.startAll()
		for c.reps[3].Status().Stable.Seq <= root {
			c.submit(0, "forged")
		}
		client := newRemote(t, c)
		for i := range certs {
			c.rest()
			client.net.Send(keys[3].Public(), transport.Frame{Data: encoded(t, &message.EpochStatus{Epoch: 2, Cert: &certs[i]})})
		}
		var answers atomic.Int64
		for _, key := range keys[4:] {
			var voter transport.Endpoint
			answer := func(from transport.Peer, frame []byte) {
				if m, _ := wire.Decode(frame); m.Kind() == message.KindFetchPoint {
					answers.Add(1)
					voter.Send(from, transport.Frame{Data: encoded(t, &message.ReadPoint{ID: m.(*message.FetchPoint).ID, Epoch: 2, Seq: root})})
				}
			}
			var err error
			voter, err = c.net.Join(key.Public(), transport.Config{Members: map[transport.Peer]string{key.Public(): "", keys[3].Public(): ""}, Handler: answer})
			require.NoError(t, err)
			defer voter.Close()
		}
		c.rest()

		_, err := c.reps[3].Read(within(t, 5*time.Second), nil)

		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.EqualValues(t, 3, answers.Load())
	})
}

// retireThreeFounders has replicas 0 to 2 give their votes to new members, while replica 3 is down. It returns the certificates and
// all keys, and leaves the cluster as it was before, with empty logs.
func (c *cluster) retireThreeFounders() ([]message.EpochCert, []*crypto.PrivateKey) {
	for i := range 3 {
		c.start(i, true)
	}
	c.change(0, "1111000")
	c.change(0, "0001111")
	certs := slices.Clone(c.reps[0].Epochs())
	for i := range 3 {
		require.NoError(c.t, c.reps[i].Close())
		c.logs[i] = memory.New()
	}
	keys := c.keys
	c.keys, c.logs, c.apps, c.reps = c.keys[:4], c.logs[:4], c.apps[:4], c.reps[:4]
	return certs, keys
}
