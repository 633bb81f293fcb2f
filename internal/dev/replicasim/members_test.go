package replicasim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	membersMax = 9 // bounds the processor time of a run

	// changePatience is how long an action waits for the previous plan.
	changePatience = 15 * time.Second
)

// membership is what the operator knows about the members, and the changes that it is making. An action only makes a
// plan. The operator submits its changes while the next actions are performed.
type membership struct {
	history  *message.Epochs
	machines []*node // by id: founders, joiners, and those that are only planned or have left
	former   []*node // removed members, which run until they stop by themselves

	// lists has the members of all epochs since the cluster last settled, followed by those of the plan. The fault
	// budget holds for each.
	lists []*message.Members

	force   bool       // the plan skips the test of readiness (spec G14)
	outcome chan error // of the change that is being submitted; nil if there is none
	retryAt time.Time
	steps   map[message.Digest]message.StepID // by next members: the step that was submitted last
	refusal error                             // why the last change was not sent

	// outrun says that a forced change may give power to members that have no state yet. Observers cannot certify a
	// snapshot, so these members depend on the files that the former voters already have.
	outrun bool

	blockEpochs sync.Map // by block: the epoch that an application was told
}

// planned returns the lists of the epochs that have not begun.
func (c *cluster) planned() []*message.Members {
	return c.lists[c.history.Epoch()+1-c.lists[0].Epoch():]
}

// changed reports whether the plan is complete.
func (c *cluster) changed() bool { return len(c.planned()) == 0 && c.outcome == nil }

// power returns the voting power of the matching members of a list.
func (c *cluster) power(list *message.Members, match func(*node) bool) (power uint64) {
	for _, m := range list.List() {
		if match(c.machines[m.ID]) {
			power += m.Power
		}
	}
	return power
}

// powers is the target of a plan: the voting power of each member.
type powers map[*node]uint64

// newMachine returns a machine that is not a member yet.
func (c *cluster) newMachine() *node {
	c.machines = append(c.machines, newNode(c, len(c.machines)))
	return c.machines[len(c.machines)-1]
}

// changeTo returns an action that plans the changes to other members. edit turns the current members into these. If N
// is odd, the changes are forced. New members start Ms after the plan was made, or when they have been added.
func changeTo(edit func(*cluster, action, powers)) func(*cluster, action) bool {
	return func(c *cluster, a action) bool {
		if !c.await(changePatience, c.changed) {
			return false
		}
		current := powers{}
		for _, m := range c.history.Members().List() {
			current[c.machines[m.ID]] = m.Power
		}
		target, machines, lists := maps.Clone(current), len(c.machines), len(c.lists)
		edit(c, a, target)
		if !c.plan(current, target) || !c.recoverable() {
			c.machines, c.lists = c.machines[:machines], c.lists[:lists]
			return false
		}
		for _, n := range c.machines[machines:] {
			n.notBefore = time.Now().Add(a.duration())
		}
		// A cluster that has just been restored has no certified snapshot for new members to download (spec G14).
		offersState := c.ancestry == nil || c.count((*node).provesState) >= c.config.Replicas
		if c.force = a.N%2 == 1; c.force && !c.outrun && offersState && !c.config.Lossy && len(c.config.Wrong) == 0 {
			c.outrun = true
			c.outrun = c.recoverable()
		}
		return true
	}
}

// plan appends the lists that add observers, move the power and remove observers (spec G2). It returns false if there
// is nothing to do, or if a list is too long or tolerates no fault.
func (c *cluster) plan(current, target powers) bool {
	added, moved := powers{}, powers{}
	for _, n := range slices.Concat(slices.Collect(maps.Keys(current)), slices.Collect(maps.Keys(target))) {
		added[n], moved[n] = current[n], target[n]
	}
	for _, step := range slices.CompactFunc([]powers{current, added, moved, target}, maps.Equal)[1:] {
		var list []message.Member
		for _, n := range c.machines {
			if power, ok := step[n]; ok {
				list = append(list, message.Member{ID: message.ReplicaID(n.id), Key: n.key.Public(), Power: power, Address: n.plannedAddress()})
			}
		}
		next, err := message.NewMembers(c.lists[len(c.lists)-1].Epoch()+1, list)
		if err != nil || next.Len() > membersMax || next.Quorums().F() == 0 {
			return false
		}
		c.lists = append(c.lists, next)
	}
	return len(c.planned()) > 0
}

func addObserver(c *cluster, _ action, target powers) { target[c.newMachine()] = 0 }

// addVoters adds one voter or three, depending on N.
func addVoters(c *cluster, a action, target powers) {
	for range 1 + a.N/2%2*2 {
		target[c.newMachine()] = 1
	}
}

// setPower gives the named members the power N/2.
func setPower(c *cluster, a action, target powers) {
	for _, n := range c.on(a) {
		target[n] = uint64(a.N / 2)
	}
}

func removeMembers(c *cluster, a action, target powers) {
	for _, n := range c.on(a) {
		delete(target, n)
	}
}

func (c *cluster) replace(target powers, match func(*node) bool) {
	for _, n := range c.nodes {
		if match(n) {
			target[c.newMachine()] = max(target[n], 1)
			delete(target, n)
		}
	}
}

func replaceMembers(c *cluster, a action, target powers) {
	c.replace(target, func(n *node) bool { return slices.Contains(c.on(a), n) })
}

// replaceFaulty replaces the members that count against f, such as learners, by new voters.
func replaceFaulty(c *cluster, _ action, target powers) { c.replace(target, (*node).faulty) }

// replaceAll moves all power to four new members in one change, and then removes the old ones.
func replaceAll(c *cluster, _ action, target powers) {
	clear(target)
	for range 4 {
		target[c.newMachine()] = 1
	}
}

// missPlan stops the named member, and plans to replace all others or, depending on N, that member itself. With a list
// of clients, it then returns as a stranger to the members, or they to it (spec G11).
func missPlan(c *cluster, a action) bool {
	var sleeper *node
	planned := changeTo(func(c *cluster, a action, target powers) {
		sleeper = c.on(a)[0]
		c.replace(target, func(n *node) bool { return (n == sleeper) == (a.N/2 == 0) })
	})(c, a)
	if planned {
		stop(sleeper, a)
	}
	return planned
}

// awaitChange waits for the plan to be completed.
func awaitChange(c *cluster, _ action) bool {
	return !c.changed() && c.await(changePatience, c.changed)
}

// inSwitch is like kill or powerFailure, but counts only from the first write that contains the digest of a planned
// list, which is that of the epoch's last checkpoint (spec G6). Ms also selects the list.
func inSwitch(power bool) func(*cluster, action) bool {
	return func(c *cluster, a action) bool {
		planned := c.planned()
		if len(planned) == 0 {
			return false
		}
		cr := &crash{power: power, inSwitch: true}
		cr.trigger.Store(new(planned[a.Ms%len(planned)].Digest()))
		a.N++
		return c.arm(cr, a)
	}
}

// tendMembers follows the epochs and submits the next change. It reports whether there was something to do.
func (c *cluster) tendMembers() bool {
	if c.changed() {
		return false
	}
	before := c.history
	for _, n := range c.nodes {
		if p := n.running(); p != nil {
			c.learn(p.replica.Epochs())
		}
	}
	select {
	case err := <-c.outcome:
		c.noteOutcome(err)
		return true
	default:
	}
	if c.outcome == nil && len(c.planned()) > 0 && !time.Now().Before(c.retryAt) {
		c.submitChange(c.planned()[0])
		return true
	}
	return c.history != before
}

func (c *cluster) submitChange(next *message.Members) {
	current := c.history.Members()
	force := c.forces(next)
	change := &message.Change{From: current.Digest(), To: next.List()}
	c.bind(change, next, force)
	for _, m := range slices.Backward(current.List()) {
		signed := c.power(current, func(n *node) bool { return n.id > int(m.ID) })
		if m.Power == 0 || signed >= current.Quorums().Quorum() {
			continue
		}
		if err := change.Sign(c.history.Cluster(), m.ID, c.machines[m.ID].key); err != nil {
			panic(err)
		}
	}
	outcome, certs := make(chan error, 1), c.history.Certs()
	c.outcome = outcome
	if c.refusal == nil {
		c.logf("the operator submits the change to epoch %d: %s", next.Epoch(), describeList(next))
	}
	c.clients.crowded.CompareAndSwap(false, next.Len() < current.Len())
	cl := c.connect(operatorKey, certs)
	c.clients.workers.Go(func() {
		err := cl.Reconfigure(c.ctx, change, force)
		if err == nil && cl.Members().Epoch() < next.Epoch() {
			err = fmt.Errorf("the change has succeeded, but the client is in epoch %d", cl.Members().Epoch())
		}
		_ = cl.Close() // it has no session
		outcome <- err
		c.signal()
	})
}

// forces reports whether the next change is forced. Apart from the plans that are meant to be, that is necessary only
// to give power to a faulty member, which may never be ready.
func (c *cluster) forces(next *message.Members) bool {
	current := c.history.Members()
	gainers, _ := current.Unconfirmed(next, func(id message.ReplicaID) bool { return !c.machines[id].faulty() })
	stateless := c.power(next, func(n *node) bool {
		p := n.running()
		return !n.faulty() && !current.Votes(message.ReplicaID(n.id)) && (p == nil || p.app.state().seq < c.history.Root().Seq)
	})
	return (c.force || gainers != nil) && (c.outrun || stateless == 0)
}

// bind makes most changes steps of a plan once level 2 has begun. The plan goes on for as long as they are (spec G15).
func (c *cluster) bind(change *message.Change, next *message.Members, force bool) {
	if c.steps == nil {
		c.steps = make(map[message.Digest]message.StepID)
	}
	atLevel := c.count(func(n *node) bool {
		p := n.running()
		return p != nil && !n.faulty() && p.replica.Status().Level.Current >= message.PlanLevel
	})
	if atLevel > 0 && (uint64(next.Epoch())+c.config.Seed)%5 != 0 {
		change.Forced, change.Step = force, message.StepID{Plan: change.From}
		if began := c.steps[change.From]; !began.Plan.IsZero() {
			change.Step = message.StepID{Plan: began.Plan, Index: began.Index + 1}
		}
	}
	c.steps[next.Digest()] = change.Step
}

// noteOutcome repeats a change that was refused.
func (c *cluster) noteOutcome(err error) {
	c.outcome, c.refusal = nil, err
	switch {
	case errors.Is(err, client.ErrNotReady):
		c.reach(reachNotReady)
		c.retryAt = time.Now().Add(2 * time.Second)
	case err != nil && !errors.Is(err, context.Canceled):
		c.fail("change", "a change of members has failed: %v", err)
	}
}

// learn takes the certificates that a replica has. It starts the new members, and forgets those that have left.
func (c *cluster) learn(certs []message.EpochCert) {
	history, err := c.history.Extend(crypto.Ed25519{}, certs...)
	if err != nil {
		c.fail("epochs", "a replica has another history of the members: %v", err)
		return
	}
	for c.history.Epoch() < history.Epoch() {
		next := history.Through(c.history.Epoch() + 1)
		if planned := c.planned(); len(planned) == 0 || planned[0].Digest() != next.Members().Digest() {
			c.fail("epochs", "nobody has asked for the members of epoch %d: %s", next.Epoch(), describeList(next.Members()))
			return
		}
		c.logf("epoch %d has begun after block %d", next.Epoch(), next.Root().Seq)
		c.history = next
		c.enterEpoch()
	}
}

func (c *cluster) enterEpoch() {
	members, old := c.history.Members(), c.nodes
	c.nodes = nil
	for _, m := range members.List() {
		n := c.machines[m.ID]
		c.nodes = append(c.nodes, n)
		if !slices.Contains(old, n) {
			n.program = program{wrong: len(c.config.Wrong) == c.config.Replicas && c.again == 0, version: c.version, oldest: c.oldest}
			n.again = c.again
		}
		if n.byzantine && n.joiner() && m.Power > 0 {
			c.reach(reachByzantineJoiner)
		}
	}
	for _, n := range old {
		if slices.Contains(c.nodes, n) {
			continue
		}
		c.former = append(c.former, n)
		if n.byzantine {
			c.reach(reachByzantineLeaver)
		} else if n.amnesic {
			c.reach(reachAmnesicLeaver)
		}
	}
	if c.nodes[0].joiner() {
		c.reach(reachNoFounder)
	}
}

func (n *node) joiner() bool { return n.id >= n.cluster.config.Replicas }

// certificates returns Config.Epochs for the next start. Only a joiner with a new or a ruined log gets any.
func (n *node) certificates() []message.EpochCert {
	if n.joiner() && (n.bootstrap || n.amnesic) {
		return n.cluster.history.Certs()
	}
	return nil
}

// adviseOnRemoval retires a replica that says that it was removed (spec G7).
func (n *node) adviseOnRemoval(err error) bool {
	if !errors.Is(err, pbft.ErrRemoved) {
		return false
	}
	c := n.cluster
	c.reach(reachRemoved)
	n.retired = true
	return c.lists[len(c.lists)-1].Index(message.ReplicaID(n.id)) < 0
}

// releaseLevel upgrades the replicas that hold the feature level back. The cluster must then reach the newest (spec F2).
func (c *cluster) releaseLevel() {
	for _, n := range c.machines {
		if n.hold {
			n.hold = false
			n.stop()
		}
	}
}

// strays returns the number of removed replicas that still run although they know a correct member, which must have
// told them (spec G11).
func (c *cluster) strays() (count int) {
	for _, n := range c.former {
		p := n.running()
		if p != nil && !n.byzantine && c.count(func(other *node) bool {
			return !other.byzantine && p.replica.Members().IndexOfKey(other.key.Public()) >= 0
		}) > 0 {
			count++
		}
	}
	return count
}

// checkEpochs checks what the applications were told about the members, once the cluster has settled. From then on
// nobody relies on earlier epochs, so they leave the fault budget.
func (c *cluster) checkEpochs() {
	c.blockEpochs.Range(func(seq, told any) bool {
		if want := c.history.Of(seq.(message.Seq)); told != want && seq.(message.Seq) > c.genesis.RootSeq() {
			c.fail("epochs", "the applications were told that block %d is of epoch %d, and not %d", seq, told, want)
		}
		return true
	})
	for _, n := range c.former {
		n.stop()
	}
	c.lists, c.former, c.outrun = c.lists[len(c.lists)-1:], nil, false
}

func describeList(members *message.Members) (text string) {
	for _, m := range members.List() {
		text += fmt.Sprintf(" %d=%d", m.ID, m.Power)
	}
	return "powers" + text
}
