package userclient

import (
	"context"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/storequery"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// answering is a cluster whose answers a function chooses. An operation returns its nonce.
type answering func(query []byte) ([]byte, error)

func (a answering) Read(_ context.Context, query []byte) ([]byte, error) { return a(query) }

func (answering) Do(_ context.Context, op []byte) ([]byte, error) {
	e, err := signed.Parse(op)
	return fmt.Append(nil, "+", e.Nonce), err
}

func TestSlowClockSignsQueriesByTheAgreedTime(t *testing.T) {
	agreed := uint64(time.Now().Add(time.Hour).Unix())
	reads, older := 0, true
	user := newClient(t, nil)
	user.cluster = answering(func(query []byte) ([]byte, error) {
		reads++
		q, _ := signed.ParseQuery(query)
		switch {
		case string(query) == storequery.Time && older:
			return nil, fmt.Errorf("%w: %s", client.ErrQuery, string(signed.ErrQueryMalformed))
		case string(query) == storequery.Time:
			return storequery.Answer(query, agreed), nil
		case q.Expires < agreed:
			return nil, fmt.Errorf("%w: %s", client.ErrQuery, string(signed.ErrQueryExpired))
		}
		return fmt.Append(nil, q.Expires-agreed), nil
	})
	_, err := user.Query(t.Context(), nil)
	require.ErrorContains(t, err, "check the clock")

	older = false
	for _, want := range []int{3, 1} {
		reads = 0
		lifetime, err := user.Query(t.Context(), nil)
		require.NoError(t, err)
		require.Equal(t, "300", string(lifetime))
		require.Equal(t, want, reads)
	}
}

func TestLateAnswerServesLaterOperations(t *testing.T) {
	for highest, usable := range map[uint64]bool{1 << 60: true, math.MaxUint64: false} {
		synctest.Test(t, func(t *testing.T) {
			user := newClient(t, nil)
			user.window.offset = 0
			user.cluster = answering(func(query []byte) ([]byte, error) {
				time.Sleep(2 * noncePatience)
				return storequery.Answer(query, highest), nil
			})

			first, err := user.Do(within(t, noncePatience/10), nil)
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(time.Now().UnixMicro()), string(first))
			time.Sleep(askTimeout)
			second, err := user.Do(t.Context(), nil)

			require.NoError(t, err)
			require.Equal(t, usable, string(second) == fmt.Sprint(highest+1))
		})
	}
}
