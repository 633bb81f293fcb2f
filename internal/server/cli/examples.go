package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"

	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Two examples have other rules than the programs of the same names in release 0.7, and must refuse those programs' data.
// The check is here because users copy the examples, and a copy has no such past (ADR 132).
//
// The state cannot show who has written it: opening it changes its files, and after a crash or a reset it may be empty
// while the log has blocks. So these examples leave a mark in the directory of a log that has no block yet, and refuse a
// log that has blocks and no mark.

const examplesPath = "github.com/twothirds-bft/twothirds/examples/"

// rewrittenExample returns the name of this program if it is one of those examples, or else "".
var rewrittenExample = func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Path != examplesPath+"tally" && info.Path != examplesPath+"auction" {
		return ""
	}
	return path.Base(info.Path)
}

func exampleMark(logDir string) string { return filepath.Join(logDir, "example-in-edition-2") }

// RefuseReleasedData returns an error if this program is an example whose predecessor has written the log. It changes
// no file.
func RefuseReleasedData(logDir string) error {
	name := rewrittenExample()
	if name == "" {
		return nil
	}
	if _, err := os.Stat(exampleMark(logDir)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if used, err := hasEntries(logDir); err != nil || !used {
		return err
	}
	return fmt.Errorf("the log %s belongs to the %s of release 0.7 or earlier, which has other rules; nothing has been changed; "+
		"run 'go run ./examples/released/%[2]s' with the same arguments", logDir, name)
}

// hasEntries reports whether a log exists and holds anything but its slots.
func hasEntries(logDir string) (bool, error) {
	r, err := wal.NewReader(logDir, wal.Options{})
	if errors.Is(err, storage.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	for found, err := range r.All() {
		if err != nil || found.Slot == 0 {
			return true, err
		}
	}
	return false, nil
}

// markExampleLog leaves the mark that RefuseReleasedData looks for, if there is a log. Call it before a start, and again
// afterwards, in case the start has created the log.
func markExampleLog(logDir string) error {
	if rewrittenExample() == "" {
		return nil
	}
	if _, err := os.Stat(exampleMark(logDir)); err == nil {
		return nil
	}
	if _, err := wal.NewReader(logDir, wal.Options{}); errors.Is(err, storage.ErrNotExist) {
		return nil
	}
	return durable.Create(exampleMark(logDir), nil, 0o600)
}
