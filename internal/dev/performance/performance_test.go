package performance

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/doctable"
)

var measure = flag.Bool("measure", false, "measure the figures of the manual, and rewrite its pages")

// The root of the repository, and the pages that have figures.
const (
	root = "../../.."

	performancePage = "docs/performance.md"
	threatPage      = "docs/threat-model.md"
	readmePage      = "README.md"
	comparePage     = "benchmarks/compare/README.md"
)

// manual collects what the measurements change in the repository.
type manual struct {
	*runner

	blocks   []block
	pictures map[string]string // the new file for each path in the repository
}

// block is the text between the lines <!-- name --> and <!-- end --> of a page.
type block struct{ page, name, text string }

// put replaces a block with some paragraphs.
func (m *manual) put(page, name string, paragraphs ...any) {
	var texts []string
	for _, p := range paragraphs {
		texts = append(texts, strings.TrimSpace(fmt.Sprint(p))+"\n")
	}
	m.blocks = append(m.blocks, block{page, name, strings.Join(texts, "\n")})
}

// shell returns commands as a paragraph of Markdown.
func shell(commands ...string) string { return "```sh\n" + strings.Join(commands, "\n") + "\n```" }

// draw has twothirds report plot the results of some commands, and keeps one chart as a picture of the manual.
func (m *manual) draw(picture, chart string, from ...output) {
	command := "twothirds report"
	for _, o := range from {
		command += " ../" + filepath.Base(o.dir)
	}
	dir := filepath.Join(m.dir, "draw-"+chart)
	textFile := filepath.Join(dir, "output.txt")
	require.NoError(m.t, execute(`cd "$OUT" && `+command, dir, textFile), "see %s", textFile)
	m.pictures[picture] = filepath.Join(dir, "report", chart)
}

func (m *manual) write() {
	for _, b := range m.blocks {
		doctable.Write(m.t, filepath.Join(root, b.page), b.name, b.text)
	}
	for path, file := range m.pictures {
		picture, err := os.ReadFile(file)
		require.NoError(m.t, err)
		require.NoError(m.t, os.WriteFile(filepath.Join(root, path), picture, 0o644))
	}
}

// buildCommand puts this commit's twothirds into the PATH.
func buildCommand(t *testing.T) {
	dir := t.TempDir()
	text, err := exec.CommandContext(t.Context(), "go", "build", "-C", root, "-o", dir, "./cmd/twothirds").CombinedOutput()
	require.NoError(t, err, "%s", text)
	t.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
}

func TestMeasure(t *testing.T) {
	if !*measure {
		t.Skip("run make performance")
	}
	for _, name := range []string{"GOGC", "GOMEMLIMIT", "GOMAXPROCS"} {
		require.Empty(t, os.Getenv(name), "unset %s, because the figures are those of the default settings", name)
	}
	_, err := exec.LookPath("etcd")
	require.NoError(t, err, "%s says how to install etcd", comparePage)
	buildCommand(t)
	m := &manual{runner: newRunner(t, filepath.Join(root, "results/performance"), thisMachine), pictures: map[string]string{}}

	m.put(performancePage, "machine", "Every figure was measured at "+m.origin+".")
	m.auction()
	m.put(readmePage, "comparison", append(m.besideEtcd(), m.besideCometBFT()...))
	m.put(threatPage, "attacks", m.threats())
	m.submit()
	m.clusterSizes()
	m.regions()
	m.largeStates()
	if !t.Failed() {
		m.write()
	}
}
