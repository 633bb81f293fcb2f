package state_test

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

var errSpam = errors.New("no spam")

// serving returns rules that count operations, reject "spam", and have a metric.
func serving() state.Config {
	rules := counting(1, "")
	rules.Metrics = prometheus.NewGauge(prometheus.GaugeOpts{Name: "accounts"})
	rules.AdmitClient = func(_ message.PublicKey, op []byte) error {
		if string(op) == "spam" {
			return errSpam
		}
		return nil
	}
	return rules
}

func TestAdmitClientAndMetricsOfTheRules(t *testing.T) {
	for _, embeds := range []bool{false, true} {
		withSingle(t, func(t *testing.T, s *single) {
			rules := serving()
			s.embeds = embeds
			require.NoError(t, s.restart(rules, 0))

			require.ErrorIs(t, s.submit("spam"), errSpam)
			require.NoError(t, s.submit("operation"))

			store, _ := setup.StoreOf(s.store)
			require.Same(t, rules.Metrics, store.Metrics())
		})
	}
}

// module passes a block of its own to the application that it wraps.
type module struct{ pbft.Application }

func (m module) Execute(b *pbft.Block) [][]byte {
	return m.Application.Execute(&pbft.Block{Seq: b.Seq, Ops: b.Ops})
}

// twoStores embeds one store, and hides another.
type twoStores struct {
	*state.Store

	second *state.Store
}

func (a twoStores) Execute(b *pbft.Block) [][]byte {
	a.second.Execute(b)
	return a.Store.Execute(b)
}

// A replica reports a store that it cannot reach, and goes on with the same results (spec S6).
func TestHiddenStoreIsAProblem(t *testing.T) {
	second, err := counting(1, "").Open(statedb.InMemory)
	require.NoError(t, err)
	defer second.Close()
	for name, c := range map[string]struct {
		wrap     func(*state.Store) pbft.Application
		problems int
	}{
		"itself":    {itself, 0},
		"embedded":  {embedded, 0},
		"interface": {func(s *state.Store) pbft.Application { return struct{ pbft.Durable }{s} }, 1},
		"module":    {func(s *state.Store) pbft.Application { return module{s} }, 1},
		"second":    {func(s *state.Store) pbft.Application { return twoStores{s, second} }, 1},
	} {
		withSingle(t, func(t *testing.T, s *single) {
			m, rules := new(machine), counting(1, "")
			rules.NewestVersion = 1 // the trial of a migration must not count
			rules.Migrate = func(*state.Tx) error { return nil }
			s.tune = func(cfg *pbft.Config) {
				cfg.Application = c.wrap(s.store)
				cfg.Logger = slog.New(slog.NewTextHandler(m, nil))
			}
			require.NoError(t, s.restart(rules, 0))

			require.NoError(t, s.submit("first"))
			synctest.Sleep(2 * time.Second)
			result, err := s.replica.Submit(t.Context(), []byte("second"))

			require.NoError(t, err, name)
			require.Equal(t, "+2", string(result), name)
			require.Len(t, s.replica.Status().Problems, c.problems, name)
			require.Equal(t, c.problems, m.logged("kind=hidden_store"), name)
		})
	}
}

// Before the first checkpoint, the start refuses a wrapper that is no pbft.Durable without executing a block (spec X7).
func TestHiddenStoreDoesNotStartEmpty(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		s.tune = func(cfg *pbft.Config) { cfg.Application = struct{ pbft.Application }{s.store} }
		require.NoError(t, s.restart(counting(1, ""), 0))
		require.NoError(t, s.submit("first"))

		require.ErrorContains(t, s.restart(counting(1, ""), 0), "embedding a *state.Store")
	})
}

// A wrapper that is no pbft.Durable gets all blocks again after a restart, although its store has them already.
func TestErrorNamesAHiddenStore(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		s.tune = func(cfg *pbft.Config) { cfg.Application = struct{ pbft.Application }{s.store} }
		require.NoError(t, s.restart(counting(1, ""), 0))
		for s.replica.Status().Stable.Seq == 0 {
			require.NoError(t, s.submit("more"))
		}

		err := s.restart(counting(1, ""), 0)
		if err == nil {
			<-s.replica.Done()
			err = s.replica.Err()
		}

		require.ErrorContains(t, err, "hides its *state.Store")
		require.ErrorContains(t, err, "move the application's storage")
	})
}
