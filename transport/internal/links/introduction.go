package links

import "github.com/twothirds-bft/twothirds/transport"

// introductionTurns bounds the turns of each end in one introduction. The next connection continues where it ended.
const introductionTurns = 16

// SetIntroducer sets the function for the introductions that begin from now on. It may be nil.
func (t *Table[P]) SetIntroducer(f transport.Introducer) { t.introducer.Store(&f) }

// Introduction returns this end's turns in the introduction on a connection to peer that was refused for a reason. It
// returns nil if there is to be none (spec G11).
func (t *Table[P]) Introduction(peer transport.Peer, why transport.Reason) (turn func(received []byte) (reply []byte)) {
	f, turns := t.introducer.Load(), 0
	if f == nil || *f == nil || why != transport.ReasonNotAdmitted && why != transport.ReasonClientsFull {
		return nil
	}
	return func(received []byte) []byte {
		turns++
		if turns > introductionTurns || len(received) > t.FrameBytesMax(transport.Client) {
			return nil
		}
		return (*f)(peer, received)
	}
}
