package tcp

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// A link ends before either direction has carried KeyBytesMax, and a new one replaces it.
func TestLinkIsReplacedAtKeyLimit(t *testing.T) {
	keys := transporttest.Keys(2)
	for _, sender := range []int{0, 1} {
		members := map[transport.Peer]string{}
		heard := make(chan byte, 1024)
		var ends [2]*Endpoint
		var configs [2]Config
		for i, key := range keys {
			configs[i] = testConfig()
			configs[i].Key, configs[i].Listener, configs[i].Handler = key, listen(t), func(_ transport.Peer, data []byte) { heard <- data[0] }
			members[transporttest.PeerOf(key)] = configs[i].Listener.Addr().String()
		}
		configs[0].KeyBytesMax = 200 << 10 // the other end keeps the default
		for i := range configs {
			configs[i].Members = members
			e, err := New(configs[i])
			require.NoError(t, err)
			ends[i] = e
			t.Cleanup(func() { _ = e.Close() })
		}
		from, to := ends[sender], ends[1-sender]
		for n := byte(1); from.Links()[0].Ups < 4; n++ {
			frame := make([]byte, 50<<10)
			frame[0] = n
			require.True(t, assertEventually(func() bool { // frames lost with a link are sent again, as the engine does
				from.Send(to.self, transport.Frame{Data: frame})
				select {
				case got := <-heard:
					return got == n
				default:
					return false
				}
			}), "frame %d arrives", n)
		}
		require.NotZero(t, ends[0].Refused()[transport.ReasonWorn])
		require.Zero(t, ends[1].Refused()[transport.ReasonWorn])
	}
}
