package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLinksOutOfTheArchiveLeadToTheCommit(t *testing.T) {
	const web = "https://github.com/twothirds-bft/twothirds/blob/abc/"
	r := release{
		commit:  "abc-dirty",
		shipped: []string{"SECURITY.md", "docs/adr/README.md"},
		tracked: []string{"SECURITY.md", "docs/adr/README.md", "client/README.md"},
	}
	for page, want := range map[string]string{
		"[a](../client/README.md#read)": "[a](" + web + "client/README.md#read)",
		"[a](../client), [b](adr)":      "[a](" + web + "client), [b](adr)",
	} {
		require.Equal(t, want, string(r.relink("docs/client.md", []byte(page))))
	}
	for _, page := range []string{
		"[a](../SECURITY.md#guarantees)", "[a](#here)", "[a](https://example.org)", "`As[T](x)`", "```\n[a](../client)\n```\n",
	} {
		require.Equal(t, page, string(r.relink("docs/client.md", []byte(page))))
	}
}

// Messages and help texts name pages of the manual, so whoever has the programs needs those too.
func TestManualIsShipped(t *testing.T) {
	t.Chdir("../../..")
	var r release

	require.NoError(t, r.describe())

	require.Subset(t, r.shipped, []string{"docs/recovery.md", "docs/protocol/spec.md", "docs/run.svg", "CHANGELOG.md", "SECURITY.md"})
	require.NotContains(t, r.shipped, "verifier/README.md")
}
