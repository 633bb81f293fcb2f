package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func dieWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

func paused(pid int) (bool, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return bytes.Contains(status, []byte("\nState:\tT")), err
}

// usageOf forms the ID of the process's CPU clock as clock_getcpuclockid(3) does.
func usageOf(pid int) (cpu time.Duration, resident uint64, ok bool) {
	var t unix.Timespec
	var size, pages uint64
	statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if _, err := fmt.Sscan(string(statm), &size, &pages); err != nil || unix.ClockGettime(int32(^pid<<3|2), &t) != nil {
		return 0, 0, false
	}
	return time.Duration(t.Nano()), pages * uint64(os.Getpagesize()), true
}

// killMarked kills the processes that have an entry in their environment, and waits until they are gone.
func killMarked(entry string) error {
	return await(context.Background(), func() (done bool, left error) {
		all, err := os.ReadDir("/proc")
		if err != nil {
			return true, err
		}
		for _, e := range all {
			pid, err := strconv.Atoi(e.Name())
			if err != nil {
				continue
			}
			p, _ := os.FindProcess(pid) // The handle comes first, so that a reused id is never signalled.
			env, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "environ"))
			if slices.Contains(strings.Split(string(env), "\x00"), entry) {
				left = errors.Join(fmt.Errorf("process %d still runs", pid), p.Kill())
			}
			_ = p.Release()
		}
		return left == nil, left
	})
}

// quotaPeriod is short, because a process that has used up its quota is paused for the rest of the period.
const quotaPeriod = 10 * time.Millisecond

// groupName is the name of the control group of a process.
const groupName = "twothirds-quota-%d"

// groupOf returns the control group of a process in cgroup v2, or in v1 if v2 is not mounted.
func groupOf(pid int) (dir string, v2 bool) {
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		return fmt.Sprintf("/sys/fs/cgroup/"+groupName, pid), true
	}
	return fmt.Sprintf("/sys/fs/cgroup/cpu/"+groupName, pid), false
}

// confine limits a process to this many cores. Within that limit the process has the highest weight, so other load on
// the machine barely affects it.
func confine(pid int, cores float64) error {
	period := quotaPeriod.Microseconds()
	quota := fmt.Sprint(int64(cores * float64(period)))
	settings := [][2]string{{"cpu.cfs_period_us", fmt.Sprint(period)}, {"cpu.cfs_quota_us", quota}, {"cpu.shares", "262144"}}
	dir, v2 := groupOf(pid)
	if v2 {
		settings = [][2]string{{"cpu.max", fmt.Sprintf("%s %d", quota, period)}, {"cpu.weight", "10000"}}
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("create a control group: %w; run with permission to create one, or without --quota", err)
	}
	for _, s := range append(settings, [2]string{"cgroup.procs", strconv.Itoa(pid)}) {
		if err := os.WriteFile(filepath.Join(dir, s[0]), []byte(s[1]), 0o644); err != nil {
			return fmt.Errorf("set the CPU quota: %w", err)
		}
	}
	return nil
}

// release removes the control group of a process as soon as the kernel has noticed that it is empty.
func release(pid int) error {
	dir, _ := groupOf(pid)
	ctx, cancel := context.WithTimeout(context.Background(), patience/4)
	defer cancel()
	return await(ctx, func() (bool, error) {
		err := os.Remove(dir)
		if errors.Is(err, fs.ErrNotExist) {
			return true, nil
		}
		return !errors.Is(err, unix.EBUSY), err
	})
}

// releaseAbandoned removes the control groups whose process has ended. The kernel refuses that for a group in use.
func releaseAbandoned() (removed []string) {
	sample, _ := groupOf(0)
	groups, _ := os.ReadDir(filepath.Dir(sample))
	for _, g := range groups {
		var pid int
		if _, err := fmt.Sscanf(g.Name(), groupName, &pid); err != nil {
			continue
		}
		dir, _ := groupOf(pid)
		if _, resident, _ := usageOf(pid); resident == 0 && filepath.Base(dir) == g.Name() && release(pid) == nil {
			removed = append(removed, dir)
		}
	}
	return removed
}
