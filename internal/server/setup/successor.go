package setup

import (
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
)

// ReplaceAdvice is the advice for a replica that has lost its votes.
const ReplaceAdvice = "replace this member with 'twothirds member successor' (see docs/members.md)"

// replaceAdvice is ReplaceAdvice with this replica's arguments.
func (n *Node) replaceAdvice() string {
	return "replace this member with " + n.successorCommand() + " (see docs/members.md)"
}

func (n *Node) successorCommand() string {
	command := "`twothirds member successor --config " + remedy.ShellPath(n.File)
	if n.AppDir != "" {
		command += " --app-dir " + remedy.ShellPath(n.AppDir)
	}
	if n.Settings.Key == "" {
		command += " --public-key NEW_KEY"
	}
	if n.Clients().Keys != nil {
		command += " --client-key CLIENT_KEY_FILE"
	}
	return command + "`"
}

// UnfinishedSuccessor returns the path of a file that exists while the directory of a node.toml is between two members.
func UnfinishedSuccessor(nodeFile string) string { return nodeFile + ".successor.unfinished" }

// ReadSettings reads a node.toml, and none of the files that it names.
func ReadSettings(path string, into *NodeFile) (*configfile.TOML, error) {
	return Read(path, nodeRules, into)
}
