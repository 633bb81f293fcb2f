package setup

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/plaintcp"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// A replica without the listen setting listens on its address as a member. It may start with a history that lacks its
// own move, because a change needs only a quorum. On another machine it cannot listen on the former address, and asks
// the members first (fetchAddress). On the same machine it starts there, and follows when it learns of the move
// (movable).

// listenForLinks listens on the replica's address, and follows it to later ones unless node.toml sets it.
func (n *Node) listenForLinks(cfg *pbft.Config) (net.Listener, error) {
	if n.Settings.Listen != "" || n.Address() == "" {
		return n.Listen()
	}
	log := cmp.Or(cfg.Logger, slog.Default())
	l, err := n.Listen()
	if errors.Is(err, syscall.EADDRNOTAVAIL) && n.Overrides[n.Public] == "" {
		log.Info("this replica's address is not on this machine; asking the members whether it has been moved", "address", n.Address())
		ctx, cancel := context.WithTimeout(cmp.Or(cfg.Context, context.Background()), fetchAddressMax)
		defer cancel()
		n.fetchAddress(ctx)
	}
	if err != nil {
		if l, err = n.Listen(); err != nil {
			return nil, err
		}
	}
	return &movable{
		log: log, gate: &n.gate, self: n.Public, cluster: n.Cluster,
		socket: l.(*net.TCPListener), address: n.Address(), wanted: n.Members[n.Public],
	}, nil
}

// fetchAddressMax is how long a start waits for a new address, before it reports that it cannot listen on the known
// one.
const fetchAddressMax = 5 * time.Second

// fetchAddress extends the history until it has another address for this replica, or until ctx ends.
func (n *Node) fetchAddress(ctx context.Context) {
	c, self := n.Cluster, n.Public
	others := slices.DeleteFunc(c.Epochs.Members().List(), func(m message.Member) bool { return m.Key == self })
	if len(others) == 0 {
		return
	}
	err := c.Fetch(ctx, Fetch{
		Key: n.signer, Via: c.AddressOf(others[0].Key), Members: true,
		Until: func(*message.Epochs) bool { return c.Members[self] != n.Members[self] },
	})
	if err == nil {
		_ = n.update(c) // a key keeps its id, so the check that passed before passes again
	}
}

// movable is a listener whose address can change. Accept changes it, so that no lookup of a name delays the replica.
type movable struct {
	log     *slog.Logger
	gate    *gate
	self    transport.Peer
	cluster Cluster // for the overrides; only Accept uses it
	address string  // of socket; only Accept uses it

	mu     sync.Mutex
	socket *net.TCPListener
	wanted string
	moved  bool // Accept has not tried wanted yet
	closed bool
}

// moveTo interrupts Accept if the address is a new one. An empty address keeps the current one (spec G11).
func (m *movable) moveTo(address string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if address != "" && address != m.wanted {
		m.wanted, m.moved = address, true
		_ = m.socket.SetDeadline(time.Unix(1, 0)) // fails only after Close
	}
}

// Accept implements net.Listener. It returns errors during a move, after which the transport calls it again.
func (m *movable) Accept() (net.Conn, error) {
	m.mu.Lock()
	socket, wanted, moved := m.socket, m.wanted, m.moved
	m.moved = false
	if moved {
		_ = socket.SetDeadline(time.Time{})
	}
	m.mu.Unlock()
	if moved {
		_ = m.cluster.ReloadOverrides() // the endpoint logs a file that has become invalid
		wanted = cmp.Or(m.cluster.Overrides[m.self], wanted)
	}
	if !moved || wanted == m.address {
		return socket.Accept()
	}
	if err := m.gate.expose(wanted); err != nil {
		m.log.Warn("this replica has been moved and may not listen on its new address; correct node.toml and restart it", "address", wanted, "err", err)
		return socket.Accept()
	}
	l, err := plaintcp.Listen(wanted)
	if err != nil {
		m.log.Warn("this replica has been moved and cannot listen on its new address; restart it on the machine that has it", "address", wanted, "err", err)
		return socket.Accept()
	}
	m.log.Info("this replica has been moved", "listen", wanted)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errors.Join(net.ErrClosed, l.Close())
	}
	m.socket, m.address = l.(*net.TCPListener), wanted
	return nil, errors.Join(net.ErrClosed, socket.Close())
}

// Addr implements net.Listener.
func (m *movable) Addr() net.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.socket.Addr()
}

// Close implements net.Listener.
func (m *movable) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	return m.socket.Close()
}

// moving is an endpoint that passes its own address among the members on to its listener.
type moving struct {
	*tcp.Endpoint
	listener *movable
}

// SetMembers implements forward.MemberSetter.
func (e moving) SetMembers(members map[transport.Peer]string) error {
	e.listener.moveTo(members[e.listener.self])
	return e.Endpoint.SetMembers(members)
}
