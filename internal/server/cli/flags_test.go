package cli

import (
	"bytes"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

// parse parses the arguments with the flags that declare adds.
func parse(t *testing.T, declare func(*cobra.Command), args ...string) error {
	t.Helper()
	cmd := &cobra.Command{}
	declare(cmd)
	return cmd.ParseFlags(args)
}

func TestLists(t *testing.T) {
	for text, want := range map[string][]int{"1": {1}, "1,64, 256": {1, 64, 256}, "1_000,0x10,0": {1000, 16, 0}, "-5": {-5}} {
		var got []int
		require.NoError(t, parse(t, func(c *cobra.Command) { List(c, &got, "n", []int{7}, "") }, "--n", text))
		require.Equal(t, want, got, text)
	}
	var got []int
	require.NoError(t, parse(t, func(c *cobra.Command) { List(c, &got, "n", []int{7}, "") }, "--n", "1,2", "--n", "3"))
	require.Equal(t, []int{1, 2, 3}, got)

	for _, text := range []string{"1,000", "10,000", "1,", ",1", "", "1;2", "1 000", "1k", "1.5", "one"} {
		require.Error(t, parse(t, func(c *cobra.Command) { List(c, &got, "n", nil, "") }, "--n", text), text)
	}
	var rates []float64
	require.ErrorContains(t, parse(t, func(c *cobra.Command) { List(c, &rates, "n", nil, "") }, "--n", "20,000"), `"000" is not a valid number; write it without commas or leading zeros, such as 1000`)
	var words []string
	require.NoError(t, parse(t, func(c *cobra.Command) { List(c, &words, "n", []string{"x"}, "") }, "--n", "crash, 01..05"))
	require.Equal(t, []string{"crash", "01..05"}, words)
	require.NoError(t, parse(t, func(c *cobra.Command) { List(c, &words, "n", []string{"x"}, "") }, "--n", ""))
	require.Empty(t, words)
}

func TestNumbers(t *testing.T) {
	n := 0
	declare := func(c *cobra.Command) { Number(c, &n, "n", 4, 1, 100, "") }
	require.NoError(t, parse(t, declare))
	require.Equal(t, 4, n)
	require.NoError(t, parse(t, declare, "--n", "100"))
	require.Equal(t, 100, n)
	for text, want := range map[string]string{
		"0": "must be at least 1", "101": "must be at most 100", "1,000": `"1,000" is not a valid number`, "010": `"010" is not a valid number`, "": "not a valid number", "99999999999999999999": "not a valid number",
	} {
		require.ErrorContains(t, parse(t, declare, "--n", text), want, text)
	}
	var d time.Duration
	for text, want := range map[string]string{"10": "not a duration; write a number with a unit, such as 10s", "-1s": "must be at least 0s", "10 s": "not a duration"} {
		require.ErrorContains(t, parse(t, func(c *cobra.Command) { Number(c, &d, "d", 0, 0, Forever, "") }, "--d", text), want, text)
	}
	var f float64
	require.Error(t, parse(t, func(c *cobra.Command) { Number(c, &f, "f", 0, 0, 10, "") }, "--f", "NaN"))
	var u uint64
	require.NoError(t, parse(t, func(c *cobra.Command) { Number(c, &u, "u", 0, 0, math.MaxUint64, "") }, "--u", fmt.Sprint(uint64(math.MaxUint64))))
	require.Equal(t, uint64(math.MaxUint64), u)
}

// The progress line is removed before other output, and never wraps.
func TestProgress(t *testing.T) {
	var b bytes.Buffer
	p := &Progress{&b}
	p.Show("%d runs", 7)
	p.Clear()
	const narrow, wide, erase = "\033[?7l", "\033[?7h", "\r\033[K"
	require.Equal(t, erase+narrow+"7 runs"+wide+erase, b.String())
	p = nil
	p.Show("discarded")
	p.Clear()
}
