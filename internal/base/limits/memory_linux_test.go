package limits

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestCgroupLimit(t *testing.T) {
	root := fstest.MapFS{
		"sys/fs/cgroup/slice/memory.max":             {Data: []byte("2000\n")},
		"sys/fs/cgroup/slice/free/memory.max":        {Data: []byte("max\n")},
		"sys/fs/cgroup/slice/tight/memory.max":       {Data: []byte("1000\n")},
		"sys/fs/cgroup/memory/memory.limit_in_bytes": {Data: []byte("3000\n")},
	}
	for groups, want := range map[string]int64{
		"":                            unlimited,
		"0::/\n":                      unlimited,
		"0::/slice/free\n":            2000,
		"0::/slice/tight\n":           1000,
		"4:memory:/docker/id\n0::/\n": 3000,
	} {
		root["proc/self/cgroup"] = &fstest.MapFile{Data: []byte(groups)}
		require.Equal(t, want, cgroupLimit(root), groups)
	}
}
