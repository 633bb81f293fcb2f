// Package transporttest is the conformance suite for implementations of transport.Endpoint, with one case for each
// guarantee that the engine relies on. To run it, provide a Fabric that creates endpoints and cuts the links between
// them:
//
//	func TestConformance(t *testing.T) { transporttest.Run(t, newFabric) }
//
// No case depends on timing. Each waits for a condition, for at most Patience.
package transporttest

import (
	"crypto/ed25519"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/twothirds-bft/twothirds/transport"
)

// Patience is how long the suite waits for a condition before it fails.
const Patience = 20 * time.Second

// Spec describes one endpoint of a test case.
type Spec struct {
	Key              ed25519.PrivateKey
	Members          []transport.Peer // keys of endpoints that have joined or will join, possibly including its own
	DialOnly         bool
	transport.Config // Members is for the Fabric to fill in
}

// Fabric makes endpoints that can reach each other. One is made for each case.
type Fabric interface {
	// Join makes an endpoint. The suite closes it.
	Join(t *testing.T, s Spec) transport.Endpoint
	// Cut takes the link between two keys down and keeps it down until Heal.
	Cut(a, b transport.Peer)
	Heal(a, b transport.Peer)
	// SetMembers gives an endpoint that Join made other members.
	SetMembers(t *testing.T, e transport.Endpoint, self transport.Peer, members []transport.Peer)
}

// Case is one test of the suite, for use where t.Run is not allowed, as in a synctest bubble.
type Case struct {
	Name string
	Run  func(t *testing.T, f Fabric)
}

// Run runs every case as a subtest with its own fabric and checks that no goroutine is left running. A goroutine that
// newFabric starts must be stopped by t.Cleanup.
func Run(t *testing.T, newFabric func(*testing.T) Fabric) {
	for _, c := range Cases() {
		t.Run(c.Name, func(t *testing.T) {
			ignore := goleak.IgnoreCurrent()
			t.Cleanup(func() { goleak.VerifyNone(t, ignore) }) // last: cleanups run in reverse order
			c.Run(t, newFabric(t))
		})
	}
}

// Cases returns the suite.
func Cases() []Case {
	return []Case{
		{"Delivery", testDelivery},
		{"OrderPerClass", testOrderPerClass},
		{"Ownership", testOwnership},
		{"FrameSizes", testFrameSizes},
		{"SlowPeerIsBounded", testSlowPeerIsBounded},
		{"ArrivingEnds", testArrivingEnds},
		{"LostWithLink", testLostWithLink},
		{"Supersede", testSupersede},
		{"ControlGoesFirst", testControlGoesFirst},
		{"Reconnect", testReconnect},
		{"Restart", testRestart},
		{"OneHandlerAtATime", testOneHandlerAtATime},
		{"SendFromOnUp", testSendFromOnUp},
		{"Client", testClient},
		{"ClientFrameSizes", testClientFrameSizes},
		{"ClientsMax", testClientsMax},
		{"Admit", testAdmit},
		{"ReplacedClient", testReplacedClient},
		{"UnknownPeer", testUnknownPeer},
		{"SetMembers", testSetMembers},
		{"Close", testClose},
		{"CloseWaitsForHandler", testCloseWaitsForHandler},
	}
}
