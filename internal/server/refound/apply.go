package refound

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/server/aside"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// The configuration, the log and the state may be on three disks, so each directory keeps its old files in a
// subdirectory of its own, which is named after the new cluster.
//
// The genesis is replaced first. That records the nonce for the next run, and keeps the replica from starting with a part
// of its old files. The new log gets its owner last. Whatever the log's and the state's directories hold until then has no
// vote of the new cluster, so each run simply sets it aside. The replica starts only once doneFile records that log.

const asidePrefix = setup.BeforeRestore

func asideName(cluster message.Digest) string { return asidePrefix + cluster.Hex()[:16] }

// asidePath returns where a file is kept when a cluster is founded.
func asidePath(file string, cluster message.Digest) string {
	return filepath.Join(filepath.Dir(file), asideName(cluster), filepath.Base(file))
}

// doneFile returns the file which shows that the replica has had a log of a cluster, even after that log is lost.
func (d *Directory) doneFile(cluster message.Digest) string {
	return setup.FinishedRestore(d.nodeFile, cluster)
}

func (p *plan) apply() error {
	steps := []func() error{p.writeGenesis, p.writeEpochs}
	if !p.prepared {
		steps = append(steps, p.markBegun, p.writeSettings, p.moveLog, p.moveState, p.install, p.format)
	}
	for _, step := range append(steps, p.markDone) {
		if err := p.files.Change(step); err != nil {
			return err
		}
	}
	for _, dir := range []string{filepath.Dir(p.genesisFile), filepath.Dir(p.nodeFile), p.logDir, p.appDir} {
		if old := filepath.Join(dir, asideName(p.Cluster)); aside.Exists(old) && !slices.Contains(p.Aside, old) {
			p.Aside = append(p.Aside, old)
		}
	}
	return nil
}

func (p *plan) writeGenesis() error {
	text, err := p.backup.GenesisText(&p.Genesis)
	if err != nil {
		return err
	}
	if idOf(&p.current) != p.Cluster {
		if err := p.keep(genesis.EpochsFile(p.genesisFile, &p.current)); err != nil {
			return err
		}
	}
	return p.replace(p.genesisFile, text)
}

// writeEpochs replaces the old cluster's epochs.toml. Replicas may share the file, so it may be the new cluster's already.
// A neighbour's file causes no error, and so stays.
func (p *plan) writeEpochs() error {
	_, err := genesis.ReadEpochs(p.genesisFile, &p.Genesis)
	unfit, ok := errors.AsType[*configfile.Error](err)
	if !ok {
		return err
	}
	return p.replace(unfit.File, "# The members have not changed since the restore.\ncertificates = []\n")
}

func (p *plan) writeSettings() error {
	if p.nodeText == "" {
		return nil
	}
	return p.replace(p.nodeFile, p.nodeText)
}

// replace keeps a copy of a file, and gives it a new content.
func (p *plan) replace(path, text string) error {
	if old, err := os.ReadFile(path); err != nil || string(old) == text {
		return err
	}
	if err := p.keep(path); err != nil {
		return err
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(target)
	if err != nil {
		return err
	}
	return p.files.Change(func() error { return durable.Replace(target, []byte(text), info.Mode().Perm()) })
}

// keep copies a file aside, unless it is missing or has been copied.
func (p *plan) keep(path string) error {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	to := asidePath(path, p.Cluster)
	if kept, err := os.ReadFile(to); err == nil && bytes.Equal(kept, content) {
		return nil
	}
	if err := durable.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	return p.files.Change(func() error { return durable.Create(aside.FreePath(to), content, 0o644) })
}

func (p *plan) moveLog() error { return p.setAside(p.logDir, p.files.OfLog) }

func (p *plan) moveState() error {
	if !aside.Exists(p.appDir) {
		p.warn("%s does not exist; if the application has its old state elsewhere, move that away before the start", p.appDir)
		return nil
	}
	if p.files.ConfigIn(p.appDir) != "" || aside.Contains(p.appDir, p.logDir) {
		p.warn("%s also has the replica's own files, so the old state stays there; before the start, move it away or run 'state reset --force'", p.appDir)
		return nil
	}
	return p.setAside(p.appDir, p.files.OfApp)
}

// setAside moves the matching files of a directory into a subdirectory. That gets its name when it has all of them, so
// the remains of an interrupted installation never mix with the old log.
func (p *plan) setAside(dir string, matches func(name string) bool) error {
	names, err := aside.List(dir, matches)
	if err != nil {
		return err
	}
	unfinished := filepath.Join(dir, asidePrefix+"unfinished")
	if len(names) == 0 && !aside.Exists(unfinished) {
		return nil
	}
	if err := p.files.SetAside(dir, names, unfinished); err != nil {
		return err
	}
	return p.files.Rename(unfinished, aside.FreePath(filepath.Join(dir, asideName(p.Cluster))))
}

func (p *plan) install() error {
	p.files.UnlockLog()
	return p.backup.InstallIn(p.logDir, p.Cluster)
}

func (p *plan) format() error {
	log, err := wal.Open(p.logDir, wal.Options{SegmentBytes: 4 << 10}) // the segment holds only the owner
	if err != nil {
		return err
	}
	return errors.Join(pbft.Format(log, p.Genesis, p.Self), log.Close())
}

func (p *plan) markBegun() error {
	const text = "Keep this file. It stops 'twothirds backup refound' from erasing this replica's votes in cluster %s.\n"
	return durable.Replace(setup.UnfinishedRestore(p.nodeFile, p.Cluster), fmt.Appendf(nil, text, p.Cluster.Hex()), 0o644)
}

func (p *plan) markDone() error {
	if err := p.markBegun(); err != nil { // this run may have found the log prepared
		return err
	}
	if err := os.Rename(setup.UnfinishedRestore(p.nodeFile, p.Cluster), p.doneFile(p.Cluster)); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(p.nodeFile))
}
