package largestate

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
)

var (
	stateMiB   = flag.Int64("state", 0, "size of the state in MiB; 0 skips the test")
	memoryMiB  = flag.Int64("memory", 384, "memory of each process in MiB")
	rounds     = flag.Int("rounds", 4, "how often the whole state is overwritten")
	scatter    = flag.Bool("scatter", false, "write the keys in random order, which is much more work for Pebble")
	entryBytes = flag.Int("entry", operationBytes, "size of a key and its value, which must divide 16 KiB")
)

const keyBytes, operationBytes, writers = 16, 16 << 10, 32

// TestMain also makes the test binary a replica.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "node" {
		os.Exit(m.Run())
	}
	rules := state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			for entry := range slices.Chunk(op.Data, *entryBytes) {
				tx.Set(string(entry[:keyBytes]), entry[keyBytes:])
			}
			return nil, nil
		},
		Query: func(v *state.View, q pbft.Query) ([]byte, error) { return v.Get(string(q.Data)), nil },
	}
	twothirds.Main(func(dir string) (pbft.Config, error) {
		if *jobVersion >= 0 {
			rules = jobRules(*jobVersion)
		}
		return state.Opener(rules)(dir)
	})
}

// operations returns how many operations write the whole state.
func operations() int { return int(*stateMiB << 20 / operationBytes) }

// operation returns some keys, each followed by its random value in a round.
func operation(i, round int) []byte {
	random := func(stream int) *rand.ChaCha8 {
		return rand.NewChaCha8([32]byte(fmt.Appendf(nil, "%16d%16d", i, stream)))
	}
	keys, values := random(-1), random(round)
	b := make([]byte, operationBytes)
	number := i * (operationBytes / *entryBytes)
	for entry := range slices.Chunk(b, *entryBytes) {
		copy(entry, fmt.Sprintf("%16d", number))
		if *scatter {
			_, _ = keys.Read(entry[:keyBytes])
		}
		_, _ = values.Read(entry[keyBytes:])
		number++
	}
	return b
}

func TestLife(t *testing.T) {
	if *stateMiB == 0 {
		t.Skip("run make large-state")
	}
	m, dir := newMeter(t, "0", "1", "2", "3", "4", "tool"), t.TempDir()
	program, backup, genesis := dir+"/twothirds", dir+"/backup", dir+"/genesis.toml"
	run(t, "go", "build", "-o", program, "../../../cmd/twothirds")
	tool := func(args ...string) { run(t, "sh", append(m.confined("tool", program), args...)...) }
	key, err := setup.NewKey(dir)
	require.NoError(t, err)

	c := open(m, 4, 1)
	for id := range 5 {
		run(t, "sed", "-i", fmt.Sprintf("1i backup_keys = [%q]", crypto.FormatPublic(key.Public())), c.file(id, "node.toml"))
	}
	c.start(0, 1, 2, 3)
	for round := range 1 + *rounds {
		m.step(fmt.Sprint("write, round ", round), func() { c.write(round, 0, operations()) })
	}
	want := c.settle(0, 1, 2, 3)
	require.Greater(t, want.Room.First, uint64(1), "the log was not compacted")
	m.step("kill and restart", func() {
		require.NoError(t, c.Kill(0))
		c.start(0)
		c.settle(0, 1)
	})
	m.step("replace a member", func() {
		_, err := c.Replace(c.ctx, 3)
		require.NoError(t, err)
		require.Equal(t, want.State, c.settle(4, 0, 1, 2).State)
	})
	m.step("log verify", func() { tool("log", "verify", c.file(3, "node.toml")) })
	m.step("backup save", func() { tool("backup", "save", backup, "--genesis", c.Genesis(), "--key", dir+"/key.pem") })
	run(t, "cp", c.Genesis(), c.Dirs()[0]+"/epochs.toml", dir)
	require.NoError(t, c.Close(false))
	m.step("backup verify", func() { tool("backup", "verify", backup, "--genesis", genesis) })

	c = open(m, 4, 0)
	m.step("backup restore", func() {
		for id := range 4 {
			require.NoError(t, os.RemoveAll(c.file(id, "log")))
			run(t, "cp", c.Genesis(), c.file(id, "genesis.toml"))
			tool("backup", "restore", backup, "--genesis", genesis, "--config", c.file(id, "node.toml"), fmt.Sprint("--join=", id > 0))
			tool("log", "init", c.file(id, "node.toml"))
			run(t, "cp", c.file(id, "genesis.toml"), c.Genesis())
		}
	})
	m.step("first start", func() { require.Equal(t, want.State, c.start(0, 1, 2, 3).State) })
	reader := c.dial()
	defer reader.Close()
	for i := 0; i < operations(); i += 100 { // the digest covers the others
		e := operation(i, *rounds)[:*entryBytes]
		value, err := reader.Read(c.ctx, e[:keyBytes])
		require.NoError(t, err)
		require.Equal(t, e[keyBytes:], value)
	}
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	_, err := harness.Execute(exec.CommandContext(t.Context(), program, args...))
	require.NoError(t, err)
}

type cluster struct {
	*harness.Cluster

	t    *testing.T
	ctx  context.Context // ends at the first failure, such as a replica that runs out of memory
	fail context.CancelCauseFunc
}

func open(m *meter, replicas, spares int) *cluster {
	require.True(m.t, *entryBytes > keyBytes && operationBytes%*entryBytes == 0, "-entry must exceed 16 and divide 16384")
	self, err := os.Executable()
	require.NoError(m.t, err)
	ctx, stop := signal.NotifyContext(m.t.Context(), os.Interrupt)
	m.t.Cleanup(stop)
	ctx, cancel := context.WithTimeout(ctx, 24*time.Hour) // without a deadline, the harness waits for a minute
	m.t.Cleanup(cancel)
	c := &cluster{t: m.t}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	c.Cluster, err = harness.Open(ctx, harness.Config{
		Place: harness.Place{Dir: m.data}, Replicas: replicas, Spares: spares,
		Program: "sh", Args: m.confined("{id}", self, "node", "--config", "{config}", fmt.Sprint("--entry=", *entryBytes)),
		Testnet: func(n *setup.Testnet) { n.Keep = *stateMiB << 20 },
		Exited:  func(id int, why error) { c.fail(fmt.Errorf("replica %d: %w", id, why)) },
	})
	require.NoError(m.t, err)
	m.t.Cleanup(func() { require.NoError(m.t, c.Close(false)) })
	return c
}

func (c *cluster) file(id int, name string) string {
	return filepath.Join(c.Dirs()[0], fmt.Sprint("replica", id), name)
}

func (c *cluster) start(ids ...int) *setup.Report {
	for _, id := range ids {
		require.NoError(c.t, c.Start(id))
	}
	return c.settle(ids...)
}

func (c *cluster) settle(ids ...int) *setup.Report {
	reports, err := c.Settle(c.ctx, ids)
	require.NoError(c.t, err)
	return reports[0]
}

func (c *cluster) dial() *client.Client {
	cl, err := twothirds.Dial(c.Genesis(), client.Config{})
	require.NoError(c.t, err)
	return cl
}

// write submits a range of a round's operations as fast as the cluster can. It reports their rate, and the longest time
// between two acknowledgements.
func (c *cluster) write(round, from, to int) {
	began := time.Now()
	cl := c.dial()
	defer cl.Close()
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		last  = time.Now()
		pause time.Duration
	)
	for first := range writers {
		wg.Go(func() {
			for i := from + first; i < to && c.ctx.Err() == nil; i += writers {
				if _, err := result.Decode(cl.Do(c.ctx, operation(i, round))); err != nil {
					c.fail(err)
				}
				mu.Lock()
				pause, last = max(pause, time.Since(last)), time.Now()
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	require.NoError(c.t, context.Cause(c.ctx))
	entries := (to - from) * (operationBytes / *entryBytes)
	c.t.Logf("%.0f entries/s, and writes paused for at most %v", float64(entries)/time.Since(began).Seconds(), pause.Round(time.Millisecond))
}
