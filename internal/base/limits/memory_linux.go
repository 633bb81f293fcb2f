package limits

import (
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"
)

func readEnforcedLimit() int64 { return enforcedIn(os.DirFS("/")) }

// enforcedIn returns the least of the limits on the process's cgroups, its data segment and its address space.
func enforcedIn(root fs.FS) int64 {
	return min(cgroupLimit(root), rlimit(syscall.RLIMIT_DATA), addressSpaceLeft(root, rlimit(syscall.RLIMIT_AS)))
}

func readReclaimLimit() int64 { return cgroupSoftLimit(os.DirFS("/")) }

func rlimit(resource int) int64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(resource, &limit); err != nil || limit.Cur == 0 { // Linux ignores 0
		return unlimited
	}
	return int64(min(limit.Cur, uint64(unlimited)))
}

// addressSpaceLeft subtracts the addresses that hold no data from a limit. Go's runtime reserves about a gigabyte.
func addressSpaceLeft(root fs.FS, limit int64) int64 {
	if limit == unlimited {
		return unlimited
	}
	kib := number(root, "proc/self/status", "VmSize:") - number(root, "proc/self/status", "VmData:")
	return max(limit-kib<<10, 1)
}

// machineMemory returns the size of the machine's memory.
func machineMemory() int64 {
	if kib := number(os.DirFS("/"), "proc/meminfo", "MemTotal:"); kib != unlimited {
		return kib << 10 // LXC shows a container's size here, but not in the system call
	}
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return assumedMemory
	}
	return int64(info.Totalram) * int64(info.Unit)
}

// number returns the positive number that follows a prefix on a line of a file. If there is none, for example because
// the file is missing or says "max", it returns unlimited.
func number(root fs.FS, file, prefix string) int64 {
	text, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(text)) {
		rest, found := strings.CutPrefix(line, prefix)
		digits, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		n, err := strconv.ParseInt(digits, 10, 64)
		if found && err == nil && n > 0 {
			return n
		}
	}
	return unlimited
}
