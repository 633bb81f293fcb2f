// Package transporttest is the conformance suite for implementations of transport.Endpoint. Each case tests a guarantee
// that the engine relies on, and names it if it fails. To run the suite, provide a Fabric that creates endpoints and cuts
// the links between them:
//
//	func TestConformance(t *testing.T) { transporttest.Run(t, newFabric) }
//
// No case depends on timing. Each waits for a condition, for at most Patience.
//
// # What is not tested
//
// A case that cannot test its guarantee is skipped, and "go test -v" prints the guarantee after "not tested":
//
//   - DialledKey needs a Fabric that is also a [Redirector]. Provide one if the transport dials addresses. Without the
//     check of the key, whoever answers at a member's address can speak as that member.
//   - IncomingFrameSizes needs a sender whose limits are above the receiver's. It is skipped if the transport does not
//     link such endpoints, or if Send already obeys the receiver's limit.
//
// The suite has only correct endpoints as peers, and sees only their methods. It therefore never tests:
//
//   - that a peer must prove, and not just claim, that it holds its key;
//   - that frames cannot be read, altered or replayed on their way;
//   - that the size of a frame is checked before memory is allocated for it;
//   - that malformed bytes and unauthenticated connections do no harm, and that a silent link ends;
//   - how long a control frame waits behind bulk data that has left the queue;
//   - Config.Override, Limits.ClientBacklogBytesMax, and the fields of a Frame that an endpoint may ignore;
//   - the optional methods of an endpoint. Fabric.SetMembers may change the members in any way, but a replica needs
//     the endpoint to have the method SetMembers(map[transport.Peer]string) error, and logs a warning if it does not.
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

// Redirector is an optional interface of a Fabric, with which the suite tests that an endpoint checks the key of the peer
// that it has dialled. The endpoint must then report a wrong key in Link.LastErr, with an error that matches
// transport.ReasonIdentity. That shows the suite that the dial has arrived and was rejected.
type Redirector interface {
	// Redirect makes the address of member lead to the endpoint of impostor, which keeps its own key. It is called after
	// impostor has joined, and before any endpoint that dials member does. member itself never joins.
	Redirect(member, impostor transport.Peer)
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
			t.Cleanup(func() { // last: cleanups run in reverse order
				if err := goleak.Find(ignore); err != nil {
					t.Errorf("guarantee: no goroutine of an endpoint outlives its Close\n%v", err)
				}
			})
			c.Run(t, newFabric(t))
		})
	}
}

// Cases returns the suite.
func Cases() []Case {
	return []Case{
		newCase("Delivery", testDelivery, "each member receives the frames of every other under the sender's key, and Links describes those links"),
		newCase("OrderPerClass", testOrderPerClass, "frames of one class arrive in the order of sending"),
		newCase("Ownership", testOwnership, "an endpoint never modifies the data of a frame, and each Handler gets its own copy"),
		newCase("FrameSizes", testFrameSizes, "frames of 1 to FrameBytesMax bytes arrive whole, and Send refuses all others"),
		newCase("SlowPeerIsBounded", testSlowPeerIsBounded, "a peer that stops reading costs only its bounded queues, loses no accepted frame, and delays no other peer"),
		newCase("ArrivingEnds", testArrivingEnds, "Link.Arriving ends with the frame or with its link"),
		newCase("LostWithLink", testLostWithLink, "queued frames are dropped and counted when their link goes down"),
		newCase("Supersede", testSupersede, "a frame replaces the queued one of its class and slot, and takes its position"),
		newCase("ControlGoesFirst", testControlGoesFirst, "a control frame overtakes the queued bulk frames"),
		newCase("Reconnect", testReconnect, "a link that went down comes up again, and OnUp is called at both ends"),
		newCase("Restart", testRestart, "an endpoint that restarts with the same key gets its links back"),
		newCase("OneHandlerAtATime", testOneHandlerAtATime, "at most one call of Handler or OnUp runs for a peer, even across reconnects"),
		newCase("SendFromOnUp", testSendFromOnUp, "a frame that OnUp sends arrives on the new link"),
		newCase("Client", testClient, "a client dials every member, is answered over that link, and is forgotten when it leaves"),
		newCase("ClientFrameSizes", testClientFrameSizes, "Send accepts requests of up to ClientFrameBytesMax and replies of up to ClientQueueBytesMax, and no larger ones"),
		newCase("ClientsMax", testClientsMax, "a client above ClientsMax is refused with ReasonRefused, and is admitted once another leaves"),
		newCase("Admit", testAdmit, "a client that Config.Admit rejects is refused with ReasonRefused"),
		newCase("ReplacedClient", testReplacedClient, "the newest connection of a key replaces the older one"),
		newCase("UnknownPeer", testUnknownPeer, "Send refuses frames to a key that is not a peer"),
		newCase("SetMembers", testSetMembers, "members can join and leave a running endpoint"),
		newCase("Close", testClose, "Close ends the endpoint's links and no others, returns nil, and may be called again"),
		newCase("CloseWaitsForHandler", testCloseWaitsForHandler, "Close returns after the last call of the Handler, and no call follows"),

		// These may skip, so they come last, in case the caller runs all cases with one testing.T.
		newCase("IncomingFrameSizes", testIncomingFrameSizes, "a receiver limits incoming frames to its FrameBytesMax, and those of a client to its ClientFrameBytesMax"),
		newCase("DialledKey", testDialledKey, "a dialler accepts only the key of the member that it has dialled"),
	}
}

// newCase returns a case that names its guarantee if it fails or is skipped.
func newCase(name string, test func(*testing.T, Fabric), guarantee string) Case {
	return Case{Name: name, Run: func(t *testing.T, f Fabric) {
		failedBefore := t.Failed()
		defer func() {
			switch {
			case t.Failed() && !failedBefore:
				t.Log("guarantee:", guarantee)
			case t.Skipped():
				t.Log("not tested:", guarantee)
			}
		}()
		test(t, f)
	}}
}
