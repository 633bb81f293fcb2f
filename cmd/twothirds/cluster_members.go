package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// contact is the replica whose address new members are given. It is correct and is never removed.
const contact = 1

// validator returns the validator of the newest epoch that a call of member has led to.
func (c *testCluster) validator() *message.Door {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.door
}

// ids returns the members of that epoch.
func (c *testCluster) ids() (ids []int) {
	for _, m := range c.validator().Members().List() {
		ids = append(ids, int(m.ID))
	}
	return ids
}

// recruit starts a process with a new key, which waits until it is a member. It returns the arguments KEY and ADDRESS
// of 'twothirds member'. Recruits must be added in the order of their creation, which determines their ids.
func (c *testCluster) recruit() ([]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := len(c.procs)
	name := fmt.Sprintf("replica%d", i)
	dir := filepath.Join(c.conf.out, name)
	if _, err := setup.NewKey(dir); err != nil {
		return nil, err
	}
	file, node := filepath.Join(dir, "node.toml"), setup.NodeFile{
		Genesis: "../genesis.toml", Self: uint32(i), Key: "key.pem", Log: "log", TimeoutMin: c.conf.timeout,
		Listen: address(c.conf.host, c.conf.port+i), Admin: address(c.conf.host, c.conf.adminPort+i), Join: address(c.conf.host, c.conf.port+contact),
	}
	if err := setup.Write(file, node); err != nil {
		return nil, err
	}
	p, err := c.spawn(name, "node", "--config", file, "--bootstrap")
	c.procs = append(c.procs, p)
	return []string{filepath.Join(dir, "key.pem"), string(node.Listen)}, err
}

// member runs a subcommand of 'twothirds member' that writes a plan, signs with all keys, and applies the plan. It then
// ends the processes of the members that have left.
func (c *testCluster) member(ctx context.Context, args ...string) error {
	genesis, before := filepath.Join(c.conf.out, "genesis.toml"), c.ids()
	args = slices.Concat(args, []string{"--key", c.conf.out, "--apply", "--out", filepath.Join(c.dir, "plan.toml")})
	for _, args := range [][]string{args, {"list", "--save"}} {
		cmd := exec.CommandContext(ctx, c.exe, slices.Concat([]string{"member"}, args, []string{"--genesis", genesis})...)
		if _, err := harness.Execute(cmd); err != nil {
			return fmt.Errorf("%w\n%s", err, c.tail())
		}
	}
	cluster, err := setup.ReadCluster(genesis)
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.door = c.door.For(cluster.Epochs)
	c.mu.Unlock()
	for _, i := range before {
		if !slices.Contains(c.ids(), i) {
			c.kill(i)
		}
	}
	return nil
}

// replace replaces a member by a new process.
func (c *testCluster) replace(ctx context.Context, i int) error {
	recruit, err := c.recruit()
	if err != nil {
		return err
	}
	return c.member(ctx, append([]string{"replace", fmt.Sprint(i)}, recruit...)...)
}
