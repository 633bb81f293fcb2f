package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
)

// profileMax is the longest profile that package admin serves.
const profileMax = 50 * time.Second

func profileDir(parent string, l load, s system, round int) string {
	name := strings.ReplaceAll(l.name, "/", "-") + strings.TrimPrefix(s.name, ourName)
	return filepath.Join(parent, name, fmt.Sprint(round))
}

// profiler takes the CPU profiles of one turn. The zero value takes none.
type profiler struct{ taking errgroup.Group }

// afterWarmUp returns a function for Load.Progress that starts the profiles.
func (p *profiler) afterWarmUp(ctx context.Context, r *replicas, l load, dir string) func(benchmarks.Interval) {
	start := sync.OnceFunc(func() { p.start(ctx, r, l, dir) })
	return func(i benchmarks.Interval) {
		if i.To >= l.Warm {
			start()
		}
	}
}

func (p *profiler) start(ctx context.Context, r *replicas, l load, dir string) {
	take := func(name string, source func(context.Context) ([]byte, error)) {
		p.taking.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, l.For+wait.Patience)
			defer cancel()
			profile, err := source(ctx)
			if err != nil {
				return fmt.Errorf("profile %s: %w", name, err)
			}
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(dir, name+".pprof"), profile, 0o600)
		})
	}
	path := fmt.Sprintf("/debug/pprof/profile?seconds=%.0f", l.For.Seconds())
	for _, id := range replicaIDs {
		take(fmt.Sprint("replica", id), func(ctx context.Context) ([]byte, error) {
			return r.cluster.Admin(ctx, id, http.MethodGet, path, nil)
		})
	}
	if l.http {
		take("gateway", func(ctx context.Context) ([]byte, error) { return fetch(ctx, nil, r.gateway.adminURL+path) })
	}
	take("clients", func(ctx context.Context) ([]byte, error) { return profileSelf(ctx, l.For) })
}

func (p *profiler) wait() error { return p.taking.Wait() }

func profileSelf(ctx context.Context, d time.Duration) ([]byte, error) {
	var profile bytes.Buffer
	if err := pprof.StartCPUProfile(&profile); err != nil {
		return nil, err
	}
	err := wait.Sleep(ctx, d)
	pprof.StopCPUProfile()
	return profile.Bytes(), err
}
