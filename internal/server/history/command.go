package history

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/offline"
)

const help = `Execute a backup or a log again with this program's rules, and print what each operation, deadline and migration has done.

FILE is a backup. DIR is a replica's directory, its node.toml or its log directory. The command only reads them, and needs
no key and no network. It verifies the certificates first. It then executes all blocks, whatever you select, and compares
the state with each checkpoint that a quorum has certified. At the end, it says on standard error where the history
begins and what it has not checked.

The output is printed before the next checkpoint confirms it, so rely on it only if the exit status is 0. The status is 1
if damage breaks the history, a checkpoint shows that this program has other rules, or a receipt does not match. Calls after
the last checkpoint are marked as unconfirmed, whatever the status. docs/audit.md is the guide.

A checkpoint covers the state and the results of the last two intervals, so it misses a wrong write that was soon
overwritten. The last blocks may be only prepared, so that their order is not final. A receipt confirms only its own result,
and one from before a restore needs the original backup and genesis. Damage to a directory may cause only a warning.
Postponed attempts, clock readings and requests about sessions and members are not printed.

--key ignores quotes and Unicode normalization, and the case of hexadecimal digits but not of text:
  accounts(Mül             each account that begins with these letters
  bids(7)                  all bids whose first field is 7
  files(AB01)              files(0xab01)
  lots.closed(true)        entries of an index, such as lots.closed(1,7)
  lots.opened(2030-01-02)  each time in that day in UTC; a minute or RFC 3339 works too

With --json, each call has these keys, where they apply:
  kind                 operation, deadline, migration or index
  block, version       the block, and the version of the rules after the call
  time                 the agreed time
  client, user, nonce  strings
  data                 the operation or its payload, the deadline's name, or the migration's version
  result, refusal      what the call has returned, or the text of its error
  repeat               the reply to a nonce that was used or too old; the operation was not executed
  events               a list of number and data
  writes               a list of name or key, old and new; null stands for an absent key
  deadlines            the deadlines that the call has set or removed, as sentences
  unconfirmed          true if no checkpoint follows
With --entries, each line has name or key, and value. Bytes appear as {"text": ...} if they are UTF-8, and otherwise as
{"base64": ...}. A table's value appears as {"record": ...}.`

// options are the flags.
type options struct {
	selection

	genesis, outDir, tempDir string
	receiptFiles             []string
	entries, json            bool
}

func (o *options) printsState() bool { return o.entries || o.outDir != "" }

// Command returns the subcommand. It also accepts the program's own flags, unless it has the same name itself.
func Command(p *cli.Program, own *flag.FlagSet) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "history FILE|DIR", Short: "Check a backup or a log, and print what each operation has done", Long: help, Args: cobra.ExactArgs(1),
		Example: "  myapp state history monday.backup --genesis genesis.toml --key 'lots(7)'\n" +
			"  myapp state history net/replica0 --entries --to 500",
		PersistentPreRunE: cli.CheckPaths("genesis", "receipt", "out", "temp-dir"),
		RunE:              func(cmd *cobra.Command, args []string) error { return o.run(cmd, p, args[0]) },
	}
	f := cmd.Flags()
	f.StringVar(&o.genesis, "genesis", "", "path of the cluster's genesis.toml (default: the one named in DIR's node.toml, or ./genesis.toml)")
	f.Uint64Var(&o.from, "from", 0, "the first `block` to print")
	f.Uint64Var(&o.to, "to", 0, "the last `block` to print, or that of --entries and --out (default: the last one)")
	f.StringArrayVar(&o.senders, "sender", nil, "print only the operations of the user or client with this public `key`; may be repeated")
	f.StringArrayVar(&o.keys, "key", nil, "print only writes and entries whose key or name begins with this `prefix`, such as 'bids(7, 2)'; may be repeated")
	f.BoolVar(&o.entries, "entries", false, "print the entries after a block, instead of the operations")
	f.StringVar(&o.outDir, "out", "", "write the state after a block to a new `directory` for 'state diff', instead of printing the operations")
	f.StringArrayVar(&o.receiptFiles, "receipt", nil, "`file` with a certified result that the history must contain; may be repeated")
	f.BoolVar(&o.json, "json", false, "print one JSON object on each line")
	f.StringVar(&o.tempDir, "temp-dir", "", "`directory` with space for the state, and for a copy of a log (default: the temporary directory)")
	f.AddGoFlagSet(own)
	return cmd
}

func (o *options) validate(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	if !given("to") {
		o.to = math.MaxUint64
	}
	for i, sender := range o.senders {
		key, err := crypto.ReadPublic(sender)
		if err != nil {
			return fmt.Errorf("--sender: %w", err)
		}
		o.senders[i] = crypto.FormatPublic(key)
	}
	_, missing := os.Lstat(o.outDir)
	switch {
	case o.to == 0 || o.from > o.to:
		return fmt.Errorf("--to %d is before the first block to print, which is %d", o.to, max(o.from, 1))
	case o.printsState() && (given("from") || given("sender")):
		return errors.New("--from and --sender select operations; leave them out with --entries and --out")
	case o.outDir != "" && !o.entries && (given("key") || o.json):
		return errors.New("--out writes the whole state; leave out --key and --json")
	case o.outDir != "" && !errors.Is(missing, fs.ErrNotExist):
		return fmt.Errorf("--out %s exists already; name a new directory", o.outDir)
	}
	return nil
}

// source is what the command reads.
type source struct {
	*setup.Cluster

	path string
	log  *setup.FoundLog // nil for a backup
}

func (o *options) find(path string) (s source, err error) {
	s.path = path
	info, err := os.Stat(path)
	if err != nil {
		return s, err
	}
	genesis := o.genesis
	if !info.Mode().IsRegular() || filepath.Ext(path) == ".toml" {
		if s.log, err = setup.FindLog(path); err != nil {
			return s, err
		}
		genesis = cmp.Or(genesis, s.log.GenesisFile)
	}
	if s.Cluster, err = setup.ReadCluster(cmp.Or(genesis, "genesis.toml")); err != nil {
		return s, fmt.Errorf("%w; pass the cluster's genesis.toml with --genesis", err)
	}
	return s, nil
}

func (o *options) run(cmd *cobra.Command, p *cli.Program, path string) error {
	if err := o.validate(cmd); err != nil {
		return cli.Usage(err)
	}
	s, err := o.find(path)
	if err != nil {
		return cli.Usage(err)
	}
	if o.genesis == "" && s.log != nil && s.log.GenesisFile != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the directory is checked against its own genesis, %+q, so its owner could have made up "+
			"the whole history. Unless you trust the owner, pass your own copy with --genesis.\n", s.GenesisFile)
	}
	given, err := readReceipts(s.GenesisFile, s.Genesis.Origin, o.receiptFiles)
	if err != nil {
		return err
	}
	r := &run{
		options: o, ctx: cmd.Context(), receipts: given, filter: newFilter(o.selection),
		out: printer{bufio.NewWriter(cmd.OutOrStdout()), o.json}, calls: make(map[Kind]uint64),
	}
	err = r.check(p, s, cmd.ErrOrStderr())
	switch {
	case err == nil:
		return nil
	case cmd.Context().Err() != nil:
		return &cli.ExitError{Code: cli.ExitInterrupted}
	}
	return &cli.ExitError{Code: cli.ExitFailed, Text: err.Error()}
}

// check verifies and executes a source, and reports on it.
func (r *run) check(p *cli.Program, s source, report io.Writer) error {
	dir, err := os.MkdirTemp(r.tempDir, "twothirds-history-")
	if err != nil {
		return fmt.Errorf("%w; pass a writable directory with --temp-dir", err)
	}
	defer os.RemoveAll(dir)
	file, err := s.open(r.ctx, dir, report)
	if err != nil {
		return err
	}
	defer file.Close()
	summary, err := backup.Verify(reread(r.ctx, file), s.Epochs.Cluster())
	if err != nil {
		return fmt.Errorf("%s: %w", s.path, err)
	}
	authority, err := summary.Authority(s.Epochs)
	if err != nil {
		return fmt.Errorf("%s: %w", s.path, err)
	}
	if r.to != math.MaxUint64 && r.to > uint64(summary.Last.Seq) && r.printsState() {
		return fmt.Errorf("--to %d is after the history, which ends at block %d", r.to, summary.Last.Seq)
	}
	r.summary, r.certified = &summary, summary.States()
	for _, prepare := range p.Prepare {
		if err := prepare(&setup.Node{Cluster: *s.Cluster}); err != nil { // it may want a signer, which is not needed
			fmt.Fprintf(report, "Warning: the program's setup has failed: %v\n", err)
		}
	}
	if err := r.withApplication(p, filepath.Join(dir, "state"), file); err != nil {
		return err
	}
	r.report(report, authority)
	r.filter.warn(report, r.printsState())
	return r.receipts.failures()
}

// withApplication opens the application in a new directory, and executes a backup on it.
func (r *run) withApplication(p *cli.Program, dir string, file *os.File) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	cfg, err := p.Open(dir)
	if err != nil {
		return fmt.Errorf("open the application: %w", err)
	}
	if app, ok := cfg.Application.(io.Closer); ok {
		defer app.Close() // its state is about to be deleted
	}
	return cmp.Or(r.execute(cfg, reread(r.ctx, file)), r.out.Flush())
}

// open returns a backup. For a log, it writes one into dir, which begins as early as possible.
func (s source) open(ctx context.Context, dir string, warnings io.Writer) (*os.File, error) {
	if s.log == nil {
		return os.Open(s.path)
	}
	file, err := os.Create(filepath.Join(dir, "backup"))
	if err != nil {
		return nil, err
	}
	_, err = offline.Save(ctx, file, offline.Config{
		Genesis: &s.Genesis, Epochs: s.Epochs, Logs: []offline.Log{{Dir: s.log.Dir}}, Accept: s.log.Accept, Oldest: true,
		Progress: func(string, ...any) {},
		Warn: func(format string, args ...any) {
			fmt.Fprintf(warnings, "Warning: %s.\n", fmt.Sprintf(format, args...))
		},
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", s.path, err), file.Close())
	}
	return file, nil
}

// reread reads a file from its beginning, until ctx ends.
func reread(ctx context.Context, file *os.File) io.Reader {
	return interruptible{ctx, io.NewSectionReader(file, 0, math.MaxInt64)}
}

type interruptible struct {
	ctx context.Context
	in  io.Reader
}

// Read implements io.Reader.
func (r interruptible) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.in.Read(b)
}
