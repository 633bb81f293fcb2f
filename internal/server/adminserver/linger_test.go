package adminserver

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLinger(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 1<<16)) })
	s := Serve(l, nil, page, slog.New(slog.DiscardHandler))
	defer s.Close()
	defer http.DefaultClient.CloseIdleConnections()
	get := func(path string) {
		res, err := http.Get("http://" + l.Addr().String() + path)
		require.NoError(t, err)
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		require.Len(t, body, 1<<16)
	}

	get("/readyz")
	require.False(t, s.Scraped(), "nobody would come")
	get("/metrics")
	require.True(t, s.Scraped())

	over := make(chan struct{})
	go func() {
		s.Linger(t.Context())
		close(over)
	}()
	require.Eventually(t, func() bool { return s.scrapes.served.Load() != nil }, time.Minute, time.Millisecond)
	for _, path := range []string{"/metrics", "/readyz", "/readyz", "/metrics"} { // only scrapes count
		get(path)
	}
	select {
	case <-over:
	case <-time.After(lingerMax / 2):
		t.Fatal("it lingers after two scrapes")
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	s.Linger(ended) // returns without any scrape
}
