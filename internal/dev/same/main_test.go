package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWatchFitsTheNode(t *testing.T) {
	source, err := os.ReadFile("../../../" + turnFile)
	require.NoError(t, err)

	watching, err := addWatch(string(source))

	require.NoError(t, err)
	require.Contains(t, watching, "digest.Add(")
	require.Contains(t, watching, home+`/digest"`)
}

func TestCompareNamesTheFirstDifference(t *testing.T) {
	const base = "seed 1: a\nseed 2: b\nseed 3: c\n"
	require.NoError(t, compare(base, base))
	require.ErrorContains(t, compare(base, "seed 1: a\nseed 2: x\nseed 3: y\n"), "base: seed 2: b\nnow:  seed 2: x")
	require.ErrorContains(t, compare(base, "seed 1: a\n"), "base: seed 2: b")
}
