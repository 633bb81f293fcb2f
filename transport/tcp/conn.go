package tcp

import (
	"context"
	"errors"
	"fmt"
	"net"
)

var errNoConnection = errors.New("tcp: Config.Dial returned no connection, and no error")

// connect makes an outgoing connection within DialTimeout, and configures it for a handshake.
func (e *Endpoint) connect(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.DialTimeout)
	defer cancel()
	conn, err := e.cfg.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if conn == nil {
		return nil, errNoConnection
	}
	if err := e.configure(conn); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("set a deadline: %w", err)
	}
	return conn, nil
}

// wrappersMax ends the search of tcpConnOf if a wrapper returns itself.
const wrappersMax = 16

// tcpConnOf returns the TCP connection under the wrappers that reveal it, or nil. It is only for setting options,
// because a wrapper may hold or transform bytes.
func tcpConnOf(conn net.Conn) *net.TCPConn {
	for range wrappersMax {
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapper.NetConn()
	}
	inner, _ := conn.(*net.TCPConn)
	return inner
}

// remoteAddress returns the address of a connection's other end, or "" if it has none.
func remoteAddress(conn net.Conn) string {
	addr := conn.RemoteAddr()
	if addr == nil {
		return ""
	}
	return fmt.Sprint(addr) // unlike addr.String, this survives a nil pointer in the interface
}
