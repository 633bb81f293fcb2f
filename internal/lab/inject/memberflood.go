package inject

import (
	"crypto/rand"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// In each round a member flood sends all other members new openings, replayed openings and new operations. That is
// 16,000 new signatures a second if the faulty replica has the processor time for them.
const (
	floodRound      = 10 * time.Millisecond
	floodOpenings   = 32
	floodReplays    = 512
	floodOperations = 128
	floodKeysMax    = 8192 // the flood invents no more keys than this
)

// memberFlood is a faulty replica that forwards requests of invented clients. It learns their sessions from the blocks
// that it receives, and follows the protocol otherwise.
type memberFlood struct {
	self     message.ReplicaID
	door     *message.Door
	links    *links
	openings []message.Request

	mu       sync.Mutex
	keys     map[message.PublicKey]*crypto.PrivateKey // of clients without a session yet
	sessions []floodSession
	next     int // index of the session that is used next
	pieces   dispersal.Table
}

// floodMembers is the corruption of a member flood.
func (r *Replica) floodMembers(at *face, door *message.Door) *lie {
	f := &memberFlood{self: r.cfg.Self, door: door, links: at.links, keys: make(map[message.PublicKey]*crypto.PrivateKey)}
	l := &lie{send: at.links.Send, handler: func(from transport.Peer, data []byte) {
		f.learnSessions(f.bodyIn(from, data))
		at.engine(from, data)
	}}
	go func() {
		rounds := time.NewTicker(floodRound)
		defer rounds.Stop()
		for round := 0; !l.over.Load(); round++ {
			f.send(f.invent())
			f.send(f.replay(round))
			f.send(f.operate())
			<-rounds.C
		}
	}()
	return l
}

// invent returns openings of new keys.
func (f *memberFlood) invent() []message.Request {
	first := len(f.openings)
	for range min(floodOpenings, floodKeysMax-first) {
		key, err := crypto.Generate(rand.Reader)
		if err != nil {
			break
		}
		f.openings = append(f.openings, floodOpening(f.door, key))
		f.mu.Lock()
		f.keys[key.Public()] = key
		f.mu.Unlock()
	}
	return f.openings[first:]
}

// replay returns openings that were sent before.
func (f *memberFlood) replay(round int) []message.Request {
	rest := f.openings[round*floodReplays%max(len(f.openings), 1):]
	return rest[:min(len(rest), floodReplays)]
}

// operate returns new operations, in one session after the other.
func (f *memberFlood) operate() (list []message.Request) {
	for range floodOperations {
		s, ok := f.nextNumber()
		if !ok {
			break
		}
		list = append(list, s.operation(f.door))
	}
	return list
}

func (f *memberFlood) nextNumber() (floodSession, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.sessions) == 0 {
		return floodSession{}, false
	}
	f.next = (f.next + 1) % len(f.sessions)
	f.sessions[f.next].number++
	return f.sessions[f.next], true
}

func (f *memberFlood) send(list []message.Request) {
	for to := range *f.links.lines.Load() {
		if sendRequests(f.links, to, list) {
			f.links.effects.Add(1)
		}
	}
}

// bodyIn returns the body that a frame contains or, as a piece, completes. Otherwise it returns nil.
func (f *memberFlood) bodyIn(from transport.Peer, frame []byte) *message.Body {
	m, _ := wire.Decode(frame)
	members := f.door.Members()
	if p, ok := m.(*message.Piece); ok && members.IndexOfKey(from) >= 0 {
		const blocks = 64 // kept on either side of the newest piece
		f.mu.Lock()
		defer f.mu.Unlock()
		f.pieces.Move(dispersal.Window{
			Members: members, Self: members.Index(f.self), View: p.View,
			Held: p.Seq - min(p.Seq, blocks), High: p.Seq + blocks, Ahead: p.Seq + blocks, Bytes: blocks * wire.FrameMax,
		})
		f.pieces.Add(members.At(members.IndexOfKey(from)).ID, p)
		for _, j := range f.pieces.Take(func(int, message.Seq) bool { return false }).Decode {
			_, _ = j.Run(func(_ message.ReplicaID, frame []byte) (_ message.Verified, err error) { // the engine validates it
				m, err = wire.Decode(frame)
				return message.Verified{}, err
			})
		}
	}
	body, _ := m.(*message.Body)
	return body
}

// learnSessions notes the sessions that a proposed block opens for invented keys.
func (f *memberFlood) learnSessions(body *message.Body) {
	if body == nil {
		return
	}
	p, err := message.ParseBatch(body.Raw)
	if err != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range p.Requests {
		if key := f.keys[p.Requests[i].Client]; key != nil {
			delete(f.keys, key.Public())
			f.sessions = append(f.sessions, floodSession{key: key, id: message.SessionID{Seq: body.Header.Seq, Pos: uint32(i)}})
		}
	}
}
