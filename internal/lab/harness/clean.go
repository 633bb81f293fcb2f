package harness

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ownerName is the file in the workspace of an ssh host that names the run's workspace on the harness's machine.
const ownerName = "harness.owner"

// Clean removes what this user's killed runs have left in a place and on this machine, and returns a list of it. It
// leaves live runs and kept data alone.
func Clean(ctx context.Context, p Place) ([]string, error) {
	if err := p.Validate(); err != nil {
		return nil, err
	}
	if len(p.Hosts) == 0 {
		return sweep(p.Dir)
	}
	space, err := newWorkspace("")
	if err != nil {
		return nil, err
	}
	killed := killedRuns(os.TempDir())
	lists := make([][]string, len(p.Hosts))
	err = inParallel(len(p.Hosts), func(i int) error {
		destination, _, _ := strings.Cut(p.Hosts[i], "=")
		h, err := remoteHost(ctx, p, destination, space.home(i)+".ssh")
		if err != nil {
			return err
		}
		removed, err := ask[[]string](ctx, h, "Sweep", killed)
		if err != nil {
			err = fmt.Errorf("%s: %w", destination, err)
		}
		for _, path := range removed {
			lists[i] = append(lists[i], destination+":"+path)
		}
		return errors.Join(err, h.close(false))
	})
	var here []string
	if err == nil { // Otherwise the next attempt needs to know which runs were killed.
		here, err = sweep("")
	}
	return append(slices.Concat(lists...), here...), errors.Join(err, space.close(false))
}

// killedRuns returns the names of the abandoned workspaces in a directory.
func killedRuns(parent string) (names []string) {
	entries, _ := os.ReadDir(parent) // sweep reports a failure.
	for _, e := range entries {
		if w := abandoned(parent, e); w != nil {
			_ = w.lock.Close()
			names = append(names, e.Name())
		}
	}
	return names
}

// abandonParts hands the workspaces that belong to killed runs over to sweep. Their agents have kept the data, because
// a killed harness looks like a lost connection. It waits for agents that are still closing.
func abandonParts(ctx context.Context, parent string, killed []string) error {
	entries, err := os.ReadDir(parent)
	for _, e := range entries {
		if !isOwnRun(e) {
			continue
		}
		dir := filepath.Join(parent, e.Name())
		owner, _ := os.ReadFile(filepath.Join(dir, ownerName)) // A local run has none.
		if slices.Contains(killed, string(owner)) {
			err = errors.Join(err, await(ctx, func() (bool, error) { return abandon(dir) }))
		}
	}
	return err
}

// abandon tries to give a workspace an unlocked lock file.
func abandon(dir string) (done bool, err error) {
	lock, err := os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrNotExist) { // The workspace has been removed meanwhile.
		return true, nil
	}
	if err != nil {
		return true, err
	}
	defer lock.Close()
	if err := tryLock(lock); err != nil {
		return false, fmt.Errorf("the agent in %s still runs, for at most %v; try again later: %w", dir, lease, err)
	}
	_, err = os.Stat(lock.Name()) // The agent may just have removed it.
	return err == nil, err
}
