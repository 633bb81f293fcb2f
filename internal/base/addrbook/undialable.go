package addrbook

import (
	"errors"
	"fmt"
	"net"

	"github.com/twothirds-bft/twothirds/transport"
)

// ErrUndialable is wrapped by the errors about an address such as 0.0.0.0:7600, at which each machine would dial itself.
var ErrUndialable = errors.New("is only for listening, and no other machine can dial it")

// Check returns an error if an address has an unspecified IP address or port 0.
func Check(address string) error {
	host, port, _ := net.SplitHostPort(address)
	if port == "0" || net.ParseIP(host).IsUnspecified() {
		return fmt.Errorf("the address %s %w; use the one at which the others reach the member", address, ErrUndialable)
	}
	return nil
}

// Blame returns the error of Check if the address of a link explains why it does not reach its member. Such an address
// does work for a member on the same machine, and stored files may rely on that.
func Blame(l *transport.Link) error {
	if errors.Is(l.LastErr, transport.ReasonDial) || errors.Is(l.LastErr, transport.ReasonIdentity) {
		return Check(l.Target())
	}
	return nil
}
