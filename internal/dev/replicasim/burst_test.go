package replicasim

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

const (
	spenderCount = 2
	// spenderDelay is the time that a frame takes to a spender, so that deadlines and faults strike within a burst.
	spenderDelay = 500 * time.Microsecond
	// bundlingCallers are the further calls of Submit in a burst. It needs them because its first requests go alone.
	bundlingCallers = 6
)

// errUnexecuted marks an error which promises that its operation is never executed.
var errUnexecuted = errors.New("not executed")

// spenders are the clients that submit bursts. Unlike the others, they may give an operation up.
type spenders struct {
	list    []*client.Client
	gateway *gateway // uses the first client
	bursts  uint64   // that have begun
	deaf    atomic.Bool
}

func (c *cluster) connectSpenders() {
	if !c.config.Bursts {
		return
	}
	for i := range spenderCount {
		c.spenders.list = append(c.spenders.list, c.connect(firstSpenderKey+i, nil))
	}
	c.spenders.gateway = c.openGateway(c.spenders.list[0])
}

func (c *cluster) closeSpenders() {
	for _, cl := range c.spenders.list {
		_ = cl.Close() // the run is over
	}
	if g := c.spenders.gateway; g != nil {
		g.close()
	}
}

// hinder delays or drops the frames to the client with a key, if that is a spender.
func (s *spenders) hinder(key int, h transport.Handler) transport.Handler {
	if key < firstSpenderKey || key >= firstSpenderKey+spenderCount {
		return h
	}
	return func(from transport.Peer, frame []byte) {
		sleep(spenderDelay)
		if !s.deaf.Load() || len(frame) == 0 || message.Kind(frame[0]) != message.KindReply {
			h(from, frame)
		}
	}
}

// loseReplies drops all replies to the spenders, who must later get their outcomes from the session table.
func loseReplies(c *cluster, _ action) bool { return !c.spenders.deaf.Swap(true) }

// deliverReplies undoes loseReplies.
func deliverReplies(c *cluster, _ action) bool { return c.spenders.deaf.Swap(false) }

// burst submits N concurrent operations in each possible way, and lets Ms pass. Most of them exceed their allowance.
func burst(c *cluster, a action) bool {
	c.spenders.bursts++
	g := &generator{Rand: rand.New(rand.NewPCG(c.config.Seed, 2<<32+c.spenders.bursts))}
	launch := func(sender message.PublicKey, count int, submit func(context.Context, [][]byte)) {
		var ops [][]byte
		for range count {
			ops = append(ops, c.clients.beginCall(sender, pick[byte](g, opPlain, opHeavy, opLong, opLong)))
		}
		timeout := pick(g, patience, patience, time.Duration(1+g.IntN(20))*spenderDelay)
		c.repeat(func(i int) bool { return i == 0 }, func() {
			ctx, cancel := context.WithTimeout(c.ctx, timeout)
			defer cancel()
			submit(ctx, ops)
		})
	}
	member := pick(g, c.nodes...)
	for i := range a.N {
		s := spender{c, c.spenders.list[i%spenderCount]}
		key := c.key(firstSpenderKey + i%spenderCount).Public()
		launch(key, 1, s.do)
		launch(key, 1, s.doCertified)
		if i < spenderCount {
			launch(key, a.N, s.doAll)
		}
		launch(c.key(firstSpenderKey).Public(), 1, c.spenders.gateway.do)
		if p := member.running(); p != nil && !member.byzantine {
			launch(member.key.Public(), 1, p.submit)
		}
	}
	if p := member.running(); p != nil && !member.byzantine {
		for range bundlingCallers {
			launch(member.key.Public(), 1, p.submit)
		}
	}
	c.pass(a.duration())
	return true
}

// beginCall records a call of a burst, and returns its operation.
func (cs *clients) beginCall(sender message.PublicKey, op byte) []byte {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	id := uint32(len(cs.calls) + 1)
	cs.calls = append(cs.calls, call{id: id, op: op, crowd: true, after: cs.returned, sender: sender})
	return append(binary.BigEndian.AppendUint32(nil, id), op)
}

// inBurst reports whether beginCall has made an operation.
func (cs *clients) inBurst(op pbft.Op) bool {
	if len(op.Data) != 5 {
		return false
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	i := binary.BigEndian.Uint32(op.Data) - 1
	return i < uint32(len(cs.calls)) && cs.calls[i].sender == op.Client
}

// endCall records the outcome of a call of a burst. A result after a postponement reaches the milestone.
func (c *cluster) endCall(milestone string, op, result []byte, err error) {
	cs := &c.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.returned++
	call := &cs.calls[binary.BigEndian.Uint32(op)-1]
	call.order = cs.returned
	call.result, call.err = cs.app.decode(result, err)
	switch {
	case !call.postponed:
	case err == nil:
		c.reach(milestone)
	case errors.Is(err, errUnexecuted):
		c.reach(reachWithdrawn)
	case errors.Is(err, client.ErrForgotten):
		c.reach(reachForgotten)
	}
}

// submit calls Replica.Submit. The replica may have stopped.
func (p *process) submit(ctx context.Context, ops [][]byte) {
	c := p.node.cluster
	result, err := p.replica.Submit(ctx, ops[0])
	if err != nil && ctx.Err() == nil && !p.stops() {
		c.fail("outcome", "Submit has failed at %v: %v", p.node, err)
	}
	if err != nil && !is[*pbft.UnknownOutcomeError](err) {
		err = fmt.Errorf("%w: %w", errUnexecuted, err)
	}
	c.endCall(reachSubmit, ops[0], result, err)
}

// spender is one of the spenders.
type spender struct {
	cluster *cluster
	client  *client.Client
}

func (s spender) do(ctx context.Context, ops [][]byte) {
	result, err := s.client.Do(ctx, ops[0])
	s.resolve(reachDo, ops[0], result, err)
}

func (s spender) doAll(ctx context.Context, ops [][]byte) {
	results, errs := s.client.DoAll(ctx, ops)
	if errs == nil {
		errs = make([]error, len(ops))
	}
	for i, op := range ops {
		s.resolve(reachDoAll, op, results[i], errs[i])
	}
}

func (s spender) doCertified(ctx context.Context, ops [][]byte) {
	c, op := s.cluster, ops[0]
	starts := c.starts.Load()
	proof, err := s.client.DoCertified(ctx, op)
	unproven, _ := errors.AsType[*client.UnprovenError](err)
	switch {
	case unproven != nil:
		if c.starts.Load() == starts && c.signsAll() && strings.Contains(err.Error(), "no longer has") {
			c.fail("proof", "no replica has restarted, but operation %x has no proof: %v", op, err)
		}
		c.endCall(reachUnproven, op, unproven.Result, nil)
	case err != nil:
		s.resolve(reachProof, op, nil, err)
	default:
		c.checkProof(proof.Bytes(), op, proof.Result())
		c.endCall(reachProof, op, proof.Result(), nil)
	}
}

// signsAll reports whether only a restart can make a replica refuse to sign a result (spec X3).
func (c *cluster) signsAll() bool {
	return c.config.Replies == ampleCache && !c.config.Changes && !strings.Contains(c.config.Behaviour, "mutate")
}

// resolve ends a call once its outcome is known. It interrupts Resolve often, which must not change that outcome.
func (s spender) resolve(milestone string, op, result []byte, err error) {
	unknown, _ := errors.AsType[*client.UnknownOutcomeError](err)
	for wait := spenderDelay; is[*client.UnknownOutcomeError](err) && errors.Is(err, context.DeadlineExceeded); wait *= 2 {
		ctx, cancel := context.WithTimeout(s.cluster.ctx, wait)
		result, err = s.client.Resolve(ctx, unknown)
		cancel()
		milestone = reachResolve
	}
	if unknown == nil && errors.Is(err, context.DeadlineExceeded) || unknown != nil && errors.Is(err, caller.ErrGivenUp) {
		err = fmt.Errorf("%w: %w", errUnexecuted, err)
	}
	s.cluster.endCall(milestone, op, result, err)
}

// checkProof verifies a proof with only the genesis. It must name the block that has executed the operation.
func (c *cluster) checkProof(encoded, op, result []byte) {
	founders, err := cert.NewMembers(c.genesis)
	if err != nil {
		panic(err)
	}
	proof, err := cert.Verify(founders, encoded)
	if err != nil {
		c.fail("proof", "the proof of operation %x does not verify: %v", op, err)
		return
	}
	var e entry
	value, _ := c.config.App.decode(result, nil) // checkCall reports a malformed result
	_, _ = binary.Decode(value, binary.BigEndian, &e)
	if !bytes.Equal(proof.Operation(), op) || !bytes.Equal(proof.Result(), result) || proof.Block() != e.Block {
		c.fail("proof", "the proof of %+v is about operation %x in block %d", e, proof.Operation(), proof.Block())
	}
}
