package main

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// testCluster is a cluster on this machine. Each replica is a process of this program.
type testCluster struct {
	dir      string
	liar     string // behaviour of replica liarAt, or "" if it is correct
	liarAt   int
	replicas int           // founders
	spare    int           // the number of members that can be added
	timeout  time.Duration // timeout_min; the default is generous, because all processes share this machine
	interval uint64        // blocks between checkpoints

	exe   string
	conf  testnetConfig
	redis string // address of the gateway

	mu      sync.Mutex
	door    *message.Door
	procs   []*harness.Process // nil for killed replicas
	gateway *harness.Process
	stopped bool
}

// start writes the configurations and starts all processes. It returns once the gateway answers.
func (c *testCluster) start(ctx context.Context) error {
	err := c.configure()
	for i := 0; err == nil && i < c.replicas; i++ {
		c.procs[i], err = c.node(i)
	}
	if err != nil {
		return err
	}
	// The gateway starts after all replicas are connected. An earlier request could time out and cause a view change
	// before replica 0 has had a chance to misbehave as the primary.
	if err := c.linked(ctx); err != nil {
		return err
	}
	return c.startGateway(ctx)
}

// configure writes the configurations.
func (c *testCluster) configure() error {
	var err error
	if c.exe, err = os.Executable(); err != nil {
		return err
	}
	most := c.replicas + c.spare
	base, err := freePorts(2*most + 1)
	if err != nil {
		return err
	}
	c.conf = testnetConfig{
		replicas: c.replicas, out: filepath.Join(c.dir, "net"), host: "127.0.0.1",
		port: base, adminPort: base + most, redisPort: base + 2*most, interval: c.interval, level: message.FoundingLevel,
		timeout: cmp.Or(c.timeout, 1500*time.Millisecond), redisTimeout: 30 * time.Second,
	}
	c.redis = fmt.Sprintf("127.0.0.1:%d", c.conf.redisPort)
	if err := c.conf.write(); err != nil {
		return err
	}
	genesis, _, err := setup.ReadGenesis(filepath.Join(c.conf.out, "genesis.toml"))
	if err != nil {
		return err
	}
	cluster, members, err := genesis.Cluster()
	if err != nil {
		return err
	}
	c.door = message.NewDoor(cluster, members, crypto.Ed25519{}, !genesis.Unsigned, genesis.Limits())
	c.procs = make([]*harness.Process, c.replicas)
	return nil
}

// startGateway returns once the gateway answers.
func (c *testCluster) startGateway(ctx context.Context) (err error) {
	c.gateway, err = c.spawn("gateway", "gateway", "--config", filepath.Join(c.conf.out, "gateway", "gateway.toml"))
	if err != nil {
		return err
	}
	return c.ready(ctx)
}

// freePorts returns the first of count consecutive free ports.
func freePorts(count int) (int, error) {
	ports, err := loopback.Listen(count)
	if err != nil {
		return 0, err
	}
	defer ports.Close()
	return ports[0].Addr().(*net.TCPAddr).Port, nil
}

func (c *testCluster) node(i int) (*harness.Process, error) {
	name := fmt.Sprintf("replica%d", i)
	args := []string{"node", "--config", filepath.Join(c.conf.out, name, "node.toml")}
	if i == c.liarAt && c.liar != "" {
		args = append(args, "--liar", c.liar)
	}
	return c.spawn(name, args...)
}

// spawn starts this program as a child process, with its output in a file. The child exits when this process does.
func (c *testCluster) spawn(name string, args ...string) (*harness.Process, error) {
	return harness.StartProcess(exec.Command(c.exe, args...), harness.ProcessOptions{Output: filepath.Join(c.conf.out, name, "output.log")})
}

// linked waits until all replicas are connected to each other.
func (c *testCluster) linked(ctx context.Context) error {
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		up := 0
		for i := range c.replicas {
			if r, err := c.status(ctx, i); err == nil && r.Links >= c.replicas-1 {
				up++
			}
		}
		if up == c.replicas {
			return nil
		}
	}
	return fmt.Errorf("the replicas did not all connect to each other within 30 s; %s", c.tail())
}

// ready waits until the cluster answers a write through the gateway.
func (c *testCluster) ready(ctx context.Context) error {
	var last error
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		conn, err := dialRedis(c.redis, 5*time.Second)
		if err == nil {
			_, err = conn.do("SET", "ready", "1")
			_ = conn.close()
		}
		last = err
		if err == nil {
			return nil
		}
	}
	return fmt.Errorf("the cluster did not answer a write within 30 s: %w; %s", last, c.tail())
}

// tail returns the last output of each process.
func (c *testCluster) tail() string {
	s := "last output of each process:"
	files, _ := filepath.Glob(filepath.Join(c.conf.out, "*", "output.log"))
	for _, f := range files {
		b, _ := os.ReadFile(f)
		s += fmt.Sprintf("\n%s:\n%s", filepath.Base(filepath.Dir(f)), b[max(0, len(b)-600):])
	}
	return s
}

func (c *testCluster) status(ctx context.Context, i int) (setup.Report, error) {
	var r setup.Report
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/status", c.conf.adminPort+i), nil)
	if err != nil {
		return r, err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return r, err
	}
	defer res.Body.Close()
	return r, json.NewDecoder(res.Body).Decode(&r)
}

// primary returns the primary of the highest view that a replica reports, and that view.
func (c *testCluster) primary(ctx context.Context) (primary int, view uint64) {
	for i := range c.replicas {
		if r, err := c.status(ctx, i); err == nil && r.View >= view {
			view, primary = r.View, int(r.Primary)
		}
	}
	return primary, view
}

// convicted counts the valid proofs of misbehaviour in a report, by accused replica. It needs only the members' public
// keys to verify them.
func (c *testCluster) convicted(r *setup.Report) map[int]int {
	out := map[int]int{}
	for _, s := range r.Evidence {
		b, err := hex.DecodeString(s)
		if err != nil {
			continue
		}
		e, err := wire.DecodeEvidence(b)
		if err != nil {
			continue
		}
		if culprit, err := c.validator().Evidence(e); err == nil {
			out[int(culprit)]++
		}
	}
	return out
}

// settle waits until all correct replicas have logged the newest epoch, have executed the same blocks and have the same
// state, and returns their reports. Comparing checkpoints would not suffice, because a replica that is still catching
// up has the same last stable checkpoint as the others.
func (c *testCluster) settle(ctx context.Context, limit time.Duration) ([]setup.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var reports []setup.Report
	epoch := uint64(c.validator().Members().Epoch())
	for ctx.Err() == nil {
		reports = reports[:0]
		same := true
		for _, i := range c.ids() {
			if i == c.liarAt && c.liar != "" {
				continue
			}
			r, err := c.status(ctx, i)
			if err != nil || r.Epoch < epoch || r.State == "" || r.Executed < r.Decided || len(reports) > 0 && !r.SameState(&reports[0]) {
				same = false
			}
			reports = append(reports, r)
		}
		if same {
			return reports, nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
	return reports, fmt.Errorf("the correct replicas did not converge on one state within %v: %+v; %s", limit, reports, c.tail())
}

// kill kills a replica's process.
func (c *testCluster) kill(i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.procs[i]; p != nil {
		_ = p.Kill()
		c.procs[i] = nil
	}
}

// revive restarts a killed replica from its log.
func (c *testCluster) revive(i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped || c.procs[i] != nil {
		return
	}
	c.procs[i], _ = c.node(i)
}

// stop kills all processes.
func (c *testCluster) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	for _, p := range append(c.procs, c.gateway) {
		if p != nil {
			_ = p.Kill()
		}
	}
}
