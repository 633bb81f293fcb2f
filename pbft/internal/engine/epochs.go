package engine

import (
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// An epoch begins in three steps. The goroutine that gets the certificate replaces the validator at once, so that the
// next message on the same link is checked for the new epoch (advance). The node then replaces the core in its next
// turn. Once the new core's first output is durable, the certificate may be sent to anyone (announce).

// epochs is the engine's part in changes of the members (spec G7, G11).
type epochs struct {
	mu      sync.Mutex                     // is held while the validator and the members of the other parts are replaced
	durable atomic.Pointer[message.Epochs] // the history that may be shown to others
	greeted sync.Map                       // by member: the epoch in which it last got HELLO before the answer to a ping
}

// Validator returns the validator of the newest known epoch.
func (e *Engine) Validator() *message.Door { return e.pool.Door() }

// Epochs returns the history of the members, as far as it is durable.
func (e *Engine) Epochs() *message.Epochs { return e.epochs.durable.Load() }

// advance follows an EPOCH message, and returns the request for the next certificate if its sender has more.
func (e *Engine) advance(m *message.EpochStatus) (*message.FetchEpoch, error) {
	e.epochs.mu.Lock()
	defer e.epochs.mu.Unlock()
	old := e.pool.Door()
	door, ask, err := old.Follow(m)
	if door == old {
		return ask, err
	}
	if e.OnEpoch != nil {
		e.OnEpoch(door)
	}
	e.pool.SetEpoch(door)
	if door.Members().Index(e.Core.Self) >= 0 {
		e.Peers.SetMembers(door.Members())
		e.Snapshots.SetEpoch(door.Epochs())
	}
	e.wake()
	return ask, nil
}

// announce is called once a history is durable. The core tells the members, and this tells clients and former members.
func (e *Engine) announce(history *message.Epochs) {
	e.setDurable(history)
	e.Peers.TellOthers(history.Announce())
}

// setDurable records the durable history, and warns if that nears its limit (spec G6).
func (e *Engine) setDurable(history *message.Epochs) {
	left, few := history.ChangesLeft()
	e.Measures.ChangesLeft.Store(int64(left))
	e.epochs.durable.Store(history)
	if few {
		e.Log.Warn("the history of members nears its limit; plan to restore a backup as a new cluster", "epoch", history.Epoch(), "changes_left", left)
	}
}

// onEpochMessage handles the messages about epochs, which may come on any link. It reports whether m was one of them.
func (e *Engine) onEpochMessage(from transport.Peer, m message.Message) bool {
	switch m := m.(type) {
	case *message.FetchEpoch:
		if !e.Peers.AwaitConnect() {
			return true
		}
		history := e.Epochs()
		e.mu.Lock()
		executed, level, newcomer := e.published.Core.Applied, e.published.Level.Current, e.published.newcomer
		e.mu.Unlock()
		e.Peers.Tell(from, &message.EpochStatus{
			Epoch: history.Epoch(), Cert: history.Cert(m.Epoch), Answer: true, Newcomer: newcomer,
			Executed: executed, Again: e.Core.Again, Level: level, Learner: e.Core.Learner, Fixed: !e.Peers.CanChange(),
		})
	case *message.EpochStatus:
		if !e.Peers.AwaitConnect() {
			return true
		}
		if ask, _ := e.advance(m); ask != nil { // the validator has refused an invalid certificate
			e.Peers.Tell(from, ask)
		}
	default:
		return false
	}
	return true
}

// Introduce is the transport.Introducer: it talks to a peer that this replica has refused, or that has refused it (spec
// G11). Each end names its epoch, and the one that is ahead adds the certificate that ends the other's. It gives that
// only to a member of that epoch, so a stranger learns nothing but a number. Anything else ends the introduction, so a
// connection causes at most one verification that fails.
func (e *Engine) Introduce(peer transport.Peer, received []byte) []byte {
	var cert *message.EpochCert
	if received != nil {
		theirs := e.takeIntroduction(received)
		if theirs == nil {
			return nil
		}
		if theirs.Epoch <= e.Validator().Members().Epoch() {
			history := e.Epochs()
			if cert = history.Cert(theirs.Epoch); cert == nil || history.Through(theirs.Epoch).Members().IndexOfKey(peer) < 0 {
				return nil
			}
		}
	}
	reply, _ := wire.Append(nil, &message.EpochStatus{Epoch: e.Validator().Members().Epoch(), Cert: cert}) // nil after an error
	return reply
}

// takeIntroduction follows a turn of an introduction. It returns nil unless that is a valid EPOCH message.
func (e *Engine) takeIntroduction(received []byte) *message.EpochStatus {
	if len(received) == 0 || message.Kind(received[0]) != message.KindEpoch || e.Err() != nil {
		return nil
	}
	decoded, err := wire.Decode(received)
	m, ok := decoded.(*message.EpochStatus)
	if err != nil || !ok {
		return nil
	}
	if _, _, err := e.Validator().Follow(m); err != nil { // before advance, whose lock the members need
		return nil
	}
	_, _ = e.advance(m) // it is valid, and the next turn asks for more
	return m
}

// greetAgain sends a member HELLO before its first ping of an epoch is answered. It may have been in an earlier epoch
// when the link came up, and so unable to check its own votes or the certificates of snapshots (spec G9, G10).
func (e *Engine) greetAgain(from transport.Peer, v message.Verified) {
	m, ok := v.Message().(*message.Status)
	if !ok || m.Epoch == 0 || m.Epoch != v.Epoch() || m.Nonce == 0 {
		return
	}
	if last, _ := e.epochs.greeted.Swap(v.From(), m.Epoch); last != m.Epoch && e.Peers.AwaitConnect() {
		e.Peers.Tell(from, e.pool.Hello(v.From()))
		e.Snapshots.Update(func(x *transfer.Machine) { x.Reached(v.From()) })
	}
}
