package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks what correct replicas state about feature levels and periods, and which requests they accept.

// support is a member's latest statement about the next level, as one replica has received it.
type support struct {
	at    clock.Instant // on the receiver's clock; zero if there is none
	alone bool
}

// confirmation says that a member has confirmed a level.
type confirmation struct {
	member message.ReplicaID
	level  uint32
}

// supportLasts is how long a statement counts (spec F2).
const supportLasts = 3 * statementRepeat

// noteSupport records the statements that a replica receives from their signers. A HELLO voids them.
func (h *host) noteSupport(v message.Verified) {
	if v.FromClient() {
		return
	}
	switch m := v.Message().(type) {
	case *message.Hello:
		delete(h.heard, v.From())
	case *message.Requests:
		for i := range m.List {
			if s, ok := m.List[i].Statement(); ok && s.Kind != message.StatementTick && m.List[i].Client == h.w.hosts[v.From()].signer.Public() {
				h.heard[v.From()] = support{h.now(), s.Alone}
			}
		}
	}
}

// onStatement checks a request that a correct replica signs. It may confirm a level only while it hears enough support
// (F2), and end a period only after the period has lasted (X11).
func (o *oracle) onStatement(h *host, r *message.Request) {
	s, ok := r.Statement()
	if ok && s.Kind != message.StatementTick && s.Level >= message.FoundingLevel {
		o.w.fail("F1", fmt.Sprintf("replica %d supports a rise to level %d", h.at, s.Level))
	}
	if ok && s.Kind == message.StatementConfirms {
		o.confirmed[confirmation{h.id, s.Level}] = true
	}
	switch l, sc := &o.sessions, &o.w.sc; {
	case !ok || h.diverged: // the model does not follow the execution of a diverged replica
	case s.Kind == message.StatementConfirms:
		e := o.epochs[h.core.Members().Epoch()]
		h.heard[h.id] = support{h.now(), s.Alone}
		all, alone := 0, 0
		for id, x := range h.heard { // order: sums
			if h.now().Sub(x.at) > supportLasts {
				continue
			}
			all++
			if x.alone {
				alone += e.powers[id]
			}
		}
		if all < len(e.Voters)+len(e.Observers) && alone < e.quorum() {
			o.w.fail("F2", fmt.Sprintf("replica %d confirms level %d, although only %d members have recently stated their support", h.at, s.Level, all))
		}
	case s.Kind == message.StatementTick && s.Number == l.period && o.w.elapsed()-l.periodFrom < (sc.Levels.Period-h.grain())/2: // a clock may be fast
		o.w.fail("X11", fmt.Sprintf("replica %d ends period %d after only %v", h.at, s.Number, o.w.elapsed()-l.periodFrom))
	}
}

// onLevel checks that a quorum has confirmed a level that begins (F2). A faulty replica may have confirmed anything.
func (o *oracle) onLevel(seq message.Seq, level uint32) {
	o.w.Sometimes(levelRisen, true)
	if level >= message.FoundingLevel {
		o.w.fail("F1", fmt.Sprintf("the cluster rises to level %d in block %d, although only a genesis may name that level", level, seq))
	}
	e := o.epochAt(seq)
	power := e.powerIf(func(r int) bool {
		return o.w.hosts[r].faulty || o.confirmed[confirmation{message.ReplicaID(r), level}]
	})
	if power < e.quorum() {
		o.w.fail("F2", fmt.Sprintf("level %d begins in block %d, although the members that may have confirmed it have a power of only %d", level, seq, power))
	}
}

// onBlockLogged checks that a block which a correct replica proposes or accepts has no expired level request (F3), and
// no request that needs a level which no logged block begins (F5).
func (o *oracle) onBlockLogged(h *host, r *core.Record) {
	if r.Block.Payload == nil {
		return
	}
	list, seq := r.Block.Payload.Requests, r.Block.Header.Seq
	if !o.levelLogged && o.w.sc.Levels.First == 0 && slices.ContainsFunc(list, func(q message.Request) bool { return q.ByDigest || q.Type == message.RequestQuery }) {
		o.w.fail("F5", fmt.Sprintf("replica %d accepts block %d, which has a request whose feature level has not begun", h.at, seq))
	}
	for i := range list {
		if q := &list[i]; q.Type == message.RequestLevel {
			o.levelLogged = true
			if q.Awaited >= message.FoundingLevel {
				o.w.fail("F1", fmt.Sprintf("replica %d accepts block %d, which requests level %d", h.at, seq, q.Awaited))
			}
			if q.Number < uint64(seq) {
				o.w.fail("F3", fmt.Sprintf("replica %d accepts block %d, whose level request has expired after block %d", h.at, seq, q.Number))
			}
		}
	}
}

// checkForms verifies the requests that a correct replica takes from a faulty one again, without the signature cache
// (X12).
func (o *oracle) checkForms(h *host, p *packet) {
	m, ok := p.msg.(*message.Requests)
	if !ok || p.err != nil || o.w.uncached == nil || !o.w.hosts[p.from].faulty {
		return
	}
	if _, err := o.w.uncached.For(h.validator.Epochs()).Verify(p.from, &message.Requests{List: slices.Clone(m.List)}); err != nil {
		o.w.fail("X12", fmt.Sprintf("replica %d accepts a request that a replica with an empty signature cache refuses: %v", h.at, err))
	}
}
