package httpgateway

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

var awkward = []string{
	"", "-failed", "<script>alert(1)</script>", "a\n\nid: 7\nevent: problem\ndata: b\r\n\rretry: 1", "\x00\u2028\"\\", "\xff\n\xfe",
	strings.Repeat("€", 2000),
}

func TestBytesPassUnchanged(t *testing.T) {
	simulate(t, Config{}, func(_ *testing.T, r *rig) {
		for _, data := range append(awkward, strings.Repeat("\n", client.DefaultOpBytesMax)) {
			r.send(operations, data).gets(data)
			r.send(queries, data).gets(data)
		}
	})
}

func TestConcurrentRepeatsExecuteOnce(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		var callers []*caller
		for range 10 {
			callers = append(callers, r.keyed("k", "slow"))
		}
		r.keyed("k", "other").fails(keyReused)
		close(r.decided)
		for i, c := range callers {
			require.Equal(t, i > 0, c.gets("slow").res.Header.Get("Idempotent-Replayed") == "true")
		}
		r.keyed(`"k"`, "slow").gets("slow")
		r.keyed("k", "other").fails(keyReused)
		r.send(operations+"?proof=true", "slow", "Idempotency-Key: k").fails(keyReused)
		require.EqualValues(t, 1, r.submitted.Load())
	})
}

func TestCallerDisconnects(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.send(operations+"?proof=true", "slow", "Idempotency-Key: k").Close()
		time.Sleep(time.Second)
		close(r.decided)
		repeat := r.send(operations+"?proof=true", "slow", "Idempotency-Key: k").gets("slow")
		require.Contains(t, repeat.Unproven, client.ErrUnanswered.Error(), "the first call has run to its end")
		require.EqualValues(t, 1, r.submitted.Load())
	})
}

// untilDecided is a cluster whose reads wait as a slow operation does.
type untilDecided struct{ *fake }

func (c untilDecided) Read(ctx context.Context, _ []byte) ([]byte, error) { return c.Resolve(ctx, nil) }

func (c untilDecided) prove(ctx context.Context, _ readproof.Question, _ message.Seq) (*readproof.Proof, error) {
	_, err := c.Resolve(ctx, nil)
	return nil, cmp.Or(err, client.ErrUnanswered)
}

func TestQueryKeepsItsPlaceAfterADisconnection(t *testing.T) {
	for _, route := range []string{queries, queries + "?challenge=" + strings.Repeat("ab", 32)} {
		simulate(t, Config{}, func(t *testing.T, r *rig) {
			r.g.cluster = untilDecided{r.fake}

			r.send(route, "a").Close()
			time.Sleep(time.Second)

			require.Equal(t, 1, r.g.stats().Calls)
			close(r.decided)
			synctest.Wait()
			require.Zero(t, r.g.stats().Calls)
		})
	}
}

func TestOutcomeAfterTheTimeout(t *testing.T) {
	simulate(t, Config{CallsMax: 1, Timeout: time.Minute}, func(t *testing.T, r *rig) {
		r.keyed("k", "slow").fails(unknownOutcome)
		r.keyed("k", "slow").fails(unknownOutcome)
		r.keyed("next", "a").fails(busy)
		r.send(queries, "a").fails(busy)
		close(r.decided)
		r.keyed("k", "slow").gets("slow")
		r.keyed("next", "a").gets("a")
		require.EqualValues(t, 2, r.submitted.Load())
	})
}

func TestKeyIsFreedOnlyIfNothingWasExecuted(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		for _, c := range []struct {
			err     error
			want    problem
			outcome string
		}{
			{context.DeadlineExceeded, unavailable, ""},
			{client.ErrTooLarge, tooLarge, ""},
			{client.ErrResultTooLong, resultLost, "executed"},
			{&client.UnknownOutcomeError{Err: client.ErrSessionExpired}, unknownOutcome, "unknown"},
			{&client.UnknownOutcomeError{Err: client.ErrRejected}, rejected, "unknown"},
		} {
			r.fail(c.err)
			require.Equal(t, c.outcome, r.keyed(c.want.Type, "a").fails(c.want).Outcome)
			r.fail(nil)
			repeat := r.keyed(c.want.Type, "a")
			if c.outcome == "" {
				repeat.gets("a")
			} else {
				repeat.fails(c.want)
			}
		}
	})
}

func TestFailedQueries(t *testing.T) {
	simulate(t, Config{}, func(_ *testing.T, r *rig) {
		for err, want := range map[error]problem{
			client.ErrQuery: queryFailed, new(client.ResultsDifferError): queryFailed, client.ErrNoQuery: unsupported, client.ErrClosed: unavailable,
		} {
			r.fail(err)
			r.send(queries, "a").fails(want)
		}
	})
}

// The TypeScript client finds the application's reason after these words.
func TestDetailOfARefusalIsPinned(t *testing.T) {
	p := explain(fmt.Errorf("%w: no account", client.ErrQuery))
	require.Equal(t, "client: the query failed: no account", p.Detail)
}

func TestKeysSurviveACrash(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.keyed("done", "\xff").gets("\xff")
		r.keyed("pending", "slow")
		time.Sleep(time.Second)
		require.EqualValues(t, 2, r.submitted.Load())
		image := t.TempDir()
		require.NoError(t, os.CopyFS(image, os.DirFS(r.g.cfg.Dir)))

		r = start(t, Config{Dir: image}, nil)
		r.keyed("done", "\xff").gets("\xff")
		r.keyed("pending", "slow").fails(unknownOutcome)
		r.keyed("pending", "other").fails(keyReused)
		require.Zero(t, r.submitted.Load())
		_, err := open(Config{Dir: image}, r.fake)
		require.ErrorIs(t, err, storage.ErrLocked)
	})
}

// Neither a full store, nor a jump of the wall clock, nor a shorter setting removes a key early.
func TestKeysLastTheirTime(t *testing.T) {
	simulate(t, Config{KeyTTL: time.Hour, KeyBytesMax: 1}, func(t *testing.T, r *rig) {
		r.keyed("old", "a").gets("a")
		size := r.g.keys.size.Load()
		time.Sleep(30 * time.Minute)
		r.stop()
		time.Sleep(1000 * time.Hour)

		r = start(t, Config{Dir: r.g.cfg.Dir, KeyTTL: time.Second, KeyBytesMax: 1}, nil)
		time.Sleep(29 * time.Minute)
		r.keyed("new", "b").fails(storeFailed)
		r.keyed("old", "a").gets("a")
		require.Zero(t, r.submitted.Load())

		time.Sleep(2 * time.Minute)
		r.keyed("new", "b").gets("b")
		require.Equal(t, size, r.g.keys.size.Load())
	})
}

func TestLongResultIsNotStored(t *testing.T) {
	long := strings.Repeat("a", storedBytesMax+1)
	simulate(t, Config{BodyBytesMax: len(long)}, func(_ *testing.T, r *rig) {
		r.keyed("k", long).gets(long)
		r.keyed("k", long).fails(resultLost)
	})
}

func TestDamagedStoreSubmitsNothing(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it overwrites a mapped file")
	}
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.keyed("k", "a").gets("a")
		f, err := os.OpenFile(filepath.Join(r.g.cfg.Dir, "idempotency.db"), os.O_WRONLY, 0)
		require.NoError(t, err)
		defer f.Close()
		_, err = f.WriteAt(make([]byte, 16*os.Getpagesize()), 2*int64(os.Getpagesize()))
		require.NoError(t, err)
		r.keyed("k", "a").fails(storeFailed)
		require.EqualValues(t, 1, r.submitted.Load())
		r.send(queries, "a").gets("a")
	})
}

func TestShutdownAnswersCallsInFlight(t *testing.T) {
	simulate(t, Config{CallsMax: 1}, func(t *testing.T, r *rig) {
		inFlight, queued, stream := r.keyed("k", "slow"), r.keyed("queued", "a"), r.send(events, "")
		go r.stop()
		queued.fails(unavailable)
		require.NotContains(t, stream.reply().body, "problem")
		synctest.Sleep(time.Second)
		close(r.decided)
		inFlight.gets("slow")
		r.stop()

		r = start(t, Config{Dir: r.g.cfg.Dir}, nil)
		r.keyed("k", "slow").gets("slow")
		r.keyed("queued", "a").gets("a")
	})
}

func TestEncodedBodyIsRefused(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.send(operations, "a", "Content-Encoding: gzip").fails(encoded)
		r.send(operations, "a", "Content-Encoding: identity", "Content-Encoding: br").fails(encoded)
		r.send(queries, "a", "Content-Encoding: identity, deflate").fails(encoded)
		require.Zero(t, r.submitted.Load())
		r.send(operations, "a", "Content-Encoding: Identity").gets("a")
	})
}

// An operation that times out before it is sent was not executed, so its key is free again.
func TestTimeoutBeforeSendingFreesTheKey(t *testing.T) {
	simulate(t, Config{}, func(_ *testing.T, r *rig) {
		r.keyed("k", "unsent").fails(unavailable)
		r.keyed("k", "a").gets("a")
	})
}

// A response explains a missing proof only if the caller has asked for one and the operation has a result.
func TestProofIsMissingOnlyIfItWasAskedFor(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		require.Empty(t, r.send(operations+"?proof=false", "a").gets("a").Unproven)

		r.keyed("k", "slow").fails(unknownOutcome)
		close(r.decided)
		require.Empty(t, r.keyed("k", "slow").gets("slow").Unproven)

		r.fail(client.ErrTooLarge)
		r.send(operations+"?proof=true", "a").fails(tooLarge)
	})
}

func TestGatewayWithoutDirectoryRefusesOnlyKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startExactly(t, [32]byte{1}, Config{}, nil)

		require.Contains(t, r.keyed("key", "a").fails(unsupported).Detail, "--dir")
		require.Zero(t, r.submitted.Load())

		r.send(operations, "a").gets("a")
		r.send(operations, "slow").fails(unknownOutcome)
		require.Zero(t, r.g.stats().KeyBytesMax)
		require.NoError(t, r.g.Close())
	})
}
