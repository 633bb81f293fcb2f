//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

var (
	crowdSize  = flag.Int("crowd", longtest.Pick(5, 50), "number of clients in TestCrowd")
	crowdLimit = flag.Duration("crowd-limit", 90*time.Second, "how long each round of TestCrowd may take")
	crowdShare = flag.Int("crowd-share", 2500, "maximum number of TestCrowd's clients in one process; each needs four file descriptors")
	crowdOf    = flag.String("crowd-of", "", "directory of the cluster; TestCrowd sets it for its child processes")
)

// Many TLS clients connect to four replica processes and execute one operation each. They do so again after all
// replicas have been killed and restarted (spec D2). A round ends when every client has its result and is connected to
// every replica. With 1,000 clients or more, the test also checks what each idle client costs each replica:
//
//	go test ./cmd/twothirds -run 'TestCrowd$' -v -crowd 10000 -crowd-limit 5m -timeout 20m
func TestCrowd(t *testing.T) {
	longtest.Slow(t)
	if *crowdOf != "" {
		runCrowd(t)
		return
	}
	t.Setenv(memoryDir, t.TempDir())
	c := start(t, &testCluster{replicas: 4, interval: 128})
	var empty []memoryUse
	if *crowdSize >= crowdMeasuredMin {
		empty = measureMemory(t, c)
	}
	var parts []*crowdPart
	for left := *crowdSize; left > 0; left -= *crowdShare {
		parts = append(parts, startCrowd(t, c.conf.out, min(left, *crowdShare)))
	}
	round := func(name string) {
		began := time.Now()
		for _, p := range parts {
			_, err := fmt.Fprintln(p.in)
			require.NoError(t, err)
		}
		for _, p := range parts {
			line, _ := p.out.ReadString('\n')
			require.Equal(t, "<nil>\n", line, "%s: %s", name, c.tail())
		}
		took := time.Since(began).Round(time.Millisecond)
		r, err := c.status(t.Context(), 0)
		require.NoError(t, err)
		t.Logf("%s: %d clients in %v; view %d", name, *crowdSize, took, r.View)
	}
	round("first connection")
	if empty != nil {
		for i, full := range measureMemory(t, c) {
			held, resident := (full.held-empty[i].held)/int64(*crowdSize), (full.resident-empty[i].resident)/int64(*crowdSize)
			t.Logf("replica %d: for each idle client %d bytes of heap and stacks, and %d resident; %d MB resident in all", i, held, resident, full.resident/1e6)
			require.LessOrEqual(t, held, int64(idleClientBytesMax))
		}
	}
	for i := range c.replicas {
		c.kill(i)
	}
	for i := range c.replicas {
		c.revive(i)
	}
	round("after the restart")
}

// crowdPart is a child process that holds clients. It runs one round for each line of input and prints the round's
// error.
type crowdPart struct {
	in  io.Writer
	out *bufio.Reader
}

func startCrowd(t *testing.T, dir string, size int) *crowdPart {
	exe, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), exe, "-test.run=^TestCrowd$", "-crowd-of", dir, "-crowd", fmt.Sprint(size), "-crowd-limit", crowdLimit.String())
	cmd.Env, cmd.Stderr = append(os.Environ(), asProgram+"="), os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return &crowdPart{in, bufio.NewReader(out)}
}

// runCrowd is the main function of a crowdPart.
func runCrowd(t *testing.T) {
	crowd := make([]*client.Client, *crowdSize)
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		ctx, cancel := context.WithTimeout(t.Context(), *crowdLimit)
		var wg sync.WaitGroup
		failures := make(chan error, len(crowd))
		for i := range crowd {
			if crowd[i] == nil {
				crowd[i], _ = dialWithNewKey(t, *crowdOf)
			}
			wg.Go(func() {
				if err := errors.Join(increment(ctx, crowd[i]), allLinked(ctx, crowd[i])); err != nil {
					failures <- err
				}
			})
		}
		wg.Wait()
		cancel()
		var err error
		if n := len(failures); n > 0 {
			err = fmt.Errorf("%d of %d clients failed, the first with %q", n, len(crowd), (<-failures).Error())
		}
		fmt.Println(err)
	}
}

// allLinked waits until a client is connected to all replicas.
func allLinked(ctx context.Context, cl *client.Client) error {
	for i := range cl.Status().Replicas {
		for !cl.Status().Replicas[i].Connected {
			select {
			case <-ctx.Done():
				return errors.Join(ctx.Err(), cl.Status().Replicas[i].Wrong)
			case <-time.After(500 * time.Millisecond):
			}
		}
	}
	return nil
}

const (
	idleClientBytesMax = 30_000
	crowdMeasuredMin   = 1000 // with fewer clients, memory that does not depend on their number weighs too much
)

// memoryDir names the directory in which a replica's process reports its memoryUse when it gets SIGUSR1.
const memoryDir = "TWOTHIRDS_TEST_MEMORY"

// memoryUse is the memory of a process after garbage collection, in bytes.
type memoryUse struct {
	held     int64 // heap and stacks
	resident int64 // zero if the system does not provide it
}

func init() {
	dir := os.Getenv(memoryDir)
	if dir == "" {
		return
	}
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, syscall.SIGUSR1)
	go func() {
		for range asked {
			runtime.GC() // a collection only halves a stack, and it takes two to empty a pool
			runtime.GC()
			debug.FreeOSMemory()
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			report := fmt.Appendln(nil, m.HeapAlloc+m.StackInuse, benchmarks.ProcessMemory().Resident)
			_ = os.WriteFile(filepath.Join(dir, strconv.Itoa(os.Getpid())), report, 0o600)
		}
	}()
}

// measureMemory returns the memoryUse of each replica.
func measureMemory(t *testing.T, c *testCluster) []memoryUse {
	list := make([]memoryUse, c.replicas)
	for i := range list {
		path := filepath.Join(os.Getenv(memoryDir), strconv.Itoa(c.procs[i].Pid()))
		require.NoError(t, c.procs[i].Signal(syscall.SIGUSR1))
		require.Eventually(t, func() bool {
			report, _ := os.ReadFile(path)
			_, err := fmt.Sscanf(string(report), "%d %d\n", &list[i].held, &list[i].resident)
			return err == nil
		}, time.Minute, 10*time.Millisecond)
		require.NoError(t, os.Remove(path))
	}
	return list
}
