package remedy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/version"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

var onMain = Replica{Durable: true, Dir: "/r/log.app", Program: &Program{Name: "myapp", Config: "/r/node.toml", DefaultDir: "/r/log.app"}}

func TestNoRemedyLosesData(t *testing.T) {
	for kind := Damaged; kind <= logContradicts; kind++ {
		for _, r := range []Replica{{}, {Durable: true}, onMain} {
			step, _ := choose(Symptom{Kind: kind}, r)

			require.NotRegexp(t, "(?i)delete|discard", step)
			if kind != OldSnapshot && kind != OtherSnapshots {
				require.NotContains(t, step, "--force")
			}
		}
	}
}

// Only the history can undo the effects of a bug, so it comes first, and the reset is forced only if another replica has it (spec C6).
func TestHistoryComesBeforeAnAcceptedSnapshot(t *testing.T) {
	for _, kind := range []Kind{OldSnapshot, OtherSnapshots} {
		step, _ := choose(Symptom{Kind: kind}, onMain)

		require.Regexp(t, "^Does another replica have all blocks[^.]*If so, [^.]*`myapp state reset /r/node.toml --force`.*accept_snapshot", step)
		require.Contains(t, step, "keeps the bug's effects")
	}
}

func TestAdvise(t *testing.T) {
	fixed := new(core.DivergedError)
	fixed.Stable.SetAgain(2)
	damaged := Mark(errors.New("damaged"), Symptom{Kind: Damaged, Dir: "/bob's disk"})
	for _, c := range []struct {
		err     error
		replica Replica
		want    string
	}{
		{new(core.DivergedError), onMain, "run `myapp state reset /r/node.toml` and start"},
		{new(core.DivergedError), Replica{Durable: true}, "move the application's storage and the snapshot files aside"},
		{new(core.DivergedError), Replica{}, "Remove the cause, then start the replica."},
		{fixed, onMain, "with their program and with again = 2"},
		{&core.NondeterministicError{Again: 3}, onMain, "restart all members with again = 3"},
		{damaged, onMain, `node.toml --app-dir '/bob'\''s disk' --keep-snapshots`},
		{errors.Join(damaged, logstore.ErrDurability), onMain, "Keep all files of the log"},
		{session.ErrResults, onMain, "Fix the application"},
		{exec.ErrAhead, onMain, "Was the log replaced by an older copy?"},
		{fmt.Errorf("outdated: %w", exec.ErrDiscardState), onMain, "node.toml --keep-snapshots`"},
	} {
		err := Advise(c.err, c.replica)

		require.ErrorIs(t, err, c.err)
		require.ErrorContains(t, err, c.want)
	}
}

func TestDivergenceNamesTheReleaseOfGo(t *testing.T) {
	for _, err := range []error{
		new(core.DivergedError),
		new(core.NondeterministicError),
		Mark(new(core.DivergedError), Symptom{Kind: Unconfirmed}),
		Mark(new(core.NondeterministicError), Symptom{Kind: OtherSnapshots}),
		Mark(errors.New("another result"), Symptom{Kind: Rewritten}),
	} {
		require.ErrorContains(t, Advise(err, onMain), "built with "+version.Go())
	}
	require.NotContains(t, Advise(exec.ErrAhead, onMain).Error(), "built with")
}

func TestOtherErrorsAreUnchanged(t *testing.T) {
	require.NoError(t, Advise(nil, onMain))
	require.Same(t, core.ErrRemoved, Advise(core.ErrRemoved, onMain))
}

func TestPathFromALinkedDirectory(t *testing.T) {
	target := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(target, "inner"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(target, "node.toml"), nil, 0o600))
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(filepath.Join(target, "inner"), link))
	t.Chdir(link)

	require.FileExists(t, absolute("../node.toml"))
}
