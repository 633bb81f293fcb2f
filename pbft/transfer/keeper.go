package transfer

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// LeastBytes is the default for the minimum growth of the log between two snapshots, however small they are.
const LeastBytes = 64 << 20

// KeeperConfig configures a Keeper. Numbers that are zero take their defaults.
type KeeperConfig struct {
	Members  *message.Members
	Self     message.ReplicaID
	Interval message.Seq // K, blocks between checkpoints
	Root     message.Seq // the block after which the epoch of Members begins

	// Learner says that this replica signs no votes (spec R4).
	Learner bool

	// KeepBytes is the minimum length of log that is retained. 0 disables compaction.
	KeepBytes uint64
	// Every is the minimum number of blocks between two snapshots.
	Every message.Seq
	// Least is the minimum growth of the log, in bytes, between two snapshots. The default is LeastBytes.
	Least uint64
}

// Mark is the length of the log up to a block, in bytes. Only differences between marks count.
type Mark struct {
	Seq   message.Seq
	Bytes uint64
}

// Own is a local snapshot that was written and read back.
type Own struct {
	Seq  message.Seq
	Root message.Digest
	Size uint64
	Cert *message.SnapshotCert // nil if it is not certified yet
	// Checkpoint confirms its state. It is nil until Machine.Confirmed is called.
	Checkpoint *message.CheckpointCert

	// Restored says that the replica has started from this snapshot, so that its state descends from it.
	Restored bool
	// Version is that of the application in the snapshot.
	Version uint32
}

// localSnapshot is the Keeper's record of a snapshot.
type localSnapshot struct {
	Own

	length    uint64             // of the log when it was begun; an estimate if an earlier process made it
	complete  bool               // written and read back
	extra     bool               // made outside the schedule: on request, or for a restart (spec C8)
	requested bool               // scheduled, and also asked for (spec C8)
	foreign   bool               // it may have been downloaded, and this replica's state need not descend from it (spec G9)
	signed    bool               // this replica's vote of the current epoch was passed to the caller, or none is due
	votes     []message.Snapshot // the first vote of each member in the current epoch
}

// Keeper schedules snapshots, and decides which of them and how much of the log are retained (spec C3, C5). It counts
// votes only for local snapshots, and only the first vote of each member.
type Keeper struct {
	cfg    KeeperConfig
	list   []*localSnapshot // oldest first: up to two certified ones, complete ones, and at most one that is being written
	stable message.Seq
	first  message.Seq // first block in the log
	lost   bool        // a snapshot was lost, and none has been certified since
	asked  bool        // this replica's own request for a snapshot is outstanding

	confirms bool   // see Config.Confirm
	version  uint32 // see Machine.SetVersion

	schedule

	marks []Mark // oldest first, see noteLog

	out KeeperOutput
}

// KeeperOutput is what the caller has to do, in the order of its fields. It must make the certificates durable before
// it removes anything.
type KeeperOutput struct {
	Sign   []message.Snapshot      // votes to sign and pass to Vote
	Store  []*message.SnapshotCert // certificates to write beside their snapshots
	Remove []message.Seq           // snapshots to delete, by their blocks
	Differ []Difference            // to report to the operator
	// Confirm has snapshots whose checkpoint certificates the caller looks up, and passes to Machine.Confirmed.
	Confirm []message.Seq
	// Received has checkpoint certificates from peers. The caller stores each one that matches its snapshot, and then
	// passes it to Machine.Confirmed.
	Received []*message.CheckpointCert
}

// Difference reports that members have different snapshots of the same block. Either a member is faulty, or the
// application encodes equal states differently, for example in two of its releases.
type Difference struct {
	Seq   message.Seq
	Votes []message.Snapshot // the first vote of each member, in order of arrival
	// Outvoted says that f+1 members, and so a correct one, differ from this replica.
	Outvoted bool
}

// NewKeeper returns the Keeper of a starting replica. here lists the local snapshots. log gives the length of the log
// at the start of each segment and at its end. Both are ordered oldest first.
func NewKeeper(cfg KeeperConfig, here []Own, log []Mark) *Keeper {
	cfg.Least = cmp.Or(cfg.Least, LeastBytes)
	k := &Keeper{cfg: cfg, first: 1}
	for _, m := range log {
		k.noteLog(m)
	}
	k.resumeSchedule(here, log)
	for _, s := range here {
		length := k.log
		if i := slices.IndexFunc(log, func(m Mark) bool { return m.Seq >= s.Seq }); i >= 0 {
			length = log[i].Bytes
		}
		own := func(v message.CertVote) bool { return v.Signer == cfg.Self }
		k.list = append(k.list, &localSnapshot{
			Own: s, length: length, complete: true, extra: s.Seq%cfg.Interval != 0,
			signed:  s.Cert != nil && s.Cert.Epoch == cfg.Members.Epoch(),
			foreign: s.Cert != nil && !s.Restored && !slices.ContainsFunc(s.Cert.Votes, own),
		})
	}
	k.removeObsolete()
	return k
}

// begin records that the snapshot of block seq is being written. It reports false if another one is being written, or
// if one at least as new exists. An extra snapshot does not affect the schedule. Otherwise a faulty member could
// postpone compaction indefinitely, by asking each replica for a different snapshot.
func (k *Keeper) begin(seq message.Seq, extra bool) bool {
	if last := k.newest(); last != nil && (!last.complete || last.Seq >= seq) {
		return false
	}
	k.list = append(k.list, &localSnapshot{Seq: seq, Version: k.version, length: k.log, extra: extra})
	return true
}

// current reports whether a snapshot has a certificate of the current epoch.
func (k *Keeper) current(s *localSnapshot) bool {
	return s.Cert != nil && s.Cert.Epoch == k.cfg.Members.Epoch()
}

// continues reports whether a snapshot is certified, and the log has all blocks after it.
func (k *Keeper) continues(s *localSnapshot) bool { return s.Cert != nil && s.Seq+1 >= k.first }

// continued counts the certified snapshots that the log continues.
func (k *Keeper) continued() (n int) {
	for _, s := range k.list {
		if k.continues(s) {
			n++
		}
	}
	return n
}

// servable reports whether a snapshot and the log can bring a peer up to date (spec C5).
func (k *Keeper) servable(s *localSnapshot) bool {
	return k.continues(s) && k.current(s) && k.confirmed(s)
}

// admits reports whether a snapshot may become one of the two certified ones, and so displace an older one (spec C5).
// An unconfirmed one may only if this replica has nothing else for a lagging peer, whose operator can then consent to it.
func (k *Keeper) admits(s *localSnapshot) bool {
	if !k.confirmed(s) {
		return k.first > 1 && k.continued() == 0
	}
	return !s.extra || k.hasRoom()
}

// hasRoom reports whether a requested snapshot may become one of the two certified ones. Requests are free, so a faulty
// member could otherwise displace each snapshot before a download of it ends (spec C5). A certificate of a past epoch
// keeps its place until this replica has given up waiting for new votes.
func (k *Keeper) hasRoom() bool {
	return k.lost || k.asked || k.continued() < 2 || k.overlong()
}

// overdueBytes is the minimum length of log that justifies filler blocks to get a snapshot certified. It is far more
// than the filler blocks take, so that they cannot trigger further ones.
func (k *Keeper) overdueBytes() uint64 {
	return max(k.cfg.KeepBytes, 16<<20, uint64(k.cfg.Interval)*(32<<10))
}

// floorLength returns the length of the log up to the older of two certified snapshots, or 0 if there are fewer.
func (k *Keeper) floorLength() uint64 {
	if len(k.list) > 1 && k.list[1].Cert != nil {
		return k.list[0].length
	}
	return 0
}

// overdue returns the block of the newest scheduled snapshot if compaction is waiting for its certificate, and
// otherwise 0.
func (k *Keeper) overdue() message.Seq {
	for _, s := range slices.Backward(k.list) {
		if s.Cert != nil {
			break
		}
		if s.complete && !s.extra && k.cfg.KeepBytes > 0 && s.length >= k.floorLength()+k.overdueBytes() {
			return s.Seq
		}
	}
	return 0
}

// overlong reports whether the snapshots hold back more log than the schedule explains, for example because the members
// have made snapshots of different blocks (spec C8).
func (k *Keeper) overlong() bool {
	return k.cfg.KeepBytes > 0 && k.log >= k.floorLength()+k.overdueBytes()+4*k.worth()
}

// newest returns the last snapshot that was begun, or nil.
func (k *Keeper) newest() *localSnapshot {
	if len(k.list) == 0 {
		return nil
	}
	return k.list[len(k.list)-1]
}

// Written records that the snapshot of block seq is durable and was read back.
func (k *Keeper) Written(seq message.Seq, root message.Digest, size uint64) {
	s := k.find(seq)
	if s == nil || s.complete {
		return
	}
	s.Root, s.Size, s.complete, k.size = root, size, true, size
	if k.outvoted(s) {
		k.report(s)
	}
	k.certify(s)
	k.removeObsolete()
	k.signVotes()
	k.askToConfirm()
}

// Failed records that the snapshot of block seq could not be written or read.
func (k *Keeper) Failed(seq message.Seq) {
	k.list = slices.DeleteFunc(k.list, func(s *localSnapshot) bool { return s.Seq == seq })
	k.out.Sign = slices.DeleteFunc(k.out.Sign, func(v message.Snapshot) bool { return v.Seq == seq })
	k.out.Store = slices.DeleteFunc(k.out.Store, func(c *message.SnapshotCert) bool { return c.Seq == seq })
}

// removeObsolete removes snapshots. It keeps the newest two certified ones, since others may be fetching the older one.
// Above them it keeps the newest scheduled one, the newest scheduled one up to the stable checkpoint, with which a
// restart can begin, the newest one that is extra or requested, and one that is being written.
func (k *Keeper) removeObsolete() {
	certified, complete, begins, extra := 0, 0, false, false
	for i := len(k.list) - 1; i >= 0; i-- {
		s, keep := k.list[i], true
		switch {
		case s.Cert != nil:
			keep = certified < 2
			certified++
		case s.complete && s.extra:
			keep, extra = certified == 0 && !extra, true
		case s.complete:
			keep = certified == 0 && (complete == 0 || !begins && s.Seq <= k.stable || !extra && s.requested)
			complete++
			begins = begins || s.Seq <= k.stable
			extra = extra || s.requested
		}
		if !keep {
			k.list = slices.Delete(k.list, i, i+1)
			k.out.Remove = append(k.out.Remove, s.Seq)
		}
	}
}

func (k *Keeper) find(seq message.Seq) *localSnapshot {
	for _, s := range k.list {
		if s.Seq == seq {
			return s
		}
	}
	return nil
}

// Output returns what the caller has to do. It must be called after each input.
func (k *Keeper) Output() (out KeeperOutput) {
	out, k.out = k.out, out
	return out
}

// noteLog records the length of the log at a block. The marks are at least a sixteenth of KeepBytes apart, and at most
// one of them has KeepBytes of log above it.
func (k *Keeper) noteLog(m Mark) {
	n := len(k.marks)
	if k.cfg.KeepBytes == 0 || n > 0 && m.Bytes-k.marks[n-1].Bytes < max(k.cfg.KeepBytes/16, 1) {
		return
	}
	k.marks = append(k.marks, m)
	for len(k.marks) > 1 && m.Bytes-k.marks[1].Bytes >= k.cfg.KeepBytes {
		k.marks = slices.Delete(k.marks, 0, 1)
	}
}

// KeepFrom returns the first block that compaction must retain, or 0 if nothing may be removed. applied is the last
// block that a durable application has persisted. For other applications, pass the highest Seq. The caller must have
// carried out the last Output, because the answer relies on durable certificates.
func (k *Keeper) KeepFrom(applied message.Seq) message.Seq {
	seq, _ := k.Floor(applied)
	return seq
}

// Floor is like KeepFrom, and also returns the reason why the log cannot be compacted further (spec C5).
func (k *Keeper) Floor(applied message.Seq) (from message.Seq, why string) {
	switch {
	case k.cfg.KeepBytes == 0:
		return 0, "compaction is off, because keep is not set"
	case len(k.out.Store) > 0 || len(k.list) < 2 || k.list[1].Cert == nil:
		return 0, "compaction waits for two certified snapshots"
	case !k.confirmed(k.list[0]) && !k.confirmed(k.list[1]):
		return 0, "compaction waits for a snapshot that a checkpoint certificate confirms"
	case len(k.marks) == 0 || k.marks[len(k.marks)-1].Bytes-k.marks[0].Bytes < k.cfg.KeepBytes:
		return 0, "the log is within its size limit (keep)"
	}
	from, why = k.marks[0].Seq, "log retained back to its size limit (keep)"
	if older := k.list[0].Seq; older < from {
		from, why = older, "log retained back to the older of two certified snapshots"
	}
	if applied < from {
		from, why = applied, "log retained back to the last block that the durable application has persisted"
	}
	return from, why
}

// Size returns the number of bytes of all snapshots.
func (k *Keeper) Size() (bytes uint64) {
	for _, s := range k.list {
		bytes += s.Size
	}
	return bytes
}
