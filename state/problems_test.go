package state_test

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// machine has the clock, the disk and the log output of a replica.
type machine struct {
	vfs.FS

	unsynchronized, full atomic.Bool
	ahead                atomic.Int64

	mu     sync.Mutex
	output strings.Builder
}

func (m *machine) Now() (clock.Interval, error) {
	if m.unsynchronized.Load() {
		return clock.Interval{}, clock.ErrUnsynchronized
	}
	now := time.Now().Add(time.Duration(m.ahead.Load())).UTC()
	return clock.Interval{Earliest: now, Latest: now}, nil
}

func (m *machine) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if m.full.Load() {
		return vfs.DiskUsage{AvailBytes: 8 << 20, TotalBytes: 1 << 40}, nil
	}
	return vfs.DiskUsage{AvailBytes: 1 << 40, TotalBytes: 1 << 40}, nil
}

func (m *machine) Write(b []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.output.Write(b)
}

func (m *machine) logged(text string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Count(m.output.String(), text)
}

// fragile are rules whose deadline "bad" fails, and whose migration to version 1 fails while the last operation was
// "obstacle". The operation "panic" panics.
func fragile(newest uint32) state.Config {
	return state.Config{
		NewestVersion: newest,
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			if string(op.Data) == "panic" {
				panic("a bug")
			}
			tx.Set("last", op.Data)
			tx.SetDeadlineAfter(string(op.Data), 0)
			return nil, nil
		},
		Expire: func(_ *state.Tx, name string) error { return failIf(name == "bad") },
		Migrate: func(tx *state.Tx) error {
			tx.AdoptEdition(1)
			return failIf(string(tx.Get("last")) == "obstacle")
		},
	}
}

func failIf(fails bool) error {
	if fails {
		return errors.New("cannot")
	}
	return nil
}

func (s *single) page(route string) string {
	w := httptest.NewRecorder()
	admin.New(admin.Config{Replica: func() *pbft.Replica { return s.replica }}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, route, nil))
	return w.Body.String()
}

// Each problem shows in the status, the log and the metrics for as long as it lasts (spec S6).
func TestProblemsAreReported(t *testing.T) {
	longtest.Slow(t)
	type action func(*single, *machine)
	submit := func(op string) action { return func(s *single, _ *machine) { require.NoError(s.t, s.submit(op)) } }
	for kind, c := range map[string]struct{ cause, cure action }{
		"clock": {
			func(_ *single, m *machine) { m.unsynchronized.Store(true) },
			func(_ *single, m *machine) { m.unsynchronized.Store(false) },
		},
		"time_ahead": {
			func(s *single, m *machine) {
				m.ahead.Store(int64(time.Minute))
				submit("hold")(s, m)
				m.ahead.Store(0)
			},
			func(*single, *machine) { time.Sleep(time.Minute) },
		},
		"migration": {
			func(s *single, m *machine) {
				submit("obstacle")(s, m)
				require.NoError(s.t, s.restart(fragile(1), 0))
			},
			submit("removed"),
		},
		"deadline": {submit("bad"), func(*single, *machine) { time.Sleep(time.Hour) }},
		"panic":    {submit("panic"), func(*single, *machine) { time.Sleep(time.Hour) }},
		"disk": {
			func(_ *single, m *machine) { m.full.Store(true) },
			func(_ *single, m *machine) { m.full.Store(false) },
		},
	} {
		t.Run(kind, func(t *testing.T) {
			withSingle(t, func(t *testing.T, s *single) {
				m := &machine{FS: s.files}
				statedb.Mounts.Store(s.dir, vfs.FS(m))
				s.tune = func(cfg *pbft.Config) { cfg.Wall, cfg.Logger = m, slog.New(slog.NewTextHandler(m, nil)) }
				require.NoError(t, s.restart(fragile(0), 0))
				then := func(do action) []pbft.Problem {
					do(s, m)
					synctest.Sleep(2 * time.Second)
					return s.replica.Status().Problems
				}
				require.Empty(t, then(submit("hold")))
				require.Contains(t, s.page("/status"), `"agreed_time":"2000-`)

				require.Len(t, then(c.cause), 1)
				require.Contains(t, s.page("/status"), `"kind":"`+kind+`"`)
				require.Contains(t, s.page("/metrics"), `twothirds_problem{kind="`+kind+`",replica="0",replica_id="0"} 1`)

				require.Empty(t, then(c.cure))
				require.Equal(t, 1, m.logged(`has a problem" replica=0 kind=`+kind))
				require.Equal(t, 1, m.logged(`has ended" replica=0 kind=`+kind))
			})
		})
	}
}

func TestMetricsOfTheDatabase(t *testing.T) {
	withSingle(t, func(t *testing.T, s *single) {
		s.countTo(9)

		page := s.page("/metrics")

		require.Regexp(t, `twothirds_state_lookups_total\{.*result="hit"\} [1-9]`, page)
		require.Regexp(t, `twothirds_state_lookups_total\{.*result="miss"\} [1-9]`, page)
		require.Contains(t, page, "\ntwothirds_state_compaction_backlog_bytes{")
	})
}
