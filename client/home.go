package client

import (
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// reportHome logs when Config.Home loses or regains its effect (spec H8). Only New and then the sender call it.
func (c *Client) reportHome(members *message.Members) {
	if c.cfg.Home == (crypto.PublicKey{}) {
		return
	}
	i := members.IndexOfKey(c.cfg.Home)
	absent := i < 0 || members.At(i).Power == 0
	if absent == c.epochs.homeAbsent {
		return
	}
	log := c.cfg.Logger.With("home", crypto.FormatPublic(c.cfg.Home), "epoch", members.Epoch())
	c.epochs.homeAbsent = absent
	if absent {
		log.Warn("client: the home replica is not a voter, so results need f+1 replies")
	} else {
		log.Info("client: the home replica has become a voter")
	}
}
