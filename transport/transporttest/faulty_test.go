package transporttest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// A fault makes an endpoint faulty. It may edit the Spec before the endpoint is made, and return a wrapper for it.
type fault func(f *fabric, s *transporttest.Spec) wrapper

type wrapper func(transport.Endpoint) transport.Endpoint

// fabric makes endpoints of package tcp, with a fault. It has only what the cases of this file need.
type fabric struct {
	transporttest.Fabric
	fault            fault
	ports            sync.Map // from the name of a key to the address of its listener
	absent, impostor transport.Peer
}

func nameOf(p transport.Peer) string { return fmt.Sprintf("%x", p) }

func (f *fabric) Join(t *testing.T, s transporttest.Spec) transport.Endpoint {
	wrap := f.fault(f, &s)
	cfg := tcp.Config{Config: s.Config, Key: s.Key, Dial: f.dial}
	self := transporttest.PeerOf(s.Key)
	cfg.Members = make(map[transport.Peer]string)
	for _, p := range s.Members {
		cfg.Members[p] = ""
		if s.DialOnly || nameOf(self) < nameOf(p) { // no dials cross
			cfg.Members[p] = nameOf(p)
		}
	}
	if !s.DialOnly {
		var err error
		cfg.Listener, err = net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		f.ports.Store(nameOf(self), cfg.Listener.Addr().String())
	}
	e, err := tcp.New(cfg)
	require.NoError(t, err)
	if wrap == nil {
		return e
	}
	return wrap(e)
}

func (f *fabric) dial(ctx context.Context, network, name string) (net.Conn, error) {
	port, ok := f.ports.Load(name)
	if !ok {
		return nil, errors.New("no such member")
	}
	return new(net.Dialer).DialContext(ctx, network, port.(string))
}

func (f *fabric) Redirect(member, impostor transport.Peer) {
	f.absent, f.impostor = member, impostor
	port, _ := f.ports.Load(nameOf(impostor))
	f.ports.Store(nameOf(member), port)
}

func correct(*fabric, *transporttest.Spec) wrapper { return nil }

// credulous takes whoever answers at the absent member's address for that member, if when returns true.
func credulous(when func(dialOnly, isMember bool) bool) fault {
	return func(f *fabric, s *transporttest.Spec) wrapper {
		if !slices.Contains(s.Members, f.absent) || !when(s.DialOnly, slices.Contains(s.Members, f.impostor)) {
			return nil
		}
		handler, onUp := s.Handler, s.OnUp
		s.Members = []transport.Peer{f.impostor}
		s.Handler = func(_ transport.Peer, data []byte) { handler(f.absent, data) }
		s.OnUp = func(transport.Peer) { onUp(f.absent) }
		return nil
	}
}

// unlimited removes the limits on incoming frames, if when returns true.
func unlimited(when func(*transporttest.Spec) bool) fault {
	return func(_ *fabric, s *transporttest.Spec) wrapper {
		if when(s) {
			s.Limits = transport.Limits{}
		}
		return nil
	}
}

// hasKey returns a condition for the member of a pair with the smaller key (0) or the larger one (1).
func hasKey(i int) func(*transporttest.Spec) bool {
	return func(s *transporttest.Spec) bool {
		return len(s.Members) == 2 && s.Members[i] == transporttest.PeerOf(s.Key)
	}
}

// filtering keeps the link up, and passes an oversize frame to handle.
func filtering(handle func(h transport.Handler, from transport.Peer, allowed []byte)) fault {
	return func(_ *fabric, s *transporttest.Spec) wrapper {
		handler, limit := s.Handler, s.Limits.WithDefaults().ClientFrameBytesMax
		s.Limits = transport.Limits{}
		s.Handler = func(from transport.Peer, data []byte) {
			if len(data) > limit {
				handle(handler, from, data[:limit])
			} else {
				handler(from, data)
			}
		}
		return nil
	}
}

// sending replaces the method Send.
type sending struct {
	transport.Endpoint
	send func(transport.Endpoint, transport.Peer, transport.Frame) bool
}

func (e sending) Send(to transport.Peer, f transport.Frame) bool { return e.send(e.Endpoint, to, f) }

func withSend(send func(transport.Endpoint, transport.Peer, transport.Frame) bool) fault {
	return func(*fabric, *transporttest.Spec) wrapper {
		return func(e transport.Endpoint) transport.Endpoint { return sending{e, send} }
	}
}

const (
	keyGuarantee   = "a dialler accepts only the key of the member that it has dialled"
	limitGuarantee = "a receiver limits incoming frames"
)

// verdicts lists transports, and what one case of the suite must say about each.
var verdicts = map[string]struct {
	fault      fault
	plain      bool // the Fabric is no Redirector
	run, ended string
	says       []string
}{
	"correct keys": {fault: correct, run: "DialledKey", ended: "PASS"},
	"no Redirector": {
		fault: correct, plain: true, run: "DialledKey", ended: "SKIP",
		says: []string{"not tested: " + keyGuarantee, "Redirector"},
	},
	"no key is checked": {
		fault: credulous(func(_, _ bool) bool { return true }), run: "DialledKey", ended: "FAIL",
		says: []string{"guarantee: " + keyGuarantee, "a member that reaches a stranger takes it"},
	},
	"any member's key passes": {
		fault: credulous(func(_, isMember bool) bool { return isMember }), run: "DialledKey", ended: "FAIL",
		says: []string{"a member that reaches another member takes it"},
	},
	"clients check no key": {
		fault: credulous(func(dialOnly, _ bool) bool { return dialOnly }), run: "DialledKey", ended: "FAIL",
		says: []string{"a client that reaches a stranger takes it"},
	},
	"clients take any member's key": {
		fault: credulous(func(dialOnly, isMember bool) bool { return dialOnly && isMember }), run: "DialledKey", ended: "FAIL",
		says: []string{"a client that reaches another member takes it"},
	},

	"correct limits": {fault: correct, plain: true, run: "IncomingFrameSizes", ended: "PASS"},
	"oversize frames are discarded": {
		fault: filtering(func(transport.Handler, transport.Peer, []byte) {}), run: "IncomingFrameSizes", ended: "PASS",
	},
	"Send knows the receiver's limit": {
		fault: withSend(func(e transport.Endpoint, to transport.Peer, f transport.Frame) bool {
			return len(f.Data) <= 100_000 && e.Send(to, f)
		}),
		run: "IncomingFrameSizes", ended: "SKIP", says: []string{"not tested: " + limitGuarantee},
	},
	"oversize frames are truncated": {
		fault: filtering(func(h transport.Handler, from transport.Peer, allowed []byte) { h(from, allowed) }),
		run:   "IncomingFrameSizes", ended: "FAIL", says: []string{"or a part of it"},
	},
	"no limit on accepted links": {
		fault: unlimited(hasKey(1)), plain: true, run: "IncomingFrameSizes", ended: "FAIL",
		says: []string{"guarantee: " + limitGuarantee, "above FrameBytesMax, from a member with a smaller key"},
	},
	"no limit on dialled links": {
		fault: unlimited(hasKey(0)), run: "IncomingFrameSizes", ended: "FAIL",
		says: []string{"above FrameBytesMax, from a member with a larger key"},
	},
	"no limit on requests": {
		fault: unlimited(func(s *transporttest.Spec) bool { return s.Limits.ClientFrameBytesMax != 0 }),
		run:   "IncomingFrameSizes", ended: "FAIL", says: []string{"above ClientFrameBytesMax, from a client"},
	},
	"no limit on replies": {
		fault: unlimited(func(s *transporttest.Spec) bool { return s.DialOnly }), run: "IncomingFrameSizes", ended: "FAIL",
		says: []string{"above FrameBytesMax, at a client"},
	},

	"Send accepts every frame": {
		fault: withSend(func(transport.Endpoint, transport.Peer, transport.Frame) bool { return true }),
		run:   "ClientFrameSizes", ended: "FAIL",
		says: []string{"guarantee: Send accepts requests of up to", "a client's Send refuses a frame above ClientFrameBytesMax"},
	},
	"a goroutine is left": {
		fault: func(*fabric, *transporttest.Spec) wrapper {
			go func() { select {} }()
			return nil
		},
		run: "Admit", ended: "FAIL", says: []string{"guarantee: no goroutine of an endpoint outlives its Close"},
	},
}

const verdictEnv = "TWOTHIRDS_TEST_TRANSPORT" // the entry of verdicts that the child process runs

// A failure of the suite would fail this test too, so the suite runs in a child process.
func TestVerdicts(t *testing.T) {
	if v, child := verdicts[os.Getenv(verdictEnv)]; child {
		transporttest.Run(t, func(*testing.T) transporttest.Fabric {
			f := &fabric{fault: v.fault}
			if v.plain {
				return struct{ transporttest.Fabric }{f}
			}
			return f
		})
		return
	}
	for name, v := range verdicts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=2m", "-test.run=^TestVerdicts$/^"+v.run+"$")
			cmd.Env = append(os.Environ(), verdictEnv+"="+name)

			out, err := cmd.CombinedOutput()

			require.Contains(t, string(out), "--- "+v.ended+": TestVerdicts/"+v.run)
			require.Equal(t, v.ended == "FAIL", err != nil, "%v\n%s", err, out)
			for _, text := range v.says {
				require.Contains(t, string(out), text)
			}
		})
	}
}
