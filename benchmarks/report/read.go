package report

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

// ErrResult is wrapped by errors about files that are not results.
var ErrResult = errors.New("not a benchmark result")

// Read returns the results in all files named result.json in or below the given directories, oldest first. A path may
// also name a result file. Unknown fields are ignored. Read returns an error that names the path if a file is invalid
// or a directory contains no results.
func Read(paths ...string) ([]*benchmarks.Result, error) {
	var results []*benchmarks.Result
	seen := make(map[string]bool)
	for _, path := range paths {
		found := false
		err := filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || name != path && e.Name() != benchmarks.ResultFile {
				return err
			}
			found = true
			abs, err := filepath.Abs(name)
			if err != nil || seen[abs] {
				return err
			}
			seen[abs] = true
			r, err := readFile(name)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			results = append(results, r)
			return nil
		})
		if err != nil {
			return nil, err
		}
		if !found {
			return nil, fmt.Errorf("%s: no %s in this directory or below; write results with 'twothirds bench --out DIR'", path, benchmarks.ResultFile)
		}
	}
	slices.SortStableFunc(results, func(a, b *benchmarks.Result) int {
		return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.System, b.System))
	})
	return results, nil
}

func readFile(name string) (*benchmarks.Result, error) {
	b, err := configfile.Open(name, configfile.Large)
	if err != nil {
		return nil, err
	}
	r := new(benchmarks.Result)
	if err := configfile.ReadJSON(b, r, "system", "class"); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrResult, err)
	}
	if err := check(r); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrResult, err)
	}
	return r, nil
}

// largest limits every figure, so that sums and axes stay finite. The payload has a lower limit, because it is
// multiplied.
const (
	largest    = 1e18
	payloadMax = 1 << 30
)

// check returns an error for the first value that a measurement cannot produce.
func check(r *benchmarks.Result) error {
	switch {
	case r.System == "" || strings.ContainsFunc(r.System, func(c rune) bool { return !unicode.IsGraphic(c) || unicode.IsSpace(c) }):
		return fmt.Errorf("invalid system name %q", r.System)
	case r.Class == "" || len(r.Class) > 1 || !strings.Contains(classes, r.Class):
		return fmt.Errorf("unknown class %q; want A, B or C", r.Class)
	case r.Started.IsZero():
		return errors.New("the start time is missing")
	}
	if r.Load.Payload > payloadMax {
		return fmt.Errorf("payload %d is out of range", r.Load.Payload)
	}
	l, c, s := &r.Load, &r.Cost, &r.Cost.System
	for _, f := range []struct {
		name string
		x    float64
	}{
		{"clients", float64(l.Clients)}, {"outstanding", float64(l.Outstanding)}, {"payload", float64(l.Payload)}, {"rate", l.Rate},
		{"window_ns", float64(r.Window)}, {"done", float64(r.Done)}, {"per_s", r.PerSec}, {"cores", float64(r.Machine.Cores)},
		{"p50_ns", float64(r.Latency.P50)}, {"p99_ns", float64(r.Latency.P99)}, {"p999_ns", float64(r.Latency.P999)},
		{"gap_ns", float64(r.Gap)}, {"own_cpu_ns", float64(c.OwnCPU)}, {"cpu_ns", float64(s.CPU)},
		{"wire_bytes", float64(s.WireBytes)}, {"signed", float64(s.Signed)}, {"verified", float64(s.Verified)},
	} {
		if f.x < 0 || f.x > largest {
			return fmt.Errorf("%s %g is out of range", f.name, f.x)
		}
	}
	return cmp.Or(checkIntervals(r.Intervals), checkFault(r.Fault))
}

// classes lists the valid values of Result.Class.
const classes = "ABC"

func checkIntervals(all []benchmarks.Interval) error {
	var last time.Duration
	for i, v := range all {
		if v.From < last || v.To <= v.From || v.Done < 0 || v.P50 < 0 || v.P99 < 0 {
			return fmt.Errorf("invalid interval %d: %+v; intervals must be in order, end after they begin and have no negative values", i, v)
		}
		last = v.To
	}
	return nil
}

func checkFault(f *benchmarks.FaultFigures) error {
	if f != nil && (f.Name == "" || f.Begin < 0 || f.End < f.Begin || f.Gap < 0) {
		return fmt.Errorf("invalid fault %q from %v to %v with a gap of %v", f.Name, f.Begin, f.End, f.Gap)
	}
	return nil
}
