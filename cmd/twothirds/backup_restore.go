package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/refound"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// restoreFlags are the flags of 'twothirds backup restore'.
type restoreFlags struct {
	genesis, node string
	join          bool
	dropNewer     bool
	readmit       []string
	readmitted    []message.ReplicaID // the value of readmit
	known         knownEpochs
	net           testnetConfig
	target        *setup.Target // what node describes; nil with --out
}

func backupRestoreCommand() *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore FILE --genesis OLD (--out DIR | --config node.toml [--join])",
		Short: "Found a new cluster on a backup",
		Long: `Found a new cluster whose state is that of a backup. The cluster has a new id, so clients need its genesis.
Its replicas execute the backup at their first start. Stop whatever is left of the old cluster before that.
To restore the members' existing directories, use 'twothirds backup refound', which takes fewer steps.

The backup must agree with the epochs.toml beside OLD, as for 'backup verify'. It must not be older than the
logs in the directory of OLD and two levels below it. FILE cannot be - or a pipe, because it is read more than once.

With --out, the command writes a whole cluster with new keys, as 'twothirds testnet' does. It keeps the old
limits, initial data and setting unsigned.

With --config, it prepares one replica of a cluster whose files you have written. It stores the backup in the
log directory, and adds the backup's digest and a random nonce to the new genesis. If that file omits
the level, a limit or the initial data, it gets the value of the old genesis. Copy the new genesis to the
other hosts, and run the command there with --join and the same backup. It needs no private key, never
overwrites a log, and can be repeated if it was interrupted, with --join if the genesis has its [origin] already.
A killed command may leave a directory that ends in .tmp, which you can delete.

  1. Write the new genesis.toml with a new name, and each node.toml and key. Leave no old log, state or epochs.toml.
     If the old genesis omits sessions, session_window or reply_bytes, keep the values that the old replicas had.
     If node.toml sets again, another reply_bytes can change which old operations are postponed, and so lose or
     repeat them.
  2. Run the command with --config on one host, and then with --join on the others.
  3. Run 'twothirds log init node.toml' on each host, start the replicas, and give the new genesis to all clients.

To start over after replicas have run, move their logs away, delete the origin's tables from the genesis, and go on
with step 2. Never keep the origin with --join, because the replicas could contradict their votes. A comment in
[origin] records the backup's checksum. The key backup there is another digest of the same file.`,
		Example: "  twothirds backup restore monday.backup --genesis net/genesis.toml --out restored\n" +
			"  twothirds backup restore monday.backup --genesis old-genesis.toml --config node.toml",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	f.net.declare(cmd)
	f.known.declare(cmd)
	cmd.Flags().StringVar(&f.genesis, "genesis", "", "path of the genesis.toml of the cluster that was backed up (required)")
	cmd.Flags().StringVar(&f.node, "config", "", "path of the node.toml of one replica of the new cluster")
	cmd.Flags().BoolVar(&f.join, "join", false, "prepare a further replica of a cluster that an earlier restore has founded")
	cmd.Flags().StringSliceVar(&f.readmit, "readmit", nil, readmitUsage)
	cmd.Flags().BoolVar(&f.dropNewer, "drop-newer-blocks", false, dropNewerUsage)
	cmd.Flags().Lookup("out").Usage = "directory to create for a whole new cluster; it must not exist"
	interval := cmd.Flags().Lookup("interval")
	interval.Usage, interval.DefValue = "blocks between checkpoints; default: as in the old cluster", "0"
	level := cmd.Flags().Lookup("level")
	level.Usage = "feature level of the first block; default: as in the old cluster, but at least 3"
	level.DefValue = "0"
	_ = cmd.MarkFlagRequired("genesis")
	cmd.MarkFlagsOneRequired("out", "config")
	cmd.MarkFlagsMutuallyExclusive("out", "config")
	cmd.MarkFlagsMutuallyExclusive("out", "join")
	cmd.MarkFlagsMutuallyExclusive("out", "readmit")
	return cmd
}

func (f *restoreFlags) run(cmd *cobra.Command, path string) error {
	old, _, err := setup.ReadGenesis(f.genesis)
	if err == nil {
		err = f.known.read(f.genesis, &old)
	}
	if err != nil {
		return cli.Usage(err)
	}
	cluster, _, _ := old.Cluster() // ReadGenesis has validated it
	if err := f.check(cmd, cluster); err != nil {
		return cli.Usage(err)
	}
	file, err := openRestoreFile(cmd, path)
	if err != nil {
		return cli.Usage(err)
	}
	defer file.Close()
	status := file.status
	past := refound.ReadPast(cluster, filepath.Dir(f.genesis))
	_ = f.known.learn(past) // these logs were only found nearby, so one that contradicts epochs.toml does not count
	r, err := file.verify(&f.known)
	if err == nil && f.target != nil {
		err = f.checkKeys(r, past, status)
	}
	if err == nil {
		err = f.checkNewer(r, past, status)
	}
	if err != nil {
		return backupFailure(err)
	}
	if !cmd.Flags().Changed("interval") {
		f.net.interval = uint64(old.Interval)
	}
	if !cmd.Flags().Changed("level") { // level 4 would tell a program that the state has begun in edition 3
		f.net.level = uint64(max(old.Level, message.NewestLevel()))
	}
	g, err := f.write(r)
	status.Clear()
	if err != nil {
		return backupFailure(err)
	}
	f.report(cmd.OutOrStdout(), g, r.Digest)
	return nil
}

func (f *restoreFlags) checkNewer(r *setup.Restore, past *refound.Past, status *statusLine) error {
	warning, err := past.CheckNewer(r.Last.Seq, f.dropNewer)
	if warning != "" {
		status.warn("%s", warning)
	}
	return err
}

// checkKeys refuses to prepare a replica of a cluster with a retired or convicted key.
func (f *restoreFlags) checkKeys(r *setup.Restore, past *refound.Past, status *statusLine) error {
	history, err := f.known.history.Extend(crypto.Ed25519{}, r.Epochs.Certs()...)
	if err != nil {
		return err
	}
	var refusals []error
	for _, doubt := range past.Doubts(&r.Genesis, history, f.target.Members()) {
		if slices.Contains(f.readmitted, doubt.ID) {
			status.warn("%s, and votes again", doubt.Text)
			continue
		}
		refusals = append(refusals, fmt.Errorf("%s; replace it in the new genesis, or pass --readmit %d to let it vote again", doubt.Text, doubt.ID))
	}
	return errors.Join(refusals...)
}

// restoreFile is a backup that can be read several times.
type restoreFile struct {
	*os.File

	cmd    *cobra.Command
	size   int64
	status *statusLine
}

func openRestoreFile(cmd *cobra.Command, path string) (*restoreFile, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(err, file.Close(), fmt.Errorf("%s is not a regular file, and a restore reads the backup more than once", path))
	}
	return &restoreFile{File: file, cmd: cmd, size: info.Size(), status: newStatusLine(cmd.ErrOrStderr())}, nil
}

// read reads the file from its beginning, and shows the progress of a step.
func (f *restoreFile) read(step string) io.Reader {
	in, done := io.NewSectionReader(f, 0, f.size), int64(0)
	return readerFunc(func(b []byte) (int, error) {
		if err := f.cmd.Context().Err(); err != nil {
			return 0, err
		}
		f.status.show("%s: %s of %s", step, cli.BytesOf(done), cli.BytesOf(f.size))
		n, err := in.Read(b)
		done += int64(n)
		return n, err
	})
}

// verify checks the whole backup against what is known of its cluster.
func (f *restoreFile) verify(known *knownEpochs) (*setup.Restore, error) {
	defer f.status.Clear()
	founding, err := backup.Found(f.read("verifying"), known.history.Cluster())
	if err == nil {
		warnIfUnconfirmed(&founding.Summary, f.status)
		err = known.judge(&founding.Summary, f.status)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return &setup.Restore{Founding: founding, Open: func(dir string) io.Reader { return f.read("writing " + dir) }}, nil
}

// check finds the mistakes in the flags and files before a long backup is read.
func (f *restoreFlags) check(cmd *cobra.Command, old message.Digest) (err error) {
	if f.node == "" {
		if err := f.net.countReplicas(cmd); err != nil {
			return err
		}
		_, err := f.net.layout()
		return err
	}
	others := cmd.Flags().NFlag()
	for _, name := range []string{"config", "genesis", "join", "readmit", "drop-newer-blocks", "epochs", "require-known-epoch", "trust-retired-keys"} {
		if cmd.Flags().Changed(name) {
			others--
		}
	}
	if others > 0 {
		return errors.New("with --config, the new genesis and node.toml describe the cluster; pass only --genesis and --join, and the flags about epochs and newer blocks")
	}
	if f.readmitted, err = parseMemberIDs("--readmit", f.readmit); err != nil {
		return err
	}
	f.target, err = setup.ReadTarget(f.node, old, f.join)
	return err
}

// write writes the files and returns the new genesis. A whole cluster appears under its name only when it is complete.
func (f *restoreFlags) write(r *setup.Restore) (*message.Genesis, error) {
	if f.target != nil {
		return r.Replica(f.target)
	}
	out, net := filepath.Clean(f.net.out), f.net
	if err := durable.MkdirAll(filepath.Dir(out), 0o700); err != nil {
		return nil, err
	}
	temp, err := os.MkdirTemp(filepath.Dir(out), filepath.Base(out)+".*.tmp")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	net.out, net.restore = filepath.Join(temp, filepath.Base(out)), r
	if err := net.write(); err != nil {
		return nil, err
	}
	g, _, err := setup.ReadGenesis(filepath.Join(net.out, "genesis.toml"))
	if err != nil {
		return nil, err
	}
	return &g, durable.RenameDir(net.out, out)
}

func (f *restoreFlags) report(w io.Writer, g *message.Genesis, checksum message.Digest) {
	id, _, _ := g.Cluster() // it has been read from a file
	did := "Founded"
	if f.join {
		did = "Prepared a replica of"
	}
	fmt.Fprintf(w, "%s cluster %q, id %s,\non a backup of cluster %s\nwith checksum %s.\n", did, g.Name, id.Hex(), g.Origin.Cluster.Hex(), checksum.Hex())
	fmt.Fprintf(w, "The data reaches up to block %d, and anything later is lost. The new cluster's first block is %d.\n", g.Origin.Block, g.RootSeq()+1)
	switch {
	case f.join:
		fmt.Fprintf(w, "Create the log, and then start the replica. Add --learn if it has voted in this cluster and lost its log:\n"+
			"  twothirds log init %s\n", quote.Shell(f.node))
	case f.target != nil:
		fmt.Fprintf(w, "Copy the new genesis.toml to the other hosts, and run this command there with --join.\n"+
			"Create the log, and then start the replica:\n  twothirds log init %s\n", quote.Shell(f.node))
	default:
		fmt.Fprintf(w, "Start each of the %d replicas with the old cluster's program, which for the key-value store is 'twothirds node':\n"+
			"  myapp --config %s\n", f.net.replicas, quote.Shell(filepath.Join(f.net.out, "replica0", "node.toml")))
		f.net.printClients(w)
	}
	fmt.Fprintln(w, "Give the new genesis.toml to all clients and fencing guards; see docs/backup.md.")
}
