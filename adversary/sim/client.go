package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// simClient simulates successive client processes that share one key. It keeps Ahead operations outstanding until the
// run has decided enough blocks. As in a real client, package caller decides what to send, where and when, and which
// results to accept. The simulator provides time, links and operations.
type simClient struct {
	w       *World
	id      int
	linkEnd int // index among the link endpoints
	signer  crypto.Signer
	key     message.PublicKey
	home    message.PublicKey // of the replica that the process trusts, or zero
	src     Source
	jitter  Source          // for retry jitter and homes; separate from src so that retries do not change the operations
	epochs  *message.Epochs // the history of the members, which outlasts a process
	caller  *caller.Caller  // nil before the first process
	nonce   uint64          // number of the process
	alarm   events.Alarm

	reading   reading
	watching  watching
	following following
	targets   targets
	lateness  lateness
	user      user
	proofs    []*proof // those that the process still collects

	groups         uint64            // number of times that the client has submitted a group of operations
	open           []*call           // outstanding calls, oldest first
	ended          []*caller.Call    // calls whose outcome is not recorded yet
	reply          *message.Reply    // the reply being handled, which caused the outcomes in ended
	lastBroadcast  *message.Requests // last requests sent; with Wide they go to all replicas at once
	acked          int
	rejected       int               // requests that were rejected since the last acknowledgement
	rejection      error             // the reason for the last rejection; nil if the process still bundles
	ackedAt        message.Seq       // highest block from which it has accepted a reply
	hasSession     bool              // a session was opened
	openingSince   *clock.Duration   // when the outstanding session opening was sent, or nil
	ackedInSession int               // requests acknowledged in this session
	lastSigned     []message.Request // most recently signed requests, to be resent in the next session
}

// call is the simulator's record of a request.
type call struct {
	call       *caller.Call
	operations []*Op             // entries of the history, in the order of the request
	at         clock.Duration    // when its first operation was submitted; if sessions are evicted, when it was signed
	effects    []place           // of the operations that were executed
	abandoned  []*Op             // those that the user has canceled with an unknown outcome
	postponed  bool              // some operations were submitted again
	signed     []message.Request // all requests that have carried its operations

	sent map[message.Digest]map[voterIn]bool // the correct replicas that have sent each result
}

// retryMax is short so that clients notice quickly when the network has healed.
const retryMax = 2 * clock.Second

// frameOverhead is more than a frame adds to the operations of one request.
const frameOverhead = 1 << 10

func newClient(w *World, id int, s crypto.Signer, src, jitter Source) *simClient {
	c := &simClient{w: w, id: id, linkEnd: len(w.hosts) + id, signer: s, key: s.Public(), src: src, jitter: jitter, epochs: w.validator.Epochs()}
	c.user = user{src: split(src, 54), taken: map[requestKey]bool{}}
	return c
}

// start starts a client process with links to all replicas. Each new process opens a session that replaces the previous
// one.
func (c *simClient) start() { c.startWith(false) }

// startWith is like start. If setBack is true, the first nonce is below that of the previous session.
func (c *simClient) startWith(setBack bool) {
	c.nonce++
	nonce := c.nonce << 32
	if setBack {
		nonce = c.user.lastNonce - uint64(clock.Millisecond)
	}
	c.user.down = map[message.ReplicaID]bool{}
	c.openingSince = nil
	c.ackedInSession, c.following, c.home = 0, newFollowing(), c.chooseHome()
	c.lateness = lateness{heard: make([]uint64, c.w.sc.Replicas)}
	if c.rejected == 0 {
		c.rejection = nil
	}
	c.caller = caller.New(caller.Config{
		Key: c.key, Members: c.epochs.Members(), Unsigned: c.w.sc.Unsigned, Bundle: max(c.w.sc.Bundle, 1), OpBytesMax: c.w.validator.Limits().OpBytes, RetryMax: retryMax,
		Prefer: c.w.sc.Prefer, Home: c.home, FrameBytesMax: max(caller.FrameBytesMax, c.w.sc.OpBytes+frameOverhead),
		Window: c.w.sc.ClientWindow,
		Nonce:  func() uint64 { return nonce },
		Jitter: func(d clock.Duration) clock.Duration {
			return d + clock.Duration(c.jitter.Draw("jitter", uint64(d/4)+1))
		},
		Divided:   c.onDivided,
		Ended:     c.onEnded,
		Postponed: c.onPostponed,
	}, c.w.now)
	c.startReading()
	c.startWatching()
	c.targets, c.proofs = targets{views: make([]message.View, c.w.sc.Replicas), relinked: make([]bool, c.w.sc.Replicas)}, nil
	for i := range c.epochs.Members().Len() {
		c.caller.LinkUp(i, c.w.now)
	}
	for _, h := range c.w.hosts {
		h.preferring.forget(c.key)
		if h.core != nil {
			h.greetClient(c)
			h.announceView(c)
		}
	}
	c.caller.Open()
	c.turn()
}

func (c *simClient) onEnded(x *caller.Call) {
	c.noteEnded(x)
	c.ended = append(c.ended, x)
}

// turn sends what is due.
func (c *simClient) turn() {
	next := c.caller.Turn(c.w.now, c)
	if c.releaseProofs((*proof).failed) { // the caller has given them up
		next = c.caller.Turn(c.w.now, c)
	}
	c.checkTargets()
	if what := c.checkLateness(); what != "" {
		c.w.fail("T13", fmt.Sprintf("client %d %s", c.id, what))
	}
	c.recordOutcomes()
	if c.openingSince != nil {
		c.checkWait(*c.openingSince, 0)
	}
	if len(c.open) > 0 {
		c.checkWait(c.open[0].at, c.open[0].call.Request().Number)
	}
	c.alarm.Set(next, c.w.at, c.turn)
}

// Sign implements caller.Shell.
func (c *simClient) Sign(x *caller.Call) (message.Digest, error) {
	if err := c.whileSigning(x); err != nil {
		return message.Digest{}, err
	}
	r := x.Request()
	c.chooseForm(r)
	c.checkAwaited(r)
	c.noteSent(x)
	c.targets.fresh = append(c.targets.fresh, r.Number)
	if err := c.w.validator.SignRequest(c.signer, r); err != nil {
		panic(err)
	}
	if r.Type == message.RequestOpen {
		c.openingSince = new(c.w.elapsed())
		c.user.lastNonce = r.Number
	} else if c.w.sc.Reopen > 0 {
		c.lastSigned = append(c.lastSigned[max(0, len(c.lastSigned)+1-resentMost):len(c.lastSigned):len(c.lastSigned)], *r)
	}
	if o := c.callOf(x); o != nil {
		o.signed = append(o.signed, *r)
	}
	if o := c.callOf(x); o != nil && c.mayLoseSession() {
		o.at = c.w.elapsed() // the time before was the client's own backoff after losing its session, not a delay of the cluster
	}
	digest := r.Digest(c.w.validator.Cluster())
	c.w.oracle.onIssued(r, digest, c.callOf(x))
	return digest, nil
}

// Send implements caller.Shell. A replica whose process is down has no links.
func (c *simClient) Send(member int, m *message.Requests) bool {
	if c.w.sc.Views && len(c.w.sc.Changes) == 0 { // the model knows only the first epoch
		c.targets.onOffered(member, m)
	}
	c.user.sentAt = c.w.elapsed()
	if c.w.sc.Wide && c.lastBroadcast == m {
		return true
	}
	linked := false
	for _, h := range c.w.hosts {
		if c.reaches(h) && (c.w.sc.Wide && c.index(h.id) >= 0 || c.index(h.id) == member) {
			linked = true
			c.sendTo(h, m)
		}
	}
	c.w.Sometimes(requestUnsent, !linked && len(c.user.down) > 0)
	if !linked {
		return false
	}
	c.lastBroadcast = m
	for i := range m.List {
		c.user.taken[keyOf(&m.List[i])] = true
	}
	return true
}

// Recheck sends the opening of the session to all members again. Package caller calls it.
func (c *simClient) Recheck(opening *message.Request) {
	for _, h := range c.w.hosts {
		if c.reaches(h) && c.index(h.id) >= 0 {
			c.sendTo(h, &message.Requests{List: []message.Request{*opening}})
		}
	}
}

// reaches reports whether the client has a link to a process.
func (c *simClient) reaches(h *host) bool { return h.core != nil && !c.user.down[h.id] }

func (c *simClient) sendTo(h *host, m *message.Requests) {
	c.w.links.send(c.linkEnd, h.at, m, action{run: func() { c.deliver(h, m) }})
}

// deliver delivers requests to a replica.
func (c *simClient) deliver(h *host, m *message.Requests) {
	if h.core == nil || !h.passesLiar(message.ReplicaID(c.w.sc.Replicas+c.id), m) {
		return
	}
	h.onClientRequests(c.key, m)
}

// onClientRequests handles requests that arrive on a client link. The client may be a Byzantine replica.
func (h *host) onClientRequests(client message.PublicKey, m *message.Requests) {
	if h.pausesClient(client) {
		return
	}
	if h.rations != nil {
		if wait := h.rations.FromClient(h.now(), client, m.List); wait > 0 {
			h.schedule(h.w.now.Add(wait), func() { h.admit(client, m) })
			return
		}
	}
	h.admit(client, m)
}

// admit verifies a client's requests, and passes on those that the application accepts.
func (h *host) admit(client message.PublicKey, m *message.Requests) {
	m = new(*m) // other replicas get the same message, and admission changes it
	m.List = slices.Clone(m.List)
	v, err := h.validator.VerifyClient(client, m)
	if err != nil {
		h.node.Waste().OnRefused(h.now(), client, m.Kind(), h.w.frameBytes(m))
		return
	}
	if h.rations != nil {
		h.rations.Saw(h.now(), m.List)
	}
	defer h.unblockLater()()
	h.app.bound.Admit(m, func(q *message.Request, r message.Reply) { h.Add(q, r, 0) })
	if len(m.List) > 0 {
		h.w.oracle.onAdmitted(h, m)
		h.noteAsked(client, m.List)
		h.push(v)
	}
}

// relinkClients gives clients a new link to a replica whose process has restarted.
func (w *World) relinkClients(h *host) {
	for _, c := range w.clients {
		c.relink(h)
	}
}

func (c *simClient) relink(h *host) {
	if !c.reaches(h) {
		return
	}
	h.greetClient(c)
	if c.caller != nil && !c.linked(h) && c.index(h.id) >= 0 {
		c.caller.LinkUp(c.index(h.id), c.w.now)
		delete(c.following.quiet, h.id) // a new link has no preference
		c.relinkReads(c.index(h.id))
		c.targets.relinked[h.id] = true
		h.announceView(c)
		c.turn()
	}
}

// unlinkClients closes the links of clients to a replica that has shut down (spec H4).
func (w *World) unlinkClients(h *host) {
	for _, c := range w.clients {
		c.unlink(h)
	}
}

func (c *simClient) unlink(h *host) {
	if c.caller != nil && !c.linked(h) && c.index(h.id) >= 0 {
		c.caller.LinkDown(c.index(h.id), c.w.now)
		c.targets.replaced = 0
		c.turn()
	}
}

// linked reports whether another process with the replica's key is running.
func (c *simClient) linked(h *host) bool {
	return slices.ContainsFunc(c.w.hosts, func(o *host) bool { return o != h && o.id == h.id && o.core != nil })
}

func (c *simClient) onReply(from message.ReplicaID, view message.View, r *message.Reply) {
	if c.caller == nil || c.index(from) < 0 || c.user.down[from] {
		return
	}
	c.reply = r
	c.noteReply(from, r)
	if r.Replica == from { // otherwise the client discards the whole frame
		c.noteHeard(from)
		c.onView(c.index(from), view)
		c.lateness.noteLatency(r)
		if c.w.hosts[from].faulty && r.Code != message.ReplyOK { // a false refusal may count against the new primary
			c.targets.replaced = 0
		}
	}
	c.caller.Hear(c.index(from), &message.Replies{View: view, List: []message.Reply{*r}}, c.w.now)
	c.recordOutcomes()
	c.checkKept(from, r)
	c.reply = nil
	if c.caller.Pending(c.w.now) {
		c.turn()
	}
}

// callOf returns the state of a call, or nil for queries and for the opening of a session.
func (c *simClient) callOf(x *caller.Call) *call {
	o, _ := x.Tag.(*call)
	return o
}

// think returns how long the client waits before it submits more operations. Unless Burst is set, this spreads the load
// over time.
func (c *simClient) think() clock.Duration {
	if c.w.mistaken && c.w.awaitsFix() {
		return clock.Duration(c.src.Draw("think", uint64(clock.Second/2))) // recovering from an application bug may take long
	}
	most := uint64(c.w.sc.Heal+c.w.sc.Load) * 2 / uint64(c.w.sc.Decisions)
	if c.w.sc.Burst || most == 0 || c.rejected > 0 {
		return 0
	}
	return clock.Duration(c.src.Draw("think", most))
}

// submitMore submits operations for as long as the run needs more decisions.
func (c *simClient) submitMore() {
	if c.w.outrunsDownload() && c.needsMore() {
		c.w.after(floor, c.submitMore)
		return
	}
	if d := c.w.quiet(); d > 0 {
		c.w.after(d, c.submitMore)
		return
	}
	if c.sessionDone() {
		if len(c.open) == 0 && c.needsMore() {
			c.start()
		}
		return
	}
	for len(c.open) < c.w.sc.Ahead && c.needsMore() && c.w.failure == nil && (c.w.broken == nil || c.w.forked) {
		c.submitGroup()
	}
}

// submitGroup submits one group of operations.
func (c *simClient) submitGroup() {
	c.groups++
	c.w.submitMemberRequests()
	for _, data := range c.operations() {
		c.submit(data)
	}
	c.turn()
}

// submit submits one operation. It may share a request with other waiting operations.
func (c *simClient) submit(data []byte) {
	if most := c.w.validator.Limits().OpBytes; len(data) > most {
		c.w.fail("workload", fmt.Sprintf("the workload has drawn an operation of %d bytes, and the limit is %d; draw shorter ones, or raise the limit with adversary.OpBytes", len(data), most))
		return
	}
	own := &caller.Op{Data: data, Keep: c.w.sc.Proofs}
	if err := c.caller.Submit(own); err != nil {
		panic(err) // the client is not closed
	}
	x := c.callOf(own.Call())
	if x == nil {
		x = &call{call: own.Call(), at: c.w.elapsed()}
		own.Call().Tag, c.open = x, append(c.open, x)
	}
	x.operations = append(x.operations, &Op{Client: c.id, Input: bytes.Clone(data), Call: c.w.elapsed()})
	c.w.history = append(c.w.history, x.operations[len(x.operations)-1])
	c.afterSubmit(x)
}

// onDivided moves the records of the operations that a call has passed on to another.
func (c *simClient) onDivided(first, rest *caller.Call) {
	x := c.callOf(first)
	if x == nil { // it has queries
		return
	}
	c.w.Sometimes(bundleTrimmed, true)
	kept := len(first.Ops())
	y := &call{call: rest, operations: slices.Clone(x.operations[kept:]), at: x.at}
	x.operations = x.operations[:kept]
	rest.Tag = y
	c.open = slices.Insert(c.open, slices.Index(c.open, x)+1, y)
}

// needsMore reports whether the run needs more decisions.
func (c *simClient) needsMore() bool {
	if c.w.loaded() || c.w.awaitsFix() || c.unserved() {
		return true
	}
	if c.w.sc.Until > 0 {
		return len(c.w.oracle.chain) < c.w.sc.Until
	}
	return c.w.oracle.decided() < c.w.sc.Decisions
}

// isClient reports whether a key is that of a correct client. All replicas know those (spec X13).
func (w *World) isClient(key message.PublicKey) bool {
	return slices.ContainsFunc(w.clients, func(c *simClient) bool { return c.key == key })
}
