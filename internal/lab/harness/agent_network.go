package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
)

// carrier is a *network.Switch or a *network.Relay.
type carrier interface {
	Set(network.Conditions) error
	Counts(from, to int) network.Counts
	Close() error
}

type assignment = struct {
	ID      int
	Address string // of the host; "" is the one at which ssh reached it
	Inbound bool   // incoming connections pass the host's own relay
}

// facts describe a host and the addresses of its replica.
type facts = struct {
	Dir, OS, Arch         string
	NoDisks               string // why disk faults are impossible
	Public, Listen, Admin string
}

// Hello is the first call for a replica.
func (a *agent) Hello(as assignment, f *facts) error {
	*f = facts{Dir: a.space.dir, OS: runtime.GOOS, Arch: runtime.GOARCH}
	if err := checkDisks(); err != nil {
		f.NoDisks = err.Error()
	}
	if ends := strings.Fields(os.Getenv("SSH_CONNECTION")); as.Address == "" && len(ends) == 4 {
		as.Address = ends[2]
	}
	if as.Address == "" {
		return errors.New("the host's address is unknown; name it as HOST=ADDRESS")
	}
	ports, err := loopback.Listen(3)
	if err != nil {
		return err
	}
	ports.Close()
	_, port, _ := net.SplitHostPort(ports[0].Addr().String())
	f.Public, f.Admin = net.JoinHostPort(as.Address, port), ports[1].Addr().String()
	a.id, a.admin, a.home, a.out = as.ID, f.Admin, a.space.home(as.ID), a.space.home(as.ID)+".files"
	a.web.DialContext = a.dial
	f.Listen = f.Public
	if !a.hasAddress(as.Address) { // It is behind NAT.
		f.Listen = ":" + port
	}
	if as.Inbound {
		_, err = a.carrier.(*network.Relay).Forward(f.Listen, network.Outside, a.id, ports[2].Addr().String())
		f.Listen = ports[2].Addr().String()
	}
	return err
}

func (a *agent) hasAddress(address string) bool {
	return a.enter(func() error {
		l, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
		if err != nil {
			return err
		}
		return l.Close()
	}) == nil
}

func (a *agent) dial(ctx context.Context, protocol, address string) (conn net.Conn, err error) {
	err = a.enter(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, protocol, address)
		return err
	})
	return conn, err
}

// Route returns, for the public address of each replica, the address of a relay that leads there.
func (a *agent) Route(public []string, routes *[]string) (err error) {
	*routes = public
	for to := 0; to < len(public) && err == nil; to++ {
		if to != a.id {
			public[to], err = a.carrier.(*network.Relay).Forward("127.0.0.1:0", a.id, to, public[to])
		}
	}
	return err
}

func (a *agent) Shape(c network.Conditions, _ *none) error { return a.carrier.Set(c) }

type probe = struct {
	To        int
	Address   string
	Link      network.Link
	Throttled bool
}

// Probe sends something on the route to another end, and waits until the carrier has applied the conditions to it.
func (a *agent) Probe(p probe, _ *none) error {
	before, protocol := a.carrier.Counts(a.id, p.To), "tcp"
	if _, packets := a.carrier.(*network.Switch); packets {
		protocol = "udp"
	}
	conn, err := a.dial(a.ctx, protocol, p.Address)
	if err != nil {
		return err
	}
	defer conn.Close()
	return await(a.ctx, func() (bool, error) {
		if protocol == "udp" {
			_, _ = conn.Write([]byte{0}) // Nobody listens.
		}
		n := a.carrier.Counts(a.id, p.To)
		passed := n.Sent > before.Sent && (p.Link.Delay == 0 || n.Delayed > before.Delayed) && (!p.Throttled || n.Throttled > before.Throttled)
		if p.Link.Cut && n.Cut > before.Cut || !p.Link.Cut && (passed || n.Lost > before.Lost) {
			return true, nil
		}
		return false, fmt.Errorf("the conditions %+v have no effect on the link to end %d", p.Link, p.To)
	})
}

type adminCall = struct {
	Method, Path string
	Body         []byte
	Timeout      time.Duration
}

func (a *agent) Admin(c adminCall, body *[]byte) error {
	ctx, cancel := context.WithTimeout(a.ctx, c.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, c.Method, "http://"+a.admin+"/"+strings.TrimPrefix(c.Path, "/"), bytes.NewReader(c.Body))
	if err != nil {
		return err
	}
	response, err := a.web.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if *body, err = io.ReadAll(io.LimitReader(response.Body, readMax)); err == nil && response.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %.1000s", response.Status, bytes.TrimSpace(*body))
	}
	return err
}
