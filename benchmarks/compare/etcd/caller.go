package etcd

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"sync"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

var (
	errNotSent = errors.New("etcd: the link to the leader is down or full")
	errDeposed = errors.New("etcd: the leader changed, so the outcome of the operation is unknown")
)

// caller is a client that is connected to all nodes and sends to the leader. If the leader changes before it answers,
// the operation fails: Raft has no sessions, so a retry could execute it twice.
type caller struct {
	system *System
	links  transport.Endpoint

	mu      sync.Mutex
	last    uint64
	waiting map[uint64]chan struct{}
	results map[uint64][]byte // that have arrived and are not yet returned
}

// Dial implements benchmarks.System.
func (s *System) Dial(ctx context.Context, i int) (benchmarks.Caller, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	members, err := s.members(i, (*regions.Relay).Client)
	if err != nil {
		return nil, err
	}
	up := make(chan struct{})
	leader := s.peers[s.Primary()]
	var once sync.Once
	c := &caller{system: s, waiting: make(map[uint64]chan struct{}), results: make(map[uint64][]byte)}
	c.links, err = tcp.New(tcp.Config{
		Members: members,
		Handler: c.receive,
		OnUp: func(p transport.Peer) {
			if p == leader {
				once.Do(func() { close(up) })
			}
		},
		Key: key,
	})
	if err != nil {
		return nil, err
	}
	select {
	case <-up:
		return c, nil
	case <-ctx.Done():
		return nil, errors.Join(ctx.Err(), c.Close())
	}
}

// Do implements benchmarks.Caller.
func (c *caller) Do(ctx context.Context, op []byte) error {
	_, err := c.call(ctx, op, 0)
	return err
}

// call sends a request whose ID has these flags, and waits for the reply.
func (c *caller) call(ctx context.Context, op []byte, flags uint64) ([]byte, error) {
	heard := make(chan struct{})
	c.mu.Lock()
	c.last++
	id := c.last | flags
	c.waiting[id] = heard
	c.mu.Unlock()
	frame := binary.LittleEndian.AppendUint64(make([]byte, 0, idBytes+len(op)), id)
	now := c.system.reign.Load()
	if !c.links.Send(c.system.peers[now.leader], transport.Frame{Class: transport.Bulk, Data: append(frame, op...)}) {
		c.forget(id)
		return nil, errNotSent
	}
	select {
	case <-heard:
		if flags == 0 {
			return nil, nil
		}
		return c.forget(id), nil
	case <-now.over:
		c.forget(id)
		return nil, errDeposed
	case <-ctx.Done():
		c.forget(id)
		return nil, ctx.Err()
	}
}

// forget ends the wait for a request, and returns its result if it has one.
func (c *caller) forget(id uint64) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	result := c.results[id]
	delete(c.waiting, id)
	delete(c.results, id)
	return result
}

// receive handles a frame of the leader's replies.
func (c *caller) receive(_ transport.Peer, replies []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(replies) >= idBytes {
		id := binary.LittleEndian.Uint64(replies)
		heard, ok := c.waiting[id]
		replies = replies[idBytes:]
		if id&wantsResult != 0 {
			end := 4 + binary.LittleEndian.Uint32(replies)
			if ok {
				c.results[id] = replies[4:end]
			}
			replies = replies[end:]
		}
		if ok {
			close(heard)
			delete(c.waiting, id)
		}
	}
}

// Close implements benchmarks.Caller.
func (c *caller) Close() error { return c.links.Close() }
