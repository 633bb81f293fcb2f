package verify_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
)

// inEpochOne returns the validator of an epoch 1 without replica 0, so each member has another index.
func (w *fixture) inEpochOne(t *testing.T) *message.Door {
	next, err := message.NewMembers(1, w.validator.Members().List()[1:])
	require.NoError(t, err)
	return message.NewDoor(w.validator.Cluster(), next, w.keys, true, w.validator.Limits())
}

// The filter of the old epoch drops nothing of the new one, and no vote passes because it was valid before (spec G8).
func TestPoolBeginsAnEpoch(t *testing.T) {
	w := newFixture(t)
	p := verify.New(w.validator, 1)
	p.Publish(&verify.Filter{View: 3})
	old := w.frame(t, 1, &message.Prepare{View: 3, Seq: 8})
	_, err := p.Member(1, old)
	require.NoError(t, err)

	p.SetEpoch(w.inEpochOne(t))

	v, err := p.Member(2, w.frame(t, 2, &message.Prepare{Epoch: 1, Base: 8, Seq: 9}))
	require.NoError(t, err)
	require.EqualValues(t, 1, v.Epoch())
	_, err = p.Member(1, old)
	require.ErrorIs(t, err, message.ErrEpoch)
}

// A member's vote of the next epoch arrives before the certificate. HELLO still returns it to that member (spec G10).
func TestHelloKeepsVotesAcrossASwitch(t *testing.T) {
	w := newFixture(t)
	p, vote := verify.New(w.validator, 1), &message.Commit{Epoch: 1, Seq: 9}
	_, err := p.Member(2, w.frame(t, 2, vote))
	require.ErrorIs(t, err, message.ErrEpoch)

	p.SetEpoch(w.inEpochOne(t))

	require.Equal(t, vote, p.Hello(2).Commit)
	require.Nil(t, p.Hello(3).Commit)
}

// HELLO returns only a member's own votes. A replica that is no member, or has just become one, gets none (spec R6).
func TestHelloHasOnlyOwnVotes(t *testing.T) {
	w := newFixture(t)
	p, empty := verify.New(w.validator, 1), &message.Hello{Cluster: w.validator.Cluster()}
	vote := w.frame(t, 7, &message.Commit{Seq: 1})

	_, err := p.Member(7, vote)
	require.Error(t, err)
	require.Equal(t, empty, p.Hello(7))

	_, err = p.Member(2, vote)
	require.Error(t, err)
	require.Equal(t, empty, p.Hello(2))

	next, err := message.NewMembers(1, append(w.validator.Members().List(), message.Member{ID: 7, Key: w.ring.Signer(7).Public()}))
	require.NoError(t, err)
	p.SetEpoch(message.NewDoor(w.validator.Cluster(), next, w.keys, true, w.validator.Limits()))
	require.Equal(t, empty, p.Hello(7))
}

// A change carries the signatures of members, so it waits for a permit even if its client does not sign (spec D2).
func TestChangeWaitsForAPermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		p, client := verify.New(w.validator, 1), w.ring.Signer(9).Public()
		vote := w.frame(t, 1, &message.Suspect{})
		change := w.frame(t, 9, &message.Requests{List: []message.Request{new(message.Change).Request(client, 0)}})
		w.keys.gate = make(chan struct{})
		go func() { _, _ = p.Member(1, vote) }()
		synctest.Wait()

		go func() { _, _ = p.Client(client, change) }()
		synctest.Wait()
		waiting := p.Counts()
		close(w.keys.gate)
		synctest.Wait()

		require.Zero(t, waiting)
		require.Equal(t, verify.Counts{Verified: 1, Refused: 1}, p.Counts())
	})
}

// Anyone may send a certificate, so the signatures in forged ones count toward the ration of new clients (spec D2,
// G11).
func TestEpochCertsOfNewClientsAreRationed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		p, start := w.rationed(t, nil), time.Now()
		frame := w.frame(t, 0, &message.EpochStatus{Cert: &message.EpochCert{Stable: message.CheckpointCert{Votes: make([]message.CertVote, 4)}}})
		for i := range rationBurst/4 + 1 {
			require.Zero(t, time.Since(start))
			_, err := p.Client(w.ring.Signer(100+i).Public(), frame)
			require.ErrorIs(t, err, message.ErrCert)
		}
		require.Positive(t, time.Since(start))
	})
}

// Only a certificate that ends the current epoch is verified, so no other status costs a new client anything (spec D2).
func TestOtherEpochStatusesAreNotRationed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		p, start := w.rationed(t, nil), time.Now()
		later := &message.EpochCert{Stable: message.CheckpointCert{Votes: make([]message.CertVote, 4)}}
		later.Stable.Epoch = 1
		checks := w.keys.count()

		for _, cert := range []*message.EpochCert{nil, later} {
			frame := w.frame(t, 0, &message.EpochStatus{Cert: cert})
			for i := range rationBurst {
				_, _ = p.Client(w.ring.Signer(100+i).Public(), frame)
			}
		}

		require.Zero(t, time.Since(start))
		require.Equal(t, checks, w.keys.count())
	})
}
