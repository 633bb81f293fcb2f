package refusals

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func counted(results ...string) *Counter {
	c := new(Counter)
	for _, r := range results {
		c.Add([]byte(r))
	}
	return c
}

func TestSummaryGroupsAndQuotes(t *testing.T) {
	c := counted("+", "-nonce 7 is used", "-\x1b[J\n\xff")

	c.Merge(counted("-nonce 18 is used"))

	const want = `The application refused 3 of 4 operations (75.0%), most often with "nonce 7 is used" or similar (2), "\x1b[J\n\xff" (1).`
	require.Equal(t, want, c.Summary(true).String())
}

func TestWarning(t *testing.T) {
	require.Empty(t, counted("+", "-no").Summary(true).Warning())
	require.Contains(t, counted("-no").Summary(true).Warning(), "no operation succeeded")
	require.Contains(t, counted("=00 succeeded 1 7").Summary(true).Warning(), "no operation succeeded")
	require.Contains(t, counted("+").Summary(false).Warning(), "never changed")
	require.Empty(t, counted("-1", "0").Summary(false).Warning(), "these are not results of package state")
}

func TestFrequentRefusalIsFoundAmongManyKinds(t *testing.T) {
	c := counted("+")
	for i := range 3 * kindsMax {
		c.Add(fmt.Appendf(nil, "-%c", 0x4e00+i))
		if i >= 2*kindsMax {
			c.Add([]byte("-" + strings.Repeat("x", i)))
		}
	}

	require.LessOrEqual(t, len(c.kinds), kindsMax)
	require.Equal(t, Refusal{Text: strings.Repeat("x", textMax) + "...", Count: kindsMax}, c.Summary(true).Frequent[0])
	require.Contains(t, c.Summary(true).String(), "99.9%")
}
