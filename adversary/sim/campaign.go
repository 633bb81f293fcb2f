package sim

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
)

// Campaign runs one simulation per seed on several workers, until the seeds or the time run out or five runs have
// failed.
type Campaign struct {
	From, To uint64        // seeds, inclusive
	For      time.Duration // no new run starts after this much real time; 0 means no limit
	Options  Options
	With     []Option // applied to every run, so all workers share whatever they refer to
	Workers  int      // default 1
	// If Shards is greater than 1, the seeds are split between that many campaigns, for example on several machines.
	// This campaign runs seeds From+Shard, From+Shard+Shards, and so on. Tally.Merge adds up the results.
	Shard, Shards uint64
	// Closing Stop ends the campaign as if its time had run out.
	Stop <-chan struct{}
	// If Twice is not 0, each seed that is a multiple of Twice is run again, and the trace hashes are compared (I21).
	Twice uint64
	// Progress is called about once a second, from one goroutine.
	Progress func(Tally)
}

// Tally summarizes a campaign. Worlds is the number of runs, and Lying is the number of runs with a Byzantine replica.
type Tally struct {
	Worlds    uint64         `json:"worlds"`
	Lying     uint64         `json:"worlds_with_liar"`
	Decisions uint64         `json:"decisions"` // summed over all runs
	Requests  uint64         `json:"requests"`
	Events    uint64         `json:"events"`
	Views     uint64         `json:"views"` // sum of the highest view of each run
	Crashes   uint64         `json:"crashes"`
	Evidence  uint64         `json:"proofs"`
	Virtual   clock.Duration `json:"simulated_ns"`
	Elapsed   time.Duration  `json:"elapsed_ns"`  // real time
	Hash      uint64         `json:"hash,string"` // combines all trace hashes, regardless of the order of the runs
	Failures  []SeedFailure  `json:"failures"`    // sorted by seed
	// Replacement is the longest Result.Replacement, in timeouts.
	Replacement float64 `json:"longest_replacement_timeouts,omitempty"`
	// Marks counts, for each rare state, the runs that reached it.
	Marks map[string]uint64 `json:"marks"`
	// Excluded names the kinds of faults that the Options kept out of every run. It also has "other behaviours" and
	// "other cluster sizes" if the Options chose those.
	Excluded []string `json:"excluded,omitempty"`
}

// SeedFailure is a run that violated an invariant.
type SeedFailure struct {
	Seed     uint64         `json:"seed"`
	Oracle   string         `json:"oracle"`
	At       clock.Duration `json:"at_ns"` // virtual time
	What     string         `json:"what"`
	Scenario string         `json:"scenario"` // as TOML
}

// RunSeed generates the scenario for a seed and runs it.
func RunSeed(seed uint64, o Options, opts ...Option) *Result {
	return Play(Generate(Seed(seed), o), opts...)
}

// failuresMax is the number of failures after which a campaign ends. One is enough to debug, and a few may show a
// pattern.
const failuresMax = 5

// Run runs the campaign. If it gets through all its seeds, the tally does not depend on the number of workers.
func (c Campaign) Run() Tally {
	r := running{Campaign: c, start: time.Now(), stride: max(c.Shards, 1)}
	r.t.Excluded = c.Options.excluded()
	r.first = c.From + c.Shard%r.stride
	if r.first > c.To {
		return r.t
	}
	var workers, reporter sync.WaitGroup
	for range max(c.Workers, 1) {
		workers.Go(r.work)
	}
	stop := make(chan struct{})
	if c.Progress != nil {
		reporter.Go(func() { r.report(stop) })
	}
	workers.Wait()
	close(stop)
	reporter.Wait()
	r.t.Elapsed = time.Since(r.start)
	r.t.sort()
	return r.t
}

// running is the state of a campaign in progress.
type running struct {
	Campaign
	start         time.Time
	first, stride uint64
	next          atomic.Uint64 // index of the next seed, in strides from first

	mu sync.Mutex
	t  Tally
}

// work runs seeds until none are left or the campaign is over.
func (r *running) work() {
	for !r.over() {
		k := r.next.Add(1) - 1
		if k > (r.To-r.first)/r.stride {
			return
		}
		seed := r.first + k*r.stride
		result := r.world(seed)
		r.mu.Lock()
		r.t.add(seed, result)
		r.mu.Unlock()
	}
}

func (r *running) over() bool {
	select {
	case <-r.Stop:
		return true
	default:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.t.Failures) >= failuresMax || r.For > 0 && time.Since(r.start) >= r.For
}

func (r *running) report(stop <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
			r.mu.Lock()
			t := r.t
			r.mu.Unlock()
			t.Elapsed = time.Since(r.start)
			r.Progress(t)
		}
	}
}

func (c Campaign) world(seed uint64) *Result {
	r := RunSeed(seed, c.Options, c.With...)
	if c.Twice != 0 && seed%c.Twice == 0 && r.Failure == nil {
		if again := RunSeed(seed, c.Options, c.With...); again.Hash != r.Hash {
			r.Failure = &Failure{Oracle: "I21", What: "two runs of the same seed produced different traces"}
		}
	}
	return r
}

func (t *Tally) add(seed uint64, r *Result) {
	t.Worlds++
	t.Decisions += uint64(r.Decisions)
	t.Requests += uint64(r.Requests)
	t.Events += r.Events
	t.Views += r.Views
	t.Crashes += uint64(r.Crashes)
	t.Evidence += uint64(r.Evidence)
	t.Virtual += r.Elapsed
	t.Replacement = max(t.Replacement, r.Replacement)
	t.Hash += r.Hash * (2*seed + 1) // independent of order, and no two seeds cancel out
	if len(r.Scenario.Byzantine) > 0 {
		t.Lying++
	}
	t.addMarks(r.Marks, func(uint64) uint64 { return 1 })
	if r.Failure != nil {
		t.Failures = append(t.Failures, SeedFailure{seed, r.Failure.Oracle, r.Failure.At, r.Failure.What, string(r.Scenario.TOML())})
	}
}

// Merge adds the tally of another campaign.
func (t *Tally) Merge(o *Tally) {
	if t.Worlds == 0 {
		t.Excluded = o.Excluded
	} else if o.Worlds > 0 {
		t.Excluded = slices.DeleteFunc(slices.Clone(t.Excluded), func(name string) bool { return !slices.Contains(o.Excluded, name) })
	}
	t.Worlds += o.Worlds
	t.Lying += o.Lying
	t.Decisions += o.Decisions
	t.Requests += o.Requests
	t.Events += o.Events
	t.Views += o.Views
	t.Crashes += o.Crashes
	t.Evidence += o.Evidence
	t.Virtual += o.Virtual
	t.Replacement = max(t.Replacement, o.Replacement)
	t.Elapsed += o.Elapsed
	t.Hash += o.Hash
	t.addMarks(o.Marks, func(n uint64) uint64 { return n })
	t.Failures = append(t.Failures, o.Failures...)
	t.sort()
}

func (t *Tally) sort() {
	slices.SortFunc(t.Failures, func(a, b SeedFailure) int { return cmp.Compare(a.Seed, b.Seed) })
}
