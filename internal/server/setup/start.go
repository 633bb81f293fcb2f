package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/origin"
	"github.com/twothirds-bft/twothirds/internal/base/plaintcp"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
	"github.com/twothirds-bft/twothirds/internal/server/record"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// OptionNames holds the names that error messages use for two options: the first start of a replica, and the start as a
// learner.
type OptionNames struct{ First, Learn string }

// The names of the options on the command line and in pbft.Config.
var (
	Flags  = OptionNames{"--bootstrap", "--learn"}
	Fields = OptionNames{"Bootstrap", "Learn"}
)

// Start starts the replica and its admin server, which ends with it. cfg supplies what the files do not. If cfg.Log or
// cfg.Connect is set, it replaces the log directory or the listen address in the files. Errors name options as in
// names. A replica that is joining first waits until it is a member, or until cfg.Context ends.
func (n *Node) Start(cfg pbft.Config, names OptionNames) (*pbft.Replica, error) {
	cfg.Logger = n.logger(cfg.Logger)
	var at stage
	at.begin("reading the configuration")
	server, err := n.serveAdmin(&at, nil, cfg.Logger)
	if err != nil {
		return nil, err
	}
	r, err := n.launch(cfg, &at, server)
	if err != nil {
		server.Close()
		return nil, n.explain(err, cfg.Bootstrap, names)
	}
	return r, nil
}

// launch starts the replica and announces each step at the stage. If server is not nil, the replica closes it when it
// stops.
func (n *Node) launch(given pbft.Config, at *stage, server *adminserver.Server) (*pbft.Replica, error) {
	if n.Joining() {
		if _, err := n.resolve(given); err != nil { // a mistake must show before the members count on this replica
			return nil, closeLog(given.Log, err)
		}
		at.begin("waiting until its key is a member; add it with 'twothirds member add' or 'twothirds member replace'")
		if err := n.enter(&given); err != nil {
			return nil, err
		}
	}
	avoided := n.avoided()
	cfg, err := n.resolve(given)
	if err != nil {
		return nil, closeLog(given.Log, err)
	}
	var links net.Listener
	if cfg.Connect == nil {
		if links, err = n.listenForLinks(&cfg); err != nil {
			return nil, err
		}
		cfg.Connect = n.Connect(links)
	}
	cfg.AllowBackup, cfg.KnownClient = n.allowBackup(cfg.AllowBackup), n.knownClient(cfg.KnownClient)
	cfg.Connect = n.gated(cfg.Connect, cfg.Logger)
	if server != nil {
		cfg.Connect = alsoClosing(cfg.Connect, server)
	}
	keeper := &epochKeeper{node: n, log: cmp.Or(cfg.Logger, slog.Default()), cluster: n.Cluster}
	cfg.Connect = alsoClosing(cfg.Connect, keeper)
	r, err := n.start(cfg, at)
	if err != nil {
		if links != nil {
			_ = links.Close()
		}
		return nil, err
	}
	if n.Instruments != nil {
		n.Instruments.Started(r)
	}
	n.gate.adopt(r, avoided)
	n.register(r)
	go keeper.run(r)
	at.app.Store(&cfg.Application)
	at.replica.Store(r)
	log := cmp.Or(cfg.Logger, slog.Default())
	if members := r.Members(); members.Len() == 1 || !members.Quorums().TolerantOfFaults() {
		log.Warn("this cluster tolerates no fault; use at least 4 replicas in production", "members", members.Len())
	}
	log.Info("replica started", "replica", n.Settings.Self, "listen", n.Address(), "admin", n.Settings.Admin)
	return r, nil
}

// closeLog closes the program's own log after an invalid configuration, as pbft.Start does, and returns the cause.
func closeLog(log storage.Log, cause error) error {
	if missing(log) {
		return cause
	}
	return errors.Join(cause, log.Close())
}

// Run runs the replica until ctx ends or the replica stops permanently, and returns the cause. It restarts the replica
// after a state transfer and after a snapshot was set aside, each time with a new result of configure. If running is
// not nil, it is called after each start. The admin server answers all the time, and after a fault it waits for the last
// scrapes.
func (n *Node) Run(ctx context.Context, configure func() (pbft.Config, error), running func(*pbft.Replica), names OptionNames) error {
	var at stage
	at.begin("creating the application")
	server, err := n.serveAdmin(&at, origin.Hosts(ctx), n.logger(nil))
	if err != nil {
		return err
	}
	defer server.Close()
	var learned []message.EpochCert
	for started := false; ; at.begin("creating the application for a restart") {
		cfg, err := configure()
		if err != nil {
			return remedy.Advise(err, remedy.Replica{Program: remedy.ProgramOf(ctx)})
		}
		cfg.Context, cfg.Bootstrap, cfg.Learn = ctx, cfg.Bootstrap && !started, cfg.Learn && !started
		cfg.Epochs, cfg.Logger = slices.Concat(cfg.Epochs, learned), n.logger(cfg.Logger)
		r, err := n.launch(cfg, &at, nil)
		if errors.Is(err, pbft.ErrStartAgain) && ctx.Err() == nil {
			cmp.Or(cfg.Logger, slog.Default()).Error("snapshot failed to restore; restarting without it", "err", err)
			continue
		}
		if err != nil {
			return n.explain(err, cfg.Bootstrap, names)
		}
		started = true
		if running != nil {
			running(r)
		}
		select {
		case <-ctx.Done():
		case <-r.Done():
		}
		if err := r.Close(); !Restarts(err) {
			if err != nil && !errors.Is(err, pbft.ErrRemoved) && server.Scraped() { // an alert needs the reason
				cmp.Or(cfg.Logger, slog.Default()).Info("waiting for the last scrapes of the metrics", "replica", n.Settings.Self)
				server.Linger(ctx)
			}
			return err
		}
		learned = r.Epochs() // the replica may have been moved meanwhile
	}
}

// Restarts reports whether Run starts another replica after one has stopped with err.
func Restarts(err error) bool {
	return errors.Is(err, pbft.ErrStateFetched) || errors.Is(err, pbft.ErrStartAgain)
}

// start opens the log last, so that other mistakes are reported before a long log is replayed.
func (n *Node) start(cfg pbft.Config, at *stage) (*pbft.Replica, error) {
	cfg.Epochs = n.Epochs.Certs() // listenForLinks may have learned of a move
	if cfg.KeepBytes == 0 && n.Settings.Keep > 0 {
		cmp.Or(cfg.Logger, slog.Default()).Info("log compaction is off because the application does not implement pbft.Snapshotter", "keep", n.Settings.Keep)
	}
	if cfg.Corrections == nil {
		cfg.Corrections = &lateFile{fmt.Sprintf("corrections-%d.txt", cfg.Again), filepath.Dir(n.File), filepath.Dir(string(n.Settings.Log))}
	}
	if err := n.applyStateMemory(&cfg); err != nil {
		return nil, err
	}
	var err error
	if cfg.Context, err = record.Attach(cmp.Or(cfg.Context, context.Background()), cfg.Application); err != nil {
		return nil, err
	}
	if n.Instruments != nil {
		if err := n.Instruments.Configure(&cfg); err != nil {
			return nil, err
		}
	}
	if cfg.Log == nil {
		at.begin("opening the log")
		log, err := n.openLog(cfg.Bootstrap || cfg.Learn)
		if err != nil {
			return nil, err
		}
		cfg.Log = log
	}
	at.begin("restoring the state and replaying the log")
	return pbft.Start(cfg)
}

// lateFile appends to a file, which it creates at the first write. It uses the fallback directory if it cannot write in
// dir, as in a container whose configuration is mounted read-only.
type lateFile struct{ name, dir, fallback string }

// Write implements io.Writer.
func (l *lateFile) Write(b []byte) (int, error) {
	const flags = os.O_APPEND | os.O_CREATE | os.O_WRONLY
	f, err := os.OpenFile(filepath.Join(l.dir, l.name), flags, 0o600)
	if err != nil {
		f, err = os.OpenFile(filepath.Join(l.fallback, l.name), flags, 0o600)
	}
	if err != nil {
		return 0, err
	}
	n, err := f.Write(b)
	return n, errors.Join(err, f.Close())
}

// Address returns the address to listen on: the listen setting, or else the one at which this machine dials the
// replica.
func (n *Node) Address() string { return cmp.Or(string(n.Settings.Listen), n.AddressOf(n.Public)) }

// Listen listens on the replica's address, if the settings for clients allow that.
func (n *Node) Listen() (net.Listener, error) {
	if err := n.gate.expose(n.Address()); err != nil {
		return nil, &configfile.Error{File: n.File, What: err.Error(), Cause: err}
	}
	return listen(n.File, "listen", n.Address())
}

// listen listens on the address of the setting named key in file. It returns nil if the address is empty.
func listen(file, key, address string) (net.Listener, error) {
	if address == "" {
		return nil, nil
	}
	l, err := plaintcp.Listen(address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, &configfile.Error{File: file, Cause: err, What: fmt.Sprintf("address %s is in use; check whether this replica is already running, or set %s to another address", address, key)}
	}
	if err != nil {
		return nil, &configfile.Error{File: file, Cause: err, What: fmt.Sprintf("%v; wait for the network, or set %s to an address of this machine", err, key)}
	}
	return l, nil
}

// openLog opens the log, or creates it if it is missing and create is set. An existing log is opened even then, because
// an earlier first start may have been interrupted. Package pbft decides whether the log counts as new.
func (n *Node) openLog(create bool) (storage.Log, error) {
	dir, files := string(n.Settings.Log), wal.OS
	if n.Instruments != nil {
		files = n.Instruments.FS()
	}
	log, err := wal.Open(dir, wal.Options{FS: files, SkipDamaged: true})
	if create && errors.Is(err, storage.ErrNotExist) {
		log, err = wal.Create(dir, wal.Options{FS: files})
	}
	if err != nil {
		return nil, err
	}
	return log, nil
}

// DamagedLog is the advice for a log whose damage may include the replica's votes.
const DamagedLog = "The damaged records may include the replica's votes, so it must not vote with this log. Keep the directory and check the disk."

// explain adds advice to the errors that an operator can fix.
func (n *Node) explain(err error, bootstrap bool, names OptionNames) error {
	learnElsewhere := "Until then it can serve as a learner, which never votes: " +
		"point the log setting at an empty directory and start the replica once with " + names.Learn + "."
	var hint string
	switch {
	case errors.Is(err, storage.ErrNotExist), errors.Is(err, pbft.ErrNotBootstrapped):
		hint = "If this replica has never run, start it once with " + names.First + ". Never use " + names.First + " for a replica that has run before: " +
			"check the log setting in " + n.File + " and that the disk is mounted.\n" +
			"If the log is lost, " + n.replaceAdvice() + ". Until then it can serve as a learner, which never votes: start it once with " + names.Learn + "."
	case errors.Is(err, fs.ErrPermission):
		hint = "The log directory and all files in it must belong to the user who runs the replica."
	case errors.Is(err, storage.ErrCorrupt):
		hint = DamagedLog + " 'twothirds log verify " + quote.Shell(n.File) + "' lists all the damage.\n" +
			"If the log cannot be recovered, " + n.replaceAdvice() + ". " + learnElsewhere
	case errors.Is(err, pbft.ErrBootstrapped):
		hint = "This replica has run before. Start it without " + names.First + "."
	case errors.Is(err, pbft.ErrHasVotes): // an older copy of the log is intact too
		hint = "If this is the replica's current log, start it without " + names.Learn + ".\n" +
			"If it is an older copy, the replica must not vote with it. Put the current log back, or " + n.replaceAdvice() + ". " + learnElsewhere
	case errors.Is(err, storage.ErrLocked):
		hint = "Another process has the log open. Check whether this replica is already running."
	case errors.Is(err, pbft.ErrWrongCluster):
		hint = "Check genesis, key and log in " + n.File + "."
		if has, _ := n.HasLog(); has && !n.HasLogOfOtherCluster() {
			return fmt.Errorf("%w\n%s If this key succeeds the log's owner, set the old files aside with %s", err, hint, n.successorCommand())
		}
		if errors.Is(err, logstore.ErrInitialData) {
			hint = "Compare initial_data in " + n.GenesisFile + " with that of the other members."
		}
		if !bootstrap {
			hint += " If the genesis was changed before this replica ever ran, start it once with " + names.First + "."
		}
	default:
		return err
	}
	return fmt.Errorf("%w\n%s", err, hint)
}
