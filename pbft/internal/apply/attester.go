package apply

import (
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Limits of the answers that wait for an external signer (spec D1). A client whose answers are dropped asks again.
const (
	attestMessagesMax = 24 // of one client, which has no more READs in flight; the oldest but one is evicted
	attestClientsMax  = 1024
	attestBytesMax    = 16 << 20 // a message of the client with the most bytes is evicted
)

const (
	// attestFresh is how long a message may wait before newer ones overtake it. A client does not say when it gives up.
	attestFresh = clock.Second
	// attestIdle is how long after its last READ a client's messages are dropped. One that still waits repeats its READs.
	attestIdle = 10 * clock.Second
	// attestCut is how long after its first turn a message is sent with the answers that are signed by then.
	attestCut = 250 * clock.Millisecond
)

// attester signs the answers to certified reads (spec Q7). It queues them for an external signer, as the package comment
// explains (spec D4).
type attester struct {
	*life.Life

	key   crypto.Signer
	send  func(message.PublicKey, *message.Answers)
	ended <-chan struct{} // nil for a key in memory

	mu    sync.Mutex
	cond  *sync.Cond
	turns []*attestClient // the next one first
	bytes int
}

type attestClient struct {
	key   message.PublicKey
	queue []*unsigned // never empty
	bytes int

	asked     clock.Instant // when its last message was offered
	overtaken bool          // the last message that was begun has overtaken older ones
}

// unsigned is a message that lacks signatures.
type unsigned struct {
	*message.Answers

	toSign        [][]byte
	bytes         int
	queued, begun clock.Instant
}

func startAttester(l *life.Life, key crypto.Signer, send func(message.PublicKey, *message.Answers)) *attester {
	a := &attester{Life: l, key: key, send: send}
	if !signing.Local(key) {
		a.cond = l.NewCond(&a.mu)
		a.ended = l.Go("attester", a.run)
	}
	return a
}

// wait waits, once the replica stops, for the last call of the signer.
func (a *attester) wait() {
	if a.ended != nil {
		<-a.ended
	}
}

// signAndSend sends m with the signatures of toSign, which is empty unless the read is certified. It does not wait for an
// external signer.
func (a *attester) signAndSend(client message.PublicKey, m *message.Answers, toSign [][]byte) {
	if len(toSign) > 0 && a.ended != nil {
		size := message.BundleSize(m.List) + 2*message.BundleSize(toSign)
		a.put(client, &unsigned{Answers: m, toSign: toSign, bytes: size, queued: a.Clock.Now()})
		return
	}
	for _, text := range toSign {
		sig, err := a.key.Sign(text)
		if err != nil {
			return
		}
		m.Sigs = append(m.Sigs, [message.SignatureSize]byte(sig))
	}
	a.send(client, m)
}

// put queues a message, unless it answers the retransmission of a READ whose first answers still wait.
func (a *attester) put(client message.PublicKey, m *unsigned) {
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.IndexFunc(a.turns, func(c *attestClient) bool { return c.key == client })
	if i < 0 {
		i = len(a.turns)
		if i == attestClientsMax {
			return
		}
		a.turns = append(a.turns, &attestClient{key: client})
	}
	c := a.turns[i]
	c.asked = m.queued
	if slices.ContainsFunc(c.queue, func(old *unsigned) bool { return old.ID == m.ID }) {
		return
	}
	c.queue = append(c.queue, m)
	c.bytes += m.bytes
	a.bytes += m.bytes
	if len(c.queue) > attestMessagesMax {
		a.remove(c, 1)
	}
	for a.bytes > attestBytesMax {
		largest := slices.MaxFunc(a.turns, func(x, y *attestClient) int { return x.bytes - y.bytes })
		a.remove(largest, min(1, len(largest.queue)-1))
	}
	a.cond.Signal()
}

func (a *attester) remove(c *attestClient, i int) {
	c.bytes -= c.queue[i].bytes
	a.bytes -= c.queue[i].bytes
	c.queue = slices.Delete(c.queue, i, i+1)
	if len(c.queue) == 0 {
		a.turns = slices.DeleteFunc(a.turns, func(other *attestClient) bool { return other == c })
	}
}

// next waits for the message that gets the next signature, and returns nil if the replica stops.
func (a *attester) next() (*attestClient, *unsigned) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for ; a.Err() == nil; a.cond.Wait() {
		a.dropIdle(a.Clock.Now())
		if len(a.turns) > 0 {
			c := a.turns[0]
			a.turns = append(slices.Delete(a.turns, 0, 1), c)
			return c, c.current(a.Clock.Now())
		}
	}
	return nil, nil
}

// dropIdle drops the clients that have given up or left. Their messages could otherwise occupy the signer for many minutes.
func (a *attester) dropIdle(now clock.Instant) {
	a.turns = slices.DeleteFunc(a.turns, func(c *attestClient) bool {
		idle := now.Sub(c.asked) > attestIdle
		if idle {
			a.bytes -= c.bytes
		}
		return idle
	})
}

// current returns the message that is being signed, or begins one. That message is the first of the queue. Only every second one
// may overtake, or a client that keeps the signer busy would never get its old ones.
func (c *attestClient) current(now clock.Instant) *unsigned {
	if !c.queue[0].begun.IsZero() {
		return c.queue[0]
	}
	c.overtaken = !c.overtaken && now.Sub(c.queue[0].queued) > attestFresh
	if c.overtaken {
		last := len(c.queue) - 1
		c.queue = slices.Insert(c.queue[:last], 0, c.queue[last])
	}
	c.queue[0].begun = now
	return c.queue[0]
}

// finish removes a message from next, unless it has been evicted.
func (a *attester) finish(c *attestClient, m *unsigned) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(c.queue) > 0 && c.queue[0] == m {
		a.remove(c, 0)
	}
}

// run is the goroutine for an external signer. It tries a failed signature again in the client's next turn. The engine reports a
// signer that fails.
func (a *attester) run() error {
	lane := signing.NewThrottledLane(a.key, crypto.Ed25519{})
	for c, m := a.next(); m != nil; c, m = a.next() {
		sig, err := lane.Sign(a.Context(), m.toSign[len(m.Sigs)])
		if err != nil {
			continue
		}
		m.Sigs = append(m.Sigs, [message.SignatureSize]byte(sig))
		if len(m.Sigs) == len(m.toSign) || a.Clock.Now().Sub(m.begun) > attestCut {
			m.List = m.List[:len(m.Sigs)]
			a.finish(c, m)
			a.send(c.key, m.Answers)
		}
	}
	return nil
}
