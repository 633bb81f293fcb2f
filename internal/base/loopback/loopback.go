// Package loopback finds free local ports for servers that open them later, either because their address must be known
// before they start or because they restart on the same address.
package loopback

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// Operating systems assign ephemeral ports to outgoing connections, from 32768 upward on Linux. A port in that range
// could be taken while its server is down, so this package stays below it, and below the ports of .ci/released.
const first, end = 10000, 25000

// Ports is a list of listeners on consecutive ports of 127.0.0.1.
type Ports []net.Listener

// Listen opens n consecutive ports below the ephemeral range. After they are closed, they stay reserved: Listen does
// not return them again, here or in another process, until this process ends or has reserved reservedMax further ports.
func Listen(n int) (Ports, error) {
	var err error
	for range 100 {
		var p Ports
		if p, err = claim(first+rand.IntN(end-first-n), n); err == nil { //nolint:gosec // the port is not a secret
			return p, nil
		}
	}
	return nil, fmt.Errorf("loopback: could not find %d consecutive free ports: %w", n, err)
}

// A port is reserved by a UDP socket with its number, which does not keep a server from opening it for TCP.
var reserved struct {
	sync.Mutex
	sockets []net.PacketConn // oldest first
}

const reservedMax = 256

// claim opens and reserves n consecutive ports. It reserves them first, so that it never disturbs a server that is
// about to open one.
func claim(port, n int) (p Ports, err error) {
	var sockets []net.PacketConn
	for i := 0; i < n && err == nil; i++ {
		var s net.PacketConn
		if s, err = net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", port+i)); err == nil {
			sockets = append(sockets, s)
		}
	}
	if err == nil {
		p, err = listen(port, n)
	}
	if err != nil {
		release(sockets)
		return nil, err
	}
	reserved.Lock()
	defer reserved.Unlock()
	old := max(0, len(reserved.sockets)-reservedMax)
	release(reserved.sockets[:old])
	reserved.sockets = append(reserved.sockets[old:], sockets...)
	return p, nil
}

func release(sockets []net.PacketConn) {
	for _, s := range sockets {
		_ = s.Close()
	}
}

func listen(port, n int) (Ports, error) {
	var p Ports
	for i := range n {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port+i))
		if err != nil {
			p.Close()
			return nil, err
		}
		p = append(p, l)
	}
	return p, nil
}

// Close frees the ports.
func (p Ports) Close() {
	for _, l := range p {
		_ = l.Close()
	}
}
