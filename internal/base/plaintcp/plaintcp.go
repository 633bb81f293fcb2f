// Package plaintcp makes the sockets of links. They never use Multipath TCP, on which Linux refuses TCP_USER_TIMEOUT.
package plaintcp

import (
	"context"
	"net"
)

// Listen is like net.Listen for TCP.
func Listen(address string) (net.Listener, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), "tcp", address)
}

// Dial is like net.Dialer.DialContext.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	var dialer net.Dialer
	dialer.SetMultipathTCP(false)
	return dialer.DialContext(ctx, network, address)
}
