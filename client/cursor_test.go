package client

import (
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/internal/protocol/watch"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// restoredHistory describes the events of a cluster that was restored from a backup of block 5.
type restoredHistory struct {
	removed, inherited, last uint64
	removedLater             uint64 // replaces removed after the first search step, if it is higher
}

func (h restoredHistory) answer(m *message.Watch) *message.Events {
	a := &message.Events{ID: m.ID, Seq: 9, Removed: h.removed, Last: h.last}
	if h.removed <= m.After && m.After < h.last {
		a.List = []message.Event{{Block: 9}}
		if m.After < h.inherited {
			a.List[0].Block = 5
		}
	}
	return a
}

// commonEvent returns RestoredError.Common for a cursor of the origin. Member 0 lies.
func commonEvent(t *testing.T, truth, lie restoredHistory, cursor uint64) uint64 {
	ring, g := cryptotest.NewRing(1), message.Genesis{Interval: 8}
	for i := range 4 {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: ring.Signer(i).Public(), Power: 1})
	}
	g.Origin = &message.Origin{Cluster: message.Digest{1}, Block: 5, Backup: message.Digest{2}, Nonce: message.Digest{3}, Founders: g.Members}
	c, err := assemble(Config{Genesis: g, Key: ring.Signer(9)})
	require.NoError(t, err)
	require.ErrorIs(t, c.CheckCursor(t.Context(), Cursor{Cluster: message.Digest{2}}), ErrOtherCluster)

	ended := make(chan error, 1)
	go func() { ended <- c.CheckCursor(t.Context(), Cursor{Cluster: g.Origin.Cluster, Event: cursor}) }()
	for step, rounds := 0, 0; len(ended) == 0; rounds++ {
		require.Less(t, rounds, 50)
		c.mu.Lock()
		out := c.reading.watcher.Output(c.clock.Now())
		c.mu.Unlock()
		for _, s := range out.Send {
			c.onEvents(g.Members[s.To].Key, []restoredHistory{lie, truth, truth, truth}[s.To].answer(s.Watch))
		}
		step += min(len(out.Send), 1)
		if step == 2 {
			truth.removed = max(truth.removed, truth.removedLater)
		}
		synctest.Wait()
	}
	err = <-ended
	if errors.Is(err, ErrOtherCluster) {
		return noCommonEvent
	}
	var restored *RestoredError
	require.ErrorAs(t, err, &restored)
	require.Equal(t, c.validator.Cluster(), restored.Common.Cluster)
	return restored.Common.Event
}

// noCommonEvent stands for ErrOtherCluster.
const noCommonEvent = math.MaxUint64

// A cursor of the origin leads to the last common event, wherever a faulty member puts it (spec W2).
func TestRestoredCursor(t *testing.T) {
	const most = math.MaxUint64
	for name, tc := range map[string]struct {
		truth        restoredHistory
		cursor, want uint64
	}{
		"before the boundary":       {restoredHistory{inherited: 7, last: 12}, 6, 6},
		"at the boundary":           {restoredHistory{inherited: 7, last: 12}, 7, 7},
		"after the boundary":        {restoredHistory{inherited: 7, last: 12}, 8, 7},
		"before the first event":    {restoredHistory{inherited: 7, last: 12}, 0, 0},
		"no new events":             {restoredHistory{inherited: 7, last: 7}, most, 7},
		"no inherited events":       {restoredHistory{last: 12}, 3, 0},
		"no events":                 {restoredHistory{}, 3, 0},
		"boundary just retained":    {restoredHistory{removed: 6, inherited: 7, last: 12}, 9, 7},
		"boundary expired":          {restoredHistory{removed: 7, inherited: 7, last: 12}, 9, noCommonEvent},
		"cursor expired":            {restoredHistory{removed: 4, inherited: 7, last: 12}, 3, noCommonEvent},
		"expiry below the boundary": {restoredHistory{removedLater: 85, inherited: 90, last: 100}, most, 90},
		"expiry above the boundary": {restoredHistory{removedLater: 95, inherited: 90, last: 100}, most, noCommonEvent},
	} {
		synctest.Test(t, func(t *testing.T) {
			for _, lie := range []restoredHistory{{}, {last: most}, {inherited: most, last: most}, {removed: most, last: most}} {
				require.Equal(t, tc.want, commonEvent(t, tc.truth, lie, tc.cursor), "%s, with the lie %+v", name, lie)
			}
		})
	}
}

// A client that has seen its permission is not denied by replicas that have yet to execute it (spec W3).
func TestWatchAfterPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, member := unconnected(t)
		r, now := &c.reading, c.clock.Now()
		r.reader.Submit(&reads.Read{Tag: new(readGroup)}, now)
		r.reader.Hear(0, &message.Answers{ID: r.reader.Output(now).Send[0].Read.ID, Seq: 2, List: [][]byte{{0}}}, now)
		ended := make(chan error, 1)
		go func() {
			for _, err := range c.Watch(t.Context(), Cursor{}) {
				ended <- err
			}
		}()
		for seq := range message.Seq(3) {
			synctest.Wait()
			require.Empty(t, ended)
			now = now.Add(time.Minute)
			c.onEvents(member.Key, &message.Events{ID: r.watcher.Output(now).Send[0].Watch.ID, Seq: seq, Refusal: message.WatchDenied})
			r.watcher.Output(now)
		}
		require.ErrorIs(t, <-ended, ErrWatchDenied)
	})
}

// answerWatches acts as the sender of a client with one member, which answers the next WATCHes in turn.
func answerWatches(c *Client, answers ...message.Events) {
	output := func() watch.Output {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.reading.watcher.Output(c.clock.Now())
	}
	for _, m := range answers {
		synctest.Wait()
		for _, s := range output().Send {
			m.ID = s.Watch.ID
			c.onEvents(c.Members().At(0).Key, &m)
		}
		output()
	}
}

// A search for the last common event ends with the error of its first failed step, and guesses no boundary (spec W2).
func TestSearchForTheBoundaryFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := unconnected(t)
		c.cfg.Genesis.Origin = new(message.Origin)
		go answerWatches(c, message.Events{Removed: 4, Last: 12}, message.Events{Refusal: message.WatchDenied})

		_, err := c.lastInherited(t.Context(), 10)

		require.ErrorIs(t, err, ErrWatchDenied)
	})
}

// A cursor with a cluster id is returned unchanged. One that accepts a gap needs no event to exist.
func TestCompleteCursorIsResolvedToItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := unconnected(t)
		cursor := Cursor{Cluster: c.validator.Cluster(), Event: 1, OrOldest: true}
		go answerWatches(c, message.Events{Removed: 5, Last: 5, Reason: reads.Generation{Again: 2, Legacy: true}.Encode()})

		resolved, err := c.ResolveCursor(t.Context(), cursor)

		require.NoError(t, err)
		require.Equal(t, cursor, resolved)
	})
}
