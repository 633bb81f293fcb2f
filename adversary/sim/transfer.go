package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

const historySkipped = "block 1 ignored for a snapshot"

// startTransfer creates the transfer.Machine of a starting replica.
func (h *host) startTransfer(low message.Point) {
	s, w := &h.states, h.w
	if w.sc.Keep == 0 {
		return
	}
	cfg := transfer.Config{
		Members: h.validator.Members(), Root: h.validator.Epochs().Root().Seq, Self: h.id, Interval: message.Seq(w.sc.Interval),
		KeepBytes: uint64(w.sc.Keep) * w.sc.blockBytes(), Least: s.leastBlocks * w.sc.blockBytes(),
		Rate: s.rate, Again: h.fix.again, Confirm: true, Trust: s.trusted,
	}
	cfg.Oldest, cfg.Newest = h.app.Program().Oldest, h.app.Program().Newest
	cfg.Versioned = cfg.Newest > 0
	var here []transfer.Own
	for _, k := range s.files {
		if !k.aside {
			here = append(here, transfer.Own{Seq: k.Point.Seq, Root: k.Root(), Size: 1, Cert: k.cert, Restored: k.restored, Version: k.Version})
		}
	}
	first := h.disk.firstBlock(low)
	var log []transfer.Mark
	for seq := first - 1; seq < h.app.seq; seq += cfg.Interval {
		log = append(log, w.logMark(seq))
	}
	log = append(log, w.logMark(h.app.seq))
	s.machine = transfer.NewMachine(cfg, here, log, first)
	s.machine.Stable(low.Seq)
	s.machine.SetVersion(h.app.Table().Version())
	s.exchanged = exchanged{holds: message.Holds{First: first}, heard: make([][]message.SnapshotCert, w.sc.Replicas)}
	s.reached = make([]message.Epoch, w.sc.Replicas)
	if s.replacing {
		s.machine.Lost(0) // the recovery plan has removed it already
	}
	if s.fetching != nil {
		h.resumeDownload()
	}
	s.download = h.newDownload()
}

// resumeDownload continues the download of an earlier process. Like a real replica, it removes one that is no longer needed.
func (h *host) resumeDownload() {
	s := &h.states
	s.machine.Begin(s.fetching, s.has, h.now())
	if resumed, _ := s.machine.Progress(); resumed == nil {
		s.setFetching(nil)
	}
}

// connect gives two running replicas a new link, if one of them knows the other as a member.
func (h *host) connect(o *host) {
	if h.core == nil || o.core == nil || h.id == o.id || !h.knows(o.id) && !o.knows(h.id) {
		return
	}
	for _, end := range [...][2]*host{{h, o}, {o, h}} {
		from, to := end[0], end[1].id
		from.greet(to)
		from.updateBarrier(func(b *reads.Barrier) { b.LinkUp(end[1].signer.Public()) })
		if from.states.machine != nil && from.knows(to) {
			from.states.machine.Linked(to)
			from.states.download.onLinked(to)
			from.states.reached[to] = 0
		}
	}
}

// reconnect gives all replicas new links when the network heals. On a real link, a lost message implies a broken
// connection, and the machines rely on that.
func (w *World) reconnect() {
	for i, h := range w.hosts {
		for _, o := range w.hosts[:i] {
			h.connect(o)
		}
		for _, c := range w.clients {
			if h.core != nil {
				h.greetClient(c)
			}
		}
	}
}

// stopTransfer forgets the machine of a process that has died. Like a real replica's, its peers' machines are not told:
// they learn of it from a timeout or from the next link.
func (h *host) stopTransfer() {
	h.markSource(sourceRestarted)
	s := &h.states
	s.machine, s.alarm, s.fill, s.writing, s.replacing = nil, events.Alarm{}, 0, nil, false
}

// passToTransfer gives the machine a member's message, and reports whether the core must not get it.
func (h *host) passToTransfer(v message.Verified, now clock.Instant) (withheld bool) {
	s := &h.states
	if s.machine == nil || v.FromClient() {
		return false
	}
	switch m := v.Message().(type) {
	case *message.Holds:
		s.heard[v.From()] = m.Snapshots
	case *message.State:
		h.w.Sometimes(partRepeated, h.hasChunk(m))
	case *message.Status:
		if m.Nonce != 0 && m.Epoch == h.epoch() && m.Epoch != s.reached[v.From()] {
			s.reached[v.From()] = m.Epoch
			s.machine.Reached(v.From())
		}
	}
	s.download.onReceived(v.From(), v.Message())
	s.machine.Take(v.From(), v.Message(), now)
	withheld = v.Message().Kind() == message.KindBlocks && s.machine.IgnoresBlocks(v.From())
	h.w.Sometimes(historySkipped, withheld)
	if withheld && h.app.Program().Oldest == 0 {
		h.w.fail("C7", fmt.Sprintf("replica %d ignores blocks for a snapshot, although its program can execute the whole history", h.at))
	}
	return withheld
}

// afterExecution tells the machine that a block was executed, and writes a snapshot if the machine asks for one.
func (h *host) afterExecution(p message.Point, s *snapshot) {
	m := h.states.machine
	if m == nil {
		return
	}
	m.SetVersion(h.app.Table().Version())
	if !m.Executed(h.w.logMark(p.Seq)) {
		return
	}
	if h.app.bound.IsDurable() && h.app.AtCheckpoint() && !h.app.TableDue() {
		h.saveTable()
	}
	h.writeState(s)
}

// writeState begins to write a snapshot of the state after the last block. s is nil if the application does not support
// snapshots.
func (h *host) writeState(s *snapshot) {
	m := h.states.machine
	h.states.unsupported = s == nil
	if s == nil {
		m.Failed(h.app.seq)
		return
	}
	h.states.writing = s
	d := clock.Duration(h.src.Draw("state", uint64(h.states.slow+h.disk.slow(h))+1))
	h.schedule(h.w.now.Add(d), func() {
		k := h.completeState()
		if !h.diedAfterWrite() {
			m.Written(k.Point.Seq, k.Root(), 1)
			h.wake(0)
		}
	})
}

// completeState makes the snapshot that is being written durable.
func (h *host) completeState() *stateFile {
	s := &h.states
	if s.writing.stream == nil {
		h.finishSnapshot()
	}
	k := encodeState(s.writing, h.w.sc.paddingAt(s.writing.point.Seq))
	k.life = h.life
	s.put(k)
	s.writing, s.lostFiles = nil, false
	return k
}

// runTransfer carries out what the machine decides.
func (h *host) runTransfer() {
	for h.states.machine != nil {
		h.states.machine.Stable(h.core.Marks().Low)
		h.scrub()
		h.saveLocal()
		h.noteTrusted()
		out := h.states.machine.Output(h.now())
		h.w.oracle.checkTransferTimers(h, &out)
		h.wantFiller(out.Fill)
		if !h.carryOutKeeper(&out.KeeperOutput) || !h.cutLog() || !h.sendAll(out.Send) || !h.carryOutFetcher(&out.FetcherOutput) || !h.sendPart(out.Answer) {
			return
		}
		if h.askOperator() {
			return
		}
		if len(out.Sign)+len(out.Confirm)+len(out.Received) == 0 && out.Open == nil && out.Answer == nil {
			h.states.alarm.Set(out.Next, h.atDeadline, func() { h.wake(0) })
			return
		}
	}
}

// carryOutKeeper carries out the output of a Keeper. Like the methods below it reports whether the process is still
// alive.
func (h *host) carryOutKeeper(o *transfer.KeeperOutput) bool {
	s := &h.states
	for i := range o.Sign {
		if _, err := h.w.validator.Sign(h.signer, h.id, &o.Sign[i]); err != nil {
			panic(err)
		}
		s.machine.Signed(&o.Sign[i])
		if !h.faulty {
			h.w.oracle.onVouched(h, &o.Sign[i])
		}
	}
	for _, seq := range o.Confirm {
		h.confirmSnapshot(seq)
	}
	for _, c := range o.Received {
		h.storeCheckpoint(c)
	}
	for _, c := range o.Store {
		if k := s.find(c.Seq); k != nil && k.Root() == c.Root {
			if k.cert == nil && !h.faulty {
				h.w.oracle.onCertified(h, k)
			}
			k.cert = c
		} else {
			h.w.fail("C3", fmt.Sprintf("replica %d stores a certificate for a snapshot of block %d that it does not have", h.at, c.Seq))
		}
		if err := h.validator.SnapshotCert(c); err != nil {
			h.w.fail("C3", fmt.Sprintf("replica %d stores an invalid certificate for the snapshot of block %d: %v", h.at, c.Seq, err))
		}
		h.w.Sometimes(stateCertified, true)
		h.w.Sometimes(snapshotReplaced, s.replacing)
		s.replacing, s.files = false, slices.DeleteFunc(s.files, func(k *stateFile) bool { return k.aside })
		if h.diedAfterWrite() {
			return false
		}
	}
	for _, seq := range o.Remove {
		s.remove(seq)
		if h.diedAfterWrite() {
			return false
		}
	}
	return true
}

// cutLog compacts the log by removing the blocks that the machine no longer needs.
func (h *host) cutLog() bool {
	resumeAfter := h.app.seq
	if h.app.bound.IsDurable() {
		resumeAfter = h.kept.base
	}
	from := h.states.machine.KeepFrom(resumeAfter)
	if from <= h.disk.first {
		return true
	}
	h.disk.removeBelow(from)
	h.useLog(func(l *realLog) error { return l.compact(from) })
	h.states.machine.Cut(from)
	h.w.Sometimes(logCut, true)
	h.markSource(sourceCompacted)
	if !h.faulty {
		h.w.oracle.onCut(h)
	}
	return !h.diedAfterWrite()
}

// carryOutFetcher carries out the output of a Fetcher, except for its requests.
func (h *host) carryOutFetcher(o *transfer.FetcherOutput) bool {
	s := &h.states
	if !h.faulty {
		h.w.oracle.checkParts(h, o)
	}
	if o.Drop {
		s.setFetching(nil)
		if h.diedAfterWrite() {
			return false
		}
	}
	for _, c := range o.Write {
		s.write(c.Digest, c.Data)
		if h.diedAfterWrite() {
			return false
		}
	}
	if o.Open != nil {
		s.setFetching(o.Open)
		if h.diedAfterWrite() {
			return false
		}
		s.machine.Begin(o.Open, s.has, h.now())
	}
	for _, id := range o.Liars {
		h.w.Sometimes(wrongPartRefused, true)
		if !h.faulty && !h.w.hosts[id].faulty {
			h.w.fail("C7", fmt.Sprintf("replica %d accuses correct replica %d of sending a wrong snapshot chunk", h.at, id))
		}
	}
	h.w.Sometimes(outdatedRefused, o.Outdated != nil)
	if o.Open != nil && !h.faulty {
		h.w.oracle.checkGeneration(h, "fetches", o.Open.Manifest)
	}
	switch {
	case o.Done != nil:
		h.install(o.Done)
		return false
	case o.Other != nil:
		h.startProgramFor(wrongProgram{&session.VersionError{Version: o.Other.Manifest.Version}})
		return false
	}
	return true
}

// install restarts a replica from a snapshot that it has finished downloading.
func (h *host) install(s *transfer.State) {
	h.w.oracle.checkDownloaded(h, &s.Cert)
	h.checkConfirmed(s)
	if !h.faulty {
		h.w.oracle.checkTrusted(h, s.Cert.Seq, s.Cert.Root)
	}
	k := &stateFile{Manifest: s.Manifest, cert: &s.Cert, checkpoint: s.Checkpoint, padding: h.w.sc.paddingAt(s.Cert.Seq), downloaded: true}
	k.signed = slices.ContainsFunc(s.Cert.Votes, func(v message.CertVote) bool { return v.Signer == h.id })
	for _, d := range s.Manifest.Chunks[min(len(k.padding), len(k.Chunks)):] {
		k.stream = append(k.stream, h.states.chunks[d]...)
	}
	h.states.put(k)
	if h.diedAfterWrite() {
		return
	}
	h.states.setFetching(nil)
	if h.diedAfterWrite() {
		return
	}
	h.w.Sometimes(stateInstalled, true)
	h.w.Sometimes(installedInViewChange, !h.faulty && h.core.Progress().Target > h.core.Progress().View)
	h.w.oracle.references[h.at].again = k.Again
	h.states.installing = true
	h.stopOrderly()
	h.restart(clock.Duration(1+h.src.Draw("again", 20))*clock.Millisecond, false, "stops gracefully, to install the snapshot that it has downloaded")
}

// sendAll sends the messages of the machine.
func (h *host) sendAll(list []transfer.Outgoing) bool {
	for _, m := range list {
		if holds, ok := m.Msg.(*message.Holds); ok && !h.faulty {
			h.states.holds = *holds
			h.w.oracle.onOffered(h, holds)
		}
		if q, ok := m.Msg.(*message.FetchState); ok && !h.w.oracle.vouched[q.Root] {
			h.states.requested = true
		}
		if !h.faulty {
			h.w.oracle.onRequested(h, m.To, m.Msg)
		}
		h.node.Waste().OnSent(m.To, m.Msg)
		h.send([]core.Outgoing{{To: m.To, Msg: m.Msg}})
		if h.core == nil {
			return false
		}
	}
	return true
}

// sendPart answers a request for a part of a snapshot.
func (h *host) sendPart(a *transfer.Ask) bool {
	if a == nil {
		return true
	}
	m := &message.State{Seq: a.Seq, Root: a.Root, Part: a.Part}
	if k := h.states.find(a.Seq); k != nil && k.Root() == a.Root {
		if a.Part == 0 {
			m.Data = k.Append(nil)
		} else if int(a.Part) <= len(k.Chunks) {
			m.Data = k.chunk(int(a.Part) - 1)
		}
	}
	h.states.machine.Sent(len(m.Data), h.now())
	return h.sendAll([]transfer.Outgoing{{To: a.To, Msg: m}})
}
