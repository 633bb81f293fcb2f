package httpgateway

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestChallengeGetsOnlyAProof(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		for code, size := range []int{12_000, 1, 0, 60_000} {
			r.code.Store(uint32(code))
			query := strings.Repeat("q", size)
			want := readproof.Proof{Cluster: r.id, Answer: append([]byte{byte(code)}, query...)}
			want.Challenge, want.Query = challenge, []byte(query)

			got := r.send(queries+withChallenge, query).reply()

			require.Equal(t, fmt.Sprintf("{%q:%q}\n", "proof", base64.StdEncoding.EncodeToString(want.Encode())), got.body)
		}
		require.Greater(t, r.g.answers.expected(), 120_000, "the forecast covers the query in the proof")
		require.Empty(t, r.send(queries, "q").gets("q").Proof)
		r.fail(client.ErrTooLarge)
		r.send(queries+withChallenge, "q").fails(tooLarge)
	})
}

func TestMalformedRequestsCostNoSignatures(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		for _, bad := range []string{"?challenge", "?challenge=ab", withChallenge + "0", withChallenge + "00", "?challenge=" + strings.Repeat("g", 64)} {
			r.send(queries+bad, "q").fails(badRequest)
			r.send(events+bad, "").fails(badRequest)
		}
		r.sendProved("soon").fails(badRequest)
		r.fail(client.ErrOtherCluster)
		r.sendProved(client.Cursor{Cluster: message.Digest{2}}.String()).fails(cursorForeign)
		require.Zero(t, r.asked[message.TopicQuery].Load()+r.asked[message.TopicPosition].Load())
	})
}

func inGeneration(generation, event uint64) string {
	c := cursor(event)
	c.Generation = generation
	return c.String()
}

func TestProvedStreamStartsWhereItsPositionSays(t *testing.T) {
	for start, after := range map[string]uint64{
		"3": 3, inGeneration(2, 5): 5, "oldest": 3, "oldest-7": 7, "oldest-" + inGeneration(2, 1): 3, "now": 9, "11": 11, "oldest-11": 11,
	} {
		simulateEvents(t, Config{}, func(_ *testing.T, r *rig) {
			r.generation.Store(2)
			s := r.sendProved(start).positioned()
			if after < 9 {
				s.covers(after, 9)
			}
			s.line(":")
			r.last.Store(12)
			s.covers(max(after, 9), 12)
		})
	}
}

func TestPositionPrecedesItsProblem(t *testing.T) {
	simulateEvents(t, Config{}, func(t *testing.T, r *rig) {
		r.generation.Store(2)
		ends := func(start string) problem { return r.sendProved(start).positioned().ends() }
		require.Equal(t, "oldest-"+inGeneration(2, 3), ends("2").Cursor.String())
		require.Equal(t, withdrawn.Type, ends(inGeneration(0, 1)).Type)
		require.Equal(t, unavailable.Type, ends(inGeneration(3, 5)).Type)
		r.code.Store(uint32(message.AnswerFailed))
		require.Equal(t, forbidden.Type, ends("5").Type)
		r.code.Store(uint32(message.AnswerUnsupported))
		require.Equal(t, unsupported.Type, ends("5").Type)
		require.Zero(t, r.asked[message.TopicEvents].Load())
	})
}

// The events churn forever, or stop at each stage of the search.
func TestOldestSkipsOnlyWhatIsProvedToBeRemoved(t *testing.T) {
	for _, until := range []uint64{10, 15, 20, 25, 30, 35, 40, 1 << 60} {
		simulateEvents(t, Config{}, func(t *testing.T, r *rig) {
			r.last.Store(1000)
			r.churn.Store(5)
			r.churnUntil.Store(until)
			s := follow(t, r.sendProved("oldest").header())

			var position reads.Position
			p := s.proof()
			for ; p.Topic == message.TopicPosition; p = s.proof() {
				position, _ = reads.ParsePosition(p.Answer[1:])
			}

			first, _ := reads.ParseRange(p.Query)
			require.LessOrEqual(t, first.After, position.Removed)
			require.LessOrEqual(t, r.asked[message.TopicPosition].Load(), int64(4))
			s.covers(first.Last, first.Last+batchMax)
		})
	}
}

func TestKeptRangeEndsWithItsEpoch(t *testing.T) {
	simulateEvents(t, Config{}, func(t *testing.T, r *rig) {
		r.last.Store(1000)
		r.churn.Store(5)
		r.churnUntil.Store(1 << 60)
		s := r.sendProved("oldest").positioned()
		s.proof() // after the first failure
		s.proof() // a range is kept, which this position has not reached
		r.changes.Store(1)

		p := s.proof()
		for p.Topic == message.TopicPosition {
			p = s.proof()
		}

		require.EqualValues(t, 1, p.Epoch)
	})
}

func TestOldestGivesUpIfAllEventsExpireAtOnce(t *testing.T) {
	simulateEvents(t, Config{}, func(t *testing.T, r *rig) {
		r.churn.Store(50)
		r.churnUntil.Store(1 << 60)
		s := r.sendProved("oldest").positioned()
		for range gapAttemptsMax {
			s.proof()
		}
		require.Equal(t, unavailable.Type, s.ends().Type)
	})
}

func TestStreamsShareARange(t *testing.T) {
	simulateEvents(t, Config{}, func(t *testing.T, r *rig) {
		var streams []reader
		for range 10 {
			streams = append(streams, r.sendProved("now").positioned())
		}
		r.last.Store(15)
		for _, s := range streams {
			s.covers(9, 15)
		}
		r.last.Store(16)
		late := r.sendProved("9").positioned()
		late.covers(9, 15)
		late.covers(15, 16)
		require.EqualValues(t, 2, r.asked[message.TopicEvents].Load())

		r.last.Store(90)
		r.sendProved("9").positioned().covers(9, 90)
	})
}

func TestNoRangeOutlivesItsEpochOrGeneration(t *testing.T) {
	simulateEvents(t, Config{}, func(t *testing.T, r *rig) {
		r.sendProved("3").positioned().covers(3, 9)
		r.changes.Store(1)
		require.EqualValues(t, 1, r.sendProved("3").positioned().covers(3, 9).Epoch)

		r.generation.Store(1)
		s := r.sendProved("3").positioned()
		synctest.Wait()
		r.changes.Store(2) // while the proof is in flight
		p := s.covers(3, 9)
		require.EqualValues(t, 2, p.Epoch)
		require.Equal(t, reads.Range{Generation: 1, After: 3, Last: 9}.Encode(), p.Query)
	})
}

func TestFirstReaderCannotStallTheOthers(t *testing.T) {
	for _, disconnects := range []bool{true, false} {
		simulateEvents(t, Config{}, func(t *testing.T, r *rig) {
			began := time.Now()
			first, second := r.sendProved("3"), r.sendProved("3")
			first.positioned()
			synctest.Wait()
			s := second.positioned()
			synctest.Wait()
			if disconnects {
				first.Close()
			}

			s.covers(3, 9)

			require.Equal(t, 2*roundTrip, time.Since(began))
			require.EqualValues(t, 1, r.asked[message.TopicEvents].Load())
		})
	}
}

func TestUnsignedRangeEndsOnlyItsStream(t *testing.T) {
	simulateEvents(t, Config{}, func(t *testing.T, r *rig) {
		r.silent.Store(true)
		stalled := r.sendProved("3").positioned()
		synctest.Wait()
		r.silent.Store(false)
		r.sendProved("4").positioned().covers(4, 9)
		require.Equal(t, unavailable.Type, stalled.ends().Type)

		refused := r.sendProved("3").positioned()
		r.code.Store(uint32(message.AnswerFailed))
		require.Equal(t, errRangeRefused.Error(), refused.ends().Detail)
		r.code.Store(0)
		r.sendProved("3").positioned().covers(3, 9)
	})
}

func TestProvedReadsAreAdmittedAsCalls(t *testing.T) {
	simulateEvents(t, halved(Config{CallsMax: 2}), func(_ *testing.T, r *rig) {
		r.send(operations, "slow", greedy).fails(unknownOutcome)
		r.send(queries+withChallenge, "q", greedy).fails(overShare)
		r.sendProved("now", greedy).fails(overShare)
		open := r.sendProved("now", modest).positioned()

		r.send(operations, "slow", modest)
		r.sendProved("now").fails(busy)
		r.last.Store(10)
		open.covers(9, 10)
	})
}

func TestRangesAreChargedToTheirSource(t *testing.T) {
	simulateEvents(t, halved(Config{}), func(t *testing.T, r *rig) {
		s := r.sendProved("now", greedy).positioned()
		s.line(":") // by now the price of the position has faded
		r.last.Store(10)
		s.covers(9, 10)

		r.g.scheduler.mu.Lock()
		defer r.g.scheduler.mu.Unlock()
		require.Greater(t, r.g.scheduler.work.Of(sourceID{name: "greedy"}), workScale*proofWork)
	})
}

func TestHeldStreamDelaysNoOther(t *testing.T) {
	simulateEvents(t, named(Config{Timeout: time.Second}), func(t *testing.T, r *rig) {
		held := r.sendProved("now", greedy).positioned()
		r.overdraw()
		r.last.Store(10)
		began := time.Now()

		r.sendProved("9", modest).positioned().covers(9, 10)

		require.Equal(t, 2*roundTrip, time.Since(began))
		require.EqualValues(t, 1, r.g.stats().Held)
		held.covers(9, 10)
		require.EqualValues(t, 1, r.asked[message.TopicEvents].Load())
	})
}

func TestRangeCacheIsBounded(t *testing.T) {
	var c rangeCache
	proof := make([]byte, rangeBytesMax/4)
	for i := range uint64(10) {
		r, _ := c.findOrAdd(confirmedRange{After: i, Last: i + 1})
		r.proof = proof
		c.finish(r)
	}
	require.Len(t, c.byStart, 4)
	require.Len(t, c.proved, 4)
	require.Contains(t, c.byStart, rangeStart{after: 9})
}

func TestProofIsEncodedWithOneAllocation(t *testing.T) {
	r := onlyProof(make([]byte, 25_000))
	require.Equal(t, 1.0, testing.AllocsPerRun(100, func() { r.line() }))
}
