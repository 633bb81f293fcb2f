package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/offline"
	"github.com/twothirds-bft/twothirds/internal/store/backup/online"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// saveFlags are the flags of 'backup save'.
type saveFlags struct {
	genesis, key, via string
	tempDir, trust    string
	timeout           time.Duration
	force, partial    bool
	oldest            bool
	known             knownEpochs

	trusted message.Digest // the value of trust
}

// backupSource fills a file with a backup.
type backupSource func(context.Context, *backup.File) (backup.Summary, error)

const saveHelp = `Write a backup from a running cluster or from replicas' directories.

Without DIR, the command downloads from the running cluster. It needs --key, whose public key must be in
backup_keys in the replicas' node.toml. The backup has every operation that was acknowledged before it began.
If the replicas compact their logs meanwhile, the download begins again. If that keeps happening, increase keep.
Use the key in one process at a time. The command's memory does not grow with the backup.

Each DIR is a replica's directory, its node.toml or its log directory. The command only reads them. They may be
damaged or copied at different moments: the backup has the newest state that they prove together. It needs intact
directories of a quorum of the current voters, not counting learners, and then has every operation that was
acknowledged before the first of them was copied. Directories that have decided different blocks are refused.

Without --partial, the command also fails if a directory has recorded a fork (see docs/forks.md), or if no directory
has a block that was decided. Former voters have the blocks before a change of members. It only warns of missing
blocks if no directory is damaged, and they are the last ones, follow the last change of members, and span at most
one checkpoint interval. Blocks that it lists as prepared may have been acknowledged, but a cluster that kept running
may have ordered their operations differently.

Keep the epochs.toml beside the genesis current, because it says whose keys are trusted.

FILE appears only when it is complete, verified and synced. Only its owner may read it. A killed command may leave a
file that ends in .tmp, which you can delete.

If FILE is -, the backup goes to standard output and the report to standard error. The command collects and
verifies the whole backup, unencrypted, in --temp-dir before it writes the first byte. The container image needs
that flag.`

func backupSaveCommand() *cobra.Command {
	var f saveFlags
	cmd := &cobra.Command{
		Use:   "save FILE [DIR...]",
		Short: "Write a backup from a running cluster or from replicas' directories",
		Long:  saveHelp,
		Example: "  twothirds backup save monday.backup --genesis net/genesis.toml --key backup.pem\n" +
			"  twothirds backup save - --genesis net/genesis.toml --key backup.pem | gzip > monday.backup.gz\n" +
			"  twothirds backup save rescue.backup net/replica0 net/replica1 net/replica2 net/replica3",
		Args:        cobra.MinimumNArgs(1),
		Annotations: map[string]string{cli.FirstArg: cli.StandardOutput},
		RunE:        f.run,
	}
	cmd.Flags().StringVar(&f.genesis, "genesis", "", "path of the cluster's genesis.toml (default: the one named in DIR's node.toml, or ./genesis.toml without DIR)")
	cmd.Flags().StringVar(&f.key, "key", "", "private key that the replicas list in backup_keys")
	cmd.Flags().StringVar(&f.via, "via", "", "address of any current member, if genesis.toml and epochs.toml list none that still runs")
	cli.Number(cmd, &f.timeout, "timeout", time.Minute, time.Millisecond, cli.Forever, "how long the download may make no progress")
	cmd.Flags().BoolVar(&f.force, "force", false, "replace FILE if it exists")
	cmd.Flags().BoolVar(&f.partial, "partial", false, "save what the directories have, although acknowledged operations may be missing")
	cmd.Flags().BoolVar(&f.oldest, "oldest", false, "begin with the oldest state that the directories have, for 'state history'; one directory suffices, and may lack the last operations")
	cmd.Flags().StringVar(&f.tempDir, "temp-dir", "", "if FILE is -, a `directory` with space for the backup (default: the temporary directory)")
	cmd.Flags().StringVar(&f.trust, "trust-snapshot", "", "`root` of a snapshot to use although no quorum confirms its state; pass it only when an error says so")
	f.known.declare(cmd)
	return cmd
}

func (f *saveFlags) run(cmd *cobra.Command, args []string) error {
	if cli.NamesOutput(args[0]) && cli.IsTerminal(os.Stdout) {
		return errors.New("standard output is a terminal or another device; redirect it to a file or a pipe")
	}
	status := newStatusLine(cmd.ErrOrStderr())
	source, err := f.source(cmd, args[1:], status)
	if err != nil {
		return cli.Usage(err)
	}
	s, err := f.save(cmd.Context(), args[0], source, status)
	status.Clear()
	switch {
	case errors.Is(err, fs.ErrExist):
		return &cli.ExitError{Code: cli.ExitFailed, Text: args[0] + " exists already; choose another name, or pass --force to replace it"}
	case errors.Is(err, offline.ErrIncomplete):
		return backupFailure(fmt.Errorf("%w; add the directories of other replicas, or pass --partial to save what there is", err))
	case errors.Is(err, offline.ErrUnproven):
		return backupFailure(fmt.Errorf("%w\nTo save what there is, pass --partial", err))
	case err != nil:
		return backupFailure(err)
	}
	err = printBackup(cmd.OutOrStdout(), "Saved "+pathName(args[0], "to "+cli.StandardOutput)+".", &s)
	if err != nil || f.key == "" {
		return err
	}
	o := memberOptions{genesis: cmp.Or(f.genesis, "genesis.toml"), via: f.via, clientKey: f.key, timeout: memberTimeout}
	return catchUpEpochs(cmd, o, s.Epochs.Epoch())
}

func (f *saveFlags) save(ctx context.Context, path string, source backupSource, status *statusLine) (backup.Summary, error) {
	file, err := f.create(path)
	if err != nil {
		return backup.Summary{}, err
	}
	defer file.Close()
	s, err := source(ctx, file)
	if err == nil {
		err = f.known.judge(&s, status)
	}
	if err != nil {
		return s, err
	}
	return s, file.Commit()
}

func (f *saveFlags) create(path string) (*backup.File, error) {
	if !cli.NamesOutput(path) {
		return backup.Create(path, f.force)
	}
	file, err := backup.Spool(f.tempDir, os.Stdout)
	if err != nil {
		return nil, fmt.Errorf("%w; pass a writable directory with --temp-dir", err)
	}
	interrupt.Immediately()
	return file, nil
}

func (f *saveFlags) source(cmd *cobra.Command, dirs []string, status *statusLine) (_ backupSource, err error) {
	f.trusted, err = setup.ParseRoot(f.trust)
	switch {
	case err != nil:
		return nil, fmt.Errorf("--trust-snapshot %q: %w", f.trust, err)
	case len(dirs) > 0 && (f.key != "" || f.via != "" || cmd.Flags().Changed("timeout")):
		return nil, errors.New("--key, --via and --timeout are for a running cluster; leave out either them or the directories")
	case len(dirs) > 0:
		return f.fromDirectories(dirs, status)
	case f.key == "":
		return nil, errors.New("pass --key to save from a running cluster, or name replicas' directories after the file")
	case f.partial:
		return nil, errors.New("--partial is for directories; a backup of a running cluster is always complete")
	case f.oldest:
		return nil, errors.New("--oldest is for directories; name that of a replica which keeps its log")
	}
	return f.fromCluster(status)
}

func (f *saveFlags) fromCluster(status *statusLine) (backupSource, error) {
	cluster, err := setup.ReadCluster(cmp.Or(f.genesis, "genesis.toml"))
	if err == nil {
		err = f.known.read(cluster.GenesisFile, &cluster.Genesis)
	}
	if err == nil {
		err = cluster.Learn(f.known.history.Certs())
	}
	if err != nil {
		return nil, err
	}
	key, err := setup.LoadKey(f.key, "pass a key that the replicas list in backup_keys")
	if err != nil {
		return nil, err
	}
	if id, member := cluster.Find(key.Public()); member {
		return nil, fmt.Errorf("--key %s belongs to replica %d; pass a key that is only used for backups", f.key, id)
	}
	via := f.via
	if via != "" {
		if via, err = setup.MemberAddress(via); err != nil {
			return nil, fmt.Errorf("--via: %w", err)
		}
	}
	connect := func(h transport.Handler) (transport.Endpoint, error) {
		return setup.TCP(key, cluster.Override(nil))(transport.Config{Members: cluster.Members, Handler: h})
	}
	return func(ctx context.Context, file *backup.File) (backup.Summary, error) {
		if via != "" {
			bounded, cancel := context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("gave up after %v", f.timeout))
			defer cancel()
			if err := cluster.Fetch(bounded, setup.Fetch{Key: key, Via: via}); err != nil {
				return backup.Summary{}, err
			}
		}
		return online.Save(ctx, file, online.Config{
			Genesis: &cluster.Genesis, Epochs: cluster.Epochs, Connect: connect, Strict: !f.known.trustRetired, Trust: f.trusted,
			Timeout: f.timeout, After: time.After, Progress: status.show, Warn: status.warn,
		})
	}, nil
}

func (f *saveFlags) fromDirectories(paths []string, status *statusLine) (backupSource, error) {
	cfg := offline.Config{Partial: f.partial, Oldest: f.oldest, Trust: f.trusted, Progress: status.show, Warn: status.warn}
	if f.genesis != "" {
		g, _, err := setup.ReadGenesis(f.genesis)
		if err != nil {
			return nil, err
		}
		cfg.Genesis = &g
	}
	var without error
	genesisFile := f.genesis
	for _, path := range paths {
		l, err := setup.FindLog(path)
		if err != nil {
			return nil, err
		}
		cfg.Logs, cfg.Accept, without = append(cfg.Logs, offline.Log{Dir: l.Dir}), max(cfg.Accept, l.Accept), l.Without
		if cfg.Genesis == nil {
			cfg.Genesis, genesisFile = l.Genesis, l.GenesisFile
		}
	}
	if cfg.Genesis == nil {
		return nil, errors.Join(without, errors.New("the cluster's genesis.toml was not found; pass it with --genesis"))
	}
	if err := f.known.read(genesisFile, cfg.Genesis); err != nil {
		return nil, err
	}
	cfg.Epochs = f.known.history
	return func(ctx context.Context, file *backup.File) (backup.Summary, error) {
		return offline.Save(ctx, file, cfg)
	}, nil
}
