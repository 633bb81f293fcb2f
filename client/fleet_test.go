package client_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/leveltest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	storage "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// fleet is a cluster of real replicas whose members change. It has four founders and four spare keys.
type fleet struct {
	t        *testing.T
	net      *memory.Network
	genesis  message.Genesis
	keys     [8]*crypto.PrivateKey
	logs     [8]*storage.Log
	replicas [8]*pbft.Replica
	hold     bool // the replicas hold the feature level back
	tune     func(*pbft.Config)
	admin    *probe
}

// inFleet runs a test in a bubble, with signed and with unsigned requests.
func inFleet(t *testing.T, test func(*testing.T, *fleet)) {
	for _, unsigned := range []bool{false, true} {
		t.Run(fmt.Sprintf("unsigned %v", unsigned), func(t *testing.T) {
			inOneFleet(t, func(f *fleet) { f.genesis.Unsigned = unsigned }, test)
		})
	}
}

func inOneFleet(t *testing.T, alter func(*fleet), test func(*testing.T, *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, net: memory.NewNetwork(), genesis: message.Genesis{Name: "test", Interval: 16, Level: message.NewestLevel()}}
		for i := range f.keys {
			f.keys[i], f.logs[i] = generate(t), storage.New()
			if i < 4 {
				f.genesis.Members = append(f.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: f.keys[i].Public(), Power: 1})
			}
		}
		if alter != nil {
			alter(f)
		}
		f.start(0, 1, 2, 3)
		f.admin = f.dial(0, 1, 2, 3)
		test(t, f)
	})
}

func (f *fleet) addresses(ids ...int) map[transport.Peer]string {
	members := make(map[transport.Peer]string)
	for _, i := range ids {
		members[f.keys[i].Public()] = fmt.Sprint("configured", i)
	}
	return members
}

// start starts replicas. One that has joined gets its certificates from the administrator's client.
func (f *fleet) start(ids ...int) {
	for _, i := range ids {
		cfg := pbft.Config{
			Genesis: f.genesis, Self: message.ReplicaID(i), Key: f.keys[i], Log: f.logs[i], Bootstrap: f.replicas[i] == nil,
			Application: new(counter), Logger: slog.New(slog.DiscardHandler),
			Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return f.net.Join(f.keys[i].Public(), transport.Config{Members: f.addresses(0, 1, 2, 3), Handler: h, OnUp: up})
			},
		}
		if f.hold {
			leveltest.Hold(&cfg)
		}
		if f.tune != nil {
			f.tune(&cfg)
		}
		var err error
		if i >= 4 {
			cfg.Epochs, err = f.admin.Epochs(within(f.t, time.Minute))
			require.NoError(f.t, err)
		}
		r, err := pbft.Start(cfg)
		require.NoError(f.t, err)
		f.replicas[i] = r
		f.t.Cleanup(func() { _ = r.Close() })
	}
}

// signed returns a change from the members that the administrator knows. powers has a digit for each replica's power,
// or a dash for one that is no member.
func (f *fleet) signed(powers string) *message.Change {
	current := f.admin.Members()
	change := &message.Change{From: current.Digest()}
	for i, p := range powers {
		m := message.Member{ID: message.ReplicaID(i), Key: f.keys[i].Public(), Power: uint64(p - '0')}
		if i >= 4 {
			m.Address = fmt.Sprint("announced", i)
		}
		if p != '-' {
			change.To = append(change.To, m)
		}
	}
	f.sign(change)
	return change
}

func (f *fleet) sign(change *message.Change) {
	cluster, _, err := f.genesis.Cluster()
	require.NoError(f.t, err)
	for _, m := range f.admin.Members().List() {
		if m.Power > 0 {
			require.NoError(f.t, change.Sign(cluster, m.ID, f.keys[m.ID]))
		}
	}
}

func (f *fleet) try(powers string, force bool) error {
	return f.admin.Reconfigure(within(f.t, time.Minute), f.signed(powers), force)
}

func (f *fleet) change(powers string) {
	f.t.Helper()
	require.NoError(f.t, f.try(powers, false))
}

// handOver moves all power to four new members. The founders stay as observers.
func (f *fleet) handOver() {
	f.change("11110000")
	f.start(4, 5, 6, 7)
	f.change("00001111")
}

// probe is a client whose messages a test can see, drop and forge.
type probe struct {
	*client.Client
	link    *memory.Endpoint
	handler transport.Handler

	mu   sync.Mutex
	drop func(message.Message) bool // in both directions
	sent map[message.Kind]int
	log  bytes.Buffer
}

// probed is the endpoint of a probe.
type probed struct {
	*memory.Endpoint
	p *probe
}

func (e probed) Send(to transport.Peer, f transport.Frame) bool {
	return e.p.drops(f.Data, true) || e.Endpoint.Send(to, f)
}

func (p *probe) drops(frame []byte, sent bool) bool {
	m, _ := wire.Decode(bytes.Clone(frame))
	p.mu.Lock()
	defer p.mu.Unlock()
	if sent {
		p.sent[m.Kind()]++
	}
	return p.drop != nil && p.drop(m)
}

func (p *probe) dropping(drop func(message.Message) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drop = drop
}

func (p *probe) count(k message.Kind) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sent[k]
}

// Write takes the client's log.
func (p *probe) Write(line []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(line)
}

func (p *probe) logged() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String()
}

// dial returns a client that has the genesis and the addresses of some replicas.
func (f *fleet) dial(ids ...int) *probe { return f.dialWith(func(*client.Config) {}, ids...) }

func (f *fleet) dialWith(alter func(*client.Config), ids ...int) *probe {
	p, key := &probe{sent: make(map[message.Kind]int)}, generate(f.t)
	cfg := client.Config{
		Genesis: f.genesis, Key: key, Logger: slog.New(slog.NewTextHandler(p, nil)),
		Connect: func(h transport.Handler, up func(transport.Peer)) (_ client.Endpoint, err error) {
			p.handler = h
			p.link, err = f.net.JoinClient(key.Public(), transport.Config{Members: f.addresses(ids...), OnUp: up, Handler: func(from transport.Peer, frame []byte) {
				if !p.drops(frame, false) {
					h(from, frame)
				}
			}})
			return probed{p.link, p}, err
		},
	}
	alter(&cfg)
	var err error
	p.Client, err = client.New(cfg)
	require.NoError(f.t, err)
	f.t.Cleanup(func() { require.NoError(f.t, p.Close()) })
	synctest.Wait()
	return p
}

// works requires that an operation gets a result.
func (p *probe) works(t *testing.T) {
	t.Helper()
	result, err := p.Do(within(t, time.Minute), []byte("op"))
	require.NoError(t, err)
	place(t, "op", result)
}

// forge gives the client a message as if a peer had sent it.
func (p *probe) forge(t *testing.T, from transport.Peer, m message.Message) {
	p.handler(from, frameOf(t, m))
	synctest.Wait()
}

func frameOf(t *testing.T, m message.Message) []byte {
	frame, err := wire.Append(nil, m)
	require.NoError(t, err)
	return frame
}

func isEpoch(m message.Message) bool { return m.Kind() == message.KindEpoch }
