package adminserver

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
)

const (
	// lingerMax bounds Linger. It is twice the default scrape interval of Prometheus.
	lingerMax = 2 * time.Minute
	// lastScrapes is how many scrapes Linger waits for. One may be lost, or come from the other Prometheus of a pair.
	lastScrapes = 2
)

// scrapes watches the requests for /metrics.
type scrapes struct {
	last   atomic.Pointer[clock.Instant]
	served atomic.Pointer[chan struct{}] // set by Linger; gets a token for each scrape that began afterwards
}

func (s *scrapes) watch(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != "/metrics" {
			h.ServeHTTP(w, req)
			return
		}
		s.last.Store(new(clock.System().Now()))
		served := s.served.Load()
		h.ServeHTTP(w, req)
		if served != nil && req.Context().Err() == nil {
			select {
			case *served <- struct{}{}:
			default:
			}
		}
	})
}

// Scraped reports whether somebody has recently asked for the metrics. It may be called on nil.
func (s *Server) Scraped() bool {
	if s == nil {
		return false
	}
	last := s.scrapes.last.Load()
	return last != nil && clock.System().Now().Sub(*last) < lingerMax
}

// Linger lets the monitoring system see the final metrics, and then shuts the server down. It returns after two more
// scrapes, after two minutes, or when ctx ends.
func (s *Server) Linger(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lingerMax)
	defer cancel()
	served := make(chan struct{}, lastScrapes)
	s.scrapes.served.Store(&served)
	for range lastScrapes {
		select {
		case <-served:
		case <-ctx.Done():
		}
	}
	_ = s.http.Shutdown(ctx) // the last response may not have been sent yet
}
