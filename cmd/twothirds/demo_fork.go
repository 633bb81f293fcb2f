package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// forkDemo lets two members of four decide another value with each of the other two.
type forkDemo struct {
	amnesia bool
	dir     string

	out       io.Writer
	net       *testCluster
	colluders []int
	victims   []int // of the first and the second branch
}

func forkDemoCommand() *cobra.Command {
	var d forkDemo
	cmd := &cobra.Command{
		Use:   "fork",
		Short: "Fork a local cluster with two colluders of four, and convict them",
		Long: `Fork a local cluster with two colluders of four, and convict them.

Four replicas tolerate one faulty member. Here two members decide a value with one correct replica, return to
empty disks, and decide another value with the other. The correct replicas then meet, and one of them halts.
The demo exports the evidence from their two logs, and verifies it against the genesis. See docs/forks.md.

The exit status is 0 only if a correct replica halts and refuses to start again, and the proofs convict exactly
the two colluders.`,
		Example: "  twothirds demo fork\n  twothirds demo fork --amnesia --out forked",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.out = cmd.OutOrStdout()
			return d.run(cmd.Context())
		},
	}
	cmd.Flags().BoolVar(&d.amnesia, "amnesia", false, "decide the second value in the next view, so that no two votes of one view conflict")
	cmd.Flags().StringVar(&d.dir, "out", "", "directory to create for the keys, logs and proofs (default: a temporary one, which is removed)")
	return cmd
}

func (d *forkDemo) run(ctx context.Context) (err error) {
	if d.dir == "" {
		d.dir, err = os.MkdirTemp("", "twothirds-demo-")
		defer os.RemoveAll(d.dir)
	} else {
		err = os.Mkdir(d.dir, 0o700)
	}
	if err != nil {
		return cli.Usage(err)
	}
	d.colluders, d.victims = []int{0, 1}, []int{2, 3}
	if d.amnesia { // the primary of view 0 is missing from the second branch
		d.colluders, d.victims = []int{1, 2}, []int{0, 3}
	}
	d.net = &testCluster{dir: d.dir, replicas: 4, interval: 128}
	defer d.net.stop()
	for _, step := range []func(context.Context) error{d.fork, d.meet, d.convict} {
		switch err := step(ctx); {
		case ctx.Err() != nil:
			return &cli.ExitError{Code: cli.ExitInterrupted, Text: "interrupted before the outcome was checked"}
		case err != nil:
			return &cli.ExitError{Code: cli.ExitFailed, Text: err.Error()}
		}
	}
	return nil
}

func (d *forkDemo) replicaDir(i int) string {
	return filepath.Join(d.net.conf.out, fmt.Sprint("replica", i))
}

// fork decides both branches, and leaves the second one running.
func (d *forkDemo) fork(ctx context.Context) error {
	if err := d.net.configure(); err != nil {
		return err
	}
	if err := d.decide(ctx, d.victims[0], "Alice"); err != nil {
		return err
	}
	_ = d.net.gateway.Kill() // its session is unknown on the other branch
	for _, i := range append(d.colluders, d.victims[0]) {
		_ = d.net.procs[i].Stop() // gracefully, so that the victim's log has the commit certificate
		d.net.procs[i] = nil
	}
	for _, i := range d.colluders {
		if err := os.RemoveAll(filepath.Join(d.replicaDir(i), "log")); err != nil {
			return err
		}
		if _, err := d.command(ctx, "log", "init", filepath.Join(d.replicaDir(i), "node.toml")); err != nil {
			return err
		}
	}
	fmt.Fprintf(d.out, "Members %d and %d return to empty disks.\n", d.colluders[0], d.colluders[1])
	return d.decide(ctx, d.victims[1], "Bob")
}

// decide runs the colluders with one correct replica, and sets a key.
func (d *forkDemo) decide(ctx context.Context, victim int, owner string) (err error) {
	for _, i := range append(d.colluders, victim) {
		if d.net.procs[i], err = d.net.node(i); err != nil {
			return err
		}
	}
	if err := d.net.startGateway(ctx); err != nil {
		return err
	}
	conn, err := dialRedis(d.net.redis, 5*time.Second)
	if err != nil {
		return err
	}
	defer conn.close()
	if _, err := conn.do("SET", "owner", owner); err != nil {
		return err
	}
	fmt.Fprintf(d.out, "Members %d and %d decide with replica %d that the owner is %s.\n", d.colluders[0], d.colluders[1], victim, owner)
	return nil
}

// meet brings the first victim back, under a load that makes the second branch the longer one.
func (d *forkDemo) meet(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*demoWaitMax)
	defer cancel()
	load := startLoad(d.net.redis, 1, 1)
	defer load.stop()
	victim := d.victims[0]
	for _, outcome := range []string{"returns, notices the fork and halts", "refuses to start again"} {
		p, err := d.net.node(victim)
		if err != nil {
			return err
		}
		d.net.procs[victim] = p
		select {
		case <-p.Done():
		case <-ctx.Done():
			return fmt.Errorf("replica %d has not halted; %s", victim, d.net.tail())
		}
		if err := p.Wait(); err == nil || !strings.Contains(err.Error(), "forked") {
			return errors.Join(fmt.Errorf("replica %d has stopped for another reason", victim), err)
		}
		fmt.Fprintf(d.out, "Replica %d %s.\n", victim, outcome)
	}
	return nil
}

var convictedLine = regexp.MustCompile(`(?m)^replica (\d) signed`)

// convict runs the commands of an operator on the logs of the correct replicas.
func (d *forkDemo) convict(ctx context.Context) error {
	_ = d.net.procs[d.victims[1]].Stop()
	d.net.stop()
	proofs, genesis := filepath.Join(d.dir, "proofs.json"), filepath.Join(d.net.conf.out, "genesis.toml")
	var text string
	for _, args := range [][]string{
		{"evidence", "export", d.replicaDir(d.victims[0]), d.replicaDir(d.victims[1]), "--out", proofs},
		{"evidence", proofs, "--genesis", genesis},
	} {
		var err error
		if text, err = d.command(ctx, args...); err != nil {
			return err
		}
		fmt.Fprintf(d.out, "\n$ twothirds %s\n%s", commandWith(args, nil), text)
	}
	var culprits []int
	for _, match := range convictedLine.FindAllStringSubmatch(text, -1) {
		culprits = append(culprits, int(match[1][0]-'0'))
	}
	if culprits = slices.Compact(culprits); !slices.Equal(culprits, d.colluders) {
		return fmt.Errorf("the proofs convict the members %v, but the colluders are %v", culprits, d.colluders)
	}
	_, err := fmt.Fprintf(d.out, "\nThe proofs convict exactly the colluders, members %d and %d.\n", culprits[0], culprits[1])
	return err
}

// command runs this program, and returns its output.
func (d *forkDemo) command(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, d.net.exe, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("twothirds %s: %s", commandWith(args, nil), cmp.Or(string(out), err.Error()))
	}
	return string(out), nil
}
