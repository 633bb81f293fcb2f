package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ImportsState says that the program imports package state, which sets it in an init function.
var ImportsState bool

// check implements --check. It prints the settings with which the replica would run, or fails as its start would.
func (p *Program) check(w io.Writer, n *setup.Node, o *nodeFlags) error {
	cfg, discard, unopened := p.openTrial()
	if unopened == nil {
		defer discard()
	} else {
		cfg = n.FileOnly()
	}
	if err := checkReserved(&cfg); err != nil {
		return NotStarted(err, false)
	}
	if _, onState := setup.StoreOf(cfg.Application); onState && obstructed(o.appDir) { // other applications may need no directory
		return NotStarted(fmt.Errorf("the application's state cannot be in %s, because a file is in the way; pass a directory as --app-dir", o.appDir), false)
	}
	cfg.Bootstrap, cfg.Learn = o.bootstrap, o.learn
	settings, err := n.Check(cfg)
	if errors.Is(err, pbft.ErrRemoved) {
		return removed(n)
	}
	if err != nil {
		for _, mistake := range undialable(&n.Cluster) { // it may be the cause, because a replica listens on its address
			fmt.Fprintln(w, "warning:", quote.Line(mistake))
		}
		return NotStarted(err, false)
	}

	var f Facts
	if err := f.addReplica(n, &settings, o.appDir); err != nil {
		return err
	}
	if !p.Builtin {
		if unopened != nil {
			f.Add("settings", "only those of the file, which the program may override: %v", unopened)
		}
		if err := f.addTrial(&n.Cluster, cfg.Application); err != nil {
			return err
		}
	}
	f.Print(w, n.File)
	omitted := settings.Unused
	if n.Joining() {
		omitted = append(omitted, "self")
	}
	return PrintSettings(w, n.File, setup.Settings(settings.NodeFile, omitted...), n.GenesisFile)
}

// obstructed reports whether dir, or one of its parents, exists and is not a directory.
func obstructed(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && !info.IsDir() || errors.Is(err, syscall.ENOTDIR)
}

// openTrial opens the application in a temporary directory, or says why it cannot. It does not open one that cannot be
// on package state, because that may write wherever it keeps its state.
func (p *Program) openTrial() (cfg pbft.Config, discard func(), err error) {
	if p.Builtin || !ImportsState {
		return cfg, nil, errors.New("the application is not on package state")
	}
	dir, err := os.MkdirTemp("", "twothirds-check-")
	if err != nil {
		return cfg, nil, err
	}
	cfg, err = p.Open(dir)
	if err != nil { // Open may need what only a running replica has
		_ = os.RemoveAll(dir)
		return cfg, nil, fmt.Errorf("the application does not open in a temporary directory: %w", err)
	}
	return cfg, func() {
		_ = closeInstance(cfg.Application) // it has stored nothing
		_ = os.RemoveAll(dir)
	}, nil
}

// OldestVersion returns the oldest version of the rules that the application supports. It opens the application in a
// temporary directory, and gives the program no key.
func (p *Program) OldestVersion(c setup.Cluster) (oldest uint32, err error) {
	defer func() {
		if cause := recover(); cause != nil { // Open may rely on a hook that only a running replica calls
			err = fmt.Errorf("the application panics outside a replica: %v", cause)
		}
	}()
	for _, prepare := range p.Prepare {
		_ = prepare(&setup.Node{Cluster: c}) // it may want a signer, which is not needed
	}
	cfg, discard, err := p.openTrial()
	if err != nil {
		return 0, err
	}
	defer discard()
	if app, ok := cfg.Application.(pbft.Versioned); ok {
		oldest, _ = app.Versions()
	}
	return oldest, nil
}

// addTrial runs the application's first migration on the initial data. It returns an error if that fails, because block
// 1 would then stop every replica.
func (f *Facts) addTrial(c *setup.Cluster, app pbft.Application) error {
	data, remark := c.Genesis.InitialData, ""
	store, ok := setup.StoreOf(app)
	if !ok {
		remark = ", not tried, because the application is not on package state or does not open in a temporary directory"
	} else if err := store.TryInitialData(data, c.Genesis.Level); err != nil {
		return Usage(&configfile.Error{File: c.GenesisFile, What: fmt.Sprintf("block 1 would stop every replica: %v; correct initial_data or the application", err)})
	}
	if data != "" {
		f.Add("initial data", "%d bytes%s", len(data), remark)
	}
	if warning := editionWarning(app, &c.Genesis); warning != "" {
		f.Add("warning", "%s", warning)
	}
	return nil
}

// editionWarning returns a warning for an application on package state that has edition 0 in this cluster, or "".
func editionWarning(app pbft.Application, g *message.Genesis) string {
	if store, ok := setup.StoreOf(app); ok && g.Level < message.FoundingLevel {
		return store.EditionWarning(g.InitialData)
	}
	return ""
}
