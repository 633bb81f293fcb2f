package main

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// worldFlags adds the flags that, together with a seed, determine a simulation run. The simulate command prints them
// for each failing seed, so that replay reproduces the same run.
func worldFlags(cmd *cobra.Command, o *sim.Options) {
	cli.Number(cmd, &o.Replicas, "replicas", 0, 0, 100, "number of replicas in each run; 0 chooses 4 for most runs and 5 to 7 for the rest")
	cli.Number(cmd, &o.Decisions, "decisions", 20, 0, 900, "minimum number of blocks that each run must decide")
	cli.List(cmd, &o.Only, "only", nil, "inject only these faults, groups of faults or Byzantine behaviours (see 'twothirds list faults' and 'list behaviours')")
	cli.List(cmd, &o.Without, "without", nil, "never inject these faults")
	cli.List(cmd, &o.With, "with", nil, "inject these faults or Byzantine behaviours in every run, in addition to the random ones; of those that count against f, each faulty replica gets one")
}

func replayLine(seed uint64, o sim.Options) string {
	words := strings.Fields(fmt.Sprintf("twothirds replay %d --replicas %d --decisions %d", seed, o.Replicas, o.Decisions))
	if len(o.Only) > 0 {
		words = append(words, "--only", strings.Join(o.Only, ","))
	}
	if len(o.Without) > 0 {
		words = append(words, "--without", strings.Join(o.Without, ","))
	}
	if len(o.With) > 0 {
		words = append(words, "--with", strings.Join(o.With, ","))
	}
	return commandWith(words, nil)
}

// simulation is a campaign of simulation runs, with its output options.
type simulation struct {
	c      sim.Campaign
	seeds  string
	shard  string
	outDir string
	report verdicts
}

func simulateCommand() *cobra.Command {
	var s simulation
	cmd := &cobra.Command{
		Use:   "simulate",
		Short: "Run randomized fault simulations and check the protocol's invariants",
		Long: `Run randomized fault simulations and check the protocol's invariants.

Each seed determines one simulation run. A run executes the real consensus code in virtual time and
injects faults: up to f Byzantine replicas, crashes with torn disk writes, message loss, partitions
and pauses. Each run also draws its own features, such as state transfer and changes of members.
Safety invariants are checked after every event, and liveness whenever the links work. The summary
says how many runs reached a view change, a state transfer and so on. If no run fails, the verdict
says what was not checked: what is never simulated, what the flags excluded, and which rare states
no run reached.

To test one Byzantine behaviour, pass a name from 'twothirds list behaviours' to --with or --only.
The runs then also have the feature that it attacks, such as state transfer for bad-chunks.

For each failure, the command prints a 'twothirds replay' command that reproduces it. It stops early
after five failures. If you interrupt it, it prints the results so far.

To spread the seeds over n machines, run each with --shard i/n (i counts from 0) and --out, and then
combine the result files with 'twothirds simulate merge'. For example, in a Kubernetes Indexed Job
with 16 completions:
  twothirds simulate --seeds 1..1000000 --shard $JOB_COMPLETION_INDEX/16 --out /results

Exit status:
  0    no run failed
  1    an invariant was violated
  2    invalid usage
  3    the simulation is not deterministic: one seed produced two different traces
  130  interrupted before any run failed`,
		Example: "  twothirds simulate --seeds 1..10000\n  twothirds simulate --for 60s --replicas 7\n  twothirds simulate --with equivocate\n  twothirds simulate merge results/*.json",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return s.run(cmd.Context(), cmd.OutOrStdout()) },
	}
	worldFlags(cmd, &s.c.Options)
	f := cmd.Flags()
	f.StringVar(&s.seeds, "seeds", "", "range of seeds to run, as A..B (default 1..1000, or unlimited with --for)")
	cli.Number(cmd, &s.c.For, "for", 0, 0, cli.Forever, "stop after this much real time; 0 means no limit")
	cli.Number(cmd, &s.c.Workers, "workers", runtime.GOMAXPROCS(0), 0, 1<<10, "number of runs to execute in parallel")
	cli.Number(cmd, &s.c.Twice, "twice", 100, 0, math.MaxUint64, "check determinism by running every Nth seed twice; 0 disables the check")
	f.StringVar(&s.shard, "shard", "", "run only shard i of n, as i/n with i from 0 to n-1")
	f.StringVar(&s.outDir, "out", "", "directory for the result (hunt.json, or hunt-I-of-N.json for a shard) and a scenario file for each failure")
	s.report.flags(cmd)
	cmd.AddCommand(mergeCommand())
	return cmd
}

func (s *simulation) run(ctx context.Context, w io.Writer) error {
	var err error
	if s.c.From, s.c.To, err = parseSeeds(s.seeds, s.c.For); err != nil {
		return err
	}
	if s.c.Shard, s.c.Shards, err = parseShard(s.shard); err != nil {
		return err
	}
	if err := s.c.Options.Validate(); err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Text: err.Error()}
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400) // runs create much short-lived garbage; this saves a quarter of the time
	}
	line := cli.NewProgress()
	s.c.Progress = func(t sim.Tally) {
		sec := t.Elapsed.Seconds()
		line.Show("%.0f s: %d runs, %d failed, %d blocks decided, %.0f runs/s", sec, t.Worlds, len(t.Failures), t.Decisions, float64(t.Worlds)/sec)
	}
	s.c.Stop = ctx.Done()
	t := s.c.Run()
	line.Clear()
	if s.outDir != "" {
		if err := s.save(&t); err != nil {
			return err
		}
	}
	s.report.interrupted = ctx.Err() != nil
	err = s.report.finish(w, &t, func(f *sim.SeedFailure) string { return replayLine(f.Seed, s.c.Options) })
	if err == nil && s.report.interrupted {
		return &cli.ExitError{Code: cli.ExitInterrupted, Text: "interrupted"}
	}
	return err
}

// save writes the result for merge, and a scenario file for each failure.
func (s *simulation) save(t *sim.Tally) error {
	if err := os.MkdirAll(s.outDir, 0o755); err != nil {
		return err
	}
	b, err := json.MarshalIndent(t, "", "  ")
	if err != nil {
		return err
	}
	name := "hunt.json"
	if s.c.Shards > 1 {
		name = fmt.Sprintf("hunt-%d-of-%d.json", s.c.Shard, s.c.Shards)
	}
	if err := os.WriteFile(filepath.Join(s.outDir, name), append(b, '\n'), 0o644); err != nil {
		return err
	}
	for i := range t.Failures {
		x := &t.Failures[i]
		file := filepath.Join(s.outDir, fmt.Sprintf("seed-%d.toml", x.Seed))
		if err := os.WriteFile(file, []byte(x.Scenario), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func mergeCommand() *cobra.Command {
	var r verdicts
	cmd := &cobra.Command{
		Use:   "merge FILE...",
		Short: "Combine the result files of several shards",
		Long: `Combine the result files that 'twothirds simulate --shard i/n --out DIR' wrote.

The combined trace hash equals that of a single command over all the seeds. Pass each shard's file once.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, files []string) error {
			total, err := mergeTallies(files)
			if err != nil {
				return err
			}
			return r.finish(cmd.OutOrStdout(), &total, func(f *sim.SeedFailure) string {
				return fmt.Sprintf("twothirds replay seed-%d.toml", f.Seed)
			})
		},
	}
	r.flags(cmd)
	return cmd
}

func parseSeeds(s string, limit time.Duration) (from, to uint64, err error) {
	if s == "" {
		if limit > 0 {
			return 1, math.MaxUint64 - 1, nil
		}
		return 1, 1000, nil
	}
	if from, to, err = parseRange(s); err != nil {
		return 0, 0, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("--seeds %q: want A..B with A <= B, as in 1..10000", s)}
	}
	return from, to, nil
}

// parseRange parses A..B with A <= B, or a single number.
func parseRange(s string) (from, to uint64, err error) {
	a, b, ok := strings.Cut(s, "..")
	if !ok {
		b = a
	}
	if from, err = cli.ParseValue[uint64](a); err == nil {
		to, err = cli.ParseValue[uint64](b)
	}
	if err == nil && (to < from || to > math.MaxInt64) {
		err = strconv.ErrRange
	}
	return from, to, err
}

func parseShard(s string) (i, n uint64, err error) {
	if s == "" {
		return 0, 1, nil
	}
	a, b, _ := strings.Cut(s, "/")
	if i, err = strconv.ParseUint(a, 10, 32); err == nil {
		n, err = strconv.ParseUint(b, 10, 32)
	}
	if err != nil || i >= n {
		return 0, 0, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("--shard %q: want i/n with i from 0 to n-1, as in 0/16", s)}
	}
	return i, n, nil
}

// verdicts holds the output options for the result of a campaign.
type verdicts struct {
	asJSON bool
	junit  string

	interrupted bool // the campaign was stopped before its end
}

func (r *verdicts) flags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.asJSON, "json", false, "print the result as JSON")
	cmd.Flags().StringVar(&r.junit, "junit", "", "also write the result as JUnit XML to this file, or - for standard output")
	cmd.Annotations = map[string]string{"junit": cli.StandardOutput}
}

func summary(t *sim.Tally) string {
	sec := max(t.Elapsed.Seconds(), 1e-9)
	text := fmt.Sprintf("%d runs (%d with a Byzantine replica), %d blocks decided, %d views, %d crashes, %d proofs of misbehaviour; "+
		"%s simulated in %.1f s: %.0f runs/s, %.0f blocks/s",
		t.Worlds, t.Lying, t.Decisions, t.Views, t.Crashes, t.Evidence, t.Virtual.Round(time.Second), sec,
		float64(t.Worlds)/sec, float64(t.Decisions)/sec)
	if t.Replacement > 0 {
		text += fmt.Sprintf("; the longest replacement of a faulty member took %.1f timeouts", t.Replacement)
	}
	return text
}

// finish writes a result and returns an error with its exit code.
func (r *verdicts) finish(w io.Writer, t *sim.Tally, replay func(*sim.SeedFailure) string) error {
	if r.junit != "" {
		if err := writeFile(r.junit, junit(t, replay)); err != nil {
			return err
		}
	}
	if r.asJSON {
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		if err := enc.Encode(t); err != nil {
			return err
		}
		return status(t)
	}
	for i := range t.Failures {
		f := &t.Failures[i]
		fmt.Fprintf(w, "seed %d: %s %s\n  %s\n", f.Seed, f.Oracle, f.What, replay(f))
	}
	fmt.Fprintln(w, summary(t))
	fmt.Fprintln(w, t.Reached())
	fmt.Fprintf(w, "trace hash %016x\n", t.Hash)
	if len(t.Failures) == 0 {
		r.printVerdict(w, t)
	}
	return status(t)
}

func status(t *sim.Tally) error {
	code := 0
	for _, f := range t.Failures {
		code = max(code, cli.ExitFailed)
		if f.Oracle == "I21" {
			code = cli.ExitNondetr
		}
	}
	if code != 0 {
		return &cli.ExitError{Code: code, Text: fmt.Sprintf("%d of %d runs failed", len(t.Failures), t.Worlds)}
	}
	return nil
}

// junit formats a result as JUnit XML: one test case for each failing seed, and one for all other seeds. The suite and
// its classes keep the name hunt, because CI systems track results by these names.
func junit(t *sim.Tally, replay func(*sim.SeedFailure) string) []byte {
	type failure struct {
		Type string `xml:"type,attr"`
		Text string `xml:",chardata"`
	}
	type testcase struct {
		Class   string   `xml:"classname,attr"`
		Name    string   `xml:"name,attr"`
		Time    string   `xml:"time,attr,omitempty"`
		Failure *failure `xml:"failure"`
	}
	type suite struct {
		XMLName  xml.Name   `xml:"testsuite"`
		Name     string     `xml:"name,attr"`
		Tests    int        `xml:"tests,attr"`
		Failures int        `xml:"failures,attr"`
		Cases    []testcase `xml:"testcase"`
	}
	s := suite{Name: "twothirds hunt", Tests: 1 + len(t.Failures), Failures: len(t.Failures)}
	s.Cases = append(s.Cases, testcase{
		Class: "hunt", Name: fmt.Sprintf("%d runs", t.Worlds-uint64(len(t.Failures))), Time: fmt.Sprintf("%.3f", t.Elapsed.Seconds()),
	})
	for i := range t.Failures {
		f := &t.Failures[i]
		s.Cases = append(s.Cases, testcase{
			Class: "hunt." + f.Oracle, Name: fmt.Sprintf("seed %d", f.Seed),
			Failure: &failure{Type: f.Oracle, Text: f.What + "\n" + replay(f) + "\n\n" + f.Scenario},
		})
	}
	b, err := xml.MarshalIndent(s, "", "  ")
	if err != nil {
		panic(err) // the value holds only strings and numbers
	}
	return append([]byte(xml.Header), append(b, '\n')...)
}
