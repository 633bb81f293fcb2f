package replicasim

import (
	"bytes"
	"path/filepath"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
)

// damage harms one file. The choice selects the place and the manner.
type damage func(d *disk.FS, path string, choice int)

func remove(d *disk.FS, path string, _ int) { d.Delete(path) }

// corrupt flips a bit, zeroes a sector, or truncates the file. It leaves the preallocated end of a segment alone.
func corrupt(d *disk.FS, path string, choice int) {
	b := d.Content(path)
	used := len(bytes.TrimRight(b, "\x00"))
	if used == 0 {
		return
	}
	at := choice * 7919 % used
	switch choice % 5 {
	case 3:
		clear(b[at:min(at+disk.SectorBytes, len(b))])
	case 4:
		b = b[:at]
	default:
		b[at] ^= 1 << (choice % 8)
	}
	d.SetContent(path, b)
}

// damageSnapshots damages the files beside the log, which include the snapshots' certificates. N selects all files, all
// snapshots, the newest snapshot, or any one file.
func damageSnapshots(harm damage) func(*node, action) bool {
	return func(n *node, a action) bool {
		paths := n.paths(filesDir)
		snapshots := len(n.snapshots())
		if snapshots == 0 || !n.afford((*node).loseSnapshots) {
			return false
		}
		switch a.N % 4 { // the names of snapshots sort last
		case 1:
			paths = paths[len(paths)-snapshots:]
		case 2:
			paths = paths[len(paths)-1:]
		case 3:
			paths = paths[a.N/4%len(paths):][:1]
		}
		for _, path := range paths {
			n.cluster.logf("%v: damage to %s", n, path)
			harm(n.disk, path, a.N/4)
			n.noteDeleted(path)
		}
		return true
	}
}

// damageSegment damages the older segment that N selects, whether or not the replica runs.
func damageSegment(harm damage) func(*node, action) bool {
	return func(n *node, a action) bool {
		paths := n.segments()
		if len(paths) < 2 || !n.afford((*node).loseBlocks) {
			return false
		}
		path := paths[a.N/5%(len(paths)-1)]
		n.cluster.logf("%v: damage to %s of %s", n, path, paths[len(paths)-1])
		harm(n.disk, path, a.N)
		n.noteDeleted(path)
		return true
	}
}

// noteDeleted allows a running replica an alarm, if a file that it does not replace by itself is gone.
func (n *node) noteDeleted(path string) {
	needed := filepath.Dir(path) == logDir || filepath.Base(path) == recovery.OriginFile
	if p := n.running(); p != nil && needed && !slices.Contains(n.paths(filepath.Dir(path)), path) {
		p.robbed = true
	}
}

// deleteOpenSegment deletes the newest segment under a running replica, which must notice that and go on. The operator
// then kills it, so that it loses its votes.
func deleteOpenSegment(n *node, _ action) bool {
	c, p := n.cluster, n.running()
	if p == nil || p.over() || n.amnesic || !n.afford((*node).loseVotes) {
		return false
	}
	paths := n.segments()
	p.robbed = true
	n.disk.Delete(paths[len(paths)-1])
	c.work(opPlain, 2)
	c.pass(1500 * time.Millisecond)
	if n.running() != p || p.over() {
		return true
	}
	if p.replica.Health().Files == nil {
		c.fail("missed alarm", "%v has not noticed that its log was deleted", n)
	}
	p.kill()
	return true
}

// damageNewestSegment stops a replica and damages the segment that has its newest votes.
func damageNewestSegment(harm damage) func(*node, action) bool {
	return func(n *node, a action) bool {
		if len(n.segments()) == 0 || !n.afford((*node).loseVotes) {
			return false
		}
		n.stop()
		if paths := n.segments(); len(paths) > 0 {
			harm(n.disk, paths[len(paths)-1], a.N)
		}
		return true
	}
}

// backUp copies the disks of all replicas, for the actions that bring stale files back.
func backUp(c *cluster, _ action) bool {
	for _, n := range c.nodes {
		n.backup = &backup{
			image: n.disk.Image(), files: map[string][]byte{}, segments: n.segments(), database: n.database.clone(),
			first: n.firstBlock(),
		}
		for _, path := range slices.Concat(n.segments(), n.paths(filesDir)) {
			n.backup.files[path] = n.disk.Content(path)
		}
	}
	return true
}

// staleSnapshots replaces the files beside the log by those of the backup.
func staleSnapshots(n *node, _ action) bool {
	current := n.paths(filesDir)
	if n.backup == nil || len(current) == 0 || !n.afford((*node).loseSnapshots) {
		return false
	}
	for _, path := range current {
		if n.backup.files[path] == nil {
			n.disk.Delete(path)
			n.noteDeleted(path)
		}
	}
	for path, content := range n.backup.files {
		if filepath.Dir(path) == filesDir {
			n.disk.SetContent(path, content)
		}
	}
	return true
}

// staleSegment copies the segment that N selects back from the backup, unless it would be the newest one. The segment
// may have grown since the backup, or compaction may have removed it.
func staleSegment(n *node, a action) bool {
	current := n.segments()
	if n.backup == nil || len(n.backup.segments) == 0 || len(current) == 0 {
		return false
	}
	path := n.backup.segments[len(n.backup.segments)-1-a.N%len(n.backup.segments)]
	content := n.backup.files[path]
	if path >= current[len(current)-1] || bytes.Equal(content, n.disk.Content(path)) || !n.afford((*node).loseBlocks) {
		return false
	}
	n.disk.SetContent(path, content)
	return true
}

// rollBack stops a replica and restores its whole disk from the backup. If N is 1, it restores the database too.
func rollBack(n *node, a action) bool {
	if n.backup == nil || !n.afford((*node).loseVotes) {
		return false
	}
	n.stop()
	n.disk.PutBack(n.backup.image)
	n.first = n.backup.first
	if a.N == 1 {
		n.database = n.backup.database.clone()
	}
	return true
}

// wipe stops a replica and gives it an empty disk.
func wipe(n *node, _ action) bool {
	if !n.afford((*node).loseVotes) {
		return false
	}
	n.stop()
	n.replaceDisk()
	return true
}

// discardDatabase stops a replica and deletes the state of its durable application.
func discardDatabase(n *node, _ action) bool {
	if !n.afford(func(n *node) { n.dependent = true }) {
		return false
	}
	n.stop()
	n.database = &database{}
	return true
}
