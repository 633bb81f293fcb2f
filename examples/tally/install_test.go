package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
)

// codeBlock returns a page's block in a language that contains mark.
func codeBlock(t *testing.T, page, language, mark string) string {
	text, err := os.ReadFile(filepath.Join("../..", page))
	require.NoError(t, err)
	for _, rest := range strings.Split(string(text), "```"+language+"\n")[1:] {
		if block, _, _ := strings.Cut(rest, "```"); strings.Contains(block, mark) {
			return block
		}
	}
	require.FailNow(t, page+" has no block with "+mark)
	return ""
}

// shell runs a script in dir, stops at the first command that fails, and returns the standard output.
func shell(t *testing.T, dir, script string) string {
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s\n%s", script, &stderr)
	return strings.TrimSpace(string(out))
}

// newProject returns a new directory with the replica and its client. It also has this module's go.sum, so that the test
// needs no checksum database.
func newProject(t *testing.T) (dir, root string) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	dir = t.TempDir()
	t.Setenv("GOWORK", "off")
	t.Setenv("ROOT", root)
	shell(t, dir, `mkdir add; cp "$ROOT/examples/tally/main.go" "$ROOT/go.sum" .; cp "$ROOT/examples/tally/add/main.go" add`)
	return dir, root
}

// The README's commands build the programs in a new module, with the library in a clone. The count survives a restart.
func TestInstallFromClone(t *testing.T) {
	longtest.Only(t)
	dir, _ := newProject(t)
	shell(t, dir, strings.ReplaceAll(codeBlock(t, "README.md", "sh", "-replace"), "/path/to/clone", `"$ROOT"`))
	shell(t, dir, "go tool twothirds testnet --out net; go build .; go build -o add/add ./add")
	require.FileExists(t, filepath.Join(dir, "tally"))
	require.FileExists(t, filepath.Join(dir, "net", "replica3", "node.toml"))

	require.NoError(t, os.RemoveAll(filepath.Join(dir, "net")))
	require.NoError(t, setuptest.Write(filepath.Join(dir, "net"), 4)) // with free ports
	for _, want := range []string{"1", "2"} {
		var replicas []*harness.Process
		for i := range 4 {
			cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "tally"), "-config", fmt.Sprintf("net/replica%d/node.toml", i))
			cmd.Dir, cmd.Stderr = dir, os.Stderr
			r, err := harness.StartProcess(cmd, harness.ProcessOptions{})
			require.NoError(t, err)
			replicas = append(replicas, r)
		}
		require.Equal(t, want, shell(t, dir, "add/add"))
		for _, r := range replicas {
			require.NoError(t, r.Kill())
		}
	}
}

// The README's test finds the README's bug, and prints the report that the README shows.
func TestReadmeHasTheRealReport(t *testing.T) {
	longtest.Only(t)
	dir, _ := newProject(t)
	right, wrong, _ := strings.Cut(codeBlock(t, "README.md", "diff", "time.Now"), "\n+")
	edit := strings.NewReplacer(strings.TrimPrefix(right, "-")+"\n", wrong, `"strconv"`, "\"strconv\"\n\t\"time\"")
	program := edit.Replace(codeBlock(t, "README.md", "go", "func main"))
	test := codeBlock(t, "README.md", "go", "func TestTally")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main_test.go"), []byte(test), 0o600))
	shell(t, dir, strings.ReplaceAll(codeBlock(t, "README.md", "sh", "-replace"), "/path/to/clone", `"$ROOT"`))

	report := shell(t, dir, "go test | sed 's/ *$//'")

	require.Contains(t, report, codeBlock(t, "README.md", "text", "where to look"))
}

// The tutorial's commands fetch the library from a git URL. A local repository with the working tree stands for that URL.
func TestInstallFromGit(t *testing.T) {
	longtest.Only(t)
	dir, root := newProject(t)
	scratch := t.TempDir()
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

	shell(t, dir, strings.ReplaceAll(codeBlock(t, "docs/tutorial.md", "sh", "insteadOf"), "https://git.example.com/twothirds.git", `"file://$REPO"`))
	require.Regexp(t, `^v0\.0\.0-\d{14}-`, shell(t, dir, "go list -m -f '{{.Version}}' github.com/twothirds-bft/twothirds"))
	shell(t, dir, "go list -deps . ./add tool") // every import resolves; TestInstallFromClone compiles them

	const pebbleSource = `github.com/cockroachdb/pebble\S* [^/ ]+ h1:`
	require.Regexp(t, pebbleSource, shell(t, dir, "cat go.sum"))
	withoutState := shell(t, dir, `cp "$ROOT/examples/counter/main.go" .; go mod tidy; cat go.sum`)
	require.NotRegexp(t, pebbleSource, withoutState, "Main, the client and the tool do not need Pebble")
}

// The README shows the replica in full, and it is short.
func TestReadmeHasThePrograms(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	source, err := os.ReadFile("main.go")
	require.NoError(t, err)

	_, program, _ := strings.Cut(string(source), "\npackage main\n")

	require.Contains(t, string(readme), "```go\npackage main\n"+program+"```")
	require.LessOrEqual(t, 1+strings.Count(program, "\n"), 30)
}
