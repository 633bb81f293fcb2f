package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/audit"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/forensics"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

func evidenceExportCommand() *cobra.Command {
	var out, genesis string
	cmd := &cobra.Command{
		Use:   "export DIR|node.toml...",
		Short: "Find proofs of misbehaviour in replicas' logs, and write them to a file",
		Long: `Find proofs of misbehaviour in replicas' logs, and write them to a file.

The command takes the proofs that the replicas have stored, and compares all votes in their logs. After a fork,
pass the logs of as many members as you can get. It then says where the chains part, and whether the culprits
have more than f of the voting power. It only reads the logs, so the replicas may be running.

You need not trust the logs. If they disagree about the changes of members, epochs.toml beside the genesis
decides, and then the log that you name first. Without a genesis, the command exports the stored proofs of one log.

If it finds no proof, it writes no file and exits with status 1. Another replica's log may still hold one.

The file contains no private key. A proof of an invalid block contains that block, with the clients' operations.`,
		Args:        cobra.MinimumNArgs(1),
		Annotations: map[string]string{"out": cli.StandardOutput},
		RunE: func(cmd *cobra.Command, args []string) error {
			x := &exporter{cmd: cmd}
			if err := x.find(args, genesis); err != nil {
				return err
			}
			return x.write(out)
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "file to create, which must not exist, or - for standard output (required)")
	cmd.Flags().StringVar(&genesis, "genesis", "", "path of the cluster's genesis.toml (default: the one named in the first replica's node.toml)")
	_ = cmd.MarkFlagRequired("out")
	return cmd
}

// exporter is the state of one export.
type exporter struct {
	cmd     *cobra.Command
	logs    []*setup.FoundLog
	reports []audit.Report

	cluster message.Digest
	epochs  []message.EpochCert
	proofs  []*message.Evidence
}

func (x *exporter) warn(format string, args ...any) {
	fmt.Fprintf(x.cmd.ErrOrStderr(), format+"\n", args...)
}

// find collects the proofs.
func (x *exporter) find(paths []string, genesis string) error {
	for _, path := range paths {
		if err := x.open(path, len(paths) > 1); err != nil {
			return err
		}
	}
	if len(x.logs) == 0 {
		return &cli.ExitError{Code: cli.ExitFailed, Text: "none of the logs can be read"}
	}
	first := x.reports[0]
	if genesis = cmp.Or(genesis, x.logs[0].GenesisFile); genesis == "" && len(paths) > 1 {
		return cli.Usage(errors.New("comparing logs needs the cluster's genesis; pass --genesis"))
	}
	if genesis == "" {
		x.warn("Without --genesis, only the proofs that the replica has stored are exported.")
		if first.Owner != nil {
			x.cluster, x.epochs, x.proofs = first.Owner.Cluster, first.Epochs, first.Evidence
		}
		return nil
	}
	cluster, err := setup.ReadCluster(genesis)
	if err != nil {
		return cli.Usage(err)
	}
	return x.analyse(backup.Validator(&cluster.Genesis, x.history(cluster.Epochs)), cluster.Epochs.Epoch())
}

// open reads a log once. Among several, one that cannot be read is left out, because a culprit may have supplied it.
func (x *exporter) open(path string, several bool) error {
	l, r, err := cli.RunAudit(x.cmd, path, "", (*audit.Auditor).Read)
	switch {
	case err != nil && several && x.cmd.Context().Err() == nil:
		x.warn("%s is left out: %v", path, err)
		return nil
	case err != nil:
		return err
	case r.Faults > 0:
		x.warn("%s is damaged, so proofs may be missing; run 'twothirds log verify %s'.", l.Dir, quote.Shell(path))
	}
	x.logs, x.reports = append(x.logs, l), append(x.reports, r)
	return nil
}

// history extends the known changes of members by those of each log, unless they contradict it.
func (x *exporter) history(known *message.Epochs) *message.Epochs {
	for i, r := range x.reports {
		longer, err := known.Extend(crypto.Ed25519{}, r.Epochs...)
		switch {
		case r.Owner != nil && r.Owner.Cluster != known.Cluster():
			x.warn("%s is a log of cluster %v, and the genesis has id %v.", x.logs[i].Dir, r.Owner.Cluster.Hex(), known.Cluster().Hex())
		case err != nil:
			x.warn("The changes of members in %s are ignored: %v.", x.logs[i].Dir, err)
		default:
			known = longer
		}
	}
	return known
}

// analyse compares the logs, and says what it has found. known is the newest epoch that the operator's files confirm.
func (x *exporter) analyse(door *message.Door, known message.Epoch) error {
	var logs []forensics.Log
	for _, l := range x.logs {
		logs = append(logs, forensics.Dir(x.cmd.Context(), wal.OS, l.Dir))
	}
	found, err := forensics.Analyse(door, logs)
	if err != nil {
		return err
	}
	x.cluster, x.epochs, x.proofs = door.Cluster(), door.Epochs().Certs(), found.Proofs
	for _, i := range found.Oversized {
		x.warn("%s holds too many votes to compare them all. Those near a fork were compared, unless the log is forged.", x.logs[i].Dir)
	}
	if f := found.Fork; f != nil {
		w := x.cmd.OutOrStdout()
		fmt.Fprintf(w, "The chains part at block %d: %s has a certificate for %v, and %s one for %v.\n",
			f.Parted, x.logs[f.Logs[0]].Dir, f.Points[0], x.logs[f.Logs[1]].Dir, f.Points[1])
		describeCulprits(w, door.Epochs().Through(f.Epoch).Members(), found.Convicted(f.Epoch))
		if f.Epoch > known {
			fmt.Fprintln(w, "These ids rest on changes of members that no epochs.toml confirms. Only the keys in the proofs are certain.")
		}
	} else if len(logs) > 1 {
		fmt.Fprintln(x.cmd.OutOrStdout(), "The logs hold no conflicting decisions, as far as their blocks overlap.")
	}
	return nil
}

func describeCulprits(w io.Writer, members *message.Members, culprits []message.ReplicaID) {
	power, weak := forensics.Power(members, culprits), members.Quorums().Weak()
	if power >= weak {
		fmt.Fprintf(w, "The proofs convict the members %v, whose voting power of %d reaches f+1 = %d.\n", culprits, power, weak)
		return
	}
	fmt.Fprintf(w, "The proofs convict the members %v, whose voting power of %d is less than f+1 = %d, so there are further culprits. "+
		"Add the logs of other members, or their older segments.\n", culprits, power, weak)
}

// write writes the proofs to a new file or to standard output.
func (x *exporter) write(path string) error {
	if len(x.proofs) == 0 {
		subject := x.logs[0].Dir + " holds"
		if len(x.logs) > 1 {
			subject = "these logs hold"
		}
		return &cli.ExitError{Code: cli.ExitFailed, Text: subject + " no proof of misbehaviour; another replica's log may hold one"}
	}
	proofs := fewEnough(x.proofs)
	f, latest := evidenceFile{Format: evidenceFormat, Cluster: x.cluster.Hex()}, message.Epoch(0)
	for _, e := range proofs {
		b, err := wire.AppendEvidence(nil, e)
		if err != nil {
			return err
		}
		f.Proofs, latest = append(f.Proofs, b), max(latest, e.Epoch())
	}
	f.Epochs = message.AppendEpochCerts(nil, x.epochs[:min(int(latest), len(x.epochs))]...)
	if err := f.save(path); err != nil {
		return err
	}
	fmt.Fprintf(x.cmd.OutOrStdout(), "wrote %s to %s; check it with 'twothirds evidence %s --genesis FILE'\n",
		cli.Count(len(proofs), "proof"), pathName(path, cli.StandardOutput), quote.Shell(path))
	return nil
}

// fewEnough returns as many proofs as a file may hold. If it must choose, it takes an unconditional one for each culprit.
func fewEnough(proofs []*message.Evidence) []*message.Evidence {
	if len(proofs) > evidenceProofsMax {
		proofs = slices.DeleteFunc(proofs, func(e *message.Evidence) bool { return !e.Unconditional() })
		proofs = slices.CompactFunc(proofs, func(a, b *message.Evidence) bool { return a.Culprit == b.Culprit })
	}
	return proofs[:min(len(proofs), evidenceProofsMax)]
}

func (f *evidenceFile) save(path string) error {
	if cli.NamesOutput(path) {
		return json.NewEncoder(os.Stdout).Encode(f)
	}
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	return durable.Create(path, append(text, '\n'), 0o600) // an earlier export may be the only copy of a proof
}
