package network

import (
	"context"
	"errors"
	"net"
)

// Tunnel carries loopback connections across a Switch. Replicas that share a process thereby get the same links, under
// the kernel's TCP, as processes in namespaces.
type Tunnel struct {
	*Switch
	mouths *Relay // copies between loopback and the namespaces, and applies no conditions
}

// NewTunnel creates a namespace for each of so many ends, with perfect links.
func NewTunnel(ends int) (*Tunnel, error) {
	s, err := NewSwitch(ends)
	if err != nil {
		return nil, err
	}
	return &Tunnel{s, NewRelay()}, nil
}

// Forward is like Relay.Forward. Both addresses are in the caller's namespace.
func (t *Tunnel) Forward(listen string, from, to int, target string) (string, error) {
	var exit string
	err := t.Do(to, func() (err error) {
		exit, err = t.mouths.Forward(t.Addr(to).String()+":0", from, to, target)
		return err
	})
	if err != nil {
		return "", err
	}
	return t.mouths.forward(listen, path{from, to}, func(ctx context.Context) (net.Conn, error) { return t.Dial(ctx, from, exit) })
}

// Close closes all connections, and then the switch.
func (t *Tunnel) Close() error { return errors.Join(t.mouths.Close(), t.Switch.Close()) }
