package simulation

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	network "github.com/twothirds-bft/twothirds/transport/memory"
)

// process is one run of a replica. A goroutine cannot be killed, so a dead process goes on until it is closed, but it
// can neither write, send nor call the application.
type process struct {
	*machine

	peerHeights map[*process]int64 // at its start

	node    *node.Node
	adapter *chain.Machine
	replica *pbft.Replica
	err     error         // why it has stopped; set before ended is closed
	ended   chan struct{} // is closed when nothing of it runs any more
	killed  chan struct{} // is closed when dead is set

	dead       atomic.Bool
	syncFailed atomic.Bool
	restoring  atomic.Bool
	dialed     atomic.Bool // it has asked its peers for heights
	live       atomic.Bool // ProcessProposal has been called
	replaying  atomic.Bool // FinalizeBlock was called before that, and ProcessProposal has not been since

	disks sync.Mutex // is held while the journal's logs are replaced, and while logs crash
}

var (
	errDead = errors.New("the process is dead")
	errDisk = errors.New("the disk has failed")
)

// kill ends the process. Each log keeps a random prefix of its unsynced records.
func (p *process) kill() {
	p.disks.Lock()
	defer p.disks.Unlock()
	if p.dead.Swap(true) {
		return
	}
	for name, log := range map[string]*memory.Log{"log": p.log, "heights": p.journal.Heights, "blocks": p.journal.Blocks} {
		if log != nil {
			p.c.tear(name, log)
		}
	}
	close(p.killed)
}

// The phases in which a trap may strike at any point.
const (
	inRestore = "Restore"
	inReplay  = "the replay"
)

// points are the places at which a trap may strike.
var points = []string{
	"before ProcessProposal", "after ProcessProposal", "before FinalizeBlock", "after FinalizeBlock", "before Commit", "after Commit",
	"before heights sync", "after heights sync", "before blocks sync", "after blocks sync", "before log sync", "after log sync", betweenParts,
}

// trap is a fault that waits for a process to reach a point or a phase for the n-th time.
type trap struct {
	where   string
	n       atomic.Int64
	victims []*machine // they crash together; if there are none, the sync at that point fails
}

// at passes a point. It returns errDead if the process is dead or dies now, and errDisk if a sync is to fail.
func (p *process) at(point string) error {
	t := p.trap.Load()
	if p.dead.Load() {
		return errDead
	}
	if t == nil {
		return nil
	}
	here := t.where == point || t.where == inRestore && p.restoring.Load() || t.where == inReplay && p.replaying.Load() && !p.restoring.Load()
	if !here || t.n.Add(-1) != 0 {
		return nil
	}
	if t.victims == nil {
		p.c.note(p.machine, "failure "+t.where)
		p.syncFailed.Store(true)
		return errDisk
	}
	p.c.logf("%v is %s", p, point)
	p.c.note(p.machine, "crash: "+t.where)
	p.c.crash(t.victims...)
	return errDead
}

// around makes a call between two points.
func around[Res any](p *process, name string, call func() (Res, error)) (res Res, err error) {
	if err = p.at("before " + name); err == nil {
		res, err = call()
	}
	if err == nil {
		err = p.at("after " + name)
	}
	return res, err
}

// processLog is a log as one process sees it.
type processLog struct {
	*memory.Log
	p    *process
	name string
}

func (l processLog) Write(recs []storage.Record) error {
	_, err := around(l.p, l.name+" write", func() (any, error) { return nil, l.Log.Write(recs) })
	return err
}

func (l processLog) Sync() error {
	_, err := around(l.p, l.name+" sync", func() (any, error) { return nil, l.Log.Sync() })
	if errors.Is(err, errDisk) {
		l.FailSync(err)
		return l.Log.Sync()
	}
	return err
}

func (l processLog) Truncate(before uint64) error {
	if first := l.First(); first > 0 && first < before {
		l.p.c.reach("compaction of " + l.name)
	}
	return l.Log.Truncate(before)
}

func (l processLog) Close() error {
	if l.p.syncFailed.Load() {
		l.p.c.tear(l.name, l.Log)
	}
	return l.Log.Close()
}

// processJournal is the journal's storage as one process sees it.
type processJournal struct{ *process }

func (j processJournal) change(name string, f func() error) error {
	_, err := around(j.process, name, func() (any, error) {
		j.disks.Lock()
		defer j.disks.Unlock()
		if j.dead.Load() {
			return nil, errDead
		}
		return nil, f()
	})
	return err
}

func (j processJournal) Open() (journal.Logs, error) {
	err := j.change("Open", func() error { _, err := j.journal.Open(); return err })
	return journal.Logs{Heights: processLog{j.journal.Heights, j.process, "heights"}, Blocks: processLog{j.journal.Blocks, j.process, "blocks"}}, err
}

func (j processJournal) Remove() error {
	if !j.restoring.Load() {
		j.c.reach(reachReset)
	}
	return j.change("Remove", j.journal.Remove)
}

// processEndpoint is the network as one process sees it.
type processEndpoint struct {
	*network.Endpoint
	p    *process
	wire chan func() // the frames in flight
}

func newEndpoint(e *network.Endpoint, p *process) processEndpoint {
	wire := make(chan func(), 1<<12)
	p.c.workers.Go(func() {
		for {
			select {
			case deliver := <-wire:
				deliver()
			case <-p.killed:
				return
			}
		}
	})
	return processEndpoint{e, p, wire}
}

func (e processEndpoint) Send(to transport.Peer, f transport.Frame) bool {
	send := func() bool { return !e.p.dead.Load() && e.Endpoint.Send(to, f) }
	if e.p.c.latency == 0 {
		return send()
	}
	arrives := time.Now().Add(e.p.c.latency)
	select {
	case e.wire <- func() { time.Sleep(time.Until(arrives)); send() }:
		return true
	default:
		return false
	}
}

// processApp is the application as one process sees it.
type processApp struct {
	abci.Application
	p *process
}

func (a processApp) InitChain(ctx context.Context, req *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
	return around(a.p, "InitChain", func() (*abci.ResponseInitChain, error) { return a.Application.InitChain(ctx, req) })
}

func (a processApp) ProcessProposal(ctx context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	a.p.live.Store(true)
	a.p.replaying.Store(false)
	return around(a.p, "ProcessProposal", func() (*abci.ResponseProcessProposal, error) { return a.Application.ProcessProposal(ctx, req) })
}

func (a processApp) FinalizeBlock(ctx context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	a.p.replaying.Store(!a.p.live.Load() && !a.p.restoring.Load())
	return around(a.p, "FinalizeBlock", func() (*abci.ResponseFinalizeBlock, error) { return a.Application.FinalizeBlock(ctx, req) })
}

func (a processApp) Commit(ctx context.Context, req *abci.RequestCommit) (*abci.ResponseCommit, error) {
	return around(a.p, "Commit", func() (*abci.ResponseCommit, error) { return a.Application.Commit(ctx, req) })
}

func (a processApp) ApplySnapshotChunk(ctx context.Context, req *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	return around(a.p, "ApplySnapshotChunk", func() (*abci.ResponseApplySnapshotChunk, error) { return a.Application.ApplySnapshotChunk(ctx, req) })
}

// watched is the adapter, whose results and snapshots are compared with those of all other processes.
type watched struct {
	*chain.Machine
	p *process
}

type watchedSnapshots struct{ watched }

func watch(p *process, app pbft.Application) pbft.Application {
	if s, ok := app.(chain.Snapshotting); ok {
		p.adapter = s.Machine
		return watchedSnapshots{watched{p.adapter, p}}
	}
	p.adapter = app.(*chain.Machine)
	return watched{p.adapter, p}
}

func (w watched) Execute(b *pbft.Block) [][]byte {
	before := w.View()
	results := w.Machine.Execute(b)
	first := w.p.agree(fmt.Sprint("the outcome of block ", b.Seq), sha256.Sum256(fmt.Append(nil, results, w.Digest())))
	for _, result := range results {
		if verdict := chain.ParseOutcome(result).Verdict; verdict != 0 {
			w.p.verdict(verdict, "")
		}
	}
	if before.TakesTurns {
		w.p.observe(b, before, w.View(), first)
	}
	if v := w.Confirmed(); v.Height > 0 {
		w.p.c.agree(fmt.Sprint("the confirmed height ", v.Height), [32]byte(v.History))
	}
	if before.Height > 0 && !w.p.dead.Load() {
		each := w.p.c.heightTime + time.Duration(w.p.c.slowdown.Load())
		time.Sleep(each * time.Duration(w.View().Height-before.Height))
	}
	return results
}

func (w watchedSnapshots) Snapshot(io.Writer) error { panic("the engine calls Freeze") }

func (w watchedSnapshots) Restore(r io.Reader) error {
	w.p.restoring.Store(true)
	defer w.p.restoring.Store(false)
	empty := w.p.app.committed().Height == 0
	var read bytes.Buffer
	err := chain.Snapshotting{Machine: w.Machine}.Restore(io.TeeReader(r, &read))
	if err == nil && hasParts(read.Bytes()) {
		w.p.c.reach(reachRestoreParts)
	}
	if err == nil && empty {
		w.p.c.note(w.p.machine, reachRestoreEmpty)
	} else if err == nil && w.p.dialed.Load() {
		w.p.c.note(w.p.machine, reachBackfilled)
	} else if err == nil {
		w.p.c.note(w.p.machine, reachRestoreLagging)
	}
	return err
}

// Freeze writes the snapshot late, so that execution and compaction go on meanwhile. Only the application can make it
// fail.
func (w watchedSnapshots) Freeze() (func(io.Writer) error, error) {
	write, err := chain.Snapshotting{Machine: w.Machine}.Freeze()
	return func(out io.Writer) error {
		time.Sleep(w.p.c.writeDelay)
		var all bytes.Buffer
		err := write(io.MultiWriter(out, &all))
		if errors.Is(err, journal.ErrNoHeight) && !w.p.dead.Load() {
			w.p.c.fail("%v cannot write a snapshot: %v", w.p, err)
		}
		if err == nil {
			state, _, _ := bytes.Cut(all.Bytes(), []byte(`"State"`)) // it names the block
			w.p.agree(fmt.Sprintf("the snapshot %s", state[4:]), sha256.Sum256(all.Bytes()))
		}
		return err
	}, err
}
