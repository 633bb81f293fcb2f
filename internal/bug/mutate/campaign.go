package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/bug/mutate/removed"
)

// A profile describes a run of one check without any mutation.
type profile struct {
	cost
	Changed []int // in order, the conditions that had another value than their constant at least once
}

// A result says what is known about one mutation.
type result struct {
	FoundBy string   `json:",omitempty"` // the key of the check that failed
	Passed  []string `json:",omitempty"` // the keys of the checks that missed the mutation
}

// state is what a campaign saves, so that the next one continues from there.
type state struct {
	Source   string             // the digest of the source that Profiles describes
	Profiles map[string]profile // by the key of the check
	Results  map[string]result  // by the name of the mutation
}

// explainedBudget is the processor time for a mutation that has a reason. Its checks can only show that the reason is
// obsolete, which the cheap tests of its own package usually do.
const explainedBudget = time.Second

// A campaign runs checks on mutations.
type campaign struct {
	root    string
	dir     string        // holds the programs and the state
	budget  time.Duration // the processor time for the checks of one mutation
	workers int
	overlay string // the path of the overlay with the mutations
	checks  []*check

	mu    sync.Mutex // guards state
	state state
}

// mutate gives each chosen mutation its verdict. Only the packages of these mutations are instrumented. Their own tests
// find nearly all of them, so the other suites are built and profiled only for the survivors.
func (c *campaign) mutate(ctx context.Context, all, chosen []*mutation, suites []*suite) (err error) {
	mutated := map[string]bool{}
	for _, m := range chosen {
		mutated[m.pkg] = true
	}
	if err := c.start(slices.DeleteFunc(slices.Clone(all), func(m *mutation) bool { return !mutated[m.pkg] })); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.save()) }()

	own := slices.DeleteFunc(slices.Clone(suites), func(s *suite) bool { return !mutated[s.pkg] })
	others := slices.DeleteFunc(slices.Clone(suites), func(s *suite) bool { return mutated[s.pkg] })
	open := slices.Clone(chosen)
	for _, stage := range [][]*suite{own, others} {
		if len(open) == 0 {
			break
		}
		if err := c.add(ctx, stage); err != nil {
			return err
		}
		if err := each(ctx, c.workers, open, c.judge); err != nil {
			return err
		}
		open = slices.DeleteFunc(open, func(m *mutation) bool { return m.verdict.foundBy != nil || m.reason != "" })
	}
	return nil
}

// start numbers the mutations, puts them into an overlay, and loads the saved state.
func (c *campaign) start(all []*mutation) error {
	if len(all) > removed.Limit {
		return fmt.Errorf("%d conditions are more than the switch has numbers for; raise removed.Limit", len(all))
	}
	if err := os.MkdirAll(c.dir, 0o750); err != nil {
		return err
	}
	c.state = state{Profiles: map[string]profile{}, Results: map[string]result{}}
	saved, err := os.ReadFile(c.statePath())
	if err == nil {
		err = json.Unmarshal(saved, &c.state)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w; remove the file to begin again", c.statePath(), err)
	}
	for i, m := range all {
		m.number = i + 1
	}
	texts := instrument(all)
	if source := digest(slices.Sorted(maps.Values(texts))); source != c.state.Source {
		c.state.Source = source
		clear(c.state.Profiles)
	}
	c.overlay, err = writeOverlay(c.dir, texts)
	return err
}

// add builds suites, and profiles those of their checks that the state lacks.
func (c *campaign) add(ctx context.Context, suites []*suite) error {
	for _, s := range suites {
		if err := s.compile(ctx, c.root, c.overlay); err != nil {
			return err
		}
		if err := each(ctx, c.workers, s.checks, c.profile); err != nil {
			return err
		}
		c.checks = append(c.checks, s.checks...)
	}
	return nil
}

// each calls f for each element of a list, in several goroutines, until a call fails.
func each[T any](ctx context.Context, workers int, list []T, f func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	queue := make(chan T, len(list))
	for _, v := range list {
		queue <- v
	}
	close(queue)
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for v := range queue {
				if err := f(ctx, v); err != nil {
					cancel(err)
					return
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

func (c *campaign) statePath() string { return filepath.Join(c.dir, "state.json") }

func (c *campaign) save() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return writeJSON(c.statePath(), c.state)
}

// profile fills in the profile of a check, which must pass without a mutation.
func (c *campaign) profile(ctx context.Context, k *check) error {
	var known bool
	c.mu.Lock()
	k.profile, known = c.state.Profiles[k.key()]
	c.mu.Unlock()
	if known {
		return nil
	}
	path := filepath.Join(c.dir, "record-"+digest(k.key()))
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return err
	}
	defer os.Remove(path)
	o, err := execute(ctx, c.root, []*check{k}, ceiling, removed.Record+"="+path)
	if err != nil {
		return err
	}
	if o.failed {
		return k.broken(o)
	}
	record, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for field := range strings.FieldsSeq(string(record)) {
		n, err := strconv.Atoi(field)
		if err != nil {
			return fmt.Errorf("read %s: %w", path, err)
		}
		k.Changed = append(k.Changed, n)
	}
	slices.Sort(k.Changed)
	k.cost = o.cost
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.Profiles[k.key()] = k.profile
	return nil
}

// relevant returns the checks whose course a mutation can change: first the tests of its package, then those of the
// package whose internal part that is, then the other tests, and then the simulator. In each group, the cheapest comes first.
func (c *campaign) relevant(m *mutation) (list []*check) {
	for _, k := range c.checks {
		if _, changed := slices.BinarySearch(k.Changed, m.number); changed {
			list = append(list, k)
		}
	}
	owner, _, _ := strings.Cut(m.pkg, "/internal/")
	stage := func(k *check) string {
		return fmt.Sprint(k.suite.simulator, k.suite.pkg != m.pkg, k.suite.pkg != owner, k.suite.pkg)
	}
	slices.SortStableFunc(list, func(a, b *check) int { return cmp.Or(cmp.Compare(stage(a), stage(b)), cmp.Compare(a.CPU, b.CPU)) })
	return list
}

// A verdict is the outcome of a mutation.
type verdict struct {
	foundBy          *check // nil if the mutation survived
	passed, relevant int    // numbers of checks, which differ for a survivor only if the budget was too small
}

// judge tries a mutation, sets its verdict, and keeps the result for later campaigns.
func (c *campaign) judge(ctx context.Context, m *mutation) (err error) {
	c.mu.Lock()
	r := c.state.Results[m.name]
	c.mu.Unlock()
	m.verdict, err = c.try(ctx, m, &r)
	c.mu.Lock()
	c.state.Results[m.name] = r
	c.mu.Unlock()
	if err == nil && m.number%100 == 0 { // An interrupt saves too, but a killed process cannot.
		return c.save()
	}
	return err
}

// try runs the relevant checks on a mutation until one fails. It skips those that have missed it before. If a check has
// found it before, that check runs first, because anything that it depends on may have changed since.
func (c *campaign) try(ctx context.Context, m *mutation, r *result) (verdict, error) {
	relevant := c.relevant(m)
	v := verdict{relevant: len(relevant)}
	var queue []*check
	left := c.budget
	if m.reason != "" {
		left = min(left, explainedBudget)
	}
	for _, k := range relevant {
		left -= k.CPU
		switch key := k.key(); {
		case key == r.FoundBy:
			queue = slices.Insert(queue, 0, k)
		case slices.Contains(r.Passed, key):
			v.passed++
		case left >= 0:
			queue = append(queue, k)
		}
	}
	// Most mutations are found at once, and survivors must not pay for hundreds of processes, so the batches grow.
	for size := 1; len(queue) > 0; size *= 4 {
		n, cpu := 1, queue[0].CPU
		for ; n < min(size, len(queue)) && queue[n].suite == queue[0].suite && queue[n].suite.batches && cpu < time.Second; n++ {
			cpu += queue[n].CPU
		}
		o, err := c.run(ctx, queue[:n], m.number)
		if err != nil {
			return v, err
		}
		if o.failed {
			k := culprit(queue[:n], o.output)
			found, err := c.confirm(ctx, k, m, r)
			if err != nil {
				return v, err
			}
			if found {
				*r = result{FoundBy: k.key()}
				return verdict{foundBy: k}, nil
			}
			// Only this check has passed. The others of the batch may not have run.
			i := slices.Index(queue, k)
			queue[0], queue[i], n = k, queue[0], 1
		}
		for _, k := range queue[:n] {
			r.Passed = append(r.Passed, k.key())
			if r.FoundBy == k.key() {
				r.FoundBy = ""
			}
		}
		v.passed, queue = v.passed+n, queue[n:]
	}
	return v, nil
}

// run runs checks of one suite with a mutation, or with none if the number is 0.
func (c *campaign) run(ctx context.Context, batch []*check, mutation int) (outcome, error) {
	return execute(ctx, c.root, batch, limitOf(batch), fmt.Sprint(removed.Switch, "=", mutation))
}

// confirm reports whether a check has failed because of the mutation. It must fail a second time, unless it has found
// the mutation in an earlier campaign, and it must pass without the mutation.
func (c *campaign) confirm(ctx context.Context, k *check, m *mutation, r *result) (bool, error) {
	if k.key() != r.FoundBy {
		if o, err := c.run(ctx, []*check{k}, m.number); err != nil || !o.failed {
			return false, err
		}
	}
	if !k.sound.Load() {
		o, err := c.run(ctx, []*check{k}, 0)
		if err != nil {
			return false, err
		}
		if o.failed {
			return false, k.broken(o)
		}
		k.sound.Store(true)
	}
	return true, nil
}
