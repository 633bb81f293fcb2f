// Package inject causes faults inside a real replica, and counts what the replica does. It wraps the replica's links,
// file system, clock and key, so it works with any application.
//
// The built-in benchmark uses a Replica directly. The twothirds command, and a program on package twothirds that is
// built with the tag twothirds_adversary, call Hook or Attach, and a Remote in another process then controls them.
package inject

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/forward"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
)

// Replica holds the faults and counters of one replica. Both outlast changes of members and restarts within the
// process. The zero value is ready, and it is safe for concurrent use.
type Replica struct {
	// Delay is applied to frames for members even without a fault. It may be nil, and must be set before Configure.
	Delay Delay
	// Member allows the failures of package faulty, at the cost of a lock for each peer. It must be set before
	// Configure.
	Member bool

	disk    disk
	ahead   atomic.Int64 // of the clock
	signed  atomic.Uint64
	effects atomic.Uint64
	members atomic.Pointer[func() *message.Members]

	mu      sync.Mutex
	cfg     pbft.Config   // of the newest start
	face    *face         // nil until the first start connects
	running *pbft.Replica // nil during a start
	weather *weather      // nil without a fault of the links
	corrupt corruption    // nil while the replica is correct
	tally   tally
}

// FS returns the file system in which the log must be for disk faults and their counters.
func (r *Replica) FS() wal.FS {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.disk.FS == nil {
		r.disk.FS, r.disk.held = wal.OS, &r.effects
	}
	return &r.disk
}

// Configure wraps the key, clock and links of a complete configuration. Call it before each start.
func (r *Replica) Configure(cfg *pbft.Config) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tally.add(r.running)
	cfg.Key = counting(cfg.Key, &r.signed)
	cfg.Clock = steppedClock{cmp.Or[clock.Clock](cfg.Clock, clock.System()), &r.ahead}
	r.cfg, r.running = *cfg, nil
	door, err := r.door()
	if err != nil {
		return err
	}
	r.members.Store(new(door.Members))
	others := make(map[transport.Peer]string)
	for _, m := range door.Members().List() {
		if m.ID != cfg.Self {
			others[m.Key] = m.Address
		}
	}
	connect := cfg.Connect
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		if r.Member {
			h = oneAtATime(h)
		}
		f := &face{links: newLinks(others, &r.effects), engine: h}
		r.mu.Lock()
		defer r.mu.Unlock()
		f.now.Store(r.conditions()) // frames may arrive before connect returns
		e, err := connect(f.links.handler(f.hear), up)
		if err != nil || e == nil {
			return nil, err
		}
		if r.face != nil {
			r.face.honest() // Fail may have been called after it was closed
		}
		f.Endpoint, r.face = e, f
		f.become(r.corrupt, door)
		return forward.Endpoint(f, e), nil
	}
	return nil
}

// Started must be called after each start.
func (r *Replica) Started(running *pbft.Replica) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = running
	r.members.Store(new(running.Members))
	r.tally.begin(running)
}

// door returns a validator for the current members. r.mu is held.
func (r *Replica) door() (*message.Door, error) {
	if r.running != nil {
		return newDoor(&r.cfg.Genesis, r.running.Epochs())
	}
	return newDoor(&r.cfg.Genesis, r.cfg.Epochs)
}

// newDoor returns a validator with which a faulty replica or client signs its messages.
func newDoor(g *message.Genesis, certs []message.EpochCert) (*message.Door, error) {
	epochs, err := g.Epochs(crypto.Ed25519{}, certs)
	if err != nil {
		return nil, err
	}
	return message.NewDoor(epochs.Cluster(), epochs.Members(), crypto.Ed25519{}, !g.Unsigned, g.Limits()).For(epochs), nil
}
