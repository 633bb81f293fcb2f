package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// Cluster is a set of replica processes in a Place. It is safe for concurrent use. A method that injects a fault
// returns once it has seen the fault take effect, and acts on all its replicas at the same time.
type Cluster struct {
	cfg     Config
	space   *workspace // on this machine
	carrier carrier    // of the agents in this process
	hosts   []*host    // by replica
	ends    []*host    // hosts, and then the clients' machine
	keys    []*crypto.PrivateKey
	closed  atomic.Bool
	shaping sync.Mutex

	replacing sync.Mutex
	spare     int // the next one
}

// call calls the agent of a replica.
func call[T any](ctx context.Context, c *Cluster, id int, method string, arg any) (result T, err error) {
	if id < 0 || id >= len(c.hosts) {
		return result, fmt.Errorf("there is no replica %d", id)
	}
	if result, err = ask[T](ctx, c.hosts[id], method, arg); err != nil {
		err = fmt.Errorf("replica %d: %s: %w", id, strings.ToLower(method), err)
	}
	return result, err
}

func (c *Cluster) each(method string, arg any, ids ...int) error {
	return inParallel(len(ids), func(i int) error {
		_, err := call[none](context.Background(), c, ids[i], method, arg)
		return err
	})
}

// Genesis returns the path of a genesis.toml with which clients on this machine reach the cluster.
func (c *Cluster) Genesis() string { return filepath.Join(c.space.dir, "genesis.toml") }

// Dirs returns the run's directory on this machine, and then those on ssh hosts as HOST:PATH.
func (c *Cluster) Dirs() []string {
	dirs := []string{c.space.dir}
	for i := 0; c.remote() && i < len(c.hosts); i++ {
		dirs = append(dirs, c.hosts[i].destination+":"+c.hosts[i].Dir)
	}
	return dirs
}

func (c *Cluster) launch(id int, args []string) launch {
	l := launch{Args: args, Env: c.cfg.Env, Quota: c.cfg.Quota}
	if id >= 0 && id < len(c.hosts) {
		l.Program = c.hosts[id].program
		if c.cfg.VaryLocale {
			l.Env = append(localeEnv(id), l.Env...)
		}
	}
	return l
}

// Start starts a replica. It does not wait until the replica answers.
func (c *Cluster) Start(id int, extraArgs ...string) error {
	return c.each("Start", c.launch(id, slices.Concat(c.cfg.Args, extraArgs)), id)
}

// StartNew creates the log of a spare or, with learner, of a wiped replica, and starts the replica. The program
// therefore needs no flags such as --bootstrap and --learn.
func (c *Cluster) StartNew(id int, learner bool) error {
	if err := c.each("InitLog", learner, id); err != nil {
		return err
	}
	return c.Start(id)
}

// Run runs the program with other arguments on a replica's host. If that fails, the output is in the error.
func (c *Cluster) Run(ctx context.Context, id int, args ...string) ([]byte, error) {
	return call[[]byte](ctx, c, id, "Run", c.launch(id, args))
}

// Kill kills those of the replicas that are running.
func (c *Cluster) Kill(ids ...int) error { return c.each("Kill", false, ids...) }

// Crash is like Kill, but fails with ErrNotRunning for a replica that has no process.
func (c *Cluster) Crash(ids ...int) error { return c.each("Crash", false, ids...) }

// Stop stops replicas with SIGTERM. It fails unless they exit with status 0.
func (c *Cluster) Stop(ids ...int) error { return c.each("Stop", false, ids...) }

// Pause suspends replicas.
func (c *Cluster) Pause(ids ...int) error { return c.each("Pause", false, ids...) }

// Resume undoes Pause.
func (c *Cluster) Resume(ids ...int) error { return c.each("Resume", false, ids...) }

// PowerFail kills replicas, whose disks lose the data that was not synced.
func (c *Cluster) PowerFail(ids ...int) error { return c.diskFault("PowerFail", ids...) }

// FillDisk takes all free space of a replica's disk. If the replica stops for that reason, Config.Exited reports it.
func (c *Cluster) FillDisk(id int) error { return c.diskFault("FillDisk", id) }

// FreeDisk undoes FillDisk.
func (c *Cluster) FreeDisk(id int) error { return c.diskFault("FreeDisk", id) }

func (c *Cluster) diskFault(method string, ids ...int) error {
	if c.cfg.Needs&DiskFaults == 0 {
		return fmt.Errorf("%w: the cluster was opened without DiskFaults", errors.ErrUnsupported)
	}
	return c.each(method, false, ids...)
}

// Wipe kills replicas, and removes their logs and all that they wrote to their directories. They can then start only
// as learners.
func (c *Cluster) Wipe(ids ...int) error {
	if err := c.Kill(ids...); err != nil {
		return err
	}
	return inParallel(len(ids), func(i int) error {
		log := fmt.Sprintf("replica%d/log/", ids[i])
		files := slices.DeleteFunc(slices.Clone(c.hosts[ids[i]].files), func(f file) bool { return strings.HasPrefix(f.Name+"/", log) })
		return c.each("Install", installation{Wipe: true, Files: append(files, c.epochs(ids[i])...)}, ids[i])
	})
}

// Usage returns the CPU time of all processes that a replica has had, and its resident memory in bytes.
func (c *Cluster) Usage(id int) (cpu time.Duration, resident uint64, ok bool) {
	u, _ := call[usage](context.Background(), c, id, "Usage", false)
	return u.CPU, u.Resident, u.Known
}

// ReadFile returns up to 16 MiB of a file on a replica's host, or fs.ErrNotExist. The name may have the placeholders of
// Config.Args, and is relative to {out}. A negative offset counts from the end.
func (c *Cluster) ReadFile(id int, name string, offset int64) ([]byte, error) {
	return call[[]byte](context.Background(), c, id, "Read", section{name, offset})
}

// Output returns the last 16 MiB that the processes of a replica have printed.
func (c *Cluster) Output(id int) ([]byte, error) { return c.ReadFile(id, "{dir}.out", -readMax) }

// Admin sends a request to a replica's admin address, whatever the conditions of the network. A status other than 2xx
// is an error. Without a deadline, it waits for 10 seconds.
func (c *Cluster) Admin(ctx context.Context, id int, method, path string, body []byte) ([]byte, error) {
	timeout := 10 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	return call[[]byte](ctx, c, id, "Admin", adminCall{method, path, body, timeout})
}

// Status returns a replica's status page, whose Room is never nil.
func (c *Cluster) Status(ctx context.Context, id int) (*setup.Report, error) {
	body, err := c.Admin(ctx, id, http.MethodGet, "/status", nil)
	if err != nil {
		return nil, err
	}
	r := &setup.Report{Room: &setup.Room{}}
	if err := json.Unmarshal(body, r); err != nil {
		return nil, fmt.Errorf("replica %d: /status: %w", id, err)
	}
	for _, p := range r.Peers {
		if c.relayed() && p.Linked && slices.ContainsFunc(c.hosts, func(h *host) bool { return h.Public == p.Addr }) {
			return nil, fmt.Errorf("replica %d ignores addresses.toml, so link faults would miss it; use --namespaces", id)
		}
	}
	return r, nil
}

// Snapshots returns how many snapshots a replica has written since it started.
func (c *Cluster) Snapshots(ctx context.Context, id int) (count uint64, _ error) {
	const metric = "twothirds_snapshot_duration_seconds_count"
	metrics, err := c.Admin(ctx, id, http.MethodGet, "/metrics", nil)
	if err != nil {
		return 0, err
	}
	_, sample, _ := strings.Cut(string(metrics), "\n"+metric)
	_, value, _ := strings.Cut(sample, " ")
	if _, err := fmt.Sscan(value, &count); err != nil {
		return 0, fmt.Errorf("replica %d: read %s: %w", id, metric, err)
	}
	return count, nil
}

// Settle waits until replicas have executed the same blocks and show the same digest, for a minute if ctx has no
// deadline. It returns their reports in the order of ids. After a failure, some of these may be nil.
func (c *Cluster) Settle(ctx context.Context, ids []int) ([]*setup.Report, error) {
	reports := make([]*setup.Report, len(ids))
	return reports, await(ctx, func() (bool, error) {
		err := inParallel(len(ids), func(i int) error {
			r, err := c.Status(ctx, ids[i])
			if err != nil {
				return err
			}
			reports[i] = r
			if r.Error != "" {
				return fmt.Errorf("replica %d: %s", ids[i], r.Error)
			}
			return nil
		})
		if err != nil || settled(reports) {
			return err == nil, err
		}
		text := "the replicas do not reach the same state"
		for i, r := range reports {
			text += fmt.Sprintf("\nreplica %d: view=%d decided=%d executed=%d state=%.12s at block %d links=%d waiting=%q",
				ids[i], r.View, r.Decided, r.Executed, r.State, r.StateSeq, r.Links, r.Waiting)
		}
		return false, errors.New(text)
	})
}

// settled requires the digest of the last block, because a status page may show an older one, or none.
func settled(reports []*setup.Report) bool {
	return !slices.ContainsFunc(reports, func(r *setup.Report) bool {
		return r.Executed < r.Decided || r.StateSeq < r.Executed || !r.SameState(reports[0])
	})
}
