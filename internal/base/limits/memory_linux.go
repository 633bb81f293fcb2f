package limits

import (
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"
)

// readMemoryLimit returns the least of the limits on the process's cgroups and on its data segment.
func readMemoryLimit() int64 {
	limit := cgroupLimit(os.DirFS("/"))
	var data syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_DATA, &data); err != nil || data.Cur == 0 { // Linux ignores 0
		return limit
	}
	return int64(min(uint64(limit), data.Cur))
}

// machineMemory returns the size of the machine's memory.
func machineMemory() int64 {
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return assumedMemory
	}
	return int64(info.Totalram) * int64(info.Unit)
}

// cgroupLimit reads both versions of cgroups at their usual mount points.
func cgroupLimit(root fs.FS) int64 {
	limit := unlimited
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(line, ":")
		switch controller {
		case "":
			limit = min(limit, inherited(root, "sys/fs/cgroup", group, "memory.max"))
		case "memory":
			limit = min(limit, inherited(root, "sys/fs/cgroup/memory", group, "memory.limit_in_bytes"))
		}
	}
	return limit
}

// inherited returns the least number in a file of a cgroup and its ancestors. A container may see only the last one.
func inherited(root fs.FS, mount, group, file string) int64 {
	text, _ := fs.ReadFile(root, path.Join(mount, group, file))
	limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil { // the file is missing, or says "max"
		limit = unlimited
	}
	parent := path.Dir(group)
	if parent == group {
		return limit
	}
	return min(limit, inherited(root, mount, parent, file))
}
