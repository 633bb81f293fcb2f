package ration

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// fixture has one established client, which has not sent a request yet.
type fixture struct {
	*Rations
	now clock.Instant
}

var regular = message.PublicKey{0xff}

func key(i int) message.PublicKey { return message.PublicKey{1, byte(i), byte(i >> 8), byte(i >> 16)} }

func memberKey(i int) message.PublicKey { return message.PublicKey{2, byte(i)} }

func requests(client message.PublicKey, n int) []message.Request {
	list := make([]message.Request, n)
	for i := range list {
		list[i].Client = client
	}
	return list
}

func newFixture(t *testing.T) *fixture {
	var list []message.Member
	for i := range 4 {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: memberKey(i), Power: 1})
	}
	members, err := message.NewMembers(0, list)
	require.NoError(t, err)
	f := &fixture{New(members), clock.At(int64(clock.Second))}
	f.client(regular, 0)
	f.pass(probationStep)
	return f
}

func (f *fixture) pass(d clock.Duration) { f.now = f.now.Add(d) }

func (f *fixture) client(k message.PublicKey, n int) clock.Duration {
	defer f.Saw(f.now, requests(k, n))
	return f.FromClient(f.now, k, requests(k, n))
}

// suffer makes the established client active, and the ration apply as it does after a trial has harmed that client.
func (f *fixture) suffer() {
	f.trial = trial{began: f.now, next: f.now.Add(holdTime)}
	f.client(regular, 1)
}

// Nothing is rationed unless established clients are active, and members' statements are not activity (spec D2).
func TestNoRationsWithoutEstablishedWork(t *testing.T) {
	f := newFixture(t)
	statement := message.Statement{Kind: message.StatementSupports, Level: 1, Number: 1}.Request(memberKey(1))
	f.Saw(f.now, []message.Request{statement})
	require.False(t, f.active())
	require.Zero(t, f.client(key(1), 4096))

	f.suffer()
	require.Positive(t, f.client(key(2), 4096))
	f.pass(2 * period)
	require.Zero(t, f.client(key(3), 4096))
}

// New keys share one ration, however many they are, and an established client never waits (spec D2).
func TestNewKeysShareOneRation(t *testing.T) {
	f := newFixture(t)
	f.suffer()
	within := map[clock.Duration]int{}
	for i := range 5000 {
		wait := f.client(key(i), 1)
		require.LessOrEqual(t, wait, probationMax)
		within[(wait+clock.Second-1).Truncate(clock.Second)]++
	}
	require.Equal(t, rateMin, within[0], "the burst")
	require.Equal(t, rateMin, within[clock.Second])
	require.Zero(t, f.client(regular, 4096))
}

// A single new client is established after one second, and one of many after ten (spec D2).
func TestProbation(t *testing.T) {
	f := newFixture(t)
	f.suffer()
	for i := range 20 {
		require.Equal(t, min(clock.Duration(i+1)*probationStep, probationMax), f.client(key(i), 4096))
	}
	f.pass(probationMax)
	f.suffer()
	require.Zero(t, f.client(key(19), 4096))
	require.Equal(t, probationStep, f.client(key(20), 4096))
}

// The ration grows with the rate of established clients and members, and counts bytes too (spec D2).
func TestRationGrows(t *testing.T) {
	f := newFixture(t)
	long := requests(memberKey(1), 80)
	for i := range long {
		long[i].Op = make([]byte, 39*unitBytes)
	}
	f.Saw(f.now, long)
	f.pass(period)
	f.suffer()

	require.Zero(t, f.client(key(1), 2*3200/rateDivisor))
	require.Positive(t, f.client(key(1), 1))
}

// A steady flood is let through once in each step, so that it causes few blocks (spec D2).
func TestRationsComeInSteps(t *testing.T) {
	f := newFixture(t)
	f.suffer()
	released := map[clock.Instant]bool{}
	for i := range 100 {
		f.client(regular, 1)
		if wait := f.client(key(100+i), 4); wait > 0 {
			released[f.now.Add(wait)] = true
		}
		f.pass(10 * clock.Millisecond)
	}
	require.NotEmpty(t, released)
	require.LessOrEqual(t, len(released), 22, "of 400 requests, 128 are the burst and the others take 2.2 s")
}

// The keys that are remembered are bounded, and one that is in use stays among them (spec D1).
func TestKeysAreBounded(t *testing.T) {
	f := newFixture(t)
	for i := range 3 * keysMax {
		f.client(key(i), 0)
		if i%1000 == 0 {
			require.Zero(t, f.client(regular, 1000))
		}
	}
	require.LessOrEqual(t, len(f.keys)+len(f.oldKeys), 2*keysMax)
	require.Less(t, len(f.probations), 10)
}
