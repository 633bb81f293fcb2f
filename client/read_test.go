package client_test

import (
	"encoding/binary"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/transport"
)

// readable answers a query with the number of operations so far, unless the query asks for a failure.
type readable struct{ counter }

func (a *readable) Query(q pbft.Query) ([]byte, error) {
	switch string(q.Data) {
	case "error":
		return nil, errors.New("no such key")
	case "panic":
		panic("secret")
	}
	return binary.BigEndian.AppendUint64(nil, uint64(a.counter)), nil
}

// A read sees the writes before it and is not ordered. A failed query stops nothing (spec X4, Q1, Q4, Q5).
func TestRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replicas, cl := started(t, func() pbft.Application { return new(readable) }, transport.Limits{})
		synctest.Wait() // A link that came up during a read would add a message.
		ctx := within(t, time.Minute)
		for i := range uint64(3) {
			_, err := cl.Do(ctx, []byte("write"))
			require.NoError(t, err)
			want := binary.BigEndian.AppendUint64(nil, i+1)
			answer, err := cl.Read(ctx, nil)
			require.NoError(t, err)
			require.Equal(t, want, answer)
			answer, err = cl.ReadStale(ctx, nil, client.Stale{})
			require.NoError(t, err)
			require.Equal(t, want, answer)
		}
		_, errs := cl.ReadAll(ctx, [][]byte{[]byte("error"), []byte("panic"), nil})
		require.EqualError(t, errs[0], "client: the query failed: no such key")
		require.ErrorIs(t, errs[1], client.ErrQuery)
		require.NotContains(t, errs[1].Error(), "secret")
		require.NoError(t, errs[2])
		require.Equal(t, client.ReadStats{Answered: 9, Messages: 7}, cl.Status().Reads)
		for _, r := range replicas {
			require.NoError(t, r.Err())
		}
	})
}
