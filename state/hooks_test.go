package state_test

import (
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// These rules have no edition (spec X24).
func TestPanicInAHookIsARejection(t *testing.T) {
	rules := counting(1, "")
	rules.Query = func(*state.View, pbft.Query) ([]byte, error) { panic(unprintable{}) }
	rules.AdmitWatcher = func(*state.View, message.PublicKey) error { return (*fs.PathError)(nil) }
	rules.AdmitClient = func(_ message.PublicKey, op []byte) error {
		_ = op[1]
		return nil
	}
	inVirtualCluster(t, rules, func(c *virtualCluster) {
		c.start(allFour...)

		_, err := c.client.Do(c.t.Context(), []byte("x"))
		require.ErrorIs(c.t, err, client.ErrRejected)
		_, err = c.hosts[0].replica.Submit(c.t.Context(), []byte("x"))
		require.ErrorContains(c.t, err, "AdmitClient panicked")
		_, err = c.hosts[0].replica.Query(c.t.Context(), nil)
		require.ErrorContains(c.t, err, "Query panicked")
		for _, err := range c.client.Watch(c.t.Context(), client.Cursor{}) {
			require.ErrorContains(c.t, err, "AdmitWatcher panicked")
		}

		require.Equal(c.t, "+1", c.do("long enough"))
		require.Regexp(c.t, "AdmitClient panicked.*AdmitWatcher panicked.*Query panicked.*no new version", c.problemOf(0, "panic"))
	})
}

func TestLongCallIsAProblemThatNamesIt(t *testing.T) {
	pause := func(data string, function string) {
		if data == "slow "+function {
			time.Sleep(20 * time.Second)
		}
	}
	rules := state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			data := string(op.Data)
			clear(op.Data) // as a decoder may do
			tx.SetDeadline(data, time.Time{})
			pause(data, "Apply")
			return nil, nil
		},
		Expire: func(_ *state.Tx, name string) error {
			pause(name, "Expire")
			return nil
		},
		Query: func(_ *state.View, q pbft.Query) ([]byte, error) {
			pause(string(q.Data), "Query")
			return nil, nil
		},
	}
	inVirtualCluster(t, rules, func(c *virtualCluster) {
		c.start(allFour...)
		for function, subject := range map[string]string{"Apply": "operation", "Expire": "deadline", "Query": "query"} {
			data := "slow " + function
			c.later(data)
			go func() { _, _ = c.hosts[0].replica.Query(c.t.Context(), []byte(data)) }()

			require.Empty(c.t, c.problemOf(0, "long_call"))
			time.Sleep(10 * time.Second)
			require.Contains(c.t, c.problemOf(0, "long_call"), fmt.Sprintf("%s for the %s %q", function, subject, data))
			time.Sleep(time.Minute)
			require.Empty(c.t, c.problemOf(0, "long_call"))
		}
	})
}

func TestLongCallDuringTheStartIsLogged(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		m := new(machine)
		s.tune = func(cfg *pbft.Config) { cfg.Logger = slog.New(slog.NewTextHandler(m, nil)) }
		rules := counting(1, "fatal")
		require.NoError(t, s.restart(rules, 0))
		require.Error(t, s.submit("fatal"+strings.Repeat("!", 400)))
		rules.Apply = func(*state.Tx, pbft.Op) ([]byte, error) {
			time.Sleep(time.Minute)
			return nil, nil
		}

		require.NoError(t, s.restart(rules, 0))

		synctest.Wait()
		require.Equal(t, 1, m.logged(`call="Apply for the operation \"fatal!!!`))
	})
}

func TestRunningCallsCanBeToldApart(t *testing.T) {
	var store extension.Store
	var calls []extension.Call
	seats := table.New("seats", func(n int) int { return n })
	noting := table.NewIndex(seats, "noting", func(n int) int {
		calls = append(calls, store.Running())
		return n
	}).Since(1)
	s := newScripted(t, state.Config{NewestVersion: 1, Migrate: adopting(1), Indexes: []state.Index{noting}})
	store, _ = extension.As[extension.Store](s.Store)
	require.NoError(t, s.do(func(tx *state.Tx) { require.NoError(t, seats.Put(tx, 1)) }))

	s.block.Version = 1
	require.NoError(t, s.do(func(*state.Tx) { calls = append(calls, store.Running()) }))

	require.Equal(t, `Indexes for the index "seats.noting"`, calls[1].String())
	require.Equal(t, calls[0].Number+1, calls[1].Number)
	require.Empty(t, store.Running().Function)
}
