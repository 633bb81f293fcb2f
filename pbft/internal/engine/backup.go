package engine

import (
	"sync"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// The limits on serving backups, for all clients together (spec K4).
const (
	backupRate       = 64 << 20 // bytes a second, after as many at once as that allows in copyBurst
	backupQueryCost  = 16 << 10 // bytes that a query counts as, besides its answer
	backupSliceBytes = 768 << 10
	backupsPending   = 4 // answers of which slices remain; the oldest makes room
)

// backups is the state of serving backups. The goroutines that read the clients' links do the work, one at a time.
type backups struct {
	mu      sync.Mutex
	free    clock.Instant // no query is answered before this
	pending []pendingAnswer
}

type pendingAnswer struct {
	client transport.Peer
	id     uint64
	frame  []byte
}

// serveBackup answers a client that downloads a backup (spec K3, K4).
func (e *Engine) serveBackup(client transport.Peer, q *message.FetchBackup) {
	if !e.Peers.AwaitConnect() {
		return
	}
	if e.AllowBackup == nil || !e.AllowBackup(client) {
		e.Peers.Tell(client, &message.Backup{ID: q.ID, Code: message.BackupDenied})
		return
	}
	point := e.publishedPoint()
	m := &message.Backup{ID: q.ID, Epoch: point.Epoch, ReadPoint: point.Seq, Abstains: point.Abstains, Again: e.Core.Again}
	query, _ := wire.Decode(q.Query)
	if hello, ok := query.(*message.Hello); !ok {
		e.sliceAnswer(client, q, query, m)
	} else if hello.Cluster != e.Door.Cluster() {
		m.Code = message.BackupForeign
	} else {
		m.Data, _ = wire.Append(nil, e.Snapshots.Holds(e.Store.First())) // it is sent to members in the same way
	}
	e.Peers.SendBackup(client, m)
}

// sliceAnswer fills in the slice of an answer that q asks for.
func (e *Engine) sliceAnswer(client transport.Peer, q *message.FetchBackup, query message.Message, m *message.Backup) {
	b := &e.backups
	b.mu.Lock()
	defer b.mu.Unlock()
	now := e.Clock.Now()
	if now.Before(b.free) {
		m.Code = message.BackupBusy
		return
	}
	frame := b.take(client, q.ID)
	cost := backupQueryCost
	if q.Offset == 0 {
		frame, _ = wire.Append(nil, e.backupAnswer(query)) // no answer has no frame
		cost += len(frame)
	} else {
		cost += min(len(frame), backupSliceBytes) / 2 // it has been read already
	}
	if b.free.Before(now.Add(-copyBurst)) {
		b.free = now.Add(-copyBurst)
	}
	b.free = b.free.Add(clock.Duration(cost) * clock.Second / backupRate)
	if uint64(q.Offset) >= uint64(len(frame)) {
		m.Code = message.BackupMissing
		return
	}
	rest := frame[q.Offset:]
	if m.Data, m.More = rest[:min(len(rest), backupSliceBytes)], len(rest) > backupSliceBytes; m.More {
		b.pending = append(b.pending[max(0, len(b.pending)-backupsPending+1):], pendingAnswer{client, q.ID, frame})
	}
}

// take removes a client's pending answer, and returns it if it has the id.
func (b *backups) take(client transport.Peer, id uint64) (frame []byte) {
	var others []pendingAnswer
	for _, p := range b.pending {
		if p.client != client {
			others = append(others, p)
		} else if p.id == id {
			frame = p.frame
		}
	}
	b.pending = others
	return frame
}

// backupAnswer reads what a query asks for from the disk. It returns nil if that is not there.
func (e *Engine) backupAnswer(query message.Message) message.Message {
	switch q := query.(type) {
	case *message.Fetch:
		if c := e.Snapshots.Checkpoint(q); c != nil {
			return c
		}
		low, commit := e.syncer.durableProofs()
		if m, err := e.Store.Proved(q.From.Seq, low, commit, answerBytes); err == nil && m != nil {
			return m
		}
	case *message.FetchState:
		if data := e.Store.Part(q); data != nil {
			return &message.State{Seq: q.Seq, Root: q.Root, Part: q.Part, Data: data}
		}
	}
	return nil
}
