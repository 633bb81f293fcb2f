// Command registry runs one replica of an asset registry that several organizations share. An organization is known by
// its public key. It can register any unused name as an asset, and transfer the assets that it owns. The signature is
// inside the operation (package deed), so an untrusted gateway can submit it.
//
// README.md has the commands that run it, with an HTTP gateway, a web page and a mirror in SQLite.
package main

import (
	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/state"
)

var rules = state.Config{Apply: apply, Expect: expect, Query: query, AdmitWatcher: admitWatcher}

func main() { twothirds.Main(state.Opener(rules)) }
