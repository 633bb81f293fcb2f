package transfer

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A replica that lacks a certified snapshot gets one certified (spec C8). That takes equal snapshots from f+1 members
// and a stable checkpoint two intervals later. So the replica asks all members for a snapshot of a coming checkpoint,
// and an idle primary proposes filler blocks up to that stable checkpoint.

const (
	// requestGap is the minimum time between two honoured requests of one member. It grows by a second for each
	// gapBytes of the last snapshot, so that a faulty member cannot keep the others busy writing snapshots. It doubles
	// with each request until a snapshot is certified, so that such a member cannot prevent certification either.
	requestGap = 5 * clock.Second
	gapBytes   = 4 << 20
	// backoffMax bounds how often the delay doubles after requests that brought no certificate.
	backoffMax = 6
	// leadMax bounds how many checkpoint intervals ahead a request may be.
	leadMax = 16
)

// repair is this replica's own attempt to get a snapshot certified.
type repair struct {
	seq   message.Seq   // the checkpoint that it has asked for, or 0
	tries int           // requests that brought no certificate
	next  clock.Instant // when it asks again
}

// request is a member's request for a new snapshot.
type request struct {
	seq   message.Seq   // the checkpoint, or 0
	at    clock.Instant // when it came
	count int           // requests of that member that were honoured since a snapshot was last certified
}

// Filler returns the only request of a filler block, which the primary must sign. No opening can create its session, so
// every replica executes it as "session expired" and it never reaches the application.
func Filler(primary message.PublicKey) message.Request {
	r := message.Statement{Number: 1}.Request(primary)
	r.Op = nil // without an operation it is not a statement
	return r
}

// requestRoot returns the root by which a FETCH-STATE asks for a new snapshot. No manifest has that digest, so it
// names no snapshot. It depends on the recovery generation: a member that still runs the wrong
// application must not be made to compact the blocks that its fixed application will need (spec C6).
func requestRoot(again uint64) message.Digest {
	return sha256.Sum256(binary.BigEndian.AppendUint64([]byte("twothirds snapshot request\n"), again))
}

// Lost records that a snapshot is missing or damaged. It is no longer offered, and a replacement is requested.
func (m *Machine) Lost(seq message.Seq) {
	m.Failed(seq)
	m.keeper.lost = true
	if m.repair.seq == 0 {
		m.repair = repair{} // it no longer waits for votes
	}
}

// Unsaved reports whether a restart could not recover the executed state, because the log has been compacted and no
// snapshot reaches its first block.
func (m *Machine) Unsaved() bool {
	last := m.keeper.newest()
	return m.compacted() && (last == nil || last.Seq+1 < m.keeper.first)
}

// BeginLocal reports whether the caller must begin a snapshot of the last executed block, so that it can restart. The
// caller reports the result with Written or Failed.
func (m *Machine) BeginLocal() bool { return m.Unsaved() && m.keeper.begin(m.executed, true) }

// Snapshots returns the snapshots that this replica relies on, oldest first.
func (m *Machine) Snapshots() (list []Own) {
	for _, s := range m.keeper.list {
		if s.complete {
			list = append(list, s.Own)
		}
	}
	return list
}

// compacted reports whether the log lacks blocks that this replica has executed.
func (m *Machine) compacted() bool { return m.keeper.first > 1 && m.executed+1 >= m.keeper.first }

// stranded reports whether this replica can bring no peer up to date from the start, with blocks or with a snapshot.
func (m *Machine) stranded() bool {
	return m.compacted() && !slices.ContainsFunc(m.keeper.list, m.keeper.servable)
}

// needsSnapshot reports whether this replica should ask for a new snapshot, and whether votes that are on their way may
// still make that unnecessary.
func (m *Machine) needsSnapshot() (needs, mayWait bool) {
	k := m.keeper
	if k.lost || m.stranded() {
		return true, !k.lost && k.continued() > 0
	}
	if m.needsOldRules() && m.keeper.version > m.abandoned {
		return true, false
	}
	return k.overlong(), true
}

func (m *Machine) requestGap() clock.Duration {
	return requestGap + clock.Duration(m.keeper.size/gapBytes)*clock.Second
}

// onRequest handles a member's request for a snapshot of a checkpoint.
func (m *Machine) onRequest(p *peer, seq message.Seq, now clock.Instant) {
	k, last := m.cfg.Interval, &p.request
	if seq == 0 || seq%k != 0 || seq > m.executed+(leadMax+2)*k || seq+2*k <= m.keeper.stable || seq == last.seq {
		return
	}
	if last.seq == 0 || now.Sub(last.at)>>max(last.count-1, 0) >= m.requestGap() {
		*last = request{seq: seq, at: now, count: last.count + 1}
	}
}

// onCertified notes that a snapshot of this replica was certified.
func (m *Machine) onCertified() {
	m.repair, m.abandoned = repair{}, 0
	for i := range m.peers {
		m.peers[i].request.count = 0
	}
}

// requested reports whether a member, or this replica itself, has asked for a snapshot of a checkpoint.
func (m *Machine) requested(seq message.Seq) bool {
	for i := range m.peers {
		if m.peers[i].request.seq == seq && m.makes() {
			return true
		}
	}
	// Stranded replicas meet at these checkpoints without depending on each other's requests, which are rate limited.
	return m.repair.seq == seq || m.repair.tries > 1 && seq%(leadMax*m.cfg.Interval) == 0 && m.stranded()
}

// request asks all members for a snapshot if this replica needs one, and repeats that until one is certified.
func (m *Machine) request(now clock.Instant, out *Output) {
	r, k := &m.repair, m.cfg.Interval
	needs, mayWait := m.needsSnapshot()
	if !needs {
		*r = repair{}
		return
	}
	if mayWait && r.next.IsZero() {
		r.next = now.Add(repeatVotes + m.requestGap())
	}
	if last := m.keeper.newest(); last != nil && !last.complete || m.Unsaved() && r.next.IsZero() {
		// A snapshot that is being written, or is about to be, would keep this replica from making the requested one.
		if r.next.IsZero() {
			r.next = now.Add(tick)
		}
		out.wakeAt(now.Add(tick))
		return
	}
	if !now.Before(r.next) {
		if r.seq != 0 && r.seq+2*k <= m.keeper.stable {
			r.seq, r.tries = 0, r.tries+1
		}
		if r.seq == 0 { // under load the others may have passed the next checkpoint before the request arrives
			lead := min(message.Seq(1)<<min(2*r.tries, 8), leadMax) * k
			r.seq = m.executed/k*k + lead
			if lead == leadMax*k {
				r.seq -= r.seq % lead // see requested
			}
		}
		r.next = now.Add(2 * m.requestGap() << min(r.tries, backoffMax))
		for i := range m.peers {
			m.peers[i].told = false
		}
	}
	for i := range m.peers {
		if p := &m.peers[i]; p.linked && !p.told && r.seq != 0 {
			p.told = true
			out.Send = append(out.Send, Outgoing{m.cfg.Members.At(i).ID, &message.FetchState{Seq: r.seq, Root: m.requestRoot}})
		}
	}
	out.wakeAt(r.next)
}

// fill returns the checkpoint that must become stable for requested and overdue snapshots to be certified, or 0.
func (m *Machine) fill() message.Seq {
	last := max(m.repair.seq, m.keeper.overdue())
	for i := range m.peers {
		last = max(last, m.peers[i].request.seq)
	}
	if end := last + 2*m.cfg.Interval; last != 0 && end > m.keeper.stable {
		return end
	}
	return 0
}
