package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/audit"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// LogCommand returns the subcommand log.
func LogCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "log",
		Short: "Create, inspect and verify a replica's log",
		Long: `Create, inspect and verify a replica's log.

The subcommands info, verify and dump take a node.toml, a log directory, or a replica's directory. They only
read, so they also work on the log of a running replica, on a damaged log and on a copy.`,
		Example: "  twothirds log info net/replica0\n  twothirds log verify net/replica0\n  twothirds log dump net/replica0 --from 100 --to 110",
		Args:    cobra.NoArgs, RunE: ShowHelp,
	}
	cmd.AddCommand(logInfoCommand(), logVerifyCommand(), logDumpCommand(), logInitCommand(), logWaitCommand())
	return cmd
}

// RunAudit finds the log that path refers to and runs one method of an Auditor on it. A genesis file, if given,
// replaces the one that node.toml names. The error carries the exit code. After an error, the report may be incomplete.
func RunAudit(cmd *cobra.Command, path, genesis string, method func(*audit.Auditor, context.Context) error) (l *setup.FoundLog, r audit.Report, err error) {
	l, err = setup.FindLog(path)
	if _, mistaken := errors.AsType[*configfile.Error](err); mistaken {
		return nil, r, Usage(err)
	}
	if err != nil {
		return nil, r, err
	}
	if genesis != "" {
		g, _, err := setup.ReadGenesis(genesis)
		if err != nil {
			return nil, r, Usage(err)
		}
		l.Genesis = &g
	}
	line := NewProgress()
	defer line.Clear()
	a, err := audit.Open(l, time.Now(), line.Show)
	if err != nil {
		return nil, r, &ExitError{ExitFailed, err.Error()}
	}
	switch err = method(a, cmd.Context()); {
	case errors.Is(err, context.Canceled):
		err = &ExitError{Code: ExitInterrupted}
	case errors.Is(err, audit.ErrForeign):
		err = Usage(err)
	}
	return l, a.Report, err
}

func genesisFlag(cmd *cobra.Command, genesis *string) {
	cmd.Flags().StringVar(genesis, "genesis", "", "path of the cluster's genesis.toml (default: the one named in the replica's node.toml)")
}

func logInfoCommand() *cobra.Command {
	var genesis string
	cmd := &cobra.Command{
		Use:   "info DIR|node.toml",
		Short: "Print a log's owner, size, block range and shutdown state",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, r, err := RunAudit(cmd, args[0], genesis, (*audit.Auditor).Read)
			if err != nil {
				return err
			}
			return printInfo(cmd.OutOrStdout(), l, &r)
		},
	}
	genesisFlag(cmd, &genesis)
	return cmd
}

func printInfo(w io.Writer, l *setup.FoundLog, r *audit.Report) error {
	var f Facts
	f.Add("log", "%s", l.Dir)
	if o := r.Owner; o == nil {
		f.Add("replica", "none: no replica has written to this log")
	} else {
		name := ""
		if r.Genesis {
			name = fmt.Sprintf("%q, ", l.Genesis.Name)
		}
		f.Add("cluster", "%sid %v", name, o.Cluster.Hex())
		f.Add("replica", "%d%s", o.Replica, describeRole(r))
	}
	if r.Members != nil {
		f.Add("epoch", "%d, after block %d", r.Epoch(), r.Epochs[len(r.Epochs)-1].Stable.Seq)
		f.Add("members", "%s", audit.DescribeMembers(r.Members.List()))
	}
	f.Add("format", "%d", r.Extent.Version)
	f.Add("size", "%s in %s; %s on disk", BytesOf(r.Extent.Written), Count(r.Extent.Segments, "segment"), BytesOf(r.Extent.Bytes))
	if r.Last == 0 {
		f.Add("blocks", "none")
	} else {
		f.Add("blocks", "%d to %d", r.First, r.Last)
	}
	if r.Root > 0 && r.Contiguous == r.Root+1 {
		f.Add("without a gap", "from block %d; the cluster was founded on a backup of the earlier blocks", r.Contiguous)
	} else if r.Contiguous > r.First {
		f.Add("without a gap", "from block %d; a snapshot covers the earlier blocks", r.Contiguous)
	}
	if r.State == nil {
		f.Add("view", "none: the replica has not run the protocol yet")
	} else {
		f.Add("decided", "up to block %d, with %d operations", r.Decided, r.Operations)
		f.Add("stable checkpoint", "%d", r.Stable)
		f.Add("view", "%d", r.State.View)
	}
	if len(r.Evidence) > 0 {
		f.Add("evidence", "%s of misbehaviour; see 'twothirds evidence --help'", Count(len(r.Evidence), "proof"))
	}
	if !r.FirstSession.IsZero() {
		f.Add("sessions", "opened from %s to %s, by the clients' clocks", r.FirstSession.Format(time.DateTime), r.LastSession.Format(time.DateTime+" MST"))
	}
	if info, err := os.Stat(filepath.Join(l.Dir, wal.SegmentName(r.Segment))); err == nil {
		f.Add("last write", "%s (file modification time)", info.ModTime().UTC().Format(time.DateTime+" MST"))
	}
	f.Add("end", "%s", describeEnd(r))
	if r.Faults > 0 {
		f.Add("damage", "%s; run 'twothirds log verify %s' for details", Count(r.Faults, "fault"), quote.Shell(l.Dir))
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, fact := range f {
		fmt.Fprintf(table, "%s\t%s\n", fact[0], fact[1])
	}
	return table.Flush()
}

// describeRole says why the log's replica does not vote, if that is so.
func describeRole(r *audit.Report) string {
	switch {
	case r.Removed():
		return ", removed from the cluster"
	case r.Owner.Learner:
		return ", a learner (it lost an earlier log and never votes)"
	case r.Observer():
		return ", an observer (it has no voting power)"
	}
	return ""
}

func logVerifyCommand() *cobra.Command {
	var genesis string
	cmd := &cobra.Command{
		Use:   "verify DIR|node.toml",
		Short: "Check a replica's log and snapshots, and say what it would do at startup",
		Long: `Check a replica's log and snapshots, print each fault, and say what the replica would do at startup. The
exit code is 0 only if there is no fault. Damage to blocks that are already compacted, or that the replica
has since fetched again, is reported but does not count as a fault.

The command checks each record's checksum, the hash chain up to each stable checkpoint, the signatures on
certificates, and the consistency of the latest protocol state. It reads each snapshot completely and compares
it with its certificate. If the members have changed, it verifies their history from the genesis on, and checks
each signature in its own epoch.

The verdict comes from the same code that a replica runs at startup. The command cannot run your application,
so it prints what it assumes about it. A program that opens the log itself must set wal.Options.SkipDamaged;
otherwise any damage to the log prevents it from starting.

A torn write at the end of the log is not a fault, because it was never acknowledged. The command cannot detect
that a log lacks its newest records, as an old copy does. Never start a voting replica from such a copy.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, r, err := RunAudit(cmd, args[0], genesis, (*audit.Auditor).Verify)
			w := cmd.OutOrStdout()
			for _, line := range r.Findings {
				fmt.Fprintln(w, line)
			}
			if r.Omitted > 0 {
				fmt.Fprintf(w, "and %d more\n", r.Omitted)
			}
			if err != nil {
				return err
			}
			return printVerdict(w, l, &r)
		},
	}
	genesisFlag(cmd, &genesis)
	return cmd
}

// printVerdict prints what the replica would do at startup. It returns an error if the audit found a fault.
func printVerdict(w io.Writer, l *setup.FoundLog, r *audit.Report) error {
	if r.Faults == 0 {
		summary := "no block is decided yet"
		if r.Decided > 0 || r.Snapshots > 0 {
			summary = fmt.Sprintf("blocks are decided up to %d, with %s and %s", r.Decided, Count(r.Checkpoints, "stable checkpoint"), Count(r.Snapshots, "snapshot"))
		}
		if r.Epoch() > 0 {
			summary += fmt.Sprintf("; the newest epoch is %d", r.Epoch())
		}
		fmt.Fprintf(w, "%s is intact: %s.\n", l.Dir, summary)
	}
	if r.Worst < audit.Refused {
		fmt.Fprintln(w, r.Plan)
	} else {
		fmt.Fprintln(w, "The replica refuses to start.")
	}
	if !r.Genesis && (l.Genesis == nil || r.Owner == nil) {
		fmt.Fprintf(w, "Signatures were not checked: %v. Pass the cluster's genesis.toml with --genesis.\n", cmp.Or(l.Without, errors.New("the log has no owner yet")))
	}
	if r.InUse || r.Extent.Torn > 0 {
		fmt.Fprintf(w, "The log is %s.\n", describeEnd(r))
	}
	if r.Faults == 0 {
		return nil
	}
	text := fmt.Sprintf("%s failed verification: %s.", l.Dir, Count(r.Faults, "fault"))
	switch r.Worst {
	case audit.MustNotVote:
		text += "\n" + setup.DamagedLog + "\nTo restore fault tolerance, " + setup.ReplaceAdvice + ". Until then it can serve as a learner on an empty log directory."
	case audit.Faulty:
		text += " The replica can still use this directory. Check its disk."
	case audit.Unusable:
		text += " The replica can still use this directory, and its disk is not at fault."
	default:
	}
	return &ExitError{ExitFailed, text}
}

func logDumpCommand() *cobra.Command {
	var from, to uint64
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "dump DIR|node.toml",
		Short: "Print blocks with their operations, certificates and protocol states",
		Long: `Print blocks with their operations, certificates and protocol states, in the order in which they were
written. The output includes blocks that a view change replaced, and every change of the protocol state.

With --json, each record is one JSON object per line. An operation appears under "text" if it is valid UTF-8,
and under "hex" otherwise.`,
		Example: "  twothirds log dump net/replica0 --from 100 --to 110\n  twothirds log dump net/replica0 --json | jq 'select(.record == \"block\") | .block'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, damaged := bufio.NewWriter(cmd.OutOrStdout()), false
			_, _, err := RunAudit(cmd, args[0], "", func(a *audit.Auditor, ctx context.Context) error {
				return a.Records(ctx, from, to, func(r *audit.Record) error {
					damaged = damaged || r.Kind == audit.Damage
					return printRecord(out, r, asJSON)
				})
			})
			if err = cmp.Or(err, out.Flush()); err == nil && damaged {
				err = &ExitError{ExitFailed, fmt.Sprintf("the log is damaged; run 'twothirds log verify %s' for details", quote.Shell(args[0]))}
			}
			return err
		},
	}
	Number(cmd, &from, "from", 0, 0, math.MaxUint64, "first block to print; --from and --to omit records that belong to no block")
	Number(cmd, &to, "to", math.MaxUint64, 0, math.MaxUint64, "last block to print (default: the end of the log)")
	cmd.Flags().Lookup("to").DefValue = ""
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per record and line")
	return cmd
}

// printRecord prints a record as text or as a JSON object on one line.
func printRecord(w io.Writer, s *audit.Record, asJSON bool) error {
	if asJSON {
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		return enc.Encode(s)
	}
	line := s.Kind
	if s.Kind == audit.Damage {
		line += fmt.Sprintf(" in %s, offset %d", s.Segment, s.Offset)
	}
	if s.Block > 0 {
		line += fmt.Sprintf(" %d", s.Block)
	}
	if s.Epoch > 0 {
		line += fmt.Sprintf(", epoch %d", s.Epoch)
	}
	if s.View != nil {
		line += fmt.Sprintf(", view %d", *s.View)
	}
	if s.Chain != "" {
		line += ", chain " + s.Chain[:16]
	}
	if s.Signers != nil {
		line += ", signed by " + strings.Trim(fmt.Sprint(s.Signers), "[]")
	}
	if s.Note != "" {
		line += ": " + quote.Line(s.Note)
	}
	for i := range s.Requests {
		r := &s.Requests[i]
		line += fmt.Sprintf("\n  client %s ", r.Client[:16])
		if r.Session == "" {
			line += cmp.Or(r.Engine, "opens a session")
			continue
		}
		line += fmt.Sprintf("session %s number %d: ", r.Session, r.Number)
		var parts []string
		for _, op := range r.Operations {
			parts = append(parts, pbft.DescribeOp(nil, op.Data))
		}
		for _, query := range r.Queries {
			parts = append(parts, "query "+pbft.DescribeOp(nil, query.Data))
		}
		line += strings.Join(parts, ", ")
	}
	_, err := fmt.Fprintln(w, line)
	return err
}

// describeEnd says whether the log is in use, was closed, or ends with a torn write.
func describeEnd(r *audit.Report) string {
	switch {
	case r.InUse:
		return "in use: a process has the log open and may still be writing"
	case r.Extent.Torn > 0:
		return fmt.Sprintf("torn: a crash left %d bytes of an unfinished write, which the next start removes; they were never acknowledged", r.Extent.Torn)
	case !r.Extent.Closed:
		return "not closed: the process was killed or crashed; nothing is torn"
	}
	return "closed gracefully"
}

// BytesOf formats a size with a binary unit.
func BytesOf(n int64) string {
	for _, u := range []struct {
		size int64
		name string
	}{{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}} {
		if n >= u.size {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(u.size), u.name)
		}
	}
	return fmt.Sprintf("%d bytes", n)
}

// Count formats a number with a noun in the singular or the plural.
func Count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
