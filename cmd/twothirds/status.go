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
works without a quorum.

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
