package sim

import (
	"crypto/sha256"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/pbft/message"
	form "github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// This file simulates the snapshot files that replicas store, download and start from in runs with log compaction (spec
// C3, C5, C7, R7). As in a real replica, a transfer.Machine makes the decisions. Each action that it requests is an
// effect, after which the process may crash.

// states is a replica's state for snapshots and state transfer.
type states struct {
	stateFiles // what survives a crash
	exchanged

	download    download
	machine     *transfer.Machine // nil while the process is down, and in runs without log compaction
	alarm       events.Alarm      // for the machine's next turn
	fill        message.Seq       // the block up to which the machine wants filler blocks
	writing     *snapshot         // the snapshot that is being written, or nil
	lostFiles   bool              // snapshots were lost, so the next start may be below the stable checkpoint
	replacing   bool              // a snapshot was lost since the last start, and none has been certified since
	unsupported bool              // the application has no snapshots
	slow        clock.Duration    // maximum time that the disk takes to write a snapshot
	leastBlocks uint64            // minimum number of blocks between two snapshots
	trusted     message.Digest    // see transfer.Config.Trust
	rate        uint64            // upload limit for state transfer, in bytes per second
	reached     []message.Epoch   // by member: the last epoch in which it has pinged on its link (spec G9)
	installing  bool              // the process restarts from a snapshot that it has downloaded
}

// exchanged is what the invariants know of a process's dealings with its peers.
type exchanged struct {
	holds       message.Holds            // what it has offered last
	heard       [][]message.SnapshotCert // what each member has last offered it
	requested   bool                     // it has asked for a new snapshot
	displacedAt message.Seq              // the last snapshot that has displaced a certified one without a need
}

// offers reports whether the process offers a snapshot, with whichever certificate.
func (s *states) offers(c *message.SnapshotCert) bool {
	return slices.ContainsFunc(s.holds.Snapshots, func(o message.SnapshotCert) bool { return o.Root == c.Root })
}

// stateFiles holds the snapshot files. Each is written atomically.
type stateFiles struct {
	files    []*stateFile              // oldest first
	fetching *transfer.State           // the snapshot that is being downloaded
	chunks   map[message.Digest][]byte // the chunks received so far
}

// stateFile is a snapshot file: the session table, the version offers and the application's snapshot.
type stateFile struct {
	*form.Manifest

	padding    []transfer.Chunk // the chunks before stream
	stream     []byte
	cert       *message.SnapshotCert   // nil if it is not certified yet
	checkpoint *message.CheckpointCert // that confirms it, or nil
	mistake    int                     // see executor.mistake
	life       int                     // the incarnation that has written it
	damaged    bool                    // it cannot be read
	aside      bool                    // the recovery plan has set it aside until a newer one is certified
	downloaded bool                    // the replica has not built it
	restored   bool                    // the running process has started from it
	votedIn    voteTime                // of its last vote
	signed     bool                    // the replica has voted for it, which a later epoch's certificate need not show
}

// writeFactors lists the factors by which writing a snapshot may take longer than a sync.
var writeFactors = [...]clock.Duration{1, 10, 100}

// newStates draws the speed of a replica's disk and links, and how often it takes a snapshot.
func newStates(sc *Scenario, src Source) states {
	if sc.Keep == 0 {
		return states{}
	}
	slowest := uint64(16 << 10)
	if sc.Padding > 0 {
		slowest = form.ChunkBytes
	}
	return states{
		slow:        writeFactors[src.Draw("slowness", uint64(len(writeFactors)))] * (sc.SyncMax + clock.Millisecond),
		leastBlocks: 1 + src.Draw("least", uint64(2*sc.Interval)), rate: slowest << src.Draw("rate", 8),
	}
}

// find returns the snapshot of a block, or nil.
func (f *stateFiles) find(seq message.Seq) *stateFile {
	for _, k := range f.files {
		if k.Point.Seq == seq {
			return k
		}
	}
	return nil
}

// put adds a snapshot, replacing any other of the same block.
func (f *stateFiles) put(k *stateFile) {
	f.remove(k.Point.Seq)
	f.files = append(f.files, k)
	slices.SortFunc(f.files, func(a, b *stateFile) int { return int(a.Point.Seq) - int(b.Point.Seq) })
}

func (f *stateFiles) remove(seq message.Seq) {
	f.files = slices.DeleteFunc(f.files, func(k *stateFile) bool { return k.Point.Seq == seq })
}

// setFetching starts to download a snapshot, or cancels the download if next is nil. It keeps the downloaded chunks
// that the new snapshot also contains.
func (f *stateFiles) setFetching(next *transfer.State) {
	f.fetching = next
	for d := range f.chunks { // order: only deletes
		if next == nil || !slices.Contains(next.Manifest.Chunks, d) {
			delete(f.chunks, d)
		}
	}
}

// has reports whether a chunk is available locally. It copies a chunk from another snapshot, because that snapshot may
// be removed.
func (f *stateFiles) has(d message.Digest) bool {
	for _, k := range f.files {
		for i, c := range k.Chunks {
			if c == d {
				f.write(d, k.chunk(i))
			}
		}
	}
	return f.chunks[d] != nil
}

func (f *stateFiles) write(d message.Digest, data []byte) {
	if f.chunks == nil {
		f.chunks = map[message.Digest][]byte{}
	}
	f.chunks[d] = data
}

func (k *stateFile) chunk(i int) []byte {
	if i < len(k.padding) {
		return k.padding[i].Data
	}
	i -= len(k.padding)
	return k.stream[i*form.ChunkBytes : min((i+1)*form.ChunkBytes, len(k.stream))]
}

// partBytes returns the length of the longest part.
func (k *stateFile) partBytes() uint64 { return min(k.Size, form.ChunkBytes) }

// encodeState returns the file of a complete snapshot.
func encodeState(s *snapshot, padding []transfer.Chunk) *stateFile {
	k := &stateFile{mistake: s.mistake, padding: padding, stream: s.stream}
	k.Manifest = &form.Manifest{Point: s.point, Version: s.version, State: s.state, Clients: s.clients, Size: uint64(len(k.stream)), Again: s.again}
	for _, c := range padding {
		k.Chunks = append(k.Chunks, c.Digest)
		k.Size += form.ChunkBytes
	}
	for c := range slices.Chunk(k.stream, form.ChunkBytes) {
		k.Chunks = append(k.Chunks, sha256.Sum256(c))
	}
	return k
}

// decode is the reverse of encodeState.
func (k *stateFile) decode() *snapshot {
	s := &snapshot{point: k.Point, state: k.State, clients: k.Clients, again: k.Again, mistake: k.mistake}
	return s.setStream(k.stream)
}

// diedAfterWrite counts a snapshot write or a log compaction as both an effect and a step. It reports whether a crash
// was scheduled right after it.
func (h *host) diedAfterWrite() bool {
	h.useLog(func(l *realLog) error { return l.saveFiles(h.states.files) })
	return h.diedAfterEffect() || h.diedAfterStep()
}
