package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

func TestCopiesHaveTheirFiles(t *testing.T) {
	for from, example := range examples {
		dir := filepath.Join(t.TempDir(), "My-shop")
		s, err := newService(root, from, dir)
		require.NoError(t, err)

		require.NoError(t, s.writeFiles())

		require.Contains(t, read(t, dir, "deploy/My-shop.service"), "\nExecStart=/usr/local/bin/My-shop node --config")
		require.Contains(t, read(t, dir, "deploy/Containerfile"), "-t my-shop .")
		require.Contains(t, read(t, dir, ".gitignore"), "\n*.pem\n")
		require.Contains(t, read(t, dir, "README.md"), "`"+example.start+"`")
		err = filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				require.NotRegexp(t, `MYAPP|"`+library+`/(internal|examples)/`, read(t, file), file)
			}
			return err
		})
		require.NoError(t, err)
	}
}

func TestBadArgumentsAreExplained(t *testing.T) {
	for _, c := range []struct{ from, dir, want string }{
		{"registry", "myapp", "choose auction or tally"},
		{"../examples/tally", "myapp", "choose auction or tally"},
		{"tally", "my app", "use ASCII letters"},
		{"tally", "a\nExecStart=b", "use ASCII letters"},
		{"tally", "-app", "use ASCII letters"},
		{"tally", "twothirds", "choose another name"},
		{"tally", "add", "choose another name"},
		{"tally", "myapp/v2", "choose another name"},
	} {
		_, err := newService(root, c.from, c.dir)

		require.ErrorContains(t, err, c.want)
	}
}

func TestUsedPathIsRefused(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "notes")
	require.NoError(t, os.WriteFile(file, []byte("mine"), 0o600))
	for _, path := range []string{dir, file} {
		s, err := newService(root, "tally", path)
		require.NoError(t, err)

		require.ErrorContains(t, s.create(t.Context()), "name a new directory")

		require.Equal(t, "mine", read(t, file))
		require.False(t, exists(dir, "main.go"))
	}
}

func TestFailureLeavesTheDirectoryAsItWas(t *testing.T) {
	t.Setenv("PATH", "") // so there is no go command
	empty := t.TempDir()
	for _, dir := range []string{empty, filepath.Join(empty, "myapp")} {
		s, err := newService(root, "tally", dir)
		require.NoError(t, err)

		require.ErrorContains(t, s.create(t.Context()), "go mod init")

		entries, err := os.ReadDir(empty)
		require.NoError(t, err)
		require.Empty(t, entries)
	}
}
