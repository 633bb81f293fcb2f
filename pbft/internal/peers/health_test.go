package peers

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

// flaky is the network of replica 3. Its links are up at each check.
type flaky struct {
	transport.Endpoint
	set   *Set
	links []transport.Link
	log   strings.Builder
}

func newFlaky(t *testing.T) *flaky {
	connected, _ := newSet(t, 3)
	f := &flaky{set: New(connected.Life, connected.cfg, connected.members.Load())}
	f.set.Log = slog.New(slog.NewTextHandler(&f.log, nil))
	for i := range 3 {
		f.links = append(f.links, transport.Link{Peer: f.set.members.Load().At(i).Key, Connected: true, Ups: 1})
	}
	f.set.Connect(f)
	return f
}

func (f *flaky) Links() []transport.Link { return slices.Clone(f.links) }

// check checks the links once a second.
func (f *flaky) check(seconds int) {
	for range seconds {
		time.Sleep(time.Second)
		f.set.CheckLinks()
	}
}

// drop replaces the links to some members five times, with a pause after each.
func (f *flaky) drop(seconds int, members ...int) {
	for range 5 {
		for _, i := range members {
			f.links[i].Ups++
			f.links[i].LastErr = transport.ReasonIdle
		}
		f.check(seconds)
	}
}

func TestLinksThatKeepDroppingAreNamed(t *testing.T) {
	for name, c := range map[string]struct {
		seconds int
		members []int
		named   int
		own     bool
	}{
		"after each idle timeout": {seconds: 6, members: []int{0, 1, 2}, named: 3, own: true},
		"to a weak quorum":        {seconds: 6, members: []int{0, 2}, named: 2, own: true},
		"to one faulty member":    {seconds: 1, members: []int{0}, named: 1},
		"rarely":                  {seconds: 30, members: []int{0, 1, 2}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFlaky(t)

			f.drop(c.seconds, c.members...)

			_, peers := f.set.Status()
			require.Len(t, slices.DeleteFunc(peers, func(p Peer) bool { return p.Wrong == nil }), c.named, name)
			require.Equal(t, c.named, strings.Count(f.log.String(), "a peer keeps dropping"), name)
			require.Equal(t, c.own, f.set.NetworkFault() != "", name)
			require.NotContains(t, f.log.String(), "is over", name)

			f.check(30)

			require.Empty(t, f.set.NetworkFault(), name)
			require.Equal(t, c.named, strings.Count(f.log.String(), "is over"), name)
		})
	}
}

// One new link ends a problem at once, although it still counts towards dropping.
func TestRestartedPeerIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFlaky(t)
		f.links[0].Connected = false
		f.check(5)

		f.links[0].Connected = true
		f.links[0].Ups++
		f.check(2)

		require.Equal(t, 1, strings.Count(f.log.String(), "is over"))
	})
}
