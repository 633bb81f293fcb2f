package network

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
)

// Switch gives each host a network namespace, and forwards IPv4 packets between them under Conditions. Bandwidth counts
// IP and TCP headers too, but not bare acknowledgements. Its methods are safe for concurrent use.
//
// The clients' end is a device in the namespace of the caller, who can therefore dial any host's Addr as usual. The
// namespaces have no names. They and the device disappear with this process and those that it started, however they
// end.
type Switch struct {
	fabric
	subnet     [3]byte
	namespaces []*os.File // by end
	stop       func() error
}

// hostsMax is the number of hosts that fit a /24 subnet beside the clients' end.
const hostsMax = 253

// NewSwitch creates the hosts, with perfect links. It takes a subnet of 198.18.0.0/15, the range for benchmarks, that
// neither the machine nor another switch uses.
func NewSwitch(hosts int) (*Switch, error) {
	if hosts < 1 || hosts > hostsMax {
		return nil, fmt.Errorf("%d hosts in network namespaces; want 1 to %d", hosts, hostsMax)
	}
	s := &Switch{namespaces: make([]*os.File, hosts+1)}
	if err := s.open(); err != nil {
		return nil, fmt.Errorf("create network namespaces, which need Linux, root and /dev/net/tun: %w", err)
	}
	return s, nil
}

// Addr returns the address of an end.
func (s *Switch) Addr(end int) netip.Addr {
	return netip.AddrFrom4([4]byte{s.subnet[0], s.subnet[1], s.subnet[2], byte(end + 1)})
}

// Do calls f on the calling goroutine, in the namespace of an end. The sockets that f opens and the processes that it
// starts stay there. Goroutines that f starts are not in the namespace.
func (s *Switch) Do(end int, f func() error) error { return inNamespace(s.namespaces[end], f) }

// Dial opens a TCP connection from an end to an IP address and port. No conditions apply if the address is the end's
// own or that of its loopback.
func (s *Switch) Dial(ctx context.Context, end int, addr string) (conn net.Conn, err error) {
	// Package net may dial a name from another goroutine, and thus from outside the namespace.
	if _, err := netip.ParseAddrPort(addr); err != nil {
		return nil, fmt.Errorf("dial %q from host %d: %w", addr, end, err)
	}
	err = s.Do(end, func() error {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", addr)
		return err
	})
	return conn, err
}

// Close removes the devices and releases the namespaces. It also reports an error that ended the forwarding early. Stop
// the clients first, or their packets will take the machine's default route.
func (s *Switch) Close() error { return s.stop() }
