package misuse

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
)

var (
	served  atomic.Int64
	limit   atomic.Int64
	started = time.Now()
)

// outside are applications that depend on more than their blocks.
var outside = []Fault{
	{Name: "counts in a package variable", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			t.do(op)
			return fmt.Append(nil, "number ", served.Add(1)) // fault
		}}
	}},
	{Name: "reads a local setting", Miss: "the setting never changes in a test", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			if int64(len(t)) > limit.Load() {
				return []byte("full")
			}
			return []byte(t.do(op))
		}}
	}},
	{Name: "keeps a part of its state in a shared file", New: func() pbft.Application {
		t, file := table{}, filepath.Join(os.TempDir(), fmt.Sprint("misuse-", os.Getpid()))
		return &machine{table: t, do: func(op []byte) []byte {
			t.do(op)
			if string(part(op, 0)) != "put" {
				return []byte("ok")
			}
			old, _ := os.ReadFile(file) // fault
			if err := os.WriteFile(file, op, 0o600); err != nil {
				return []byte("write failed")
			}
			return old
		}}
	}},
	{Name: "uses the host name, process ID or environment", Miss: "all replicas share one process",
		New: func() pbft.Application {
			t := table{}
			host, _ := os.Hostname()
			return &machine{table: t, do: func(op []byte) []byte { return fmt.Append(nil, t.do(op), host, os.Getpid(), started) }}
		}},
	{Name: "uses the local time zone", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			until := time.Unix(int64(len(op)), 0) // without UTC()
			return fmt.Append(nil, t.do(op), " until ", until)
		}}
	}},
}
