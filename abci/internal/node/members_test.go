package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func key(i int) *crypto.PrivateKey {
	k, _ := crypto.Generate(bytes.NewReader(bytes.Repeat([]byte{byte(i + 1)}, 32)))
	return k
}

func membersOf(powers ...uint64) (list []message.Member) {
	for i, power := range powers {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: key(i).Public(), Power: power})
	}
	return list
}

// viewOf returns a chain in which key i has the i-th power.
func viewOf(t *testing.T, powers ...uint64) *chain.View {
	list := slices.DeleteFunc(membersOf(powers...), func(m message.Member) bool { return m.Power == 0 })
	var text []string
	for _, m := range list {
		text = append(text, fmt.Sprintf(`{"Key":%s,"Power":%d}`, strings.ReplaceAll(fmt.Sprint(m.Key), " ", ","), m.Power))
	}
	v := new(chain.Validators)
	require.NoError(t, v.UnmarshalJSON([]byte("["+strings.Join(text, ",")+"]")))
	return &chain.View{State: chain.State{Current: v, Voters: v}}
}

// voter is a follower whose replica orders its signatures at once. Members 0 to 3 vote, and member 4 is an observer.
type voter struct {
	*follower

	t         *testing.T
	door      *message.Door
	level     uint32
	signed    int
	submitted []*message.Change
	orderErr  error
	changeErr error
	lines     strings.Builder
}

func newVoter(t *testing.T, self int) *voter {
	members, err := message.NewMembers(1, membersOf(1, 1, 1, 1, 0))
	require.NoError(t, err)
	v := &voter{t: t, door: message.NewDoor(message.Digest{1}, members, crypto.Ed25519{}, true, message.Limits{})}
	v.follower = &follower{key: key(self), replica: v, log: slog.New(slog.NewTextHandler(&v.lines, nil))}
	v.reconfigure = func(_ context.Context, c *message.Change) error {
		v.submitted = append(v.submitted, c)
		return v.changeErr
	}
	return v
}

func (v *voter) Door() *message.Door { return v.door }

func (v *voter) Status() pbft.Status { return pbft.Status{Level: pbft.Level{Current: v.level}} }

func (v *voter) Submit(_ context.Context, op []byte) ([]byte, error) {
	if v.orderErr == nil {
		v.signed++
		v.collect(v.key.Public(), op[1:])
	}
	return nil, v.orderErr
}

// hear passes on the signatures of other members for a change to some powers.
func (v *voter) hear(from message.Digest, powers []uint64, signers ...int) {
	for _, i := range signers {
		change := &message.Change{From: from, To: membersOf(powers...)}
		require.NoError(v.t, change.Sign(v.door.Cluster(), message.ReplicaID(i), key(i)))
		v.collect(key(i).Public(), change.Votes[0].Sig)
	}
}

// runFor runs the follower of a replica that is not behind.
func (v *voter) runFor(d time.Duration, view *chain.View) {
	ctx, cancel := context.WithTimeout(context.Background(), d+time.Millisecond)
	defer cancel()
	v.run(ctx, func() *chain.View { return view }, func() error { return nil })
}

var replaced = []uint64{1, 1, 1, 0, 1}

func TestFollowerCountsOnlyValidSignatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, view := newVoter(t, 0), viewOf(t, replaced...)
		from := v.door.Members().Digest()
		v.hear(from, replaced, 1)
		for _, spoil := range []func(){
			func() {}, // missing
			func() { v.collect(key(2).Public(), make([]byte, message.SignatureSize)) },
			func() { v.collect(key(2).Public(), v.signatures[key(1).Public()]) },
			func() { v.hear(message.Digest{9}, replaced, 2) },   // of another epoch
			func() { v.hear(from, []uint64{2, 1, 1, 0, 1}, 2) }, // for other validators
			func() { v.hear(from, replaced, 4, 5) },             // of an observer and a stranger
		} {
			spoil()
			v.runFor(time.Second, view)
			require.Empty(t, v.submitted)
			require.ErrorContains(t, v.difference(), "voters with power 2 have signed it, and it needs 3")
		}
		require.Equal(t, 2, v.signed, "a voter repeats its signature every five seconds")
		require.NotContains(t, v.signatures, key(5).Public())

		v.hear(from, replaced, 3)
		v.runFor(2*time.Second, view)
		require.Len(t, v.submitted, 1, "the replica may execute the change after the client has seen it succeed")
		next, err := v.door.Change(v.submitted[0])
		require.NoError(t, err)
		require.Equal(t, membersOf(replaced...), next.List())

		v.door = message.NewDoor(v.door.Cluster(), next, crypto.Ed25519{}, true, message.Limits{})
		v.runFor(time.Second, view)
		require.NoError(t, v.difference())
		require.Contains(t, v.lines.String(), "the voters are the application's validators")
	})
}

// Member 3 is faulty, and its successor does not run yet. If member 3 could submit the change that the others have
// signed, the quorum would be four of five, and its silence would stop the transaction that removes it.
func TestFaultyVoterCannotPromoteAbsentValidator(t *testing.T) {
	view, faulty := viewOf(t, 1, 1, 1, 1, 1), newVoter(t, 3)
	faulty.level, faulty.signatures = message.PlanLevel, make(map[message.PublicKey][]byte)
	for i := range 3 {
		v := newVoter(t, i)
		v.level = message.PlanLevel
		require.ErrorIs(t, v.step(t.Context(), view), errPending)
		maps.Copy(faulty.signatures, v.signatures)
	}
	require.ErrorIs(t, faulty.step(t.Context(), view), errPending)
	require.Len(t, faulty.submitted, 1)

	request := faulty.submitted[0].Request(key(9).Public(), faulty.door.Members().Epoch())
	require.NoError(t, faulty.door.SignRequest(key(9), &request))
	_, err := faulty.door.VerifyClient(request.Client, &message.Requests{List: []message.Request{request}})
	require.ErrorContains(t, err, "needs confirmations")
}

func TestFailedChangeIsRepeatedAndLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVoter(t, 4)
		v.changeErr = errors.New("replica 4 is offline")
		v.hear(v.door.Members().Digest(), replaced, 0, 1, 2)
		v.runFor(12*time.Second, viewOf(t, replaced...))
		require.Zero(t, v.signed, "an observer does not sign")
		require.Len(t, v.submitted, 3)
		require.ErrorIs(t, v.difference(), v.changeErr)
		require.Equal(t, 1, strings.Count(v.lines.String(), "offline"))

		other := []uint64{1, 1, 1, 2, 0}
		v.changeErr = nil
		v.hear(v.door.Members().Digest(), other, 0, 1, 2)
		v.runFor(followEvery, viewOf(t, other...))
		require.Len(t, v.submitted, 4, "another change does not wait for the failed one")
		require.ErrorIs(t, v.difference(), errPending)
	})
}

func TestFollowerSaysWhyItCannotFollow(t *testing.T) {
	small := viewOf(t, 1, 1, 1, 1)
	small.Current = viewOf(t, 1000, 1000, 1000, 1001).Current
	for want, view := range map[string]*chain.View{
		crypto.FormatPublic(key(5).Public()) + " are not members; add them as observers": viewOf(t, 1, 1, 1, 0, 1, 1),
		"keep their sum at or below 9007199254740992":                                    viewOf(t, 1<<53, 1, 1, 1),
		"only the powers differ":                                                         small,
	} {
		v := newVoter(t, 0)
		require.ErrorContains(t, v.step(t.Context(), view), want)
		require.Zero(t, v.signed)
	}
	v := newVoter(t, 0)
	v.orderErr = errors.New("overloaded")
	require.ErrorIs(t, v.step(t.Context(), viewOf(t, replaced...)), v.orderErr)
}

func TestLaggingFollowerSignsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVoter(t, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		v.run(ctx, func() *chain.View { return viewOf(t, replaced...) }, func() error { return chain.ErrNotReady })
		require.Zero(t, v.signed)
	})
}
