package refound

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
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

const (
	asidePrefix = setup.BeforeRestore
	lockName    = "LOCK"
)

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
		if err := p.change(step); err != nil {
			return err
		}
	}
	for _, dir := range []string{filepath.Dir(p.genesisFile), filepath.Dir(p.nodeFile), p.logDir, p.appDir} {
		if aside := filepath.Join(dir, asideName(p.Cluster)); exists(aside) && !slices.Contains(p.Aside, aside) {
			p.Aside = append(p.Aside, aside)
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
		if err := p.keep(genesis.EpochsFile(p.genesisFile)); err != nil {
			return err
		}
	}
	return p.replace(p.genesisFile, text)
}

// writeEpochs replaces the old cluster's epochs.toml. Replicas may share the file, so it may be the new cluster's already.
func (p *plan) writeEpochs() error {
	if _, err := genesis.ReadEpochs(p.genesisFile, &p.Genesis); err == nil {
		return nil
	}
	return p.replace(genesis.EpochsFile(p.genesisFile), "# The members have not changed since the restore.\ncertificates = []\n")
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
	return p.change(func() error { return durable.Replace(target, []byte(text), info.Mode().Perm()) })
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
	return p.change(func() error { return durable.Create(freePath(to), content, 0o644) })
}

func (p *plan) moveLog() error {
	return p.setAside(p.logDir, func(name string) bool { return name == "files" || filepath.Ext(name) == ".wal" })
}

func (p *plan) moveState() error {
	if !exists(p.appDir) {
		p.warn("%s does not exist; if the application has its old state elsewhere, move that away before the start", p.appDir)
		return nil
	}
	needed := []string{p.nodeFile, p.genesisFile, p.logDir, string(p.Settings.Key)}
	if slices.ContainsFunc(needed, func(path string) bool { return path != "" && contains(p.appDir, path) }) {
		p.warn("%s also has the replica's own files, so the old state stays there; before the start, move it away or run 'state reset --force'", p.appDir)
		return nil
	}
	return p.setAside(p.appDir, func(name string) bool {
		return name != lockName && name != "lost+found" && !strings.HasPrefix(name, asidePrefix)
	})
}

// setAside moves the matching files of a directory into a subdirectory. That gets its name when it has all of them, so
// the remains of an interrupted installation never mix with the old log.
func (p *plan) setAside(dir string, matches func(name string) bool) error {
	names, err := wal.OS.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !matches(name) })
	unfinished := filepath.Join(dir, asidePrefix+"unfinished")
	if len(names) == 0 && !exists(unfinished) {
		return nil
	}
	if err := durable.MkdirAll(unfinished, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		if err := p.rename(filepath.Join(dir, name), filepath.Join(unfinished, name)); err != nil {
			return err
		}
	}
	return p.rename(unfinished, filepath.Join(dir, asideName(p.Cluster)))
}

// rename is durable, and never replaces a file.
func (p *plan) rename(from, to string) error {
	if err := p.change(func() error { return os.Rename(from, freePath(to)) }); err != nil {
		return err
	}
	return errors.Join(durable.Sync(filepath.Dir(to)), durable.Sync(filepath.Dir(from)))
}

func (p *plan) install() error {
	p.unlock(filepath.Join(p.logDir, lockName)) // the log takes it itself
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

// freePath appends a number to a path if it is taken.
func freePath(path string) string {
	free := path
	for n := 2; exists(free); n++ {
		free = fmt.Sprint(path, ".", n)
	}
	return free
}

// contains reports whether a path is a directory or lies below it.
func contains(dir, path string) bool {
	path, _ = filepath.Abs(path)
	for !setup.SameFile(dir, path) {
		if path == filepath.Dir(path) {
			return false
		}
		path = filepath.Dir(path)
	}
	return true
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
