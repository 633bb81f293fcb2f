package replicasim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing/synctest"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// stopsMax bounds how often one replica may stop with an error before the cluster settles.
const stopsMax = 60

// tend does the operator's work: it deals with replicas that have stopped, and starts those that should run.
func (c *cluster) tend() {
	for busy := true; busy && !c.failed(); {
		synctest.Wait()
		busy = c.tendMembers()
		for _, n := range slices.Concat(c.nodes, c.former) {
			busy = n.tend() || busy
		}
		busy = busy || c.resolveRefusals()
	}
}

// tend reports whether there was something to do.
func (n *node) tend() bool {
	if p := n.running(); p != nil {
		select {
		case <-p.ended:
			n.bury(p, p.replica.Err())
			return true
		default:
			return false
		}
	}
	n.noticeCrash()
	if n.held || n.retired || n.refusal != nil || time.Now().Before(n.notBefore) {
		return false
	}
	offered := n.snapshots()
	p, err := n.supervise()
	if err != nil {
		n.bury(p, err)
		return true
	}
	n.checkResults(p)
	if n.startedAgain < n.again && !n.byzantine {
		n.base = p.app.restored
		n.cluster.highestBase = max(n.cluster.highestBase, p.app.restored)
	}
	n.bootstrap, n.learn, n.startedAgain = false, false, n.again
	n.cluster.checkStart(p, offered)
	return true
}

// supervise is like start, but repeats a refused start before the operator sees it. The refusal must last (spec R7).
func (n *node) supervise() (*process, error) {
	p, refusal := n.start()
	if p.dead.Load() || n.byzantine || !needsOperator(refusal) {
		return p, refusal
	}
	if n.clearAway(p) {
		return p, refusal
	}
	n.noteStop(false)
	p, err := n.start()
	if err == nil && !p.dead.Load() {
		n.cluster.fail("forgotten refusal", "%v starts, although nothing has changed since: %v", n, refusal)
	}
	return p, err
}

// needsOperator reports whether an error of a start has a cause that no further start removes.
func needsOperator(err error) bool {
	return errors.Is(err, pbft.ErrDiscardState) || errors.Is(err, pbft.ErrConfig) || errors.Is(err, pbft.ErrApplicationAhead) || is[*pbft.RestoreError](err) ||
		is[*pbft.VersionError](err) || is[*pbft.RewrittenError](err) || is[*core.DivergedError](err) || is[*core.ForgottenError](err)
}

// advise follows the advice of the error with which a replica has stopped or refused to start. The run fails if the
// injected faults do not justify the error.
func (c *cluster) advise(p *process, err error) {
	n := p.node
	c.logf("%v: %v", n, err)
	n.lastError = err
	n.stops++
	justified := n.adviseOnRemoval(err) || n.adviseOnBackup(err) || n.adviseOnDisk(p, err) || n.adviseOnLostVotes(err) || n.adviseOnApplication(p, err)
	switch {
	case justified && n.stops <= stopsMax:
	case n.byzantine: // its behaviour may have confused its own engine
		n.held = true
	case justified:
		c.fail("restart loop", "%v has stopped %d times, the last time with: %v", n, n.stops, err)
	case p.replica == nil:
		c.fail("unjustified refusal", "%v does not start: %v", n, err)
	default:
		c.fail("unjustified stop", "%v has stopped: %v", n, err)
	}
}

// adviseOnDisk deals with errors that concern the files. Like the functions below, it reports whether it knows the
// error and the error is justified.
func (n *node) adviseOnDisk(p *process, err error) bool {
	happened := func(k disk.Kind) bool {
		return slices.ContainsFunc(n.disk.Faults()[p.faults:], func(f disk.Fault) bool { return f.Kind == k })
	}
	switch {
	case errors.Is(err, pbft.ErrStateFetched):
		n.cluster.reach(reachStateTransfer)
		n.cluster.checkSkipping(p)
		n.cluster.installs++
		cert := n.newestCertificate()
		endedSince := func(e message.EpochCert) bool { return cert.Seq <= e.Stable.Seq && e.Stable.Epoch < cert.Epoch }
		if cert != nil && slices.ContainsFunc(p.replica.Epochs(), endedSince) {
			n.cluster.reach(reachOldSnapshot)
		}
		return true
	case errors.Is(err, pbft.ErrStartAgain):
		n.cluster.reach(reachFallback)
		return true
	case errors.Is(err, syscall.ENOSPC):
		n.cluster.reach(reachFullDisk)
		n.disk.LeaveFree(-1)
		return happened(disk.Full)
	case errors.Is(err, syscall.EIO):
		return happened(disk.SyncError)
	}
	return false
}

// adviseOnLostVotes deals with errors that only a replica whose disk was wiped or rolled back may report (spec R4).
func (n *node) adviseOnLostVotes(err error) bool {
	switch {
	case !n.amnesic:
		return false
	case errors.Is(err, storage.ErrCorrupt), errors.Is(err, storage.ErrNotExist), errors.Is(err, pbft.ErrNotBootstrapped):
		n.replaceDisk()
		n.learn = true
	case strings.Contains(err.Error(), "deleted or replaced"): // the next start shows what is left
	case is[*core.ForgottenError](err):
		n.learn, n.database = true, &database{}
	case errors.Is(err, pbft.ErrHasVotes):
		n.learn = false
	case errors.Is(err, pbft.ErrApplicationAhead):
		n.database = &database{}
	default:
		return false
	}
	return true
}

func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// adviseOnApplication deals with errors that concern the program or the application's state.
func (n *node) adviseOnApplication(p *process, err error) bool {
	c := n.cluster
	var (
		version   *pbft.VersionError
		rewritten *pbft.RewrittenError
	)
	switch {
	case errors.Is(err, errDatabase):
		return p.app.aborted.Load() && errors.Is(err, pbft.ErrApplication)
	case errors.As(err, &version) && version.Version < p.app.program.oldest:
		return c.restoreVersion0()
	case errors.As(err, &version):
		n.program.version = max(n.program.version, version.Version)
		return version.Version > p.app.program.version && version.Version <= c.version
	case errors.Is(err, pbft.ErrConfig) && n.accept > 0:
		return n.supplyAccepted()
	case errors.Is(err, pbft.ErrDiscardState) && strings.Contains(err.Error(), "interrupted restore"):
		return false // it must continue (spec K7)
	case errors.Is(err, pbft.ErrDiscardState) && c.config.App == appStore && strings.Contains(err.Error(), "Config.Again was increased"):
		return false // it must rebuild itself
	case errors.Is(err, pbft.ErrDiscardState) && strings.Contains(err.Error(), "cannot be rebuilt"):
		n.database = &database{}
		return n.logDamaged || n.snapshotsDamaged || n.amnesic || n.byzantine
	case errors.Is(err, pbft.ErrDiscardState):
		c.reach(reachDiscard)
		stored := n.database.state.seq
		n.database = &database{}
		lostOrigin := n.snapshotsDamaged && n.first > stored // only its downloaded snapshot has named the block of its state
		return stored > 0 && (n.again > 0 || lostOrigin || n.logDamaged || n.amnesic || c.mayMangle())
	case errors.As(err, &n.refusal):
		return c.mayMangle()
	case is[*core.DivergedError](err), is[*core.NondeterministicError](err):
		return n.resolveDisagreement(p, err)
	case errors.As(err, &rewritten):
		n.resolveRewritten(rewritten)
		return c.miscomputed.Load() || c.accepted > 0
	}
	return false
}

// mayMangle reports whether a replica may have relied on a snapshot that does not restore faithfully.
func (c *cluster) mayMangle() bool {
	return c.config.Lossy && !c.config.Scratch &&
		slices.ContainsFunc(c.clients.history(), func(call call) bool { return call.op == opBinary })
}

func (n *node) deployVersion(version uint32) {
	n.program.version, n.cluster.version = version, max(n.cluster.version, version)
	n.stop()
}

// fixAgain returns the least Config.Again with which the fix is deployed. Up to f wrong replicas can be fixed alone.
func (c *cluster) fixAgain() uint64 {
	if len(c.config.Wrong) > c.config.f() {
		return max(c.again, 1)
	}
	return c.again
}

func (n *node) needsFix() bool { return n.program.wrong || n.again < n.cluster.fixAgain() }

// deployFix stops a replica and configures it with the fixed program (spec C6).
func (n *node) deployFix() {
	c := n.cluster
	c.again = c.fixAgain()
	c.watches.again.Store(c.again)
	raised, wasWrong := n.again < c.again, n.program.wrong
	n.program.wrong, n.again = false, c.again
	n.stop()
	if raised {
		c.reach(reachAgain)
		if !n.byzantine && !keepsHistory(&c.config) {
			c.unfixable = max(c.unfixable, n.oldestState())
		}
	} else if wasWrong {
		n.database = &database{} // without a higher Again the replica cannot know that its state is void
	}
}

// deployAgain stops all replicas and configures them with the fixed program and at least this Config.Again.
func (c *cluster) deployAgain(again uint64) {
	c.again = max(c.again, again)
	for _, n := range c.nodes {
		if n.needsFix() {
			n.deployFix()
		}
	}
}

// oldestState returns the oldest block from which a replica that is down can execute its log.
func (n *node) oldestState() message.Seq {
	whole := n.wholeSnapshots(n.first)
	switch {
	case len(whole) == 0 || n.first <= 1 && !n.logDamaged:
		return 0
	case n.logDamaged || n.snapshotsDamaged || n.amnesic:
		return whole[len(whole)-1]
	}
	return whole[0]
}

// resolveDisagreement deals with a replica whose state differs from that of others (spec C2).
func (n *node) resolveDisagreement(p *process, err error) bool {
	c, alone := n.cluster, is[*core.DivergedError](err)
	switch {
	case !c.miscomputed.Load() && c.accepted == 0:
		return false
	case p.again < n.again || p.app.program.wrong && !n.program.wrong: // its configuration was changed meanwhile
	case n.needsFix() && (alone || n.again < c.again):
		n.deployFix()
	case c.count((*node).needsFix) > 0:
		c.deployAgain(1)
	case n.lacksHistory():
		n.recoverHistory(alone)
	case keepsHistory(&c.config): // the operator reads the errors of the others first
		return !alone && c.highestBase > 0
	case errors.Is(err, pbft.ErrUnconfirmedSnapshot):
		n.loseSnapshots()
		n.removeSnapshots()
		n.database = &database{}
	case alone && n.amnesic: // the backup may be from before the fix
		n.replaceDisk()
		n.learn = true
	case c.highestBase > c.accepted: // the replicas have started from different snapshots of the wrong program
		c.acceptHighest()
	default:
		return false
	}
	return true
}

func (n *node) removeSnapshots() {
	n.cluster.logf("the operator removes the snapshots of %v", n)
	for _, path := range n.paths(filesDir) {
		n.disk.Delete(path)
	}
}

// resolveRefusals follows the advice of a RestoreError, and reports whether there was one. If a quorum runs with a
// later state, the replica first tries their snapshots. Otherwise all replicas are restarted to learn which snapshots
// they name, and the highest one is accepted.
func (c *cluster) resolveRefusals() bool {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.refusal != nil })
	if i < 0 {
		return false
	}
	n := c.nodes[i]
	members := c.history.Members()
	ahead := c.power(members, func(other *node) bool {
		p := other.running()
		return p != nil && p.app.state().seq >= n.refusal.Seq
	})
	if ahead >= members.Quorums().Quorum() && !n.emptied && n.afford((*node).loseSnapshots) {
		n.removeSnapshots()
		n.refusal, n.emptied, n.database = nil, true, &database{}
		return true
	}
	seq, again := n.refusal.Seq, n.refusal.Again
	for _, other := range c.nodes {
		other.stop()
	}
	for _, other := range c.nodes {
		other.held, other.notBefore = false, time.Time{}
		other.tend()
		if other.refusal != nil {
			seq, again = max(seq, other.refusal.Seq), max(again, other.refusal.Again)
		}
	}
	c.unfixable = max(c.unfixable, seq)
	c.acceptSnapshot(seq, again)
	return true
}

// supplyAccepted deals with a replica that lacks the accepted snapshot. It gets a copy if another replica still has
// one, and otherwise downloads the state of the others, who have gone on since.
func (n *node) supplyAccepted() bool {
	has := func(other *node) bool { return slices.Contains(other.wholeSnapshots(0), n.accept) }
	i := slices.IndexFunc(n.cluster.nodes, func(other *node) bool { return other != n && !other.byzantine && has(other) })
	if i < 0 || n.copied {
		n.accept = 0
		n.loseSnapshots()
		n.removeSnapshots()
		members := n.cluster.history.Members()
		return n.cluster.power(members, func(other *node) bool { return other.startedAgain >= n.again }) > members.Quorums().F()
	}
	n.copySnapshot(n.cluster.nodes[i], n.accept)
	n.copied = true
	return true
}

// copySnapshot gives a replica that is down the files of another one's snapshot.
func (n *node) copySnapshot(donor *node, seq message.Seq) {
	n.cluster.logf("the operator copies snapshot %d from %v to %v", seq, donor, n)
	_ = n.disk.MkdirAll(filesDir, 0) // it cannot fail
	for _, path := range donor.paths(filesDir) {
		if strings.HasSuffix(path, fmt.Sprintf("-%016x", uint64(seq))) {
			n.disk.SetContent(path, donor.disk.Content(path))
		}
	}
}

// acceptHighest has all replicas begin a new generation from the highest snapshot from which one began this one. Their
// own snapshots of that block may differ, so each that has one gets a copy.
func (c *cluster) acceptHighest() {
	seq := c.acceptable()
	c.acceptSnapshot(seq, c.again+1)
	var donor *node
	for _, n := range c.nodes {
		switch {
		case n.byzantine || !slices.Contains(n.wholeSnapshots(0), seq):
		case donor == nil:
			donor = n
		default:
			n.copySnapshot(donor, seq)
		}
	}
}

// acceptable returns the highest snapshot from which a replica began this generation. If a quorum has gone on from
// there and no replica has kept it, a later snapshot of that quorum takes its place.
func (c *cluster) acceptable() message.Seq {
	if c.count(func(n *node) bool { return !n.byzantine && slices.Contains(n.wholeSnapshots(0), c.highestBase) }) > 0 {
		return c.highestBase
	}
	for _, n := range c.nodes {
		if whole := n.wholeSnapshots(0); n.base == c.highestBase && n.base > 0 && len(whole) > 0 {
			return slices.Max(whole)
		}
	}
	return c.highestBase
}

// makeRestorable overwrites the value that the application's snapshots mangle, if replicas report that. After Again was
// increased a lagging replica needs a new snapshot, and none can be certified until then (docs/recovery.md).
func (c *cluster) makeRestorable() {
	reports := func(n *node) bool { p := n.running(); return p != nil && p.replica.Status().Room.Unrestorable != "" }
	if c.again > 0 && c.count(reports) > 0 {
		c.logf("the operator overwrites the value that does not restore")
		c.work(opText, 1)
	}
}

// helpStranded follows the advice of a replica that lags behind the compacted logs after Again was increased, in a
// cluster that decides nothing without it.
func (c *cluster) helpStranded() {
	reports := func(n *node) bool {
		p := n.running()
		return p != nil && !n.byzantine && strings.Contains(p.replica.Status().Waiting, "set accept_snapshot")
	}
	if c.count(reports) > 0 {
		c.acceptHighest()
	}
}

// compareStates deals with replicas that have started from different snapshots of the wrong program while another
// member signs no honest checkpoints. None of them stops then, because that member might still complete a quorum (spec
// C2), and they only log that they disagree.
func (c *cluster) compareStates() {
	if !c.miscomputed.Load() || c.highestBase <= c.accepted || c.count((*node).faulty) == 0 || c.count((*node).needsFix) > 0 {
		return
	}
	states := map[message.Seq]pbft.Digest{}
	for _, n := range c.nodes {
		if p := n.running(); p != nil && !n.faulty() {
			s := p.replica.Status()
			if other, ok := states[s.StateSeq]; ok && other != s.State && s.StateSeq > s.Stable.Seq {
				c.logf("the operator sees different states after block %d", s.StateSeq)
				c.acceptHighest()
				return
			}
			states[s.StateSeq] = s.State
		}
	}
}

func (c *cluster) acceptSnapshot(seq message.Seq, again uint64) {
	c.logf("the operator accepts snapshot %d with again = %d", seq, again)
	c.reach(reachAccept)
	c.accepted, c.highestBase = max(c.accepted, seq), 0
	c.deployAgain(again)
	for _, n := range c.nodes {
		n.stop()
		n.accept, n.refusal, n.emptied, n.copied = seq, nil, false, false
	}
}
