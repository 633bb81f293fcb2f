// Package setup reads and writes a cluster's configuration, starts a replica from it, and runs its admin server. The
// configuration is a genesis.toml and, for each replica, a directory with its node.toml, key and log. The twothirds
// command and programs that embed a replica both use this package, so they accept the same files and report the same
// errors.
package setup

import (
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/transport"
)

// genesisRules bound the settings that matter only to replicas and clients, not to programs that verify proofs.
var genesisRules = configfile.Rules{
	"op_bytes": configfile.Bounds(1, client.DefaultFrameBytesMax-1<<10), // a signed operation must fit in a client's frame
	"sessions": configfile.Bounds(1, session.SessionsMax), "session_window": configfile.Bounds(session.WindowMin, session.WindowMax),
	"reply_bytes": configfile.Bounds[int64](1, session.ReplyBytesMax),
}

// Read decodes a configuration file into a struct.
func Read(path string, rules configfile.Rules, into any) (*configfile.TOML, error) {
	return genesis.ReadFile(path, configfile.Large, rules, into)
}

// ReadGenesis reads a genesis.toml. It also returns the members' addresses.
func ReadGenesis(path string) (message.Genesis, map[transport.Peer]string, error) {
	return genesis.Read(path, genesisRules, func(g message.Genesis, members []genesis.Member, about *configfile.TOML) {
		if _, err := (session.Config{}).Agreed(&g); err != nil {
			about.Wrong("session_window", "session_window = %d: must be a power of two", g.SessionWindow)
		}
		genesis.CheckAddresses(members, about)
	})
}
