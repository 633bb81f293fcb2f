package userclient

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/storequery"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// The tests with real replicas are in package state, because a user's go mod tidy would follow them to Pebble.

// scripted is a cluster whose replies a function chooses. A leading "=" gets the envelope's digest.
type scripted func(e signed.Envelope) (string, error)

func (s scripted) Do(_ context.Context, op []byte) ([]byte, error) {
	e, _ := signed.Parse(op)
	reply, err := s(e)
	return []byte(strings.Replace(reply, "=", fmt.Sprintf("=%x ", sha256.Sum256(op)), 1)), err
}

func (scripted) Read(_ context.Context, query []byte) ([]byte, error) {
	return storequery.Answer(query, 0), nil
}

func newClient(t *testing.T, s scripted) *Client {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	c := New(nil, "shop", key)
	c.cluster = s
	return c
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestOutcomes(t *testing.T) {
	expired := &client.UnknownOutcomeError{Err: client.ErrSessionExpired}
	for _, c := range []struct {
		errs    []error // of the submissions before the reply
		reply   string
		want    error
		unknown bool
	}{
		{reply: "+paid"},
		{reply: "=succeeded 7 paid", errs: []error{expired, client.ErrForgotten, client.ErrResultTooLong, client.ErrSessionsFull}},
		{reply: "+paid", errs: []error{&client.UnknownOutcomeError{Err: client.ErrBundleRejected}, &client.UnknownOutcomeError{Err: client.ErrUnanswered}}},
		{reply: "=succeeded 7", want: ErrValueLost},
		{reply: "-no funds", want: result.Error("no funds")},
		{reply: "=refused 7 no funds", want: result.Error("no funds")},
		{reply: "=refused 7", want: ErrReasonLost},
		{reply: "=taken", want: ErrTaken},
		{reply: "=too-old", want: ErrTooOld, unknown: true},
		{reply: "-" + string(signed.ErrNonce), want: ErrTooOld, unknown: true},
		{reply: "-" + string(signed.ErrDeployment), want: signed.ErrDeployment},
		{reply: "-" + string(signed.ErrDeployment), errs: []error{expired}, want: errDeployment, unknown: true},
		{errs: []error{client.ErrTooLarge}, want: ErrNotSent},
		{errs: []error{expired, client.ErrClosed}, want: client.ErrClosed, unknown: true},
		{errs: []error{&client.UnknownOutcomeError{Err: client.ErrRejected}}, want: client.ErrRejected, unknown: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			sent := make(map[string]int)
			user := newClient(t, func(e signed.Envelope) (string, error) {
				attempt := sent[string(e.Message)]
				sent[string(e.Message)]++
				if attempt < len(c.errs) {
					return "", c.errs[attempt]
				}
				return c.reply, nil
			})

			value, err := user.Do(t.Context(), []byte("pay"))

			require.ErrorIs(t, err, c.want, c)
			require.Equal(t, err == nil, string(value) == "paid", c)
			require.Equal(t, c.unknown, errors.As(err, new(*UnknownOutcomeError)), c)
			require.False(t, c.unknown && errors.As(err, new(result.Error)), c)
			require.Len(t, sent, 1)
			synctest.Wait()
			require.Empty(t, user.window.span)
		})
	}
}

func TestTimedOutCallHoldsTheWindowUntilItIsResolved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reachable atomic.Bool
		var passed atomic.Int32
		user := newClient(t, func(e signed.Envelope) (string, error) {
			switch {
			case string(e.Payload) != "slow":
				passed.Add(1)
			case passed.Load() >= signed.Remembered:
				return "=too-old", nil
			case !reachable.Load():
				return "", client.ErrConnectionLimit
			}
			return "+", nil
		})
		_, err := user.Do(within(t, time.Second), []byte("slow"))
		var unknown *UnknownOutcomeError
		require.ErrorAs(t, err, &unknown)
		require.ErrorIs(t, err, client.ErrConnectionLimit)

		for range signed.Remembered {
			_, err = user.Do(within(t, time.Second), nil)
		}
		require.ErrorIs(t, err, ErrNotSent)
		require.EqualValues(t, signed.Remembered-1, passed.Load())

		reachable.Store(true)
		_, err = user.Do(t.Context(), nil)
		require.NoError(t, err)
		_, err = user.Resolve(t.Context(), unknown.Envelope)
		require.NoError(t, err, "only the client still has the outcome")
	})
}

func TestNewOperationsWaitForAnInheritedEnvelope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		user := newClient(t, func(e signed.Envelope) (string, error) {
			time.Sleep(time.Minute)
			return fmt.Sprint("+", e.Nonce), nil
		})
		envelope, _ := signed.Sign(user.key, "shop", math.MaxUint64-1, nil)
		_, err := user.Resolve(within(t, time.Second), envelope)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		_, err = user.Do(within(t, time.Second), nil)
		require.ErrorIs(t, err, ErrNotSent)

		nonce, err := user.Do(t.Context(), nil)
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(uint64(math.MaxUint64)), string(nonce))
		_, err = user.Do(t.Context(), nil)
		require.ErrorIs(t, err, errNoNonce)
	})
}

func TestFailedSaveSendsNothing(t *testing.T) {
	user := newClient(t, nil)

	_, err := user.SaveAndDo(t.Context(), nil, func([]byte) error { return errors.New("the disk is full") })
	require.ErrorAs(t, err, new(*UnknownOutcomeError))
	require.NotErrorIs(t, err, ErrNotSent)
	require.Panics(t, func() { _, _ = user.SaveAndDo(t.Context(), nil, func([]byte) error { panic("bug") }) })

	require.Empty(t, user.window.span)
}

func TestForeignEnvelopesAreNotSent(t *testing.T) {
	user := newClient(t, nil)
	otherUser, _ := signed.Sign(newClient(t, nil).key, "shop", 1, nil)
	otherDeployment, _ := signed.Sign(user.key, "shoe", 1, nil)
	damaged := []byte(strings.Replace(string(otherDeployment), "shoe", "shop", 1))

	for _, envelope := range [][]byte{nil, otherUser, otherDeployment, damaged} {
		_, err := user.Resolve(t.Context(), envelope)
		require.ErrorIs(t, err, errForeign)
	}
}
