package index

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/libs/pubsub/query"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// rig is an index on disk with a journal in memory.
type rig struct {
	*Index

	t       *testing.T
	dir     string
	journal *journal.Journal
	stop    func()
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	j, err := journal.Open(new(journal.Memory))
	require.NoError(t, err)
	return &rig{t: t, dir: t.TempDir(), journal: j, stop: func() {}}
}

// next returns the next height. Each transaction is the value of its attribute pay.to. One with a leading "!" is the
// rest of it, and fails without events.
func (r *rig) next(txs ...string) *journal.Height {
	_, last := r.journal.Range()
	h := &journal.Height{Request: &abci.RequestFinalizeBlock{Height: last + 1, Hash: fmt.Append(nil, txs)}, Response: new(abci.ResponseFinalizeBlock)}
	for _, tx := range txs {
		result := &abci.ExecTxResult{Events: []abci.Event{
			{Type: "pay", Attributes: []abci.EventAttribute{{Key: "to", Value: tx, Index: true}, {Key: "note", Value: "x"}}},
			{Type: "pay", Attributes: []abci.EventAttribute{{Key: "to", Value: tx, Index: true}}},
			{Type: "tx", Attributes: []abci.EventAttribute{{Key: "height", Value: "1", Index: true}}},
		}}
		if rest, failed := strings.CutPrefix(tx, "!"); failed {
			tx, result = rest, &abci.ExecTxResult{Code: 1}
		}
		h.Request.Txs = append(h.Request.Txs, []byte(tx))
		h.Response.TxResults = append(h.Response.TxResults, result)
	}
	h.TxHashes = journal.HashAll(h.Request.Txs)
	return h
}

// add appends a height for each list of transactions.
func (r *rig) add(lists ...string) {
	for _, list := range lists {
		require.NoError(r.t, r.journal.Append(r.next(strings.Fields(list)...)))
	}
}

// restart runs a new index until it has reached the confirmed height.
func (r *rig) restart(confirmed int64) {
	r.stop()
	r.Index = New(Config{
		Dir: r.dir, Journal: r.journal, InitialHeight: 1, Logger: slog.New(slog.NewTextHandler(r.t.Output(), nil)),
		Confirmed: func(ctx context.Context, above int64) (int64, error) {
			if above >= confirmed {
				<-ctx.Done()
			}
			return confirmed, ctx.Err()
		},
	})
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	r.stop = func() {
		cancel()
		running.Wait()
	}
	r.t.Cleanup(r.stop)
	r.Await(ctx, confirmed)
	require.Equal(r.t, confirmed, r.Span().Last)
}

// find returns the matches as HEIGHT.INDEX, or the error.
func (r *rig) find(text string, first, last int64) string {
	places, err := r.Search(r.t.Context(), query.MustCompile(text).Syntax(), first, last)
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, p := range places {
		tx, err := r.Result(p)
		require.NoError(r.t, err)
		require.Len(r.t, tx.Result.Events[0].Attributes, 2, "the result keeps attributes that are not indexed")
		all = append(all, fmt.Sprintf("%d.%d", tx.Height, tx.Index))
	}
	return strings.Join(all, " ")
}

const toAda = "pay.to='ada'"

func TestQueries(t *testing.T) {
	r := newRig(t)
	r.add("ada bob", "5 70", "ada/x adam", "", "", "", "", "", "bob ada", "ada", "ada")
	r.restart(10)

	require.Equal(t, "1.0 9.1 10.0", r.find(toAda, 0, 10))
	require.Equal(t, "9.1", r.find(toAda, 2, 9))
	require.Equal(t, "3.0 3.1 9.1", r.find("pay.to CONTAINS 'da'", 2, 9))
	require.Equal(t, "2.1", r.find("pay.to>5 AND pay.to<=70", 0, 10))
	require.Empty(t, r.find("pay.note EXISTS", 0, 10))
	require.Contains(t, r.find(toAda, 0, 11), ErrBehind.Error(), "height 11 is not confirmed")
}

func TestFailedRepeatHidesNoSuccess(t *testing.T) {
	r := newRig(t)
	r.add("ada", "!ada !bob")
	r.restart(2)

	require.Equal(t, "1.0", r.find(toAda, 0, 2))
	for tx, height := range map[string]int64{"ada": 1, "bob": 2, "eve": 0} {
		found, err := r.Tx(sha256.Sum256([]byte(tx)))
		require.NoError(t, err)
		require.Equal(t, height, found.GetHeight(), tx)
	}
}

func TestCompactionWaitsForTheIndex(t *testing.T) {
	r := newRig(t)
	r.add("ada", "ada", "ada", "ada")
	r.restart(2)
	require.NoError(t, r.journal.Compact(0, 4))
	first, _ := r.journal.Range()
	require.EqualValues(t, 2, first)

	r.restart(4)
	require.Equal(t, "1.0 2.0 3.0 4.0", r.find(toAda, 0, 4))
}

func TestHistoryBeginsAfterCompactionWithoutIndex(t *testing.T) {
	r := newRig(t)
	r.add("ada", "ada", "ada", "ada")
	r.restart(1)
	r.stop()
	r.journal.Retain(3)
	require.NoError(t, r.journal.Compact(0, 3))

	for range 2 {
		r.restart(4)
		require.Contains(t, r.find(toAda, 2, 4), "begins at height 3")
		require.Equal(t, "1.0", r.find(toAda, 1, 1))
		require.Equal(t, "3.0 4.0", r.find("pay.to EXISTS", 3, 4))
	}
}

func TestHistoryBeginsAfterMissingResults(t *testing.T) {
	r := newRig(t)
	r.add("ada")
	require.NoError(t, r.journal.Append(r.next("ada").Canonical()))
	require.NoError(t, r.journal.Append(r.next().Canonical()))
	r.add("ada")
	r.restart(4)

	require.Contains(t, r.find(toAda, 0, 4), "begins at height 3")
	require.Equal(t, "4.0", r.find(toAda, 3, 4))
}

func TestIndexOfAnotherJournalIsRebuilt(t *testing.T) {
	r := newRig(t)
	for _, lists := range [][]string{{"ada", "ada"}, {"bob ada", "bob"}, {"bob ada"}} {
		r.stop()
		require.NoError(t, r.journal.Reset())
		r.add(lists...)
		r.restart(int64(len(lists)))
		require.Equal(t, lists[0] == "ada", r.find(toAda, 1, 1) == "1.0")
	}
}

// Each height is a batch, and LevelDB's log has all three.
func TestDamagedIndexIsRebuilt(t *testing.T) {
	for _, pattern := range []string{"*.log", "MANIFEST-*"} {
		t.Run(pattern, func(t *testing.T) {
			r := newRig(t)
			for range 3 {
				h := r.next("ada")
				h.Response.TxResults[0].Data = make([]byte, batchBytes)
				require.NoError(t, r.journal.Append(h))
			}
			r.restart(3)
			r.stop()
			files, err := filepath.Glob(filepath.Join(r.path(), pattern))
			require.NoError(t, err)
			b, err := os.ReadFile(files[0])
			require.NoError(t, err)
			b[len(b)/2]++
			require.NoError(t, os.WriteFile(files[0], b, 0o600))

			r.restart(3)
			require.Equal(t, "1.0 2.0 3.0", r.find(toAda, 0, 3))
		})
	}
}

// The keys of these values begin like those of ada at height 1.
func TestValueCannotPoseAsAnother(t *testing.T) {
	r := newRig(t)
	const forged = "ada/1000000000000000001"
	r.add("ada " + forged)
	r.restart(1)
	require.Equal(t, "1.0", r.find(toAda, 0, 1))
	require.Equal(t, "1.1", r.find("pay.to='"+forged+"'", 0, 1))

	r.add(forged + strings.Repeat("x", 512*320))
	r.restart(2)
	require.Equal(t, "1.0", r.find(toAda, 0, 2))
}
