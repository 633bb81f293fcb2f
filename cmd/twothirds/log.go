package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/files"
	"github.com/twothirds-bft/twothirds/internal/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

func logCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "log",
		Short: "Show what is in a replica's log, and whether it is whole",
		Long: `Show what is in a replica's log, and whether it is whole.

Each command takes a node.toml, the folder of a log, or the folder of a replica. None locks, changes or
repairs a log, so it may be one in use, a damaged one, or a copy.`,
		Example: "  twothirds log info net/replica0\n  twothirds log verify net/replica0\n  twothirds log dump net/replica0 --from 100 --to 110",
	}
	cmd.AddCommand(logInfoCommand(), logVerifyCommand(), logDumpCommand())
	return cmd
}

// findLog finds the log that a command was given, with the genesis of a flag if that is set.
func findLog(path, genesis string) (*setup.FoundLog, error) {
	l, err := setup.FindLog(path)
	if _, mistaken := errors.AsType[*files.Error](err); mistaken {
		return nil, usage(err)
	}
	if err != nil {
		return nil, err
	}
	if genesis != "" {
		g, _, err := setup.ReadGenesis(genesis)
		if err != nil {
			return nil, usage(err)
		}
		l.Genesis = &g
	}
	return l, nil
}

func genesisFlag(cmd *cobra.Command, genesis *string) {
	cmd.Flags().StringVar(genesis, "genesis", "", "genesis.toml of the cluster; default is the one that the node.toml beside the log names")
}

func logInfoCommand() *cobra.Command {
	var genesis string
	cmd := &cobra.Command{
		Use:   "info DIR|node.toml",
		Short: "Sum up a log: whose it is, how far it goes, how it ended",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := findLog(args[0], genesis)
			if err != nil {
				return err
			}
			a, err := newAudit(l)
			if err != nil {
				return err
			}
			if err := a.run(cmd.Context()); err != nil {
				return err
			}
			return a.printInfo(cmd.OutOrStdout())
		},
	}
	genesisFlag(cmd, &genesis)
	return cmd
}

// printInfo prints the summary.
func (a *audit) printInfo(w io.Writer) error {
	var f facts
	f.add("log", "%s", a.log.Dir)
	a.addOwner(&f)
	x := a.reader.Extent()
	f.add("format", "%d", x.Version)
	f.add("size", "%s in %s; %s on disk", bytesOf(x.Written), count(x.Segments, "segment"), bytesOf(x.Bytes))
	if a.last == 0 {
		f.add("blocks", "none")
	} else {
		f.add("blocks", "%d to %d", a.first, a.last)
	}
	if a.whole > a.first {
		f.add("without a gap", "from block %d on; a snapshot of the state makes up for those before", a.whole)
	}
	if s := a.hardState(); s == nil {
		f.add("view", "none: the replica has not taken part yet")
	} else {
		f.add("decided", "up to block %d, with %d operations", a.chain.top.Seq, a.chain.operations)
		f.add("stable checkpoint", "%d", a.stable)
		f.add("view", "%d", s.View)
	}
	if !a.opened.IsZero() {
		f.add("sessions", "opened from %s to %s, by the clients' clocks", a.opened.Format(time.DateTime), a.openedLast.Format(time.DateTime+" MST"))
	}
	if info, err := os.Stat(filepath.Join(a.log.Dir, wal.SegmentName(a.segment))); err == nil {
		f.add("last write", "%s, by the time of the file", info.ModTime().UTC().Format(time.DateTime+" MST"))
	}
	f.add("end", "%s", a.ending())
	if a.faults > 0 {
		f.add("damage", "%s; 'twothirds log verify %s' says more", count(a.faults, "fault"), a.log.Dir)
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, fact := range f {
		fmt.Fprintf(table, "%s\t%s\n", fact[0], fact[1])
	}
	return table.Flush()
}

// addOwner adds whose the log is.
func (a *audit) addOwner(f *facts) {
	if a.owner == nil {
		f.add("replica", "none: no replica has written to this log")
		return
	}
	name := ""
	if id := a.genesisID(); id == a.owner.Cluster {
		name = a.log.Genesis.Name + ", "
	}
	f.add("cluster", "%sid %v", name, a.owner.Cluster)
	learner := ""
	if a.owner.Learner {
		learner = ", a learner: it lost an earlier log, and never votes"
	}
	f.add("replica", "%d%s", a.owner.Replica, learner)
}

// genesisID returns the id of the cluster whose genesis is at hand, or zero.
func (a *audit) genesisID() message.Digest {
	if a.log.Genesis == nil {
		return message.Digest{}
	}
	id, _, _ := a.log.Genesis.Cluster() // setup has checked it
	return id
}

// ending says how the log ends.
func (a *audit) ending() string {
	x := a.reader.Extent()
	switch {
	case a.inUse:
		return "in use: a process has the log open, and may write on"
	case x.Torn > 0:
		return fmt.Sprintf("torn: a crash left %d bytes of an unfinished write, which the next start removes; nothing that was promised is in them", x.Torn)
	case !x.Closed:
		return "not closed: the process was killed or crashed; nothing is torn"
	}
	return "closed in good order"
}

// bytesOf shows a size.
func bytesOf(n int64) string {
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

// count shows how many there are of something.
func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
