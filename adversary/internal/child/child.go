// Package child runs a part of a test in another process, which can be killed.
//
// A closure cannot be sent to a process. The child is therefore the test binary itself, which runs the same test again
// until it reaches the same [Site].
package child

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

// The environment variables that tell a child where to stop and what to do there.
const (
	siteVariable = storeprobe.ChildVariable
	jobVariable  = "TWOTHIRDS_CHILD_JOB"
)

// Timeout limits the life of a child. The child enforces it too, so it also ends if its parent has died.
const Timeout = time.Minute

// startDir is the working directory before any test could change it.
var startDir, _ = os.Getwd()

// Site is a place in a test that a child process can reach again.
type Site struct {
	id      string
	pattern string
}

var visits = struct {
	sync.Mutex
	of map[*testing.T]int
}{of: map[*testing.T]int{}}

// Here returns the next site of a test. Sites are told apart by their order, which must be the same in every run.
func Here(t *testing.T) Site {
	visits.Lock()
	defer visits.Unlock()
	visits.of[t]++
	if visits.of[t] == 1 {
		t.Cleanup(func() {
			visits.Lock()
			defer visits.Unlock()
			delete(visits.of, t)
		})
	}
	return Site{fmt.Sprint(t.Name(), " ", visits.of[t]), Pattern(t)}
}

// Pattern returns the argument of go test -run that selects a test.
func Pattern(t *testing.T) string {
	parts := strings.Split(t.Name(), "/")
	for i := range parts {
		parts[i] = "^" + regexp.QuoteMeta(parts[i]) + "$"
	}
	return strings.Join(parts, "/")
}

// Running reports whether this process is a child. A child should skip all work on the way to its site.
func Running() bool { return storeprobe.InChild() }

// Job returns the directory that was passed to Run, if this process is a child that was started for the site.
func (s Site) Job() (dir string, ok bool) {
	return os.Getenv(jobVariable), os.Getenv(siteVariable) == s.id
}

// Run starts a child for the site, waits until it has ended, and returns its output. job is a directory that both use.
// The child's temporary files are in it too, because a process that is killed cannot remove them. An error means that
// the child could not be started.
func (s Site) Run(job string) (output []byte, err error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	out, err := os.Create(filepath.Join(job, "output")) // a pipe would stay open in the processes that the child starts
	if err != nil {
		return nil, err
	}
	defer out.Close()
	ctx, cancel := context.WithTimeout(context.Background(), Timeout+5*time.Second) // TestMain has no timeout
	defer cancel()
	args := []string{"-test.run=" + s.pattern, fmt.Sprint("-test.timeout=", Timeout), fmt.Sprint("-test.short=", testing.Short())}
	cmd := exec.CommandContext(ctx, exe, append(args, withoutTestFlags(os.Args[1:])...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = startDir, out, out
	cmd.Env = append(os.Environ(), siteVariable+"="+s.id, jobVariable+"="+job, "TMPDIR="+job, "TMP="+job, "GOTMPDIR="+job)
	for name, value := range OtherLocale() {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	_ = cmd.Wait() // on Windows, the exit status does not tell a kill from a failure
	return os.ReadFile(out.Name())
}

// OtherLocale returns environment variables for a time zone and a locale that this process does not have.
func OtherLocale() map[string]string {
	locale := "tr_TR.UTF-8"
	if os.Getenv("LANG") == locale {
		locale = "de_DE.UTF-8"
	}
	return map[string]string{"TZ": "Pacific/Chatham", "LANG": locale, "LANGUAGE": locale, "LC_ALL": locale}
}

// withoutTestFlags removes the flags of package testing, with which a child would repeat its test or overwrite the
// parent's profiles.
func withoutTestFlags(args []string) (kept []string) {
	for i := 0; i < len(args); i++ {
		name, _, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		f := flag.Lookup(name)
		if f == nil || !strings.HasPrefix(args[i], "-") || !strings.HasPrefix(name, "test.") {
			kept = append(kept, args[i])
		} else if _, boolean := f.Value.(interface{ IsBoolFlag() bool }); !boolean && !hasValue {
			i++
		}
	}
	return kept
}

// DieIn has this process killed after a delay, and returns at once.
func DieIn(delay time.Duration) {
	if setTimer(delay) {
		return
	}
	// A goroutine spins instead, because Go's timers are too coarse and fire mostly when goroutines wait.
	runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), 2))
	running := make(chan struct{})
	go func() {
		close(running)
		runtime.Gosched() // lets the caller go on at once
		for began := time.Now(); time.Since(began) < delay; {
		}
		Die()
	}()
	<-running
}

// Die ends this process as kill -9 does, and does not return.
func Die() {
	self, err := os.FindProcess(os.Getpid())
	if err == nil {
		err = self.Kill()
	}
	if err != nil {
		os.Exit(1) // which runs no deferred function either
	}
	select {}
}
