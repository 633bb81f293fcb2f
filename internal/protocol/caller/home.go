package caller

import "github.com/twothirds-bft/twothirds/pbft/message"

// isHome reports whether a member is the client's home. It compares keys, because indexes change with the members (spec
// H8). Observers need no test, since they are never repliers and Wanted drops their replies.
func (c *Caller) isHome(member int) bool {
	return c.members.At(member).Key == c.cfg.Home
}

// trusts reports whether a member's reply needs no second one, because it carries results from the home (spec H5, H6).
func (c *Caller) trusts(member int, x *Call, r *message.Reply) bool {
	return c.isHome(member) && x.ops != nil && r.Code == message.ReplyOK
}
