package largestate

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// meter limits the memory of processes, and measures their memory and disk space.
type meter struct {
	t      *testing.T
	prefix string // a control group's directory is this and a name
	usage  string // the file with a group's memory, including its page cache
	data   string // the parent of the clusters' directories
}

func newMeter(t *testing.T, groups ...string) *meter {
	t.Helper()
	m, parent, limit := &meter{t: t, usage: "memory.current", data: t.TempDir()}, "/sys/fs/cgroup", "memory.max"
	if own := find("/proc/self/cgroup", `:memory:(.*)`); own != "" { // version 1
		m.usage, parent, limit = "memory.usage_in_bytes", parent+"/memory"+own, "memory.limit_in_bytes"
	}
	m.prefix = fmt.Sprintf("%s/twothirds-memory-%d-", parent, os.Getpid())
	for _, name := range groups {
		dir := m.prefix + name
		require.NoError(t, os.Mkdir(dir, 0o755), "the test needs the right to create control groups")
		t.Cleanup(func() { assert.Eventually(t, func() bool { return os.Remove(dir) == nil }, time.Minute, poll) })
		require.NoError(t, os.WriteFile(filepath.Join(dir, limit), fmt.Append(nil, *memoryMiB<<20), 0o600))
	}
	return m
}

// confined returns the arguments with which sh runs a command in a group, with the Go runtime's default settings.
func (m *meter) confined(group string, command ...string) []string {
	return append([]string{"-c", `unset GOGC GOMEMLIMIT; echo $$ > "$0/cgroup.procs" && exec "$@"`, m.prefix + group}, command...)
}

// find returns the first submatch in a file, or "".
func find(file, pattern string) string {
	text, _ := os.ReadFile(file)
	if match := regexp.MustCompile(pattern).FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
}

func number(file, label string) int64 {
	n, _ := strconv.ParseInt(find(file, label+`\s*(\d+)`), 10, 64)
	return n
}

// peaks has the most bytes that one process, group or replica has taken.
type peaks struct{ resident, group, disk, database int64 }

func (m *meter) sample(p *peaks) {
	groups, _ := filepath.Glob(m.prefix + "*")
	for _, g := range groups {
		p.group = max(p.group, number(filepath.Join(g, m.usage), ""))
		p.resident = max(p.resident, number(fmt.Sprintf("/proc/%d/status", number(g+"/cgroup.procs", "")), "VmRSS:")<<10)
	}
	replicas, _ := filepath.Glob(m.data + "/*/replica?")
	for _, dir := range replicas {
		var disk, database int64
		_ = filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
			if err == nil { // files come and go
				size := info.Sys().(*syscall.Stat_t).Blocks * 512
				disk += size
				if strings.Contains(name, "/log.app/") {
					database += size
				}
			}
			return nil
		})
		p.disk, p.database = max(p.disk, disk), max(p.database, database)
	}
}

const poll = 250 * time.Millisecond

// step calls f and reports its cost.
func (m *meter) step(name string, f func()) {
	began, result := time.Now(), make(chan peaks)
	go func() {
		ticker := time.NewTicker(poll)
		defer ticker.Stop()
		for p := new(peaks); ; {
			m.sample(p)
			select {
			case result <- *p:
				return
			case <-ticker.C:
			}
		}
	}()
	defer func() {
		took, p, state := time.Since(began), <-result, float64(*stateMiB<<20)
		m.t.Logf("%-16s %5.0f s, resident %3d MiB, group %3d MiB, disk %.1f times the state (database %.1f)",
			name, took.Seconds(), p.resident>>20, p.group>>20, float64(p.disk)/state, float64(p.database)/state)
		// The log's segments and checkpoint intervals do not shrink with the state.
		assert.LessOrEqual(m.t, p.disk, 8*max(*stateMiB, 512)<<20, "disk space during %s", name)
	}()
	f()
}
