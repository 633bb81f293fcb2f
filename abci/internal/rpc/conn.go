package rpc

import (
	"bytes"
	"errors"
	"net"
	"sync/atomic"
)

// headerLinesMax bounds the lines of a header, because net/http bounds only its bytes, and a short line takes about 20
// times its size in memory. A longer header gets status 400. The limit leaves room for the 4 KiB of a body that
// net/http may read together with the header.
const headerLinesMax = 8192

var errHeaderLines = errors.New("the header has too many lines")

// listener returns connections of type *conn.
type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c}, nil
}

// conn applies headerLinesMax.
type conn struct {
	net.Conn

	inHeader atomic.Bool
	lines    atomic.Int64
}

// expectHeader says whether the next bytes are those of a header.
func (c *conn) expectHeader(header bool) {
	c.inHeader.Store(header)
	c.lines.Store(0)
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.inHeader.Load() && c.lines.Add(int64(bytes.Count(b[:n], []byte("\n")))) > headerLinesMax {
		return 0, errHeaderLines
	}
	return n, err
}
