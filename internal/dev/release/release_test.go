//go:build unix

package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The archive for this system matches its checksum, and its programs run without Go or the checkout.
func TestArchiveRunsTheDemo(t *testing.T) {
	longtest.Only(t)
	run := func(dir string, env []string, name string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir, cmd.Env = dir, env
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	dist, top := t.TempDir(), "twothirds-v9.8.7-"+runtime.GOOS+"-"+runtime.GOARCH
	run("../../..", nil, "make", "archives", "VERSION=v9.8.7", "SYSTEMS="+runtime.GOOS+"/"+runtime.GOARCH, "ARGS=-quick -out "+dist)
	archive, err := os.ReadFile(filepath.Join(dist, top+".tar.gz"))
	require.NoError(t, err)
	sums, err := os.ReadFile(filepath.Join(dist, "SHA256SUMS"))
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("%x  %s.tar.gz\n", sha256.Sum256(archive), top), string(sums))

	run(dist, nil, "tar", "xzf", top+".tar.gz")
	dir := filepath.Join(dist, top)
	commit, committed, _ := strings.Cut(strings.TrimSpace(run(".", nil, "git", "log", "-1", "--no-show-signature", "--format=%H %ct")), " ")
	for _, name := range []string{"twothirds", "LICENSE", "NOTICE", "docs/recovery.md", "deploy/systemd/twothirds.service", "deploy/kubernetes/twothirds.yaml"} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, committed, strconv.FormatInt(info.ModTime().Unix(), 10), "the archive must not depend on when it was built")
	}
	for _, pattern := range []string{"cometbft/cometbft@*/NOTICE", "syndtr/goleveldb@*/LICENSE", "golang/freetype@*/licenses/ftl.txt"} {
		found, err := fs.Glob(os.DirFS(dir), "licenses/github.com/"+pattern)
		require.NoError(t, err)
		require.NotEmpty(t, found, pattern)
	}
	page, err := os.ReadFile(filepath.Join(dir, "docs/internals/architecture.md"))
	require.NoError(t, err)
	require.Contains(t, string(page), "/blob/"+commit+"/internal/")
	bare := []string{"PATH=" + dir, "TMPDIR=" + t.TempDir()}
	require.Contains(t, run(dir, bare, "./twothirds", "version"), "twothirds v9.8.7 "+commit)
	require.Contains(t, run(dir, bare, "./twothirds", "demo", "--for", "3s"), "all correct replicas have the state digest")
	require.Contains(t, run(dir, bare, "./twothirds-abci", "version"), "twothirds-abci v9.8.7 "+commit)
}

func TestModuleWithoutLicense(t *testing.T) {
	require.ErrorContains(t, files{}.addModule("example.com/m@v1.0.0", t.TempDir()), "found no licence")
}

// A program that was built from changed files must not claim to be the commit.
func TestChangedCheckoutIsStampedDirty(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	for _, args := range []string{"init -q", "-c user.name=test -c user.email=test@example.com commit -q --allow-empty -m first"} {
		out, err := exec.CommandContext(t.Context(), "git", strings.Fields(args)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	clean, changed := release{version: "v1.2.3"}, release{version: "v1.2.3"}
	require.NoError(t, clean.describe())
	require.Regexp(t, `^[0-9a-f]+$`, clean.commit)
	require.NoError(t, os.WriteFile("new.go", nil, 0o600))
	require.NoError(t, changed.describe())
	require.Equal(t, clean.commit+"-dirty", changed.commit)
}

func TestMistakenSystems(t *testing.T) {
	t.Setenv("PATH", "") // nothing may be built
	for _, systems := range [][]string{nil, {"linux"}, {"linux/amd64", "/arm64"}} {
		r := release{out: t.TempDir()}
		require.ErrorContains(t, r.run(systems), "such as linux/amd64")
	}
}

func TestZip(t *testing.T) {
	when := time.Unix(1e9, 0).UTC()
	archive, err := packZip([]entry{{"top/a.exe", 0o755, []byte("program")}}, when)
	require.NoError(t, err)
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	require.NoError(t, err)
	data, err := fs.ReadFile(r, "top/a.exe")
	require.NoError(t, err)
	require.Equal(t, "program", string(data))
	require.True(t, when.Equal(r.File[0].Modified))
}
