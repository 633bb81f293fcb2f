package solo

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/pbft"
)

// save keeps the snapshot of the second replica, which has not executed the current block yet.
func (p *play) save([]step) { p.saved = p.two.snapshot() }

// omit restores the saved snapshot into a third instance, which executes the current block without its operations. If
// the operations change the snapshot, they must also change the digest.
func (p *play) omit([]step) {
	without := p.restoredFrom(p.saved)
	if without == nil {
		return
	}
	without.execute(p.seq, nil, false)
	if without.digest() != p.one.digest() {
		return
	}
	if before, after := without.snapshot(), p.one.snapshot(); !bytes.Equal(before, after) {
		// Both sides of the report are restored instances, so that caches do not show up as differences.
		if with := p.restoredFrom(after); with != nil {
			p.one, p.two = without, with
			a, b := excerpts(before, after)
			p.differ(snapshots, p.done-1, a, b)
		}
	}
}

// restoredFrom returns a new instance with the state of a snapshot. It returns nil if there is no snapshot or if
// Restore fails, which another trial reports.
func (p *play) restoredFrom(snapshot []byte) *actor {
	if snapshot == nil {
		return nil
	}
	p.at = p.newActor(p.start(p.newDir()))
	p.at.call("Restore")
	if p.at.app.(pbft.Snapshotter).Restore(bytes.NewReader(snapshot)) != nil {
		return nil
	}
	return p.at
}
