package httpgateway

import (
	"bufio"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
)

const eventSource = "Accept: text/event-stream"

// reader reads a stream, and accepts nothing but the expected lines.
type reader struct {
	t     *testing.T
	lines *bufio.Scanner
}

func follow(t *testing.T, res *http.Response) reader {
	t.Helper()
	require.Equal(t, http.StatusOK, res.StatusCode)
	require.Equal(t, streamMedia, res.Header.Get("Content-Type"))
	return reader{t, bufio.NewScanner(res.Body)}
}

func (r reader) line(prefix string) string {
	r.t.Helper()
	require.True(r.t, r.lines.Scan(), "the stream has ended: %v", r.lines.Err())
	if r.lines.Text() == ":" && prefix != ":" {
		return r.line(prefix)
	}
	rest, ok := strings.CutPrefix(r.lines.Text(), prefix)
	require.True(r.t, ok, "%q does not begin with %q", rest, prefix)
	require.NotRegexp(r.t, "[<>\r\x00]", rest)
	return rest
}

func (r reader) begins(at client.Cursor) reader {
	r.t.Helper()
	require.Equal(r.t, at.String(), r.line("id: "))
	require.Empty(r.t, r.line(""))
	return r
}

func (r reader) event(data string) (id string) {
	r.t.Helper()
	id = r.line("id: ")
	value := decode(r.t, described("components", "schemas", "Value"), r.line("data: "))
	require.Equal(r.t, data, value.Text+string(value.Base64))
	require.Empty(r.t, r.line(""))
	return id
}

func (r reader) ends() problem {
	r.t.Helper()
	require.Equal(r.t, "problem", r.line("event: "))
	last := decode(r.t, described("components", "schemas", "Problem"), r.line("data: "))
	require.Empty(r.t, r.line(""))
	require.False(r.t, r.lines.Scan())
	require.NoError(r.t, r.lines.Err())
	return last.problem
}

func TestEventsStayText(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		s := follow(t, r.send(events+"?after=now", "").header()).begins(cursor(99))
		for i, data := range awkward {
			r.events <- data
			require.Equal(t, cursor(uint64(100+i)).String(), s.event(data))
		}
	})
}

func TestResumeAndIdle(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		s := follow(t, r.send(events+"?after=now", "", "Last-Event-ID: "+cursor(5).String()).header()).begins(cursor(5))
		for range 100 {
			s.line(":")
		}
		r.events <- "a"
		require.Equal(t, cursor(6).String(), s.event("a"))
	})
}

// An EventSource stops only at a status other than 200.
func TestLastingErrorsStopAnEventSource(t *testing.T) {
	for _, c := range []struct {
		err    error
		want   problem
		cursor *client.Cursor
	}{
		{&client.ExpiredError{Oldest: cursor(7)}, cursorExpired, &client.Cursor{Cluster: cursor(7).Cluster, Event: 7, OrOldest: true}},
		{&client.RestoredError{Common: cursor(3)}, cursorRestored, new(cursor(3))},
		{client.ErrWithdrawn, withdrawn, nil},
		{client.ErrOtherCluster, cursorForeign, nil},
		{client.ErrWatchDenied, forbidden, nil},
		{client.ErrNoEvents, unsupported, nil},
	} {
		simulate(t, Config{}, func(t *testing.T, r *rig) {
			s := follow(t, r.send(events, "", eventSource).header()).begins(cursor(0))
			r.fail(c.err)
			close(r.events)
			during := s.ends()
			require.Equal(t, c.cursor, during.Cursor)
			require.Equal(t, during, r.send(events, "", eventSource).fails(c.want).problem)
		})
	}
}

func TestSlowReaderLosesItsStream(t *testing.T) {
	simulate(t, Config{StreamsMax: 1}, func(t *testing.T, r *rig) {
		follow(t, r.send(events, "").header()).begins(cursor(0))
		for range 50 {
			r.events <- "a"
		}
		synctest.Wait()
		require.EqualValues(t, 1, r.pulled.Load())
		r.send(events, "").fails(busy)
		require.Equal(t, busy.Type, follow(t, r.send(events, "", eventSource).header()).ends().Type)

		time.Sleep(patience + time.Second)
		follow(t, r.send(events, "").header()).begins(cursor(0)).event("a")
	})
}

func TestAcceptIsAList(t *testing.T) {
	for accept, want := range map[string]bool{
		"application/json, text/event-stream": true, "Text/Event-Stream; q=0.5": true, "text/event-stream;charset=utf-8": true,
		"text/event-stream;q=0.0": false, "*/*": false, "text/event-streams": false, "": false,
	} {
		require.Equal(t, want, acceptsStream(&http.Request{Header: http.Header{"Accept": {"text/html", accept}}}), accept)
	}
}

func TestOnlyAnEventSourceThatCouldSkipEventsGetsAStartEvent(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		const now, uncached = events + "?after=now", "Cache-Control: no-cache"
		for _, route := range []string{now, events + "?after=99"} {
			res := r.send(route, "", eventSource, uncached).header()
			require.Equal(t, "no", res.Header.Get("X-Accel-Buffering"))
			s := follow(t, res)
			for _, want := range []string{"id: " + cursor(99).String(), "event: start", "data", ""} {
				require.Equal(t, want, s.line(""))
			}
		}
		follow(t, r.send(events, "", eventSource, uncached).header()).begins(cursor(0))
		follow(t, r.send(events+"?after="+cursor(5).String(), "", eventSource, uncached).header()).begins(cursor(5))
		follow(t, r.send(now, "", eventSource).header()).begins(cursor(99))
		follow(t, r.send(now, "", uncached).header()).begins(cursor(99))
		oldest := client.Cursor{Cluster: r.id, OrOldest: true}
		follow(t, r.send(now, "", eventSource, uncached, "Last-Event-ID: oldest").header()).begins(oldest)
	})
}

func TestLibrariesResumeWithParameters(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		id := url.QueryEscape(cursor(5).String())
		for params, want := range map[string]uint64{
			"lastEventId=" + id: 5,
			"lastEventId=":      3,
			"evs_buffer_size_limit=262144&evs_preamble=2056&evs_last_event_id=" + id: 5,
		} {
			route := events + "?after=3&" + params
			follow(t, r.send(route, "").header()).begins(cursor(want))
			follow(t, r.send(route, "", "Last-Event-ID: "+cursor(7).String()).header()).begins(cursor(7))
		}
		r.send(events+"?lastEventId=x", "").fails(badRequest)
	})
}

func TestOutageEndsTheStream(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		r.cutOff = true
		s := follow(t, r.send(events, "").header()).begins(cursor(0))
		require.Equal(t, unavailable.Type, s.ends().Type)
	})
}
