package main

import (
	"context"
	"errors"
	"io"
	"iter"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/registry/deed"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// owner is the base point of Ed25519, and hence a valid key.
var owner, _ = crypto.ParsePublic("5866666666666666666666666666666666666666666666666666666666666666")

func newMirror(t *testing.T) (m *mirror, file string) {
	file = filepath.Join(t.TempDir(), "100% #1.db") // these characters are special in SQLite's URIs
	m, err := openMirror(file)
	require.NoError(t, err)
	t.Cleanup(func() { m.db.Close() })
	require.FileExists(t, file)
	return m, file
}

func selectText(t *testing.T, m *mirror, query string) (text string) {
	require.NoError(t, m.db.QueryRow(query).Scan(&text))
	return text
}

func rows(t *testing.T, m *mirror, table string) string {
	return selectText(t, m, `SELECT ifnull(group_concat(number || asset, ' ' ORDER BY number), '') FROM `+table)
}

func at(cluster byte, event uint64) client.Cursor {
	return client.Cursor{Cluster: message.Digest{cluster}, Event: event}
}

// script is a watcher that answers each cursor with an error, or with the registrations of some assets.
type script map[client.Cursor]struct {
	assets []string
	err    error
}

func (s script) WatchWithin(_ context.Context, after client.Cursor, _ time.Duration) iter.Seq2[[]client.Event, error] {
	return func(yield func([]client.Event, error) bool) {
		orOldest := after.OrOldest
		after.OrOldest = false
		if expired, ok := errors.AsType[*client.ExpiredError](s[after].err); ok && orOldest {
			after = expired.Oldest
		}
		for answer, ok := s[after]; ok; answer, ok = s[after] {
			var events []client.Event
			for _, asset := range answer.assets {
				after.Event++
				events = append(events, client.Event{Cursor: after, Data: []byte(deed.Deed{Asset: asset, Owner: owner}.String())})
			}
			if !yield(events, answer.err) {
				return
			}
		}
		yield(nil, io.EOF)
	}
}

func TestFailedBatchChangesNothing(t *testing.T) {
	m, _ := newMirror(t)
	cluster := script{
		at(0, 0): {assets: []string{"a"}},
		at(0, 1): {assets: []string{"b", "not a name"}},
	}
	require.ErrorContains(t, followEvents(t.Context(), cluster, m, false), "event 3 is not a deed")
	require.Equal(t, "1a", rows(t, m, "events"))
	require.Equal(t, "1", selectText(t, m, `SELECT cursor FROM progress`))
}

func TestRestoredCluster(t *testing.T) {
	m, _ := newMirror(t)
	cluster := script{
		at(0, 0): {assets: []string{"a", "b", "c"}},
		at(0, 3): {err: &client.RestoredError{Common: at(1, 1)}},
		at(1, 1): {assets: []string{"x"}},
	}
	require.ErrorIs(t, followEvents(t.Context(), cluster, m, false), io.EOF)
	require.Equal(t, "1a 2x", rows(t, m, "events"))
	require.Equal(t, "2b 3c", rows(t, m, "undone"))
}

func TestRestoredClusterHasItsOwnEpochs(t *testing.T) {
	m, _ := newMirror(t)
	require.NoError(t, m.setEpochs(message.Digest{1}, make([]message.EpochCert, 1)))
	epochs, err := m.epochs(message.Digest{2})
	require.NoError(t, err)
	require.Empty(t, epochs)
}

func TestExpiredCursor(t *testing.T) {
	m, _ := newMirror(t)
	cluster := script{
		at(0, 0): {assets: []string{"a"}},
		at(0, 1): {err: &client.ExpiredError{Oldest: at(0, 4)}},
		at(0, 4): {assets: []string{"e"}},
	}
	require.ErrorContains(t, followEvents(t.Context(), cluster, m, false), "--accept-gaps")
	require.Equal(t, "1a", rows(t, m, "events"))

	require.ErrorIs(t, followEvents(t.Context(), cluster, m, true), io.EOF)
	require.Equal(t, "1a 5e", rows(t, m, "events"))
}

func TestWithdrawnEvents(t *testing.T) {
	m, _ := newMirror(t)
	cluster := script{
		at(0, 0): {assets: []string{"a"}},
		at(0, 1): {err: client.ErrWithdrawn},
	}
	require.ErrorContains(t, followEvents(t.Context(), cluster, m, true), "a new --db")
	require.Equal(t, "1a", rows(t, m, "events"))
}
