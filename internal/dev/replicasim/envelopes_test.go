package replicasim

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// With config.Envelopes, each operation of a client is a signed envelope whose nonce is the operation's id, and clients
// repeat some of them (spec X20). The model predicts the reply to a repeat from its entries, and checkState finds a
// second effect.

const (
	reachRepeat          = "(repeated envelope told its outcome)"
	reachOldRepeat       = "(envelope repeated across the adoption of the edition)"
	reachPostponedRepeat = "(envelope postponed, executed and repeated)"

	deployment  = "replicasim"
	repeatEvery = 3 // ids

	usedNonce = "-" + string(signed.ErrNonce)
)

// seal returns the envelope of an operation. Users take turns, so that no nonce becomes too old.
func seal(id uint32, op []byte) []byte {
	key, _ := crypto.Generate(rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, id/signed.Window))))
	envelope, err := signed.Sign(key, deployment, uint64(id), op)
	if err != nil {
		panic(err)
	}
	return envelope
}

// unseal returns the call and the payload of an envelope. The payload is nil unless a client has made these bytes.
func (cs *clients) unseal(data []byte) (call, []byte) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e, err := signed.Parse(data)
	if err != nil || e.Nonce-1 >= uint64(len(cs.calls)) || !bytes.Equal(cs.calls[e.Nonce-1].envelope, data) {
		return call{}, nil
	}
	return cs.calls[e.Nonce-1], e.Payload
}

// send submits an operation. It sends some envelopes twice, behind an earlier one, and takes the result from the repeat.
func (cs *clients) send(sender *client.Client, id uint32, op []byte) ([]byte, error) {
	if !cs.envelopes {
		return sender.Do(context.Background(), op)
	}
	envelope := seal(id, op)
	ops := [][]byte{envelope}
	cs.mu.Lock()
	cs.calls[id-1].envelope = envelope
	if id%repeatEvery == 0 {
		ops = append(ops, envelope)
		if earlier := cs.calls[(id/repeatEvery+1)/2*repeatEvery-1]; earlier.order > 0 {
			ops = slices.Insert(ops, 0, earlier.envelope)
		}
	}
	cs.mu.Unlock()

	results, errs := sender.DoAll(context.Background(), ops)
	last := len(ops) - 1
	if errs != nil && errs[last] != nil {
		return nil, errs[last]
	}
	if string(results[last]) == usedNonce {
		return nil, client.ErrForgotten
	}
	if fields := bytes.SplitN(results[last], []byte(" "), 4); len(fields) == 4 && string(fields[1]) == "succeeded" {
		return append([]byte("+"), fields[3]...), nil
	}
	return results[last], nil
}

// chargeRepeated makes the results of the envelopes that are repeated heavy. A client's second one in a block is thus
// postponed, after the store has recorded its nonce.
func (cs *clients) chargeRepeated(b *pbft.Block) {
	exec.FilterCharges(b, func(i, written, result int) (int, int) {
		if call, payload := cs.unseal(b.Ops[i].Data); payload != nil && call.id%repeatEvery == 0 && result > 0 {
			written += heavyBytes
		}
		return written, result
	})
}

// open returns the payload of an envelope that the model must execute, or nil. a.mu is held.
func (a *app) open(envelope []byte) []byte {
	call, payload := a.cluster.clients.unseal(envelope)
	if _, executed := a.live.state.find(call.id); executed {
		return nil
	}
	return payload
}

func (s *state) find(id uint32) (entry, bool) {
	i := slices.IndexFunc(s.entries, func(e entry) bool { return e.ID == id })
	if i < 0 {
		return entry{}, false
	}
	return s.entries[i], true
}

// checkSkipped checks the result of an operation that the model has not executed.
func (s *store) checkSkipped(b *pbft.Block, i int, got []byte) {
	c := s.model.cluster
	call, payload := c.clients.unseal(b.Ops[i].Data)
	if payload == nil {
		return
	}
	model := s.model.state()
	first, executed := model.find(call.id)
	if b.Postponed(i) {
		c.clients.mu.Lock()
		defer c.clients.mu.Unlock()
		if !executed {
			c.clients.calls[call.id-1].postponed = true
		}
		return
	}
	want := usedNonce
	switch adopted := s.adopted(); {
	case adopted == 0:
	case first.Block < adopted:
		c.reach(reachOldRepeat)
	default:
		want = fmt.Sprintf("=%x succeeded %d %s", sha256.Sum256(call.envelope), first.Block, first.result())
		c.reach(reachRepeat)
		if call.postponed {
			c.reach(reachPostponedRepeat)
		}
	}
	if string(got) != want {
		c.fail("repeat", "in block %d, the repeat of %+v has the result %q instead of %q", b.Seq, first, got, want)
	}
}
