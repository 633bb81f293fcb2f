package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/attack"
)

const (
	switchPackage = "github.com/twothirds-bft/twothirds/internal/bug/mutate/removed"

	seedsPerCheck = 20
	maxWait       = 90 * time.Second // a process that blocks for this long hangs
	maxMemoryKiB  = 3 << 20          // a process that needs more crashes
)

// A suite is a program that runs checks.
type suite struct {
	pkg       string // the directory of the package
	simulator bool
	build     []string                      // the go command that builds the program
	args      func(names []string) []string // the arguments that select checks
	batches   bool                          // one process can run several checks
	program   string
	checks    []*check
}

// A check is one test, one attack, or a range of the simulator's seeds.
type check struct {
	suite   *suite
	name    string
	version string // a digest of a test's source, so that a test runs again after it has changed
	sound   bool   // in this campaign, it has passed without a mutation and within its limit
	profile
}

func (c *check) key() string { return strings.TrimSpace(c.suite.pkg + " " + c.name + " " + c.version) }

// broken returns the error for a check that has failed without a mutation.
func (c *check) broken(o outcome) error {
	return fmt.Errorf("%s %s fails without any mutation; fix that first, or remove the saved results if it has only become slower:\n%s",
		c.suite.pkg, c.name, o.output)
}

func digest(v ...any) string { return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Append(nil, v...))) }

// testSuite returns a suite without checks that runs tests of a package, or subtests if parent ends with a slash.
func testSuite(pkg, parent string) *suite {
	return &suite{pkg: pkg, build: []string{"test", "-c", "-vet=off"}, batches: true, args: func(names []string) []string {
		return []string{"-test.v", "-test.failfast", "-test.run", parent + "^(" + strings.Join(names, "|") + ")$"}
	}}
}

var testName = regexp.MustCompile(`^(Test|Fuzz)[A-Z]`)

// packageTests returns a suite with a check for each test of a package.
func packageTests(root, pkg string) (*suite, error) {
	all, err := functions(filepath.Join(root, pkg), true)
	s := testSuite(pkg, "")
	for _, f := range all {
		if testName.MatchString(f.name()) {
			s.checks = append(s.checks, &check{suite: s, name: f.name(), version: digest(f.text())})
		}
	}
	return s, err
}

// simulatorSuites returns the catalogue of attacks, and "twothirds simulate" with the first seeds.
func simulatorSuites(seeds int) []*suite {
	attacks := testSuite("adversary/attack", "^TestHonestEngine$/")
	attacks.simulator = true
	for _, a := range attack.All() {
		attacks.checks = append(attacks.checks, &check{suite: attacks, name: a.ID})
	}
	random := &suite{pkg: "cmd/twothirds", simulator: true, build: []string{"build"}, args: func(names []string) []string {
		return []string{"simulate", "--workers", "1", "--twice", "0", "--seeds", names[0]}
	}}
	for first := 1; first <= seeds; first += seedsPerCheck {
		random.checks = append(random.checks, &check{suite: random, name: fmt.Sprintf("%d..%d", first, min(first+seedsPerCheck-1, seeds))})
	}
	return []*suite{attacks, random}
}

// build builds the program of each suite in dir, from the module at root with the given files replaced.
func build(ctx context.Context, root, dir string, texts map[string]string, suites []*suite) error {
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for path, text := range texts {
		overlay.Replace[path] = filepath.Join(dir, fmt.Sprint(len(overlay.Replace), ".go"))
		if err := os.WriteFile(overlay.Replace[path], []byte(text), 0o600); err != nil {
			return err
		}
	}
	path := filepath.Join(dir, "overlay.json")
	if err := writeJSON(path, overlay); err != nil {
		return err
	}
	for i, s := range suites {
		s.program = filepath.Join(dir, fmt.Sprint("suite", i))
		cmd := exec.CommandContext(ctx, "go", append(s.build, "-ldflags=-s", "-overlay", path, "-o", s.program, "./"+s.pkg)...)
		cmd.Dir = root
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", s.pkg, err, out)
		}
	}
	return nil
}

// writeJSON replaces a file atomically, so that an interruption leaves the previous version.
func writeJSON(path string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", b, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// An outcome describes a process that has ended.
type outcome struct {
	failed bool
	output string
	cpu    time.Duration
}

// execute runs checks of one suite in one process, with one more environment variable. The process fails if it exceeds
// its processor time, which unlike real time does not depend on the machine's load.
func execute(ctx context.Context, root string, batch []*check, limit time.Duration, variable string) (outcome, error) {
	s := batch[0].suite
	var names []string
	for _, c := range batch {
		names = append(names, c.name)
	}
	bounded, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	script := fmt.Sprintf(`ulimit -t %d; ulimit -d %d; exec "$0" "$@"`, int(limit.Seconds())+1, maxMemoryKiB)
	cmd := exec.CommandContext(bounded, "sh", append([]string{"-c", script, s.program}, s.args(names)...)...)
	cmd.Dir = filepath.Join(root, s.pkg)
	// Property tests get a fixed seed, so that they run as they were profiled.
	cmd.Env = append(os.Environ(), variable, "TWOTHIRDS_LONG=", "GOMAXPROCS=1", "GOGC=400",
		"RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ns")
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return outcome{}, ctx.Err()
	}
	if cmd.ProcessState == nil {
		return outcome{}, err
	}
	return outcome{err != nil, string(out), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}, nil
}

var progress = regexp.MustCompile(`(?m)^\s*(=== RUN|=== CONT|--- FAIL:) +(\S+)`)

// culprit returns the check of a failed batch that the output reports as failed, or else the last one that began.
func culprit(batch []*check, output string) *check {
	last := batch[0]
	for _, line := range progress.FindAllStringSubmatch(output, -1) {
		for _, c := range batch {
			if line[2] == c.name || strings.HasSuffix(line[2], "/"+c.name) {
				last = c
				if line[1] == "--- FAIL:" {
					return c
				}
			}
		}
	}
	return last
}
