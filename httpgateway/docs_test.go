package httpgateway

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the table of errors in docs/http.md")

const guide = "../docs/http.md"

// declaredProblem matches the comment, name, status, title and outcome of a type of problem.
var declaredProblem = regexp.MustCompile(`(?m)((?:^\t//.*\n)*)^\t\w+ += kind\("(.+)", http\.Status(\w+), "(.+)", "(\w*)"\)$`)

// problemTable has a row for each type of problem in problem.go.
func problemTable(t *testing.T) string {
	source, err := os.ReadFile("problem.go")
	require.NoError(t, err)
	statuses := make(map[string]int)
	for status := 400; status < 600; status++ {
		statuses[strings.ReplaceAll(http.StatusText(status), " ", "")] = status
	}
	declared := declaredProblem.FindAllStringSubmatch(string(source), -1)
	require.Len(t, declared, strings.Count(string(source), "= kind("))
	var b strings.Builder
	b.WriteString("| Name | Status | `outcome` | Meaning |\n|---|---|---|---|\n")
	for _, m := range declared {
		comment, name, status, title, outcome := m[1], m[2], m[3], m[4], m[5]
		require.Contains(t, statuses, status)
		meaning := strings.Join(strings.Fields(title+". "+strings.ReplaceAll(comment, "\t//", "")), " ")
		fmt.Fprintf(&b, "| `%s` | %d | %s | %s |\n", name, statuses[status], outcome, meaning)
	}
	return b.String()
}

func TestTableOfTheGuide(t *testing.T) {
	text, err := os.ReadFile(guide)
	require.NoError(t, err)
	place := regexp.MustCompile(`(?s)<!-- problems -->\n.*?<!-- end -->`)
	require.Regexp(t, place, string(text))
	want := place.ReplaceAllLiteralString(string(text), "<!-- problems -->\n"+problemTable(t)+"<!-- end -->")
	if *rewrite {
		require.NoError(t, os.WriteFile(guide, []byte(want), 0o644))
		return
	}
	require.Equal(t, want, string(text), "run go test ./httpgateway -run TableOfTheGuide -rewrite")
}
