//go:build unix

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/state"
)

// shell runs a script in dir, stops at the first command that fails, and returns the standard output.
func shell(t *testing.T, dir, script string) string {
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s\n%s", script, &stderr)
	return strings.TrimSpace(string(out))
}

// makeNew runs `make new` for a directory myapp, and returns that directory.
func makeNew(t *testing.T, arguments string) string {
	dir := filepath.Join(t.TempDir(), "my $ervices", "myapp")
	t.Setenv("GOWORK", "off")
	t.Setenv("SERVICE", dir)
	shell(t, root, `make new DIR="$SERVICE" `+arguments)
	return dir
}

// start runs a replica of the service in dir until the test ends.
func start(t *testing.T, dir string, args ...string) *harness.Process {
	cmd := exec.Command(filepath.Join(dir, "myapp"), args...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	p, err := harness.StartProcess(cmd, harness.ProcessOptions{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Kill() })
	return p
}

// The service passes its test, and its count survives a crash of all four replicas.
func TestNewServiceRuns(t *testing.T) {
	longtest.Only(t)
	dir := makeNew(t, "")
	shell(t, dir, "go mod tidy -diff; go test; go tool twothirds testnet --out net; go build .; go build -o add/add ./add")
	require.FileExists(t, filepath.Join(dir, "net", "replica3", "node.toml"))
	require.Contains(t, read(t, dir, "go.mod"), "\ngo 1.27")

	require.NoError(t, os.RemoveAll(filepath.Join(dir, "net")))
	require.NoError(t, setuptest.Write(filepath.Join(dir, "net"), 4)) // with free ports
	for _, want := range []string{"1", "2"} {
		var replicas []*harness.Process
		for i := range 4 {
			replicas = append(replicas, start(t, dir, "-config", fmt.Sprintf("net/replica%d/node.toml", i)))
		}
		require.Equal(t, want, shell(t, dir, "add/add"))
		for _, r := range replicas {
			require.NoError(t, r.Kill())
		}
	}
}

// plant changes a line of a service's main.go, and imports package time for it.
func plant(t *testing.T, dir, right, wrong string) {
	file := filepath.Join(dir, "main.go")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Contains(t, string(text), right)
	edit := strings.NewReplacer(right, wrong, `"strconv"`, "\"strconv\"\n\t\"time\"")
	require.NoError(t, os.WriteFile(file, []byte(edit.Replace(string(text))), 0o600))
}

func TestPanicFailsOneOperation(t *testing.T) {
	longtest.Only(t)
	dir := makeNew(t, "")
	plant(t, dir, "tx.Set(name, count)", `tx.Set(name, count); if name == "boom" { panic(time.Second) }`)
	shell(t, dir, "go build .; go build -o add/add ./add")
	start(t, dir, "--dev")
	require.Eventually(t, func() bool { return exists(dir, "twothirds-dev/replica0/log.app") }, time.Minute, 10*time.Millisecond)

	require.Contains(t, shell(t, dir, "! add/add boom 2>&1"), state.ErrPanic.Error())

	require.Equal(t, "1", shell(t, dir, "add/add alice"))
}

// The Containerfile's commands run as plain processes, where the clone is out of reach.
func TestContainerfileBuildsWithoutTheClone(t *testing.T) {
	longtest.Only(t)
	dir := makeNew(t, "")
	file := read(t, dir, "deploy/Containerfile")
	build := regexp.MustCompile(`(?s)\nRUN (.*?)\n\n`).FindStringSubmatch(file)[1]
	licences := regexp.MustCompile(`COPY (vendor/.*) /usr`).FindStringSubmatch(file)[1]
	shell(t, dir, `go mod vendor; sed -i.old 's#=> .*#=> /missing#' go.mod vendor/modules.txt`)

	shell(t, dir, "VERSION=v1.2.3; "+strings.ReplaceAll(build, "/out/", "out/")+"; ls "+licences)

	require.Contains(t, shell(t, dir, "out/twothirds version"), "v1.2.3")
}

// The README's test finds the README's bug, and prints the report that the README shows.
func TestReadmeHasTheRealReport(t *testing.T) {
	longtest.Only(t)
	dir := makeNew(t, "")
	right, wrong, _ := strings.Cut(codeBlock(t, "README.md", "diff", "time.Now"), "\n+")
	plant(t, dir, strings.TrimPrefix(right, "-")+"\n", wrong)

	report := shell(t, dir, "go test | sed 's/ *$//'")

	require.Contains(t, report, codeBlock(t, "README.md", "text", "where to look"))
}

// The README's benchmark runs in a new service, and injects its fault.
func TestReadmeBenchmarkRuns(t *testing.T) {
	longtest.Only(t)

	report := shell(t, makeNew(t, ""), codeBlock(t, "README.md", "sh", "twothirds bench"))

	require.Contains(t, report, "equivocating-primary hit replicas [0]")
	require.Contains(t, report, "  safe: ")
}

// The tutorial's commands fetch the library from a git URL. A local repository with the working tree stands for that URL.
func TestInstallFromGit(t *testing.T) {
	longtest.Only(t)
	dir, scratch := t.TempDir(), t.TempDir()
	clone, err := filepath.Abs(root)
	require.NoError(t, err)
	t.Setenv("GOWORK", "off")
	t.Setenv("ROOT", clone)
	// With the library's checksums, the go command needs no checksum database.
	shell(t, dir, `mkdir add; cp "$ROOT/examples/tally/main.go" "$ROOT/go.sum" .; cp "$ROOT/examples/tally/add/main.go" add`)
	t.Setenv("GIT_CONFIG_GLOBAL", filepath.Join(scratch, "gitconfig"))
	t.Setenv("GIT_ALLOW_PROTOCOL", "file")
	t.Setenv("REPO", filepath.Join(scratch, "twothirds.git"))
	shell(t, root, `git init -q --bare "$REPO"
		export GIT_DIR="$REPO" GIT_WORK_TREE="$ROOT"
		git add -A
		git -c user.name=test -c user.email=test@example.com commit -q -m snapshot`)

	// A module cache of its own keeps the made-up version out of the user's cache, which serves as the first proxy.
	env := strings.Split(shell(t, root, "go env GOMODCACHE GOPROXY GOFLAGS")+"\n", "\n")
	t.Setenv("GOPROXY", "file://"+filepath.ToSlash(env[0])+"/cache/download,"+env[1])
	t.Setenv("GOFLAGS", env[2]+" -modcacherw")
	t.Setenv("GOMODCACHE", filepath.Join(scratch, "modules"))

	fromURL := strings.ReplaceAll(codeBlock(t, "docs/tutorial.md", "sh", "insteadOf"), "https://git.example.com/twothirds.git", `"file://$REPO"`)
	shell(t, dir, fromURL)
	require.Regexp(t, `^v0\.0\.0-\d{14}-`, shell(t, dir, "go list -m -f '{{.Version}}' github.com/twothirds-bft/twothirds"))
	shell(t, dir, "go list -deps . ./add tool") // every import resolves; TestNewServiceRuns compiles them

	// A service from make new has used the clone, and must no longer do so.
	shell(t, dir, `go mod edit -replace github.com/twothirds-bft/twothirds="$ROOT"`)
	shell(t, dir, strings.ReplaceAll(fromURL, "go mod init tickets\n", ""))
	require.Contains(t, shell(t, dir, "go list -m -f '{{.Dir}}' github.com/twothirds-bft/twothirds"), scratch)

	const pebbleSource = `github.com/cockroachdb/pebble\S* [^/ ]+ h1:`
	require.Regexp(t, pebbleSource, shell(t, dir, "cat go.sum"))
	withoutState := shell(t, dir, `cp "$ROOT/examples/counter/main.go" .; go mod tidy; cat go.sum`)
	require.NotRegexp(t, pebbleSource, withoutState, "Main, the client and the tool do not need Pebble")
}
