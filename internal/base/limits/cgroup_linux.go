package limits

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// cgroupLimit returns the least limit that either version of cgroups enforces. The limit of version 1 on memory and
// swap together is never the least, and memory.min and memory.low are guarantees.
func cgroupLimit(root fs.FS) int64 {
	limit := unlimited
	for _, dir := range cgroups(root) {
		limit = min(limit,
			number(root, dir+"/memory.max", ""),
			number(root, dir+"/memory.high", ""),
			number(root, dir+"/memory.limit_in_bytes", ""),
			number(root, dir+"/memory.stat", "hierarchical_memory_limit "), // includes the ancestors that a container hides
		)
	}
	return limit
}

// cgroupSoftLimit returns the size to which version 1 shrinks the cgroup while the machine is short of memory.
func cgroupSoftLimit(root fs.FS) int64 {
	limit := unlimited
	for _, dir := range cgroups(root) {
		limit = min(limit, number(root, dir+"/memory.soft_limit_in_bytes", ""))
	}
	return limit
}

// cgroups returns the directories in which the process's cgroups and their ancestors may be.
func cgroups(root fs.FS) (dirs []string) {
	v1, v2 := cgroupMounts(root)
	text, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(text)) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(line, ":")
		switch {
		case controllers == "":
			dirs = append(dirs, ancestry(v2, group)...)
		case listsMemory(controllers):
			dirs = append(dirs, ancestry(v1, group)...)
		}
	}
	return dirs
}

func listsMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

// mount is a directory that shows a cgroup and its descendants.
type mount struct{ group, dir string }

// cgroupMounts returns the usual mounts of both versions, and those that the kernel lists.
func cgroupMounts(root fs.FS) (v1, v2 []mount) {
	v1 = []mount{{"/", "/sys/fs/cgroup/memory"}}
	v2 = []mount{{"/", "/sys/fs/cgroup"}}
	unescape := strings.NewReplacer(`\040`, " ", `\134`, `\`).Replace
	text, _ := fs.ReadFile(root, "proc/self/mountinfo")
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line) // see proc_pid_mountinfo(5)
		if len(fields) < 10 {
			continue
		}
		m := mount{group: unescape(fields[3]), dir: unescape(fields[4])}
		kind, options := fields[len(fields)-3], fields[len(fields)-1]
		switch {
		case kind == "cgroup2":
			v2 = append(v2, m)
		case kind == "cgroup" && listsMemory(options):
			v1 = append(v1, m)
		}
	}
	return v1, v2
}

// ancestry returns the directories of a cgroup and of its ancestors, as far as the mounts show them.
func ancestry(mounts []mount, group string) (dirs []string) {
	for _, m := range mounts {
		below, shown := strings.CutPrefix(group+"/", strings.TrimSuffix(m.group, "/")+"/")
		if !shown {
			continue
		}
		dir := path.Join(".", m.dir)
		for name := range strings.SplitSeq(below, "/") { // the last name is empty
			dirs = append(dirs, dir)
			dir = path.Join(dir, name)
		}
	}
	return dirs
}
