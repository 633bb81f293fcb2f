package remedy

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
)

// Replica describes where a replica keeps its state, and how an operator sets that aside.
type Replica struct {
	Durable    bool     // the application keeps its state across restarts
	Dir        string   // the directory of package state, or "" for other storage
	Rebuilding bool     // the failed start has written only to a new database, which is discarded
	HidesStore bool     // the application has used a state.Store that the replica cannot reach
	Edition0   bool     // its state.Store has executed the last block in edition 0
	Program    *Program // nil unless it calls twothirds.Main
}

// Program describes the command line with which a replica was started.
type Program struct {
	Name, Config string
	DefaultDir   string // the directory that needs no --app-dir
}

type programKey struct{}

// WithProgram returns a context for pbft.Config, with which the replica's errors name commands of the program.
func WithProgram(ctx context.Context, p *Program) context.Context {
	return context.WithValue(ctx, programKey{}, p)
}

// ProgramOf returns the argument of WithProgram, or nil.
func ProgramOf(ctx context.Context) *Program {
	p, _ := ctx.Value(programKey{}).(*Program)
	return p
}

// scope says what a remedy sets aside.
type scope int

const (
	database         scope = iota // the storage of a durable application
	everything                    // also that application's snapshots, which may have its wrong state
	snapshotsAtFault              // also the snapshots of any other application
	unchecked                     // the same, although the peers that have the history may be down and so cannot be asked
)

// restart returns the clause that tells an operator to start the replica without its present state.
func (r Replica) restart(s scope) string {
	if !r.Durable && s < snapshotsAtFault {
		return "start the replica"
	}
	if r.Program != nil && r.Dir != "" {
		return "run `" + r.Program.reset(r.Dir, s) + "` and start the replica"
	}
	var parts []string
	if r.Dir != "" {
		parts = append(parts, "the directory "+r.Dir)
	} else if r.Durable {
		parts = append(parts, "the application's storage")
	}
	if s != database {
		parts = append(parts, "the snapshot files")
	}
	return "check that the log or the other replicas can rebuild the state, move " + strings.Join(parts, " and ") +
		" aside, and start the replica with its log (docs/own-storage.md)"
}

// reset returns a command that can be pasted into a shell in any directory.
func (p *Program) reset(dir string, s scope) string {
	name := p.Name
	if name != filepath.Base(name) {
		name = absolute(name)
	}
	command := quote.Shell(name) + " state reset " + ShellPath(p.Config)
	if ShellPath(dir) != ShellPath(p.DefaultDir) {
		command += " --app-dir " + ShellPath(dir)
	}
	switch s {
	case database:
		command += " --keep-snapshots"
	case unchecked:
		command += " --force"
	}
	return command
}

// ShellPath makes a path absolute, and quotes it if necessary.
func ShellPath(path string) string { return quote.Shell(absolute(path)) }

// absolute is like filepath.Abs. That would apply ".." to the name of the working directory, which may be a symbolic link.
func absolute(path string) string {
	dir, err := os.Getwd()
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil || filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}
