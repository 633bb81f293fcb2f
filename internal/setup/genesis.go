// Package setup has the files that a cluster is run from, as `twothirds testnet` writes them: genesis.toml, and for
// each replica a folder with its node.toml, its key and its log. The command and programs that embed a replica read
// them by the same rules, and errors are in the files' words.
package setup

import (
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/files"
	"github.com/twothirds-bft/twothirds/internal/genesis"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/transport"
)

// genesisRules are for what concerns replicas and clients alone.
var genesisRules = files.Rules{
	"op_bytes": files.Bounds(1, client.DefaultFrameBytesMax-1<<10), // with its signature it is a client's frame
	"sessions": files.Bounds(1, session.SessionsMax), "session_window": files.Bounds(session.WindowMin, session.WindowMax),
	"reply_bytes": files.Bounds[int64](1, session.ReplyBytesMax),
}

// Read reads a file of a cluster.
func Read(path string, rules files.Rules, into any) (*files.TOML, error) {
	return genesis.ReadFile(path, rules, into)
}

// ReadGenesis reads a genesis.toml, and returns also where the members listen.
func ReadGenesis(path string) (message.Genesis, map[transport.Peer]string, error) {
	return genesis.Read(path, genesisRules, func(g message.Genesis, members []genesis.Member, about *files.TOML) {
		if _, err := (session.Config{}).Agreed(&g); err != nil {
			about.Wrong("session_window", "session_window = %d: want a power of two", g.SessionWindow)
		}
		genesis.CheckAddresses(members, about)
	})
}
