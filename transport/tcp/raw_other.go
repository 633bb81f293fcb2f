//go:build !unix

package tcp

import (
	"errors"
	"net"
	"sync"
)

// rawIO is not available on this system. Every write is left to a goroutine that may wait, and each socket keeps a read
// buffer.
type rawIO struct{}

func (*rawIO) init(net.Conn) bool { return false }

func (*rawIO) write([]byte) int { return 0 }

func (*rawIO) read(*sync.Pool) (*readBuffer, int, error) { return nil, 0, errors.ErrUnsupported }
