package harness

import (
	"context"
	"fmt"
	"io/fs"
	"os"
)

// shareMax bounds a directory that is copied between hosts, which happens in memory.
const shareMax = 256 << 20

// Share returns the path at which Run for the replica to can read a subdirectory of the stopped replica from. It copies
// the directory if the replicas are on ssh hosts.
func (c *Cluster) Share(ctx context.Context, from, to int, dir string) (path string, err error) {
	dir = fmt.Sprintf("replica%d/%s", from, dir)
	if c.remote() {
		err = c.copyTree(ctx, from, to, dir)
	}
	return "../" + dir, err
}

func (c *Cluster) copyTree(ctx context.Context, from, to int, dir string) error {
	files, err := call[[]file](ctx, c, from, "Tree", dir)
	if err == nil {
		_, err = call[none](ctx, c, to, "Install", installation{Files: files})
	}
	return err
}

// Tree reads a subdirectory of the run's directory.
func (a *agent) Tree(dir string, files *[]file) error {
	root, size := os.DirFS(a.space.dir), int64(0)
	err := fs.WalkDir(root, dir, func(name string, _ fs.DirEntry, _ error) error {
		info, err := fs.Stat(root, name)
		if err == nil {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		return err
	}
	if size > shareMax {
		return fmt.Errorf("%s has more than %d MiB", dir, shareMax>>20)
	}
	*files, err = readTree(root, dir)
	return err
}
