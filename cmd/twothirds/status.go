package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/overview"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// The exit codes of status, beside those of all commands.
const (
	exitDegraded = 4
	exitNoQuorum = 5
)

var verdictCodes = map[overview.Verdict]int{overview.Degraded: exitDegraded, overview.NoQuorum: exitNoQuorum, overview.Unknown: cli.ExitFailed}

const statusHelp = `Print the health of a cluster and of each member.

The command asks the members at their addresses in genesis.toml, and follows changes of members. It orders nothing, and
works without a quorum. Unless the cluster is idle and healthy, it asks again after a second to tell lag from progress,
and a third time if it meets a view change. --timeout applies to each round. For --client-key, use a key that no
running client has, because two processes with one key disconnect each other.

Columns:
  LEVEL, APP  the feature level and the application's version; 2/3 means that 2 is active and 3 is supported
  PROGRAM     the version of twothirds, or else its commit
  GO          the release of Go, then -X: and any GOEXPERIMENT or the build tag twothirds_stdjson

A note lists the members whose major releases of Go or experiments differ, because the same rules can then give different
results. That note, and those about slow and avoided members, do not change the verdict.

Keys of --json (* if present):
  time, cluster, verdict, epoch, notes*
  view, primary, executed  as f+1 members confirm them; view and primary are null otherwise
  power, quorum            the total voting power, and that of a quorum
  margin                   the working power beyond a quorum
  survives                 how many more members may fail, whichever they are
  avoided*                 a list of: replica, by, effective
  slow*                    a list of: replica, by, wait_ms, usual_ms (the wait under other primaries), advice
  members                  a list of: replica, address, power, role, state, reason*, report*
  members.report           epoch, view, decided, executed, margin, condition, program, go*, level, level_supported,
                           application, application_supported, problems*, again*, mute* (it does not vote fully yet)

Exit status:
  0  healthy
  1  unknown: the members refuse this client, or have another genesis
  2  invalid usage
  4  degraded: a quorum works, but something is wrong
  5  no quorum

See docs/status.md.`

type statusOptions struct {
	memberOptions

	watch, json bool
	interval    time.Duration
}

func statusCommand() *cobra.Command {
	var o statusOptions
	cmd := &cobra.Command{
		Use: "status", Short: "Print the health of a cluster and of each member", Long: statusHelp, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), cmd.OutOrStdout()) },
	}
	cmd.Flags().StringVar(&o.genesis, "genesis", "genesis.toml", "path of the cluster's genesis.toml")
	o.connectFlags(cmd, 3*time.Second)
	cmd.Flags().BoolVarP(&o.watch, "watch", "w", false, "print the status again and again, until interrupted")
	cli.Number(cmd, &o.interval, "interval", 2*time.Second, 100*time.Millisecond, cli.Forever, "pause between the updates of --watch")
	cmd.Flags().BoolVar(&o.json, "json", false, "print one line of JSON instead of a table")
	return cmd
}

func (o *statusOptions) run(ctx context.Context, out io.Writer) error {
	cluster, err := setup.ReadCluster(o.genesis)
	if err != nil {
		return cli.Usage(err)
	}
	key, err := o.prepare(ctx, cluster)
	if err != nil {
		return err
	}
	for {
		_ = cluster.ReloadOverrides() // while the file is invalid, the previous overrides stay
		view, err := overview.Ask(ctx, cluster, setup.TCP(key, cluster.Override(nil)), o.timeout)
		if err == nil {
			err = o.print(out, view)
		}
		switch {
		case err != nil:
			return failed(ctx, err)
		case !o.watch && view.Verdict == overview.Healthy:
			return nil
		case !o.watch:
			return &cli.ExitError{Code: verdictCodes[view.Verdict]}
		}
		select {
		case <-time.After(o.interval):
		case <-ctx.Done():
			return failed(ctx, ctx.Err())
		}
	}
}

func (o *statusOptions) print(out io.Writer, view *overview.Overview) error {
	if o.json {
		return json.NewEncoder(out).Encode(struct {
			Time time.Time `json:"time"`
			*overview.Overview
		}{time.Now().UTC().Truncate(time.Millisecond), view})
	}
	text := statusTable(view)
	if o.watch {
		text = time.Now().Format(time.DateTime) + "\n" + text + "\n"
		if f, ok := out.(*os.File); ok && cli.IsTerminal(f) {
			text = "\x1b[H\x1b[2J" + text // clears the screen
		}
	}
	_, err := fmt.Fprint(out, text)
	return err
}
