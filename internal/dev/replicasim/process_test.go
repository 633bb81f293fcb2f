package replicasim

import (
	"bytes"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// process is one run of a replica, from a start to the next stop. A goroutine cannot be killed, so a dead process goes
// on until it is closed, but it can neither write nor send.
type process struct {
	node    *node
	app     *app
	store   *store        // nil unless the application is on package state
	replica *pbft.Replica // nil until Start has returned
	again   uint64        // its Config.Again
	faults  int           // number of disk faults before the start
	robbed  bool          // a file that it may need has been deleted while it ran
	dead    atomic.Bool
	killed  chan struct{} // closed when dead is set
	ended   chan struct{} // closed when the replica has stopped
}

var errDead = errors.New("the process is dead")

func (p *process) kill() {
	if !p.dead.Swap(true) {
		close(p.killed)
	}
}

// over reports whether the process was killed or has stopped. It stays its node's process until the operator notices.
func (p *process) over() bool {
	select {
	case <-p.ended:
		return true
	default:
		return p.dead.Load()
	}
}

// write must be called before each change to the disk. It returns an error if the process is dead or dies now.
func (p *process) write() error {
	if c := p.node.crash.Load(); c != nil && !p.dead.Load() && c.trigger.Load() == nil && c.writes.Add(-1) == 0 {
		c.strike()
	}
	if p.dead.Load() {
		return errDead
	}
	return nil
}

// crash is a failure that strikes several replicas at the same moment.
type crash struct {
	victims  []*node
	power    bool          // unsynced writes are torn
	inSwitch bool          // it had a trigger
	downtime time.Duration // until the operator restarts a victim
	writes   atomic.Int64  // countdown over the writes of all victims

	// trigger, unless it is nil, holds the countdown until a victim writes these bytes.
	trigger atomic.Pointer[message.Digest]
}

func (c *crash) strike() {
	for _, n := range c.victims {
		n.crash.CompareAndSwap(c, nil)
		n.struck.Store(c)
		if p := n.process.Load(); p != nil {
			p.kill()
		}
	}
}

// processFS is the file system as one process sees it.
type processFS struct {
	wal.FS
	p *process
}

func (p *process) do(change func() error) error {
	if err := p.write(); err != nil {
		return err
	}
	return change()
}

func (fs processFS) file(f wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return processFile{f, fs.p}, nil
}

func (fs processFS) Create(name string) (wal.File, error) {
	if err := fs.p.write(); err != nil {
		return nil, err
	}
	return fs.file(fs.FS.Create(name))
}

func (fs processFS) Open(name string) (wal.File, error)    { return fs.file(fs.FS.Open(name)) }
func (fs processFS) OpenDir(name string) (wal.File, error) { return fs.file(fs.FS.OpenDir(name)) }

func (fs processFS) OpenReadWrite(name string) (wal.File, error) {
	return fs.file(fs.FS.OpenReadWrite(name))
}

func (fs processFS) Remove(name string) error {
	return fs.p.do(func() error { return fs.FS.Remove(name) })
}

func (fs processFS) Rename(from, to string) error {
	return fs.p.do(func() error { return fs.FS.Rename(from, to) })
}

func (fs processFS) MkdirAll(dir string, perm os.FileMode) error {
	return fs.p.do(func() error { return fs.FS.MkdirAll(dir, perm) })
}

type processFile struct {
	wal.File
	p *process
}

func (f processFile) WriteAt(b []byte, off int64) (int, error) {
	if c := f.p.node.crash.Load(); c != nil {
		if trigger := c.trigger.Load(); trigger != nil && bytes.Contains(b, trigger[:]) {
			c.trigger.Store(nil)
		}
	}
	if err := f.p.write(); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, off)
}

func (f processFile) Preallocate(off, length int64) error {
	return f.p.do(func() error { return f.File.Preallocate(off, length) })
}

func (f processFile) Truncate(size int64) error {
	return f.p.do(func() error { return f.File.Truncate(size) })
}

func (f processFile) Sync() error     { return f.p.do(f.File.Sync) }
func (f processFile) SyncData() error { return f.p.do(f.File.SyncData) }

// processEndpoint is the network as one process sees it.
type processEndpoint struct {
	*memory.Endpoint
	p *process
}

func (e processEndpoint) Send(to transport.Peer, f transport.Frame) bool {
	if e.p.dead.Load() {
		return false
	}
	if e.jammed(to, f) {
		return true
	}
	if len(f.Data) > 0 && message.Kind(f.Data[0]) == message.KindPiece {
		return e.sendPiece(to, f)
	}
	if e.p.node.cluster.config.Padding == dispersedBytes && len(f.Data) > dispersedBytes && message.Kind(f.Data[0]) == message.KindBody {
		return e.sendWhole(to, f)
	}
	return sendLate[*message.Commit](e.Endpoint, to, f, e.p.node.cluster.machine(to).slowness.Load())
}
