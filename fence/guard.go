package fence

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

var (
	// ErrStale means that the Guard has seen a later grant of the lock, so the token's holder has lost the lock, or
	// that the token's signers have been replaced since (spec G13).
	ErrStale = errors.New("fence: stale token")
	// ErrNoGrant means that a token is a valid proof of something other than a grant of this lock. The error also wraps
	// the one that Grant returned.
	ErrNoGrant = errors.New("fence: token is not a grant of this lock")
	// ErrClosed means that the Guard was closed.
	ErrClosed = errors.New("fence: guard is closed")
)

// Grant returns the grant number if an operation with this result granted the lock, and an error otherwise. Each grant
// must have a higher number than all earlier ones. Grant must reject everything that it does not recognize, because the
// cluster proves any result, including "the lock is taken". It is called concurrently.
type Grant func(operation, result []byte) (number uint64, err error)

// Guard protects one resource. It is safe for concurrent use.
type Guard struct {
	members *cert.Members
	grant   Grant

	mu      sync.Mutex
	changed *sync.Cond // an access has ended, or the gate has opened
	gate    gate
	saved   *cert.Proof // the token of the grant for which the gate is open; nil if there is none
	newest  *cert.Proof // the first admitted token of the newest epoch; nil if there was none
	log     storage.Log
	closed  bool
}

// slot is the log's slot for the token. From a restore until the first token of the new cluster, it holds that
// cluster's id.
const slot = 1

// Open opens the Guard that is stored in dir, or creates one there. It fails with storage.ErrLocked if another Guard
// has dir open, and with cert.ErrCluster if dir holds a token of another cluster. Grant numbers of different clusters
// are not comparable, so remove dir if you have permanently replaced the cluster.
//
// The exception is a cluster that was restored from a backup of the stored token's cluster. Open then durably passes
// the Guard to the new cluster: it forgets the number, and never accepts a token of the old cluster again (spec K9).
//
// If members know changes, as they do from an epochs.toml, the Guard accepts no token of an earlier epoch except the
// stored one (spec G13). Open the Guard again after each change.
//
// The stored token also fails with ErrNoGrant if it is for another lock, with cert.ErrEpoch if it contradicts epochs.toml,
// and with cert.ErrTooFew if it lacks a required quorum. If a forged token was stored, stop the holders, remove dir, and
// open it with a current epochs.toml. If you restore the same backup twice, remove each dir that was opened with the first
// restored cluster's genesis.
func Open(dir string, members *cert.Members, grant Grant) (*Guard, error) {
	opts := wal.Options{SegmentBytes: 1 << 20}
	log, err := wal.Open(dir, opts)
	if errors.Is(err, storage.ErrNotExist) {
		log, err = wal.Create(dir, opts)
	}
	if errors.Is(err, storage.ErrLocked) {
		return nil, fmt.Errorf("fence: another Guard has %s open: %w; close that Guard first", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("fence: %w", err)
	}
	g := &Guard{members: members, grant: grant, log: log}
	g.changed = sync.NewCond(&g.mu)
	if err := g.load(log.State(slot)); err != nil {
		return nil, errors.Join(fmt.Errorf("fence: check the token saved in %s: %w", dir, err), log.Close())
	}
	return g, nil
}

// load takes what an earlier Guard has saved.
func (g *Guard) load(saved []byte) error {
	own, origin := g.members.Cluster(), g.members.Origin()
	cluster, err := cert.ClusterOf(saved)
	onlyID := len(saved) == len(cluster)
	if onlyID {
		copy(cluster[:], saved)
	}
	switch {
	case (onlyID || err == nil) && cluster == origin && !origin.IsZero(), saved == nil && !origin.IsZero():
		return g.save(own[:])
	case saved == nil, onlyID && cluster == own:
		return nil
	case onlyID:
		return fmt.Errorf("%w: the Guard has passed to the restored cluster %v; use the genesis of that cluster", cert.ErrCluster, cluster)
	}
	proof, number, err := g.check(saved)
	if err == nil {
		g.saved, g.newest, g.gate = proof, proof, gate{highest: number, open: number}
	}
	return err
}

// Do calls access if token is the newest grant that the Guard has seen, and returns the error of access. access must
// not call the Guard.
//
// If access was not called, the error matches ErrStale, ErrNoGrant, ErrClosed or an error of package cert, or reports
// that a new token could not be saved. In that last case, close the Guard and open it again.
func (g *Guard) Do(token []byte, access func() error) error {
	g.mu.Lock()
	proof, number := g.saved, g.gate.open
	g.mu.Unlock()
	if proof == nil || !bytes.Equal(token, proof.Bytes()) {
		var err error
		if proof, number, err = g.check(token); err != nil {
			return err
		}
	}
	if err := g.enter(number, proof); err != nil {
		return err
	}
	defer g.leave()
	return access()
}

// check verifies a token and returns its grant number.
func (g *Guard) check(token []byte) (*cert.Proof, uint64, error) {
	proof, err := cert.Verify(g.members, token)
	if err != nil {
		return nil, 0, err
	}
	number, err := g.grant(proof.Operation(), proof.Result())
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrNoGrant, err)
	}
	return proof, number, nil
}

// admit keeps the retired keys of an earlier epoch from raising the number, which would lock out every holder (spec
// G13). They could also sign other changes of members and so reach any epoch, which is why histories are compared.
func (g *Guard) admit(number uint64, proof *cert.Proof) error {
	switch known := g.members.Epoch(); {
	case proof.Epoch() < known:
		return fmt.Errorf("%w: grant %d is from epoch %d, and the Guard knows epoch %d; acquire the lock again", ErrStale, number, proof.Epoch(), known)
	case g.newest == nil:
	case proof.Contradicts(g.newest):
		return fmt.Errorf("%w: it contradicts the changes of members in an earlier token; retired keys may have signed one of the two", cert.ErrEpoch)
	case proof.Epoch() < g.newest.Epoch() && number > g.gate.highest:
		return fmt.Errorf("%w: grant %d is from epoch %d, which was followed by epoch %d; acquire the lock again",
			ErrStale, number, proof.Epoch(), g.newest.Epoch())
	}
	if number >= g.gate.highest && (g.newest == nil || proof.Epoch() > g.newest.Epoch()) {
		g.newest = proof
	}
	return nil
}

// enter returns once an access may run.
func (g *Guard) enter(number uint64, proof *cert.Proof) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.closed {
		if proof != g.saved {
			if err := g.admit(number, proof); err != nil {
				return err
			}
		}
		verdict := g.gate.enter(number)
		if verdict == runs && g.saved != nil && proof.Epoch() > g.saved.Epoch() { // the same grant, proved by newer members
			g.gate.leave()
			verdict = saves
		}
		switch verdict {
		case runs:
			return nil
		case stale:
			return fmt.Errorf("%w: grant %d was superseded by grant %d; acquire the lock again", ErrStale, number, g.gate.highest)
		case waits:
			g.changed.Wait()
		case saves:
			if err := g.save(proof.Bytes()); err != nil {
				return fmt.Errorf("fence: save the token of grant %d: %w; check the disk and reopen the Guard", number, err)
			}
			g.gate.open, g.saved = number, proof
			g.changed.Broadcast()
		}
	}
	return ErrClosed
}

// save makes a token durable and compacts the log.
func (g *Guard) save(token []byte) error {
	if err := g.log.Write([]storage.Record{{Slot: slot, Data: token}}); err != nil {
		return err
	}
	if err := g.log.Sync(); err != nil {
		return err
	}
	if log, ok := g.log.(*wal.Log); ok {
		if path, newest := log.Missing(); newest {
			return fmt.Errorf("%s has been deleted or replaced, so a restart would forget the token", path)
		}
	}
	return g.log.Truncate(0)
}

func (g *Guard) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.gate.leave()
	g.changed.Broadcast()
}

// Close rejects new accesses, waits for running ones, and releases the directory.
func (g *Guard) Close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return ErrClosed
	}
	g.closed = true
	g.changed.Broadcast()
	for g.gate.running > 0 {
		g.changed.Wait()
	}
	return g.log.Close()
}
