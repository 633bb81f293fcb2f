package httpgateway

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

// call passes a request of the caller "greedy" to the handler.
func (r *rig) call(route, body string, chunked bool) {
	req := httptest.NewRequest(http.MethodPost, "http://localhost"+strings.TrimPrefix(route, "POST "), strings.NewReader(body))
	req.RemoteAddr = "127.0.0.1:1"
	req.Header.Set("From", "greedy")
	if chunked {
		req.ContentLength = -1
	}
	r.g.ServeHTTP(httptest.NewRecorder(), req)
}

func TestCallsAreBoundedByTheirMemory(t *testing.T) {
	long := strings.Repeat("a", longBytes)
	for name, c := range map[string]struct {
		cfg           Config
		cold, chunked bool
		longResultOf  string // a route
		padding       string
		want          int
	}{
		"short":                 {want: 512},
		"short and chunked":     {chunked: true, want: 512},
		"beside long answers":   {longResultOf: queries, want: 512},
		"before any result":     {cold: true, want: 64},
		"after a long result":   {longResultOf: operations, want: 64},
		"long bodies":           {padding: long[4:], want: 64},
		"explicit limit, short": {cfg: Config{CallsMax: 70}, want: 70},
		"explicit limit, long":  {cfg: Config{CallsMax: 70}, padding: long[4:], want: 70},
		"share, short":          {cfg: halved(Config{}), want: 256},
		"share, long":           {cfg: halved(Config{}), padding: long[4:], want: 32},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, c.cfg, func(t *testing.T, r *rig) {
				for i := 0; i < 50 && !c.cold; i++ {
					r.call(operations, "a", false)
				}
				if c.longResultOf != "" {
					r.call(c.longResultOf, long, false)
				}
				r.submitted.Store(0)

				for range c.want + 2 {
					go r.call(operations, "slow"+c.padding, c.chunked)
					synctest.Wait()
				}
				require.EqualValues(t, c.want, r.submitted.Load())
				require.Equal(t, c.want, r.g.stats().Calls)

				close(r.decided)
				synctest.Wait()
				require.EqualValues(t, c.want+2, r.submitted.Load())
				require.Empty(t, r.g.calls.held)
			})
		})
	}
}

func TestHeaderAndKeyCountAsMemoryOfACall(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		for range 50 {
			r.call(operations, "a", false)
		}

		c := r.send(operations, "slow", "Long: "+strings.Repeat("a", placeBytes), "Idempotency-Key: k")

		require.Len(t, r.g.calls.held, 3)
		close(r.decided)
		c.gets("slow")
	})
}

func TestShortCallsDoNotOvertakeALongOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, giveUp, taken := newSemaphore(3), make(chan struct{}), make(chan int, 3)
		for _, need := range []int{2, 3, 1} {
			stop := t.Context().Done()
			if need == 3 {
				stop = giveUp
			}
			go func() { taken <- s.take(func() int { return need }, stop, nil) }()
			synctest.Wait()
		}
		s.release(<-taken - 1)
		synctest.Wait()
		require.Empty(t, taken)

		close(giveUp)
		synctest.Wait()
		require.Len(t, s.held, 2)
		require.ElementsMatch(t, []int{0, 1}, []int{<-taken, <-taken})
	})
}

func TestLongResultsDoNotPileUpBeforeTheDisk(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		keys, finished := r.g.keys, make(chan int, defaultCallsMax+2)
		long := response{Data: make([]byte, storedBytesMax+1)}
		keys.writing <- struct{}{} // the disk stalls
		for i := range cap(finished) {
			go func() {
				keys.finish(&reservation{key: keyHash{byte(i)}}, long)
				finished <- i
			}()
			synctest.Wait()
		}
		early := len(finished)
		<-keys.writing

		require.Equal(t, 2, early)
		repeat, err := keys.reserve(t.Context(), &reservation{key: keyHash{byte(<-finished)}})
		require.NoError(t, err)
		require.Equal(t, resultLost.Type, repeat.Problem.Type)
		synctest.Wait()
	})
}

// A short result is on the disk before its caller gets it, however long the backlog is.
func TestShortResultsWaitForTheDisk(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		keys, finished := r.g.keys, make(chan int, defaultCallsMax+2)
		keys.writing <- struct{}{} // the disk stalls
		for i := range cap(finished) {
			go func() {
				keys.finish(&reservation{key: keyHash{byte(i)}}, response{Data: []byte("short")})
				finished <- i
			}()
		}
		synctest.Wait()
		early := len(finished)
		<-keys.writing
		synctest.Wait()

		require.Zero(t, early)
		require.Len(t, finished, cap(finished))
	})
}

// However many results wait for the disk, each is stored, in transactions of a bounded size.
func TestBacklogOfResultsIsStoredWhole(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		const results = defaultCallsMax + 2
		keys, longest := r.g.keys, response{Data: make([]byte, storedBytesMax)}
		lastTransaction := func() (id int) {
			require.NoError(t, keys.file.read(func(tx *bbolt.Tx) error { id = tx.ID(); return nil }))
			return id
		}
		before := lastTransaction()
		keys.writing <- struct{}{} // the disk stalls
		for i := range results {
			go keys.finish(&reservation{key: keyHash{byte(i)}}, longest)
		}
		synctest.Wait()

		<-keys.writing
		synctest.Wait()

		require.False(t, keys.hasUnsaved())
		require.Equal(t, results*storedBytesMax/transactionBytesMax+1, lastTransaction()-before)
		for i := range results {
			repeat, err := keys.reserve(t.Context(), &reservation{key: keyHash{byte(i)}})
			require.NoError(t, err)
			require.Len(t, repeat.Data, storedBytesMax)
		}
	})
}

func TestShortResponseIsNotChunked(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		got := r.send(queries, "<é>").gets("<é>")
		require.EqualValues(t, len(got.body), got.res.ContentLength)
	})
}

func TestEncodingDoesNotCrowdOutResponses(t *testing.T) {
	for name, c := range map[string]struct {
		answer     string
		chargedMax int
	}{
		"many escapes": {strings.Repeat("<", wholeBytesMax), 2*wholeBytesMax + smallBytes}, // with the query
		"just small":   {strings.Repeat("a", 1700), 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, Config{}, func(t *testing.T, r *rig) {
				slow := r.send(queries, c.answer)
				synctest.Wait()
				charged := r.g.buffered.used
				slow.gets(c.answer)
				require.LessOrEqual(t, charged, c.chargedMax)
			})
		})
	}
}

func TestShareHoldsWhenTheForecastRises(t *testing.T) {
	simulate(t, halved(Config{}), func(t *testing.T, r *rig) {
		for range 40 {
			r.call(operations, "a", false)
		}
		all := r.g.calls.take(func() int { return cap(r.g.calls.held) }, nil, nil) // for other callers
		for range defaultCallsMax {
			go r.call(operations, "slow", false)
		}
		synctest.Wait()

		r.g.results.note(longBytes)
		r.g.calls.release(all)
		synctest.Wait()
		held := len(r.g.calls.held)
		close(r.decided)
		synctest.Wait()
		require.LessOrEqual(t, held, all/2)
	})
}
