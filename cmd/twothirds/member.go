package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

const newClientKeyAdvice = "If you have none, create one with 'twothirds key --out client.pem'. " +
	"Every operator who sets client_keys must add its public key there, and reload the replica with SIGHUP."

const memberHelp = `List or change the members of a running cluster.

A change has three stages:
  1. add, remove, replace, power, move or cancel writes a plan file.
  2. sign adds a voter's signature to the plan. It works offline. Voters with the power of a quorum must sign,
     one after another or each on a copy.
  3. apply submits the steps of the plan, each as soon as the members are ready for it.

A plan has up to three steps, because members enter and leave as observers, which have power 0. The f in a plan is
the voting power that may be faulty. No id or key is ever used again. A new replica needs a genesis.toml with
addresses at which it reaches the founders. A removed replica exits with status 1.

After the loss of a disk, its owner begins with successor, which prepares the new replica and writes the plan.
If all keys are on this machine, pass --key and --apply in the first stage to do all three.
See docs/members.md.`

// memberTimeout is the default of --timeout.
const memberTimeout = 15 * time.Second

// memberOptions holds the flags that the subcommands of member share.
type memberOptions struct {
	genesis, via, clientKey string
	timeout                 time.Duration // for each question to the cluster

	keys, signers []string
	force         bool
	wait          time.Duration // for each step

	fromPlan bool // only a plan has led to the newest members, so they are not saved
}

func memberCommand() *cobra.Command {
	var o memberOptions
	cmd := &cobra.Command{
		Use: "member", Short: "List, add, remove and replace the members of a running cluster", Long: memberHelp,
		Args: cobra.NoArgs, RunE: cli.ShowHelp,
	}
	cmd.PersistentFlags().StringVar(&o.genesis, "genesis", "genesis.toml", "path of the cluster's genesis.toml")
	cmd.AddCommand(o.listCommand(), o.signCommand(), o.applyCommand(), o.successorCommand())
	for _, e := range memberEdits {
		cmd.AddCommand(o.editCommand(e))
	}
	return cmd
}

// connectFlags declares the flags of a subcommand that connects to the cluster.
func (o *memberOptions) connectFlags(cmd *cobra.Command, timeout time.Duration) {
	cmd.Flags().StringVar(&o.via, "via", "", "address of any current member, if genesis.toml and epochs.toml list none that still runs")
	cmd.Flags().StringVar(&o.clientKey, "client-key", "", "private key to connect with, if the replicas set client_keys (default: a new key)")
	cli.Number(cmd, &o.timeout, "timeout", timeout, time.Millisecond, cli.Forever, "how long to wait for the cluster to answer")
}

// admin is a client of a cluster whose members are to be listed or changed.
type admin struct {
	*memberOptions
	cluster *setup.Cluster
	client  *client.Client
	out     io.Writer
}

// prepare returns the key with which to connect. With --via, it learns the current members from that address.
func (o *memberOptions) prepare(ctx context.Context, cluster *setup.Cluster) (*crypto.PrivateKey, error) {
	key, err := crypto.Generate(rand.Reader)
	if o.clientKey != "" {
		key, err = setup.LoadKey(o.clientKey, "pass a key that the replicas list in client_keys")
	}
	if err != nil {
		return nil, cli.Usage(err)
	}
	if id, member := cluster.Find(key.Public()); member {
		return nil, cli.Usage(fmt.Errorf("--client-key %s belongs to replica %d; pass a client's key. %s", o.clientKey, id, newClientKeyAdvice))
	}
	if o.via != "" {
		via, err := setup.MemberAddress(o.via)
		if err != nil {
			return nil, cli.Usage(fmt.Errorf("--via: %w", err))
		}
		bounded, cancel := context.WithTimeoutCause(ctx, o.timeout, fmt.Errorf("gave up after %v", o.timeout))
		defer cancel()
		if err := cluster.Fetch(bounded, setup.Fetch{Key: key, Via: via}); err != nil {
			return nil, failed(ctx, err)
		}
	}
	return key, nil
}

// connected runs f with a client that knows the current members.
func (o *memberOptions) connected(cmd *cobra.Command, cluster *setup.Cluster, f func(*admin) error) error {
	key, err := o.prepare(cmd.Context(), cluster)
	if err != nil {
		return err
	}
	c, err := twothirds.Dial(o.genesis, client.Config{Key: key, Epochs: cluster.Epochs.Certs(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return cli.Usage(err)
	}
	a := &admin{memberOptions: o, cluster: cluster, client: c, out: cmd.OutOrStdout()}
	if err = a.refresh(cmd.Context()); err == nil {
		err = f(a)
	}
	return failed(cmd.Context(), errors.Join(err, c.Close()))
}

// failed gives an error an exit code, unless it has one.
func failed(ctx context.Context, err error) error {
	if _, coded := errors.AsType[*cli.ExitError](err); coded || err == nil {
		return err
	}
	if ctx.Err() != nil {
		return &cli.ExitError{Code: cli.ExitInterrupted, Text: "interrupted"}
	}
	return &cli.ExitError{Code: cli.ExitFailed, Text: err.Error()}
}

// refresh asks the cluster for changes of members.
func (a *admin) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	certs, err := a.client.Epochs(ctx)
	if err == nil {
		return a.cluster.Learn(certs)
	}
	var text strings.Builder
	advice := "If these are no longer the members, pass the address of a current one with --via.\n" +
		"If their addresses have changed, override them in " + a.cluster.OverridesFile() + ".\n" +
		"If their logs are lost, " + remedy.RestoreAdvice + "."
	for _, r := range a.client.Status().Replicas {
		fmt.Fprintf(&text, "\n  replica %d: %s", r.ID, linkState(&r))
		switch {
		case errors.Is(r.Wrong, transport.ReasonNotAdmitted):
			advice = "Pass a key that the replicas list in client_keys with --client-key. " + newClientKeyAdvice
		case errors.Is(r.Wrong, client.ErrOtherGenesis):
			advice = "Pass the cluster's genesis.toml with --genesis."
		case r.Connected:
			advice = "A replica that is connected but does not answer may be starting or overloaded. Check its log, and try again."
		}
	}
	return fmt.Errorf("no member of epoch %d answers:%s\n%s", a.client.Members().Epoch(), &text, advice)
}

func (o *memberOptions) listCommand() *cobra.Command {
	var save bool
	cmd := &cobra.Command{
		Use: "list", Short: "Print the current members, and whether each is ready for a change", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cluster, err := setup.ReadCluster(o.genesis)
			if err != nil {
				return cli.Usage(err)
			}
			return o.connected(cmd, cluster, func(a *admin) error {
				if err := a.list(cmd.Context()); err != nil || !save {
					return err
				}
				path, err := a.save(cmd.Context())
				if err == nil {
					fmt.Fprintf(a.out, "Saved %s.\n", path)
				}
				return err
			})
		},
	}
	o.connectFlags(cmd, memberTimeout)
	cmd.Flags().BoolVar(&save, "save", false, "write epochs.toml beside genesis.toml, so that programs find the current members")
	return cmd
}

func (a *admin) list(ctx context.Context) error {
	answers, err := a.client.Readiness(ctx)
	if err != nil {
		return err
	}
	states := make(map[message.ReplicaID]string)
	for _, r := range answers {
		states[r.Member.ID] = cmp.Or(r.Why, "ready")
	}
	members := a.cluster.Epochs.Members()
	fmt.Fprintf(a.out, "Members in epoch %d: %s. Cluster id: %s\n", members.Epoch(), cli.Tolerance(members), a.cluster.Epochs.Cluster().Hex())
	warnOfLimit(a.out, a.cluster.Epochs)
	table := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ID\tPOWER\tADDRESS\tKEY\tSTATE")
	for _, m := range members.List() {
		fmt.Fprintf(table, "%d\t%d\t%s\t%s\t%s\n", m.ID, m.Power, a.cluster.AddressOf(m.Key), crypto.FormatPublic(m.Key), states[m.ID])
	}
	for _, note := range a.cluster.OverrideNotes() {
		fmt.Fprintln(table, note)
	}
	if err := checkVotes(a.client.Members(), answers); err != nil {
		fmt.Fprintf(table, "Warning: %v.\n", err)
	}
	return table.Flush()
}
