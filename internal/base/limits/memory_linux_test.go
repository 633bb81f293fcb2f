package limits

import (
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func files(texts map[string]string) fstest.MapFS {
	root := fstest.MapFS{}
	for name, text := range texts {
		root[name] = &fstest.MapFile{Data: []byte(text + "\n")}
	}
	return root
}

// Each file counts in the process's cgroup and in each ancestor, wherever the hierarchy is mounted.
func TestEveryCgroupLimitCounts(t *testing.T) {
	v1 := map[string]string{"memory.limit_in_bytes": "1000", "memory.stat": "cache 5\nhierarchical_memory_limit 1000"}
	v2 := map[string]string{"memory.max": "1000", "memory.high": "1000"}
	for _, c := range []struct {
		groups, mounts, dir string
		limits              map[string]string
	}{
		{"0::/a/b", "", "sys/fs/cgroup", v2},
		{"0::/a/b", `9 1 0:9 / /my\040groups rw shared:4 - cgroup2 none rw`, "my groups", v2},
		{"4:memory:/a/b\n0::/", "", "sys/fs/cgroup/memory", v1},
		{"4:cpu,memory:/a/b", "9 1 0:9 / /cgroup rw - cgroup cgroup rw,cpu,memory", "cgroup", v1},
		{"4:memory:/docker/id/a/b", "9 1 0:9 /docker/id /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory", "sys/fs/cgroup/memory", v1},
	} {
		for file, text := range c.limits {
			for group, want := range map[string]int64{"/": 1000, "/a/": 1000, "/a/b/": 1000, "/a/c/": unlimited, "/a/b/c/": unlimited} {
				name := c.dir + group + file
				root := files(map[string]string{"proc/self/cgroup": c.groups, "proc/self/mountinfo": c.mounts, name: text})

				require.Equal(t, want, cgroupLimit(root), "%s in %q", name, c.groups)
			}
		}
	}
}

func TestLeastCgroupLimitApplies(t *testing.T) {
	for groups, want := range map[string]int64{
		"":                          unlimited,
		"0::/":                      unlimited,
		"0::/slice/free":            2000,
		"0::/slice/tight":           1000,
		"4:memory:/docker/id\n0::/": 3000,
	} {
		root := files(map[string]string{
			"proc/self/cgroup":                           groups,
			"sys/fs/cgroup/slice/memory.max":             "2000",
			"sys/fs/cgroup/slice/free/memory.max":        "max",
			"sys/fs/cgroup/slice/tight/memory.max":       "1000",
			"sys/fs/cgroup/slice/tight/memory.high":      "1500",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "3000",
		})

		require.Equal(t, want, cgroupLimit(root), groups)
	}
}

// A small reservation must not make Go collect garbage without pause.
func TestSoftLimitOfACgroupIsAdvisory(t *testing.T) {
	root := files(map[string]string{
		"proc/self/cgroup": "4:memory:/a/b",
		"sys/fs/cgroup/memory/a/memory.soft_limit_in_bytes":   "1000",
		"sys/fs/cgroup/memory/a/b/memory.soft_limit_in_bytes": "0",
	})

	require.EqualValues(t, 1000, cgroupSoftLimit(root))
	require.Equal(t, unlimited, cgroupLimit(root))
}

func TestReservedAddressesAreNoMemory(t *testing.T) {
	root := files(map[string]string{"proc/self/status": "VmSize:\t    5120 kB\nVmData:\t    1024 kB"})

	require.EqualValues(t, 6<<20, addressSpaceLeft(root, 10<<20))
	require.Equal(t, unlimited, addressSpaceLeft(root, unlimited))
}

func TestResourceLimitsCount(t *testing.T) {
	for _, resource := range []int{syscall.RLIMIT_DATA, syscall.RLIMIT_AS} {
		var before syscall.Rlimit
		require.NoError(t, syscall.Getrlimit(resource, &before))
		lower := syscall.Rlimit{Cur: min(before.Cur, 1<<50), Max: before.Max}
		require.NoError(t, syscall.Setrlimit(resource, &lower))

		limit := enforcedIn(files(nil))

		require.NoError(t, syscall.Setrlimit(resource, &before))
		require.LessOrEqual(t, uint64(limit), lower.Cur)
	}
}
