package engine

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec P4.
func TestDecoderIsBoundedAndSkipsEndedViews(t *testing.T) {
	for size, fit := range map[int]int{1: jobsMax, 2 << 20: 64} {
		d, ended := decoder{jobs: make(chan job, jobsMax)}, make(chan struct{})
		old, fresh := &dispersal.Job{Size: size}, &dispersal.Job{Size: size}
		for range 2 * jobsMax {
			d.put(job{old, ended})
		}
		require.Len(t, d.jobs, fit)
		require.Same(t, old, d.next(nil))
		close(ended)
		d.put(job{Job: fresh})
		require.Len(t, d.jobs, fit)
		require.Same(t, fresh, d.next(nil))
		require.Zero(t, d.bytes.Load())
	}
}

// job returns enough pieces for the body of block 1 in view 1.
func (q *quartet) job(t *testing.T) *dispersal.Job {
	members := q.Door.Members()
	body := &message.Body{Header: message.Header{View: 1, Seq: 1, PayloadKind: message.PayloadBatch}, Raw: []byte("payload")}
	body.Header.SetPayload(body.Raw)
	var table dispersal.Table
	table.Move(dispersal.Window{Members: members, View: 1, High: 1, Ahead: 1, Bytes: 1 << 20})
	for _, send := range dispersal.Split(members, body) {
		if send.To[0] != 0 {
			table.Add(send.To[0], send.Piece)
		}
	}
	jobs := table.Take(nil).Decode
	require.Len(t, jobs, 1)
	return jobs[0]
}

// decode runs the decoder until it has finished some jobs, and stops the engine.
func (q *quartet) decode(t *testing.T, jobs ...*dispersal.Job) {
	for _, j := range jobs {
		q.decoder.put(job{Job: j})
	}
	go func() {
		synctest.Wait()
		q.Stop(nil)
	}()
	require.NoError(t, q.runDecoder())
}

// Only a valid body reaches the loop. Its primary is blamed only if the pieces prove a fault (spec P3).
func TestOutcomesOfDecoding(t *testing.T) {
	for name, c := range map[string]struct {
		change            func(*quartet, *dispersal.Job)
		delivered, blamed bool
	}{
		"a valid body":          {func(*quartet, *dispersal.Job) {}, true, false},
		"another block's body":  {func(_ *quartet, j *dispersal.Job) { j.Seq++ }, false, true},
		"the epoch ends before": {func(q *quartet, _ *dispersal.Job) { q.pool.SetEpoch(q.door(t, q.Door, 1)) }, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := newQuartet(t, nil)
			j := q.job(t)
			c.change(q, j)

			q.decode(t, j)

			require.Equal(t, c.delivered, len(q.delivered()) == 1, name)
			require.Equal(t, c.blamed, q.decoder.invalid.Load() == j, name)
		})
	}
}

// A faulty primary causes one warning in each of its views.
func TestInvalidPiecesAreLoggedOncePerView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuartet(t, nil)
		var warnings strings.Builder
		q.Log = slog.New(slog.NewTextHandler(&warnings, nil))
		var jobs []*dispersal.Job
		for _, rank := range []message.Rank{{Seq: 2}, {Seq: 3}, {View: 1, Seq: 2}, {Epoch: 1, View: 1, Seq: 2}} {
			j := q.job(t)
			j.Rank = rank
			jobs = append(jobs, j)
		}

		q.decode(t, jobs...)

		require.Equal(t, 3, strings.Count(warnings.String(), "invalid pieces"))
	})
}
