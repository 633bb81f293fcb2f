package userclient

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
)

func TestEnvelopeWithdrawnDuringItsSaveIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		user := newClient(t, func(e signed.Envelope) (string, error) {
			if string(e.Payload) != signed.Withdrawal {
				return "+paid", nil
			}
			time.Sleep(time.Minute)
			return "-malformed", nil
		})

		_, err := user.SaveAndDo(t.Context(), []byte("pay"), func(envelope []byte) error {
			_, _ = user.Withdraw(within(t, time.Second), envelope)
			return nil
		})
		time.Sleep(time.Hour)

		require.ErrorIs(t, err, ErrWithdrawn)
	})
}

// Rules whose payloads are envelopes too refuse a withdrawal in the store's words.
func TestWithdrawalWinsWhateverTheRulesSay(t *testing.T) {
	for _, reply := range []string{"+", "=refused 7", "-" + string(signed.ErrMalformed), "=refused 7 " + string(signed.ErrSignature)} {
		user := newClient(t, func(signed.Envelope) (string, error) { return reply, nil })
		envelope, _ := signed.Sign(user.key, "shop", 1, nil)

		_, err := user.Withdraw(t.Context(), envelope)

		require.ErrorIs(t, err, ErrWithdrawn, reply)
	}
}

func TestExecutedWithdrawalIsReported(t *testing.T) {
	for reply, want := range map[string]error{
		"+counted":             ErrWithdrawalExecuted,
		"=succeeded 7 counted": ErrWithdrawalExecuted,
		"=succeeded 7":         ErrWithdrawalExecuted,
		"-malformed":           ErrWithdrawn,
		"=refused 7 malformed": ErrWithdrawn,
		"=refused 7":           ErrWithdrawn,
	} {
		user := newClient(t, func(signed.Envelope) (string, error) { return reply, nil })
		envelope, _ := signed.Sign(user.key, "shop", 1, nil)

		value, err := user.Withdraw(t.Context(), envelope)

		require.Equal(t, want, err, reply)
		require.Nil(t, value, "the value is not that of the operation")
		refusal, _ := errors.AsType[result.Error](err)
		require.Equal(t, ErrWithdrawn, refusal)
	}
}

// Another process has withdrawn the envelope, which this one goes on submitting after its caller has left.
func TestWithdrawLooksBehindTaken(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			user := newClient(t, func(e signed.Envelope) (string, error) {
				time.Sleep(time.Minute)
				if string(e.Payload) == signed.Withdrawal {
					return "=succeeded 7 counted", nil
				}
				return "=taken", nil
			})
			_, err := user.Do(within(t, time.Second), []byte("pay"))
			unknown, ok := errors.AsType[*UnknownOutcomeError](err)
			require.True(t, ok)
			time.Sleep(wait)

			_, err = user.Withdraw(t.Context(), unknown.Envelope)

			require.Equal(t, ErrWithdrawalExecuted, err)
		})
	}
}

func TestWithdrawKeepsTakenIfItLearnsNothing(t *testing.T) {
	for name, patience := range map[string]time.Duration{"the nonce is forgotten": time.Hour, "no answer comes in time": time.Second} {
		synctest.Test(t, func(t *testing.T) {
			user := newClient(t, func(e signed.Envelope) (string, error) {
				time.Sleep(time.Minute)
				if string(e.Payload) == signed.Withdrawal {
					return "=too-old", nil
				}
				return "=taken", nil
			})
			_, err := user.Do(within(t, time.Second), []byte("pay"))
			unknown, ok := errors.AsType[*UnknownOutcomeError](err)
			require.True(t, ok)
			time.Sleep(time.Hour)

			_, withdrawn := user.Withdraw(within(t, patience), unknown.Envelope)
			_, resolved := user.Resolve(t.Context(), unknown.Envelope)

			require.Equal(t, ErrTaken, withdrawn, name)
			require.Equal(t, ErrTaken, resolved, name)
		})
	}
}

type faultySigner struct{ crypto.Signer }

func (s faultySigner) Sign([]byte) ([]byte, error) { return s.Signer.Sign([]byte("another message")) }

func TestInvalidWithdrawalDoesNotWin(t *testing.T) {
	user := newClient(t, func(signed.Envelope) (string, error) { return "-" + string(signed.ErrSignature), nil })
	envelope, _ := signed.Sign(user.key, "shop", 1, nil)
	user.key = faultySigner{user.key}

	_, err := user.Withdraw(t.Context(), envelope)

	require.Equal(t, &UnknownOutcomeError{Envelope: envelope, Err: errSigner}, err)
}

func TestEnvelopeThatTheCallerHasIsNeverUnsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		user := newClient(t, func(signed.Envelope) (string, error) {
			time.Sleep(time.Minute)
			return "", client.ErrTooLarge
		})
		_, err := user.Do(within(t, time.Second), nil)
		unknown, ok := errors.AsType[*UnknownOutcomeError](err)
		require.True(t, ok)

		_, err = user.Resolve(t.Context(), unknown.Envelope)

		require.ErrorIs(t, err, client.ErrTooLarge)
		require.NotErrorIs(t, err, ErrNotSent)
	})
}
