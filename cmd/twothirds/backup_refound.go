package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/aside"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/refound"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const refoundHelp = `Restore a cluster from a backup, with one command at each organization. The restored cluster has a new id, the
backup's last voters and the old limits. The command refuses if the replica's log is newer than the backup, or if
it finds the old cluster still running. It can look for that only if node.toml names a key file.

  1. Every organization stops its replica.
  2. One organization runs this command. It prints the command for the others, with --nonce and --checksum.
  3. The others get the backup file, and run that command.
  4. Every organization starts its replica as usual. Gateways and clients get the new genesis.toml.

Run it as the replica's user. It writes the new genesis and log, and turns outdated settings in node.toml into
comments. The old genesis, epochs, log and state go into subdirectories named before-ID, and nothing is deleted.
If the command is interrupted, run it again. If a replica loses its directory after it has run in the restored
cluster, replace that member: a second run with its key could make it contradict its votes.
The backup must be smaller than 128 GiB, and each replica needs disk space for a copy.

If you have no backup, or the remaining logs are newer, make one after step 1. Each organization that still has
its log directory sends a copy to one of them. A log has the cluster's data, but no private key. That organization
names its own log and the copies. Fewer logs than a quorum's need --partial, and may lack the last operations:

  twothirds backup save rescue.backup log copy-of-log1 copy-of-log2 --genesis genesis.toml

If you have run this command already, name log/before-ID and before-ID/genesis.toml instead.

An organization that has lost its whole disk needs another one's OLD genesis.toml and any epochs.toml, its own key,
and a node.toml with these lines, and any admin, listen, keep, client_keys and backup_keys that it had:

  genesis = "genesis.toml"
  key = "key.pem"
  log = "log"

If the key is lost too, 'twothirds key --out key.pem' creates one and prints its public key. Pass that in step 2
as --replace ID=KEY, or as --replace ID=KEY@HOST:PORT if the address changes.`

// refoundFlags are the flags of 'twothirds backup refound'.
type refoundFlags struct {
	node, appDir             string
	nonce, checksum          string
	replace, remove, readmit []string
	known                    knownEpochs

	options refound.Options
	digest  message.Digest // the value of checksum
}

func backupRefoundCommand() *cobra.Command {
	var f refoundFlags
	cmd := &cobra.Command{
		Use:   "refound FILE --config node.toml",
		Short: "Restore a cluster with one command at each organization",
		Long:  refoundHelp,
		Example: "  twothirds backup refound monday.backup --config node.toml\n" +
			"  twothirds backup refound monday.backup --config node.toml --replace 3=new.pub@d.example.com:7000",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.node, "config", "node.toml", "path of this organization's node.toml")
	flags.StringVar(&f.appDir, "app-dir", "", "the replica's --app-dir, if it runs with one")
	flags.StringVar(&f.nonce, "nonce", "", "the nonce that the first organization's command has printed")
	flags.StringVar(&f.checksum, "checksum", "", "the checksum that the backup must have")
	flags.StringArrayVar(&f.replace, "replace", nil, "give a member another key or address, as `ID=KEY[@ADDRESS]`; KEY is a public key or its file; repeatable")
	flags.StringSliceVar(&f.remove, "remove", nil, "leave out the member with this `ID`; repeatable")
	flags.StringSliceVar(&f.readmit, "readmit", nil, readmitUsage)
	flags.BoolVar(&f.options.StartOver, "start-over", false, "give up a cluster that was restored after this backup, with every operation that it has executed")
	flags.BoolVar(&f.options.DropNewer, "drop-newer-blocks", false, dropNewerUsage)
	f.known.declare(cmd)
	return cmd
}

const (
	readmitUsage   = "let the member with this `ID` vote although its key was retired or convicted; repeatable"
	dropNewerUsage = "give up the operations that the old logs have after the backup, even if they were acknowledged"
)

func (f *refoundFlags) parse() (err error) {
	o := &f.options
	if o.Nonce, err = setup.ParseRoot(f.nonce); err != nil || f.nonce != "" && o.Nonce.IsZero() {
		return errors.New("--nonce needs the 64 hexadecimal digits that the first organization's command has printed")
	}
	if f.digest, err = setup.ParseRoot(f.checksum); err != nil || f.nonce != "" && f.checksum == "" {
		return errors.New("--checksum needs the 64 hexadecimal digits that 'backup save' or the first organization's command has printed")
	}
	for _, text := range f.replace {
		m, err := parseReplacement(text)
		if err != nil {
			return fmt.Errorf("--replace %s: %w", text, err)
		}
		o.Replace = append(o.Replace, m)
	}
	if o.Remove, err = parseMemberIDs("--remove", f.remove); err != nil {
		return err
	}
	o.Readmit, err = parseMemberIDs("--readmit", f.readmit)
	return err
}

func parseReplacement(text string) (message.Member, error) {
	id, rest, ok := strings.Cut(text, "=")
	if !ok {
		return message.Member{}, errors.New("expected ID=KEY or ID=KEY@HOST:PORT")
	}
	key, address, moves := strings.Cut(rest, "@")
	var x memberArgs
	err := errors.Join(x.set("ID", id), x.set("KEY", key))
	if err == nil && moves {
		err = x.set("ADDRESS", address)
	}
	return message.Member{ID: x.id, Key: x.key, Address: x.address}, err
}

func parseMemberIDs(flag string, texts []string) (ids []message.ReplicaID, err error) {
	for _, text := range texts {
		var x memberArgs
		if err := x.set("ID", text); err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		ids = append(ids, x.id)
	}
	return ids, nil
}

func (f *refoundFlags) run(cmd *cobra.Command, path string) error {
	if err := f.parse(); err != nil {
		return cli.Usage(err)
	}
	file, err := openRestoreFile(cmd, path)
	if err != nil {
		return cli.Usage(err)
	}
	defer file.Close()
	head, err := backup.NewReader(file.read("reading"), message.Digest{})
	if err != nil {
		return backupFailure(fmt.Errorf("%s: %w", path, err))
	}
	dir, err := refound.Open(f.node, f.appDir, head.Summary().Cluster)
	if err != nil {
		return backupFailure(err)
	}
	defer dir.Close()
	if err := f.readEpochs(dir); err != nil {
		return cli.Usage(err)
	}
	r, err := file.verify(&f.known)
	if err != nil {
		return backupFailure(err)
	}
	if f.checksum != "" && r.Digest != f.digest {
		return backupFailure(fmt.Errorf("%s has the checksum %s, which is not that of --checksum; all organizations need the same file", path, r.Digest.Hex()))
	}
	result, err := dir.Refound(r, f.known.history, f.options)
	file.status.Clear()
	if err != nil {
		return backupFailure(err)
	}
	for _, text := range result.Warnings {
		file.status.warn("%s", text)
	}
	reportRefounding(cmd.OutOrStdout(), result, r.Digest)
	f.advise(cmd.OutOrStdout(), &dir.Settings, f.othersCommand(path, result.Genesis.Origin.Nonce, r.Digest))
	return nil
}

// readEpochs also learns from the replica's own log, which may be ahead of its epochs.toml.
func (f *refoundFlags) readEpochs(dir *refound.Directory) error {
	k := &f.known
	if err := k.read(dir.Old.GenesisFile, &dir.Old.Genesis); err != nil {
		return err
	}
	if err := k.learn(dir.Past); err != nil {
		return fmt.Errorf("the log in %s contradicts epochs.toml: %w; see docs/forks.md, and move away the one whose members are wrong", dir.Settings.Log, err)
	}
	return nil
}

// othersCommand returns the command with which another organization gets the same genesis.
func (f *refoundFlags) othersCommand(path string, nonce, checksum message.Digest) string {
	words := []string{"twothirds backup refound", quote.Shell("./" + filepath.Base(path)), "--config node.toml --nonce", nonce.Hex(), "--checksum", checksum.Hex()}
	for _, m := range f.options.Replace {
		text := fmt.Sprintf("%d=%s@%s", m.ID, crypto.FormatPublic(m.Key), m.Address)
		words = append(words, "--replace", quote.Shell(strings.TrimSuffix(text, "@")))
	}
	for _, id := range f.options.Remove {
		words = append(words, fmt.Sprintf("--remove %d", id))
	}
	for _, id := range f.options.Readmit {
		words = append(words, fmt.Sprintf("--readmit %d", id))
	}
	if f.options.StartOver {
		words = append(words, "--start-over")
	}
	if f.options.DropNewer {
		words = append(words, "--drop-newer-blocks")
	}
	if f.known.trustRetired {
		words = append(words, "--trust-retired-keys")
	}
	return strings.Join(words, " ")
}

func reportRefounding(w io.Writer, r *refound.Result, checksum message.Digest) {
	g := &r.Genesis
	fmt.Fprintf(w, "Prepared replica %d of the restored cluster %q, id %s.\n", r.Self, g.Name, r.Cluster.Hex())
	fmt.Fprintf(w, "The backup has the checksum %s.\nIt reaches up to block %d, and anything later is lost. The members are:\n", checksum.Hex(), g.Origin.Block)
	for _, m := range g.Members {
		fmt.Fprintf(w, "  %d  %s  power %d  %s\n", m.ID, crypto.FormatPublic(m.Key), m.Power, m.Address)
	}
	fmt.Fprint(w, "Keep these old files and any earlier before-ID directories, which may have operations that exist nowhere else:\n")
	for _, dir := range r.Aside {
		fmt.Fprintf(w, "  %s\n", aside.Describe(dir))
	}
	fmt.Fprintln(w)
}

func (f *refoundFlags) advise(w io.Writer, settings *setup.NodeFile, others string) {
	if f.options.StartOver {
		fmt.Fprint(w, "With --start-over, a replica leaves the restored cluster in which it has run. If all leave it, every operation that\n"+
			"it has executed is lost, even if it was acknowledged.\n\n")
	}
	if f.nonce == "" {
		fmt.Fprintf(w, "Send the backup to every other organization. Each stops its replica, and runs this in its own directory,\n"+
			"with --app-dir if its replica has that flag:\n  %s\n\n", others)
	}
	fmt.Fprintln(w, "If you agree with these members, start the replica as usual. Every organization must see the same id.")
	if len(f.options.Replace)+len(f.options.Remove) > 0 {
		fmt.Fprintln(w, "If an organization has left, first remove its keys from client_keys, client_keys_dir and backup_keys.")
	}
	fmt.Fprintf(w, "Give %s to every gateway, client, verifier, fencing guard and backup job. Move away the old cluster's\n"+
		"epochs.toml beside each old copy, and restart them. Then save a new backup. See docs/backup.md#what-a-restore-changes.\n", settings.Genesis)
}
