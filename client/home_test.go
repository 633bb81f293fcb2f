package client_test

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// dialHome returns a client that trusts a replica, and has executed one operation.
func (f *fleet) dialHome(home int) *probe {
	cl := f.dialWith(func(cfg *client.Config) { cfg.Home = f.keys[home].Public() }, 0, 1, 2, 3)
	cl.works(f.t)
	synctest.Wait()
	return cl
}

// withHomeAhead runs a test in which only the client's home, replica 3, learns of decisions until release is called.
func withHomeAhead(t *testing.T, test func(t *testing.T, f *fleet, cl *probe, release func())) {
	var held atomic.Bool
	tune := func(cfg *pbft.Config) {
		connect := cfg.Connect
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return connect(func(from transport.Peer, frame []byte) {
				switch m, _ := wire.Decode(bytes.Clone(frame)); m.(type) {
				case *message.Requests, *message.Certify, *message.PrePrepare, *message.Body, *message.Prepare:
				default:
					if held.Load() && cfg.Self != 3 {
						return
					}
				}
				h(from, frame)
			}, up)
		}
	}
	inOneFleet(t, func(f *fleet) { f.tune = tune }, func(t *testing.T, f *fleet) {
		time.Sleep(time.Minute) // the members' own requests have been decided
		cl := f.dialHome(3)
		time.Sleep(5 * time.Second) // the cluster is quiet, and the session is not idle yet (spec X11)
		held.Store(true)
		test(t, f, cl, func() {
			for _, r := range f.replicas[:3] {
				require.Less(t, r.Status().Executed, cl.Seen())
			}
			held.Store(false)
		})
	})
}

// An operation that only the home has executed survives a power failure of all replicas, even if the home never returns
// (spec H5, N7).
func TestHomeResultSurvivesPowerFailure(t *testing.T) {
	withHomeAhead(t, func(t *testing.T, f *fleet, cl *probe, release func()) {
		cl.works(t)
		for _, log := range f.logs[:4] {
			log.Crash(0)
		}
		for i, r := range f.replicas[:4] {
			_ = r.Close() // its log has failed
			var err error
			f.logs[i], err = f.logs[i].Reopen()
			require.NoError(t, err)
		}
		release()
		f.start(0, 1, 2)

		result, err := cl.Do(within(t, time.Minute), []byte("op"))
		require.NoError(t, err)
		require.EqualValues(t, 3, place(t, "op", result))
	})
}

// A proof needs a second signature, so DoCertified waits until another replica has executed the block (spec H6).
func TestProofWaitsForMoreThanTheHome(t *testing.T) {
	withHomeAhead(t, func(t *testing.T, f *fleet, cl *probe, release func()) {
		proven := make(chan error, 1)
		go func() {
			_, err := cl.DoCertified(within(t, time.Minute), []byte("op"))
			proven <- err
		}()
		time.Sleep(100 * time.Millisecond)
		require.Greater(t, cl.count(message.KindCertify), 4, "the lagging replicas are asked again")
		require.Empty(t, proven)

		release()
		require.NoError(t, <-proven)
	})
}

// believes reports whether a client accepts a result when only one replica's replies reach it.
func (p *probe) believes(t *testing.T, id message.ReplicaID) bool {
	p.works(t) // replacing an idle session takes f+1 replies (spec X11)
	p.dropping(func(m message.Message) bool {
		r, ok := m.(*message.Replies)
		return ok && len(r.List) > 0 && r.List[0].Replica != id
	})
	defer p.dropping(nil)
	_, err := p.Do(within(t, 10*time.Second), []byte("op"))
	if err != nil {
		require.ErrorIs(t, err, context.DeadlineExceeded)
	}
	return err == nil
}

// Replica 4 takes over the vote of replica 3, and then its index and its address. A client trusts its home only while
// that is a voter, and warns once (spec H8).
func TestReplacedHome(t *testing.T) {
	longtest.Slow(t)
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		const warning = "the home replica is not a voter"
		old, early := f.dialHome(3), f.dialHome(4)
		require.True(t, old.believes(t, 3))
		require.NotContains(t, old.logged(), warning)
		require.Contains(t, early.logged(), warning)

		f.change("11110")
		f.start(4)
		f.change("11101")
		synctest.Wait()
		require.False(t, old.believes(t, 3))
		require.Contains(t, old.logged(), warning)

		change := f.signed("111-1")
		change = &message.Change{From: change.From, To: change.To}
		change.To[3].Address = "configured3"
		f.sign(change)
		require.NoError(t, f.admin.Reconfigure(within(t, time.Minute), change, false))
		require.False(t, old.believes(t, 4))
		require.True(t, early.believes(t, 4))
		for _, cl := range []*probe{old, early} {
			cl.works(t)
			require.Equal(t, 1, strings.Count(cl.logged(), warning))
		}
	})
}

func TestHomeMustBeAKey(t *testing.T) {
	cfg := newCluster(t, session.Config{}, 1).config(1000)
	cfg.Home = crypto.PublicKey{1} // the neutral point, under which anyone can sign
	require.ErrorIs(t, cfg.Validate(), client.ErrConfig)
}
