package liveheap

import (
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	manual = "../../../docs/memory-bound.md"
	mib    = 1 << 20
)

// formula is the manual's bound on the live heap. All sizes are in MiB.
type formula struct {
	variables map[string]float64 // at first those of the manual's example
	terms     map[string]term
	sum       float64 // in the example
}

type term struct {
	bound   string // a constant expression of Go, once the variables are replaced
	example float64
}

// readFormula reads the rows that end with a number from the tables in the manual's last section.
func readFormula(t *testing.T) *formula {
	t.Helper()
	page, err := os.ReadFile(manual)
	require.NoError(t, err)
	_, text, found := strings.Cut(string(page), "\n## The formula\n")
	require.True(t, found, "%s has no heading for the formula", manual)
	f := &formula{variables: make(map[string]float64), terms: make(map[string]term)}
	for _, row := range regexp.MustCompile(`(?m)^\| (.+?) \|(?:.*\|)?(.*)\| ([\d.]+) \|$`).FindAllStringSubmatch(text, -1) {
		example, err := strconv.ParseFloat(row[3], 64)
		require.NoError(t, err)
		switch name := row[1]; {
		case name == "**Sum**":
			f.sum = example
		case strings.HasPrefix(name, "`"):
			f.variables[strings.Trim(name, "`")] = example
		default:
			f.terms[name] = term{strings.Trim(row[2], "` "), example}
		}
	}
	return f
}

// bound returns the sum of the named terms, each rounded up.
func (f *formula) bound(t *testing.T, names ...string) (sum float64) {
	t.Helper()
	for _, name := range names {
		require.Contains(t, f.terms, name)
		expression := f.terms[name].bound
		for variable, value := range f.variables {
			expression = strings.ReplaceAll(expression, variable, fmt.Sprintf("%f", value))
		}
		result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, expression)
		require.NoError(t, err, name)
		value, _ := constant.Float64Val(result.Value)
		sum += math.Ceil(value)
	}
	return sum
}

func TestExampleFollowsFromTheFormula(t *testing.T) {
	f := readFormula(t)
	require.NotEmpty(t, f.terms)
	sum := 0.0
	for name, term := range f.terms {
		assert.InDelta(t, f.bound(t, name), term.example, 0, name)
		sum += term.example
	}
	assert.InDelta(t, sum, f.sum, 0)
}
