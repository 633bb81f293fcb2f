package cli

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Two examples have other rules than the programs of the same names in earlier releases, and must refuse those programs'
// data. All of that data has a genesis below message.FoundingLevel. The check is here because users copy the examples, and
// a copy has no such past (ADR 132).

const examplesPath = "github.com/twothirds-bft/twothirds/examples/"

// exampleMark is a file that the examples of releases 0.8 and 0.9 have left in each log directory.
const exampleMark = "example-in-edition-2"

// rewrittenExample returns the name of this program if it is one of those examples, or else "".
var rewrittenExample = func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Path != examplesPath+"tally" && info.Path != examplesPath+"auction" {
		return ""
	}
	return path.Base(info.Path)
}

// RefuseReleasedData returns an error if this program is an example, and the cluster may be that of a predecessor. It
// changes no file.
func RefuseReleasedData(n *setup.Node) error {
	name := rewrittenExample()
	if name == "" || n.Genesis.Level >= message.FoundingLevel {
		return nil
	}
	remedy := fmt.Sprintf("run 'go run ./examples/released/%s-0.9' with the same arguments", name)
	_, err := os.Stat(filepath.Join(string(n.Settings.Log), exampleMark))
	if err != nil { // the log is older, or has joined the cluster later
		remedy = fmt.Sprintf("if the cluster has the rules of release 0.8 or 0.9, %s; for older rules, run 'go run ./examples/released/%s'; "+
			"if it has never run, found it again with level = %d", remedy, name, message.FoundingLevel)
	}
	return fmt.Errorf("%s has level %d, so its data belongs to the %s of an earlier release, which has other rules; nothing has been changed; %s",
		n.GenesisFile, n.Genesis.Level, name, remedy)
}
