package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The rule: a reader can finish the manual. Each page has a budget of words, as wc -w counts them, without its generated
// tables. If a page outgrows its budget, move a fact to the place that CONTRIBUTING.md gives it, and do not squeeze the sentences.

// guideBudgets has the written pages in docs.
var guideBudgets = map[string]int{
	"README.md": 300, "concepts.md": 900, "tutorial.md": 1700, "comparison.md": 500, "performance.md": 1000, "threat-model.md": 1500,

	"application.md": 1850, "embedding.md": 1200, "users.md": 600, "indexes.md": 400, "client.md": 1400, "http.md": 1550,
	"certified-results.md": 1150, "time.md": 500, "own-storage.md": 1750,

	"testing.md": 1800, "chaos.md": 700, "hosts.md": 300, "benchmarking.md": 1200,

	"deployment.md": 2100, "operations.md": 1850, "members.md": 1350, "backup.md": 1350, "upgrading.md": 750, "editions.md": 600,
	"recovery.md": 2600, "monitoring.md": 900, "status.md": 650, "configuration.md": 750, "keys.md": 650, "audit.md": 500, "forks.md": 650,

	"abci.md": 1700, "abci-rpc.md": 900, "cosmos.md": 1400,
}

// references are the pages in docs that are specifications or generated. They count only towards manualWords.
var references = map[string]bool{"format.md": true, "proofs.md": true, "memory-bound.md": true, "metrics.md": true}

var rootBudgets = map[string]int{"README.md": 1000, "CHANGELOG.md": 5000, "CONTRIBUTING.md": 1300}

const (
	guideWords    = 39_500 // the sum of guideBudgets
	manualWords   = 57_500 // all pages in docs, with their generated tables
	decisionWords = 30_000
)

var generatedTable = regexp.MustCompile(`(?ms)^<!-- [^\n]+ -->$.*?^<!-- end -->$`)

func words(text []byte) int { return len(strings.Fields(string(text))) }

func writtenWords(text []byte) int { return words(generatedTable.ReplaceAll(text, nil)) }

func TestPagesKeepTheirBudgets(t *testing.T) {
	var guides, manual, decisions, budgets int
	for _, f := range tree(t) {
		name := path.Base(f.path)
		switch {
		case path.Ext(name) != ".md":
		case f.dir() == "docs/adr":
			decisions += words(f.src)
		case f.dir() == "docs" && references[name]:
			manual += words(f.src)
		case f.dir() == "docs":
			assert.LessOrEqual(t, writtenWords(f.src), guideBudgets[name], "the words of %s", f.path)
			guides++
			budgets += guideBudgets[name]
			manual += words(f.src)
		case rootBudgets[f.path] > 0:
			assert.LessOrEqual(t, writtenWords(f.src), rootBudgets[f.path], "the words of %s", f.path)
		}
	}
	assert.Len(t, guideBudgets, guides, "a page with a budget is gone")
	assert.LessOrEqual(t, budgets, guideWords, "the sum of the budgets")
	assert.LessOrEqual(t, manual, manualWords, "the words of docs/*.md")
	assert.LessOrEqual(t, decisions, decisionWords, "the words of docs/adr")
}

func TestWrittenWords(t *testing.T) {
	const page = "one two\n<!-- keys -->\n| a | b |\n<!-- end -->\nthree\n<!-- more -->\nc\n<!-- end -->\nfour\n"
	require.Equal(t, 4, writtenWords([]byte(page)))
	require.Equal(t, 22, words([]byte(page)))
}
