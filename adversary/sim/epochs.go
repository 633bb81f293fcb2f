package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Simulated replicas and clients follow changes of members as real ones do (spec G7, G11). A replica replaces its
// validator when the certificate arrives, and its core in the next turn. It tells others once the history is durable.

// membership is what a replica knows about the members.
type membership struct {
	validator *message.Door   // of the newest epoch that the process knows
	given     *message.Epochs // the history in its configuration; nil until the operator starts a joiner
	shown     *message.Epochs // the history that it may show to others
	absent    bool            // it has not been added yet, or has been removed
	clings    bool            // it is faulty and has been removed, and stays in its last epoch

	crashesByEpoch []Crash // their effects count from the end of an epoch
}

func (h *host) epoch() message.Epoch { return h.validator.Members().Epoch() }

// knows reports whether a replica is a member of the newest epoch that this one knows.
func (h *host) knows(id message.ReplicaID) bool { return h.validator.Members().Index(id) >= 0 }

// available reports whether the run waits for this replica.
func (h *host) available() bool { return !h.faulty && !h.lost && !h.absent }

// loadEpochs takes the longer of the histories in the configuration and the log. It reports whether the replica is
// still a member.
func (h *host) loadEpochs(r *core.Restored) bool {
	h.shown = h.given
	if r.Epochs != nil && r.Epochs.Epoch() > h.given.Epoch() {
		h.shown = r.Epochs
	}
	h.setValidator(h.w.validator.For(h.shown))
	if !h.faulty {
		h.w.onEpochDurable(h.shown) // the last process may have died before it could tell anybody
	}
	if !h.knows(h.id) {
		h.stop(memberRemoved)
		return false
	}
	h.w.Sometimes(switchTorn, r.Epochs != nil && r.State.Epoch < h.epoch())
	return true
}

func (h *host) setValidator(d *message.Door) {
	h.validator = d
	if h.liar != nil {
		h.liar.env.Door = d
	}
	if h.rations != nil {
		h.rations.SetMembers(d.Members())
	}
}

// advance follows an EPOCH message, and returns the request for the next certificate if its sender has more.
func (h *host) advance(m *message.EpochStatus) (*message.FetchEpoch, error) {
	if h.clings {
		return nil, nil
	}
	next, ask, err := h.validator.Follow(m)
	if next == h.validator {
		return ask, err
	}
	if h.clings = h.faulty && next.Members().Index(h.id) < 0; h.clings {
		h.w.Sometimes(removedStays, true)
		return nil, nil
	}
	h.w.Sometimes(epochDuringDownload, h.downloads())
	h.states.download.onEpoch(h.validator.Members(), next.Members())
	h.setValidator(next)
	h.armCrashes(h.epoch())
	if !h.faulty {
		h.w.oracle.onAdvanced(h)
	}
	if h.knows(h.id) {
		if h.states.machine != nil {
			h.states.machine.SetEpoch(next.Members(), next.Epochs().Root().Seq)
		}
		h.w.greetAdded(h)
	}
	h.wake(clock.Duration(h.src.Draw("turn", uint64(h.w.sc.TurnMax)+1)))
	return ask, nil
}

// armCrashes starts to count the effects of the crashes that wait for the beginning of an epoch.
func (h *host) armCrashes(epoch message.Epoch) {
	waiting := h.crashesByEpoch[:0]
	for _, c := range h.crashesByEpoch {
		if message.Epoch(c.Epoch) > epoch {
			waiting = append(waiting, c)
			continue
		}
		c.Effect += h.effects
		h.crashesByEffect = append(h.crashesByEffect, c)
		inOrder(h.crashesByEffect)
	}
	h.crashesByEpoch = waiting
}

// noteLastBlock arms the crashes of the next epoch if an output logs the last block of this one.
func (h *host) noteLastBlock(o *core.Output) {
	for i := 0; i < len(o.Persist) && len(h.crashesByEpoch) > 0; i++ {
		if b := o.Persist[i].Block; b != nil && b.Header.Seq == h.core.End() {
			h.armCrashes(h.epoch() + 1)
		}
	}
}

// onRemoved stops a replica that is no longer a member, once it has logged why.
func (h *host) onRemoved(o *core.Output) {
	if h.w.oracle.epochs[h.epoch()].lists(int(h.id)) {
		h.w.fail("G7", fmt.Sprintf("replica %d stops as removed, but it is a member of epoch %d", h.at, h.epoch()))
	}
	for _, r := range append(h.unsynced, o.Persist...) { //nolint:gocritic // the process ends
		h.write(r)
	}
	h.announce()
	h.stop(memberRemoved)
}

// announce tells clients and former members about a longer history, once it is durable. The core tells the members.
func (h *host) announce() {
	history := h.disk.epochs
	if history == nil || history.Epoch() <= h.shown.Epoch() {
		return
	}
	old := h.shown.Members()
	h.shown = history
	if !h.faulty {
		h.w.onEpochDurable(history)
	}
	for _, m := range old.List() {
		if history.Members().Index(m.ID) < 0 {
			h.greet(m.ID)
		}
	}
	for _, c := range h.w.clients {
		h.greetClient(c)
	}
}

// greet sends the first message on a new link to a replica.
func (h *host) greet(to message.ReplicaID) {
	if m := h.shown.Announce(); m != nil && to != h.id {
		h.transmit(to, &packet{from: h.id, msg: m})
	}
}

// greetAdded gives a replica links to the running members that it did not know in the previous epoch.
func (w *World) greetAdded(h *host) {
	before := h.validator.Epochs().Through(h.epoch() - 1).Members()
	for _, o := range w.hosts {
		if o.core != nil && h.knows(o.id) && before.Index(o.id) < 0 {
			h.connect(o)
		}
	}
}

// answerFetch returns the answer to a FETCH-EPOCH.
func (h *host) answerFetch(m *message.FetchEpoch) *message.EpochStatus {
	return &message.EpochStatus{Epoch: h.shown.Epoch(), Cert: h.shown.Cert(m.Epoch), Answer: true, Executed: h.app.seq, Again: h.fix.again}
}

// onEpochMessage handles the messages about epochs, which may come on any link. It reports whether p has one of them.
func (h *host) onEpochMessage(p *packet) bool {
	switch m := p.msg.(type) {
	case *message.FetchEpoch:
		h.whenRunning(func() { h.transmit(p.from, &packet{from: h.id, msg: h.answerFetch(m)}) })
	case *message.EpochStatus:
		h.whenRunning(func() {
			if ask, _ := h.advance(m); ask != nil {
				h.transmit(p.from, &packet{from: h.id, msg: ask})
			}
		})
	default:
		return false
	}
	return true
}

// whenRunning calls f at once, or when the pause of the process ends.
func (h *host) whenRunning(f func()) {
	if h.w.now.Before(h.pausedTo) {
		h.schedule(h.pausedTo, f)
	} else {
		f()
	}
}

// greetClient sends the first message on a new link to a client. A client has links only to the members that it knows.
func (h *host) greetClient(c *simClient) {
	if m := h.shown.Announce(); m != nil && c.index(h.id) >= 0 {
		h.tellClient(c, m)
	}
}

func (h *host) tellClient(c *simClient, m *message.EpochStatus) {
	if h.liar != nil {
		h.liar.lie(h.w.idOf(c.linkEnd), m)
	} else {
		h.forgeEpoch(c, m)
	}
}

func (h *host) forgeEpoch(c *simClient, m *message.EpochStatus) {
	h.w.links.send(h.at, c.linkEnd, m, action{run: func() { c.onEpoch(h, m) }})
}

// index returns the index of a replica among the members that the client knows, or -1.
func (c *simClient) index(id message.ReplicaID) int { return c.epochs.Members().Index(id) }

// onEpoch follows an EPOCH message, and asks its sender for the next certificate if it has more.
func (c *simClient) onEpoch(from *host, m *message.EpochStatus) {
	next, ask, err := c.epochs.Follow(c.w.verifier.Verifier, m)
	if err != nil || c.index(from.id) < 0 {
		return
	}
	c.follow(next)
	if c.index(from.id) < 0 {
		return
	}
	if c.caller != nil {
		c.caller.NoteEpoch(c.index(from.id), m.Epoch)
		c.following.announced[voterIn{m.Epoch, from.id}] = true
	}
	if ask != nil {
		c.ask(from, ask)
	}
}

func (c *simClient) ask(h *host, m *message.FetchEpoch) {
	c.w.links.send(c.linkEnd, h.at, m, action{run: func() {
		if h.core != nil {
			h.tellClient(c, h.answerFetch(m))
		}
	}})
}

// FetchEpoch asks all members whether the client's epoch has ended. Package caller calls it after a timeout.
func (c *simClient) FetchEpoch() {
	for _, h := range c.w.hosts {
		if len(c.w.sc.Changes) > 0 && h.core != nil && c.index(h.id) >= 0 {
			c.ask(h, &message.FetchEpoch{Epoch: c.epochs.Epoch()})
		}
	}
}

// follow passes to the members of a later epoch.
func (c *simClient) follow(history *message.Epochs) {
	old := c.epochs.Members()
	if history.Epoch() <= old.Epoch() {
		return
	}
	c.epochs = history
	if c.caller == nil {
		return
	}
	c.caller.SetMembers(history.Members(), c.w.now)
	c.onFollowed()
	c.followReads()
	for _, h := range c.w.hosts[:c.w.sc.Replicas] {
		if i := c.index(h.id); i >= 0 && h.core != nil && old.Index(h.id) < 0 {
			c.caller.LinkUp(i, c.w.now)
			h.greetClient(c)
		}
	}
	c.turn()
	c.checkNoneQuiet()
}

// unserved reports whether all changes have taken effect, and the client has no result from the last epoch yet.
func (c *simClient) unserved() bool {
	history := c.w.operator.epochs
	return history.Epoch() > 0 && int(history.Epoch()) == len(c.w.sc.Changes) && c.ackedAt <= history.Root().Seq
}
