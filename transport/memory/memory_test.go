package memory_test

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

type fabric struct{ *memory.Network }

func newFabric(*testing.T) transporttest.Fabric { return fabric{memory.NewNetwork()} }

func addresses(members []transport.Peer) map[transport.Peer]string {
	m := make(map[transport.Peer]string)
	for _, p := range members {
		m[p] = "memory"
	}
	return m
}

func (f fabric) Join(t *testing.T, s transporttest.Spec) transport.Endpoint {
	s.Config.Members = addresses(s.Members)
	join := f.Network.Join
	if s.DialOnly {
		join = f.JoinClient
	}
	e, err := join(transporttest.PeerOf(s.Key), s.Config)
	require.NoError(t, err)
	return e
}

func (f fabric) SetMembers(t *testing.T, e transport.Endpoint, _ transport.Peer, members []transport.Peer) {
	require.NoError(t, e.(*memory.Endpoint).SetMembers(addresses(members)))
}

// The suite covers, among others, the frames lost when a link goes down and the calls of OnUp on a new one (spec S2),
// bounds and superseding (spec D1), and the order of the classes (spec D2).
func TestConformance(t *testing.T) { transporttest.Run(t, newFabric) }

// This test runs the suite in virtual time. The bubble's clock advances only while every goroutine is durably blocked,
// so a case that finishes shows that the package waits neither for real time nor on a mutex.
func TestConformanceInBubble(t *testing.T) {
	for _, c := range transporttest.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { c.Run(t, newFabric(t)) })
		})
	}
}

func TestSynctestWaitSeesDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memory.NewNetwork()
		keys := transporttest.PeersOf(transporttest.Keys(2))
		var got []string
		cfg := transport.Config{Members: addresses(keys), Handler: func(_ transport.Peer, data []byte) { got = append(got, string(data)) }}
		a, err := n.Join(keys[0], cfg)
		require.NoError(t, err)
		b, err := n.Join(keys[1], cfg)
		require.NoError(t, err)
		require.True(t, a.Send(keys[1], transport.Frame{Data: []byte("one")}), "links are up when Join returns")
		synctest.Wait()
		require.Equal(t, []string{"one"}, got)
		require.NoError(t, a.Close())
		require.NoError(t, b.Close())
	})
}

// Refusals are counted by reason.
func TestRefused(t *testing.T) {
	n := memory.NewNetwork()
	keys := transporttest.PeersOf(transporttest.Keys(2))
	cfg := transport.Config{Handler: func(transport.Peer, []byte) {}}
	b, err := n.JoinClient(keys[1], transport.Config{Handler: cfg.Handler, Members: addresses(keys[:1])})
	require.NoError(t, err)
	cfg.Admit = func(transport.Peer) bool { return false }
	a, err := n.Join(keys[0], cfg)
	require.NoError(t, err)
	require.Equal(t, map[transport.Reason]uint64{transport.ReasonNotAdmitted: 1}, a.Refused())
	require.False(t, b.Send(keys[0], transport.Frame{Data: []byte("x")}))
	require.Equal(t, map[transport.Reason]uint64{transport.ReasonNoLink: 1}, b.Refused())
	require.NoError(t, a.Close())
	require.NoError(t, b.Close())
}

// When Join or JoinClient returns, an endpoint is linked to its members, whichever key is smaller and whether the
// member knows it or not.
func TestOneEndKnowsTheOther(t *testing.T) {
	keys := transporttest.PeersOf(transporttest.Keys(2))
	cfg := transport.Config{Handler: func(transport.Peer, []byte) {}}
	for _, member := range []int{0, 1} {
		for _, known := range []bool{false, true} {
			n := memory.NewNetwork()
			for _, join := range []func(transport.Peer, transport.Config) (*memory.Endpoint, error){n.Join, n.JoinClient} {
				cfg.Members = nil
				if known {
					cfg.Members = addresses(keys)
				}
				a, err := n.Join(keys[member], cfg)
				require.NoError(t, err)
				cfg.Members = addresses(keys[member : member+1])
				b, err := join(keys[1-member], cfg)
				require.NoError(t, err)
				require.True(t, b.Send(keys[member], transport.Frame{Data: []byte("request")}))
				require.True(t, a.Send(keys[1-member], transport.Frame{Data: []byte("reply")}))
				require.NoError(t, b.Close())
				require.NoError(t, a.Close())
			}
		}
	}
}

func TestJoinErrors(t *testing.T) {
	n := memory.NewNetwork()
	key := transporttest.PeersOf(transporttest.Keys(1))[0]
	_, err := n.Join(key, transport.Config{})
	require.ErrorIs(t, err, transport.ErrConfig)
	cfg := transport.Config{Handler: func(transport.Peer, []byte) {}, Members: addresses([]transport.Peer{key})}
	_, err = n.JoinClient(key, cfg)
	require.ErrorIs(t, err, transport.ErrConfig)
	e, err := n.Join(key, cfg)
	require.NoError(t, err)
	_, err = n.Join(key, cfg)
	require.ErrorIs(t, err, memory.ErrJoined)
	cfg.Members = nil
	_, err = n.JoinClient(key, cfg)
	require.ErrorIs(t, err, memory.ErrJoined, "a replica would lose its links to it")
	require.NoError(t, e.Close())
	e, err = n.Join(key, cfg)
	require.NoError(t, err)
	require.NoError(t, e.Close())
}

// A frame above the receiver's limit ends the link, which then comes up again by itself.
func TestOversizeLinkComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memory.NewNetwork()
		keys := transporttest.PeersOf(transporttest.Keys(2))
		cfg := transport.Config{Members: addresses(keys), Handler: func(transport.Peer, []byte) {}}
		a, err := n.Join(keys[0], cfg)
		require.NoError(t, err)
		cfg.Limits.FrameBytesMax = 1000
		b, err := n.Join(keys[1], cfg)
		require.NoError(t, err)
		require.True(t, a.Send(keys[1], transport.Frame{Data: make([]byte, 1001)}))
		synctest.Wait()
		require.Equal(t, uint64(1), b.Refused()[transport.ReasonOversize])
		require.Equal(t, uint64(2), b.Links()[0].Ups)
		require.True(t, b.Links()[0].Connected)
		require.NoError(t, a.Close())
		require.NoError(t, b.Close())
	})
}

// The cost of joining does not grow with the number of other endpoints. 2,048 clients of four replicas join and leave
// in about half a second, where a loop over all pairs would take minutes. The test measures processor time, which does
// not depend on the load of the machine.
func TestManyClients(t *testing.T) {
	longtest.Slow(t)
	before := processorTime(t)
	n := memory.NewNetwork()
	var members []transport.Peer
	for i := range 4 {
		members = append(members, transport.Peer{1, byte(i)})
	}
	cfg := transport.Config{
		Members: addresses(members), Handler: func(transport.Peer, []byte) {}, Limits: transport.Limits{ClientsMax: 2048},
	}
	var all []*memory.Endpoint
	for _, key := range members {
		e, err := n.Join(key, cfg)
		require.NoError(t, err)
		all = append(all, e)
	}
	for i := range 2048 {
		c, err := n.JoinClient(transport.Peer{2, byte(i), byte(i >> 8)}, cfg)
		require.NoError(t, err)
		all = append(all, c)
	}
	require.Len(t, all[0].Links(), 3+2048)
	for _, e := range all {
		require.NoError(t, e.Close())
	}
	require.Less(t, processorTime(t)-before, 30*time.Second)
}

func processorTime(t *testing.T) time.Duration {
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// An endpoint that is closed while it receives from a client ends the client's link, even if Close has to wait for the
// network. Otherwise the client would never connect to the next endpoint of that key.
func TestCloseWhileReceiving(t *testing.T) {
	for range 20 {
		n, keys := memory.NewNetwork(), transporttest.PeersOf(transporttest.Keys(4))
		ignore := func(transport.Peer, []byte) {}
		receive, admitting, admit := make(chan struct{}), make(chan struct{}), make(chan struct{})
		server, err := n.Join(keys[0], transport.Config{Handler: ignore, OnUp: func(transport.Peer) { <-receive }})
		require.NoError(t, err)
		client, err := n.JoinClient(keys[1], transport.Config{Members: addresses(keys[:1]), Handler: ignore})
		require.NoError(t, err)
		require.True(t, client.Send(keys[0], transport.Frame{Data: []byte("request")}))

		// Two other endpoints keep the network busy until Close waits for it.
		slow, err := n.Join(keys[2], transport.Config{Handler: ignore, Admit: func(transport.Peer) bool { close(admitting); <-admit; return true }})
		require.NoError(t, err)
		closed := make(chan error)
		go func() {
			<-admitting
			time.AfterFunc(5*time.Millisecond, func() { close(admit) })
			closed <- server.Close()
		}()
		other, err := n.JoinClient(keys[3], transport.Config{Members: addresses(keys[2:3]), Handler: ignore})
		close(receive)
		require.NoError(t, err)
		require.NoError(t, <-closed)

		require.False(t, client.Links()[0].Connected)
		for _, e := range []*memory.Endpoint{client, other, slow} {
			require.NoError(t, e.Close())
		}
	}
}

// A closed endpoint that is given members must not dial them: its links would keep out the next endpoint with its key.
func TestSetMembersAfterClose(t *testing.T) {
	network, a, b := memory.NewNetwork(), transport.Peer{1}, transport.Peer{2}
	cfg := transport.Config{Members: addresses([]transport.Peer{a, b}), Handler: func(transport.Peer, []byte) {}}
	closed, err := network.Join(a, cfg)
	require.NoError(t, err)
	require.NoError(t, closed.Close())
	other, err := network.Join(b, cfg)
	require.NoError(t, err)
	defer func() { require.NoError(t, other.Close()) }()

	require.ErrorIs(t, closed.SetMembers(cfg.Members), transport.ErrClosed)
	link, _ := other.Link(a)
	require.False(t, link.Connected)
}
