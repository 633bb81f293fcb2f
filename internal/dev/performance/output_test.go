package performance

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// output is what a command has printed and saved.
type output struct {
	t                  testing.TB
	command, dir, text string
}

// matches returns the groups of each match of a pattern, in which a space stands for any number of spaces and tabs.
func (o output) matches(pattern string) (all [][]string) {
	spaced := regexp.MustCompile(" +").ReplaceAllString(pattern, `[ \t]+`)
	for _, match := range regexp.MustCompile("(?m)"+spaced).FindAllStringSubmatch(o.text, -1) {
		all = append(all, match[1:])
	}
	require.NotEmpty(o.t, all, "the output in %s does not match %s", o.dir, pattern)
	return all
}

func (o output) parse(texts []string) (numbers []float64) {
	for _, text := range texts {
		n, err := strconv.ParseFloat(text, 64)
		require.NoError(o.t, err, o.dir)
		numbers = append(numbers, n)
	}
	return numbers
}

// numbers returns the groups of all matches.
func (o output) numbers(pattern string) []float64 {
	return o.parse(slices.Concat(o.matches(pattern)...))
}

// row returns the groups of the only match.
func (o output) row(pattern string) []float64 {
	all := o.matches(pattern)
	require.Len(o.t, all, 1, "the matches of %s in %s", pattern, o.dir)
	return o.parse(all[0])
}

func (o output) number(pattern string) float64 { return o.row(pattern)[0] }

// withRange is a pattern for a median with its range, as the comparisons print it.
const withRange = `([\d.]+) \(([\d.]+) to ([\d.]+)\)`

// spread returns the only match of a pattern that ends with withRange.
func (o output) spread(pattern string) spread {
	n := o.row(pattern)
	return spread{median: n[0], low: n[1], high: n[2]}
}

// results returns what the command has saved with --out, in the order of the measurements.
func (o output) results() (all []*benchmarks.Result) {
	files, err := filepath.Glob(filepath.Join(o.dir, "*", benchmarks.ResultFile))
	require.NoError(o.t, err)
	require.NotEmpty(o.t, files, "%s has no result", o.dir)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(o.t, err)
		r := new(benchmarks.Result)
		require.NoError(o.t, json.Unmarshal(text, r), file)
		require.Empty(o.t, r.Unsafe, file)
		all = append(all, r)
	}
	return all
}

// spread is the median and the range of several runs.
type spread struct{ median, low, high float64 }

// spreadOf needs an odd number of runs.
func spreadOf(runs []float64) spread {
	sorted := slices.Sorted(slices.Values(runs))
	return spread{median: sorted[len(sorted)/2], low: sorted[0], high: sorted[len(sorted)-1]}
}

func (s spread) String() string {
	return fmt.Sprintf("%s (%s to %s)", amount(s.median), amount(s.low), amount(s.high))
}

// millis formats a spread of times.
func (s spread) millis() string {
	return fmt.Sprintf("%s (%s to %s)", millis(s.median), amount(s.low), amount(s.high))
}

// amount rounds to three significant digits, or to two below 100, and separates the thousands.
func amount(x float64) string {
	precision := 2
	if x < 99.5 {
		precision = 1
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(x, 'e', precision, 64), 64)
	switch {
	case rounded < 1:
		return fmt.Sprintf("%.2f", rounded)
	case rounded < 10:
		return fmt.Sprintf("%.1f", rounded)
	}
	text := fmt.Sprintf("%.0f", rounded)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func millis(x float64) string  { return amount(x) + " ms" }
func seconds(x float64) string { return amount(x) + " s" }
func percent(x float64) string { return fmt.Sprintf("%.0f%%", x) }

func TestAmount(t *testing.T) {
	for x, want := range map[float64]string{
		0.804: "0.80", 0.996: "1.0", 5.94: "5.9", 9.96: "10", 52.4: "52", 99.6: "100", 756.4: "756", 999.6: "1,000",
		11_349: "11,300", 1_234_567: "1,230,000",
	} {
		require.Equal(t, want, amount(x), x)
	}
}

func TestOutputIsReadByColumn(t *testing.T) {
	o := output{t: t, text: "16x1        etcd  3  1460 (1450 to 1590)  10.50 (9.80 to 11.00)\n16x1/reads  etcd  3  3030 (3030 to 3290)\n"}

	require.Equal(t, "1,460 (1,450 to 1,590)", o.spread(`^16x1 etcd \d+ `+withRange).String())
	require.Equal(t, spread{median: 3030, low: 1460, high: 3030}, spreadOf(append(o.numbers(`etcd \d+ (\d+)`), 3030)))
}
