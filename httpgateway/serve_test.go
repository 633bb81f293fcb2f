package httpgateway

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestBadRequests(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		for _, route := range []string{
			operations + "?proof", operations + "?prof=true", operations + "?proof=true&proof=false", operations + "?%", events + "?after=x",
		} {
			r.send(route, "").fails(badRequest)
		}
		for _, key := range []string{"", `""`, "é", strings.Repeat("k", 256), "a\r\nIdempotency-Key: b"} {
			r.keyed(key, "a").fails(badRequest)
		}
		r.send("GET /v1/operations", "").fails(wrongMethod)
		r.send("GET /", "").fails(notFound)
		require.Zero(t, r.submitted.Load())
	})
}

func TestOtherOriginsAreRefused(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		for _, header := range []string{
			"Origin: http://other.example", "Origin: http://localhost:8080", "Origin: null", "Sec-Fetch-Site: same-site",
			"Host: localhost.example\r\nSec-Fetch-Site: same-origin",
		} {
			for _, route := range []string{operations, queries, events, "OPTIONS /v1/operations"} {
				r.send(route, "", header).fails(forbidden)
			}
		}
		remote := httptest.NewRecorder()
		r.g.ServeHTTP(remote, httptest.NewRequest(http.MethodPost, "http://localhost/v1/operations", nil))
		require.Equal(t, http.StatusForbidden, remote.Code)
		require.Zero(t, r.submitted.Load())
		for _, header := range []string{"Origin: http://localhost", "Sec-Fetch-Site: same-origin", "Host: [::1]:80", "Host: 127.0.0.1"} {
			r.send(operations, "a", header).gets("a")
		}
	})
}

func hasToken(r *http.Request) bool { return r.Header.Get("Authorization") == "token" }

func TestTLSAndAuthorization(t *testing.T) {
	source := httptest.NewTLSServer(nil) // of a certificate
	source.Close()
	synctest.Test(t, func(t *testing.T) {
		r := start(t, Config{Authorize: hasToken}, source.TLS)
		send := func(route string, headers ...string) *caller {
			return r.sendOn(tls.Client(r.dial(), &tls.Config{InsecureSkipVerify: true}), request(route, strings.Repeat("a", 50_000), headers...))
		}
		send(operations, "Host: gateway.example", "Authorization: token").gets(strings.Repeat("a", 50_000))
		send(operations, "Authorization: token", "Origin: https://other.example").fails(forbidden)
		for _, route := range []string{operations, queries, events, "GET /metrics", "GET /"} {
			send(route).fails(unauthorized)
		}
		r.send(operations, "a").fails(badRequest)
	})
}

func TestOtherAddressesNeedTLSAndAuthorization(t *testing.T) {
	serve := func(cfg Config, secure *tls.Config) error {
		cfg.Dir = t.TempDir()
		g, err := open(cfg, new(fake))
		require.NoError(t, err)
		g.stop()
		return g.Serve(t.Context(), &pipes{ip: net.IPv4zero, conns: make(chan net.Conn)}, secure)
	}
	require.ErrorContains(t, serve(Config{}, new(tls.Config)), "not a loopback address")
	require.ErrorContains(t, serve(Config{Authorize: hasToken}, nil), "not a loopback address")
	require.NoError(t, serve(Config{Authorize: hasToken}, new(tls.Config)))
}

func TestStaticPages(t *testing.T) {
	files := fstest.MapFS{"index.html": {Data: []byte("page")}, "js/a.js": {Data: []byte("script")}, ".git/config": {}}
	simulate(t, Config{Static: files}, func(t *testing.T, r *rig) {
		require.Equal(t, "page", r.send("GET /", "", "Sec-Fetch-Site: cross-site").reply().body, "a link may lead here")
		require.Equal(t, "script", r.send("GET /js/a.js", "").reply().body)
		for _, path := range []string{"/js/", "/.git/config", "/%2egit/config", "/../index.html", "/missing"} {
			r.send("GET "+path, "").fails(notFound)
		}
		r.send("POST /", "").fails(wrongMethod)
	})
}

func TestStaticHidesKeysAndLinks(t *testing.T) {
	link := func(to string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(to), Mode: fs.ModeSymlink} }
	files := fstest.MapFS{
		".git/config": {}, "file": link(".git/config"), "dir": link(".git"), "sub/index.html": link("../.git/config"),
		"replica0/key.pem": {Data: []byte("-----BEGIN PRIVATE KEY-----\n")},
		"bundle":           {Data: []byte(strings.Repeat("certificate\r\n", 500) + "-----BEGIN EC PRIVATE KEY-----\r\n")},
		"marked.pem":       {Data: []byte("\ufeff-----BEGIN PRIVATE KEY-----\n")},
		"utf16.pem":        {Data: []byte("\xff\xfe" + strings.Join(strings.Split("-----BEGIN PRIVATE KEY-----\r\n", ""), "\x00") + "\x00")},
		"parse.js":         {Data: []byte(`const begin = "-----BEGIN PRIVATE KEY-----";`)},
	}
	simulate(t, Config{Static: files}, func(t *testing.T, r *rig) {
		for _, path := range []string{"/file", "/dir/config", "/sub/", "/replica0/key.pem", "/bundle", "/marked.pem", "/utf16.pem"} {
			r.send("GET "+path, "").fails(notFound)
		}
		require.Contains(t, r.send("GET /parse.js", "").reply().body, "const begin")
	})
}

func TestThousandSlowOrOversizedRequests(t *testing.T) {
	longtest.Slow(t)
	const head = operations + " HTTP/1.1\r\nHost: localhost\r\n"
	kinds := []struct {
		text string
		want problem
	}{
		{head + "Unfinis", tooSlow},
		{"", tooSlow},
		{head + "Content-Length: 65536\r\n\r\na", tooSlow},
		{head + "Transfer-Encoding: chunked\r\n\r\n1\r\na", tooSlow},
		{head + "Content-Length: 65537\r\n\r\na", tooLarge},
		{head + "Content-Length: 9999999999\r\nExpect: 100-continue\r\n\r\n", tooLarge},
		{head + "Transfer-Encoding: chunked\r\n\r\n20000\r\n" + strings.Repeat("a", 70_000), tooLarge},
		{head + "Long: " + strings.Repeat("a", 20_000), headerTooLarge},
		{head + strings.Repeat("A:\n", 300), headerTooLarge},
	}
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		stream := follow(t, r.send(events, "").header()).begins(cursor(0))
		inFlight := r.send(operations, "slow")
		refusals := make([]chan string, 1199) // more than waitingMax, even if Go 1.27 closes those with Expect at once
		for i := range refusals {
			c := r.sendOn(r.dial(), kinds[i%len(kinds)].text)
			refusals[i] = make(chan string, 1)
			go func() {
				text, _ := io.ReadAll(c)
				refusals[i] <- string(text)
			}()
			if i%100 == 99 {
				r.send(operations, "a").gets("a")
			}
		}
		time.Sleep(grace)
		require.Len(t, refusals[0], 1, "the oldest was evicted")
		require.Empty(t, refusals[len(refusals)-1], "the newest still have time")
		r.events <- "a"
		stream.event("a")
		close(r.decided)
		inFlight.gets("slow")

		for i, refusal := range refusals {
			text := <-refusal
			require.Contains(t, text, kinds[i%len(kinds)].want.Type, "request %d", i)
			require.Equal(t, 1, strings.Count(text, "HTTP/1.1"))
			if i < len(kinds) {
				res, err := http.ReadResponse(bufio.NewReader(strings.NewReader(text)), nil)
				require.NoError(t, err)
				conforming(t, operations, res)
			}
		}
		require.EqualValues(t, 12, r.submitted.Load())
	})
}

func TestCallersThatDoNotReadAreEvicted(t *testing.T) {
	longtest.Slow(t)
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		query := strings.Repeat("a", 28<<10)
		held := len(query) + 1 + bytes.MinRead + cap(response{Data: []byte(query)}.line())
		for range 700 {
			r.send(queries, query)
		}
		require.Equal(t, bufferedMax/held, r.g.stats().Connections)
		r.send(queries, "a").gets("a")
		time.Sleep(patience + time.Second)
		require.Zero(t, r.g.stats().Connections)
	})
}

func TestLimitsOfAHeaderBeginAnewWithEachRequest(t *testing.T) {
	simulate(t, Config{}, func(t *testing.T, r *rig) {
		c, body := r.dial(), strings.Repeat("\n", 1000)
		for range 5 {
			res := r.sendOn(c, request(queries, body, strings.Repeat("A: a\r\n", headerLinesMax-5)+"B: b")).header()
			require.Equal(t, body, conforming(t, queries, res).Text)
			time.Sleep(time.Minute)
		}
	})
}

func TestLargeBodiesDoNotDisplaceSmallOnes(t *testing.T) {
	simulate(t, Config{BodyBytesMax: bufferedMax / 2}, func(_ *testing.T, r *rig) {
		begin := func(size int) *caller {
			return r.sendOn(r.dial(), fmt.Sprintf("%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", queries, size))
		}
		small, oldest := begin(1), begin(bufferedMax/2)
		begin(bufferedMax / 2)
		begin(smallBytes + 1)
		oldest.fails(tooSlow)
		r.sendOn(small, "a")
		small.gets("a")
	})
}

func TestNewcomerWaitsUntilTheEvictedLetGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, old, newcomer := budget{limit: 1}, &claim{interrupt: func() {}}, new(claim)
		b.charge(old, 1)
		b.charge(newcomer, 1)
		room := make(chan bool, 1)
		go func() {
			newcomer.awaitRoom(t.Context())
			room <- true
		}()
		synctest.Wait()
		require.Empty(t, room)
		require.False(t, b.charge(old, 0))
		<-room
	})
}
