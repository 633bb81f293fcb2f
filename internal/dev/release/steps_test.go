package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The help of .ci/run describes exactly the steps that the script has, in their order.
func TestHelpOfTheRunListsItsSteps(t *testing.T) {
	script, err := os.ReadFile("../../../.ci/run")
	require.NoError(t, err)
	help, err := os.ReadFile("../../../.ci/run.txt")
	require.NoError(t, err)

	for list, title := range map[string]string{"gate": "Steps of the gate", "full": "Steps of the full run"} {
		steps := regexp.MustCompile(`(?m)^` + list + `=\(([^)]*)\)`).FindSubmatch(script)
		require.NotNil(t, steps, list)
		_, section, _ := strings.Cut(string(help), title)
		section, _, _ = strings.Cut(section, "\n\n")
		var described []string
		for _, m := range regexp.MustCompile(`(?m)^  ([\w-]+(?:, [\w-]+)*)`).FindAllStringSubmatch(section, -1) {
			described = append(described, strings.Split(m[1], ", ")...)
		}
		require.Equal(t, strings.Fields(string(steps[1])), described, ".ci/run.txt: %s", title)
	}
}
