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
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/attack"
)

const (
	switchPackage = "github.com/twothirds-bft/twothirds/internal/bug/mutate/removed"

	seedsPerCheck = 20
	maxMemoryKiB  = 3 << 20 // a process that needs more crashes
)

// A cost is the processor time and the real time of a process.
type cost struct {
	CPU, Wall time.Duration
}

// ceiling is the most that a check may cost when it is profiled.
var ceiling = cost{CPU: 90 * time.Second, Wall: 5 * time.Minute}

// limitOf returns the cost at which a process with these checks counts as hung. The limit of real time is for a
// process that blocks, and is generous because the machine may be busy.
func limitOf(batch []*check) cost {
	limit := cost{CPU: time.Second, Wall: 10 * time.Second}
	for _, k := range batch {
		limit.CPU += 5 * k.CPU
		limit.Wall += 10 * k.Wall
	}
	return limit
}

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
	version string      // a digest of a test's source, so that a test runs again after it has changed
	sound   atomic.Bool // in this campaign, it has passed without a mutation and within its limit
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
	all, err := functions(root, pkg, true)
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

// writeOverlay writes an overlay for the go command into dir, which replaces files by the given texts. It returns the
// overlay's path.
func writeOverlay(dir string, texts map[string]string) (string, error) {
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for path, text := range texts {
		overlay.Replace[path] = filepath.Join(dir, fmt.Sprint(len(overlay.Replace), ".go"))
		if err := os.WriteFile(overlay.Replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	path := filepath.Join(dir, "overlay.json")
	return path, writeJSON(path, overlay)
}

// compile builds the suite's program next to the overlay, from the module at root.
func (s *suite) compile(ctx context.Context, root, overlay string) error {
	s.program = filepath.Join(filepath.Dir(overlay), strings.ReplaceAll(s.pkg, "/", "-")+".test")
	cmd := exec.CommandContext(ctx, "go", append(s.build, "-ldflags=-s", "-overlay", overlay, "-o", s.program, "./"+s.pkg)...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", s.pkg, err, out)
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
	cost   cost
}

// execute runs checks of one suite in one process, with one more environment variable. The process fails if it exceeds
// the limit.
func execute(ctx context.Context, root string, batch []*check, limit cost, variable string) (outcome, error) {
	s := batch[0].suite
	var names []string
	for _, c := range batch {
		names = append(names, c.name)
	}
	bounded, cancel := context.WithTimeout(ctx, limit.Wall)
	defer cancel()
	script := fmt.Sprintf(`ulimit -t %d; ulimit -d %d; exec "$0" "$@"`, int(limit.CPU.Seconds())+1, maxMemoryKiB)
	cmd := exec.CommandContext(bounded, "sh", append([]string{"-c", script, s.program}, s.args(names)...)...)
	cmd.Dir = filepath.Join(root, s.pkg)
	// A process that is killed leaves its temporary files, so they get a directory that is removed here.
	temporary, err := os.MkdirTemp("", "")
	if err != nil {
		return outcome{}, err
	}
	defer os.RemoveAll(temporary)
	if err := os.Chmod(temporary, 0o711); err != nil { // A test may use its files as another user.
		return outcome{}, err
	}
	// Property tests get a fixed seed, so that they run as they were profiled.
	cmd.Env = append(os.Environ(), variable, "TMPDIR="+temporary, "TWOTHIRDS_LONG=", "GOMAXPROCS=1", "GOGC=400",
		"RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ns")
	cmd.WaitDelay = time.Second // A process that the test has started may keep the output open.
	start := time.Now()
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return outcome{}, ctx.Err()
	}
	if cmd.ProcessState == nil {
		return outcome{}, err
	}
	used := cost{CPU: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), Wall: time.Since(start)}
	return outcome{!cmd.ProcessState.Success(), string(out), used}, nil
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
