package state

import (
	"crypto/sha256"
	"fmt"

	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// From edition 1 on, an envelope whose nonce is used learns the first outcome (spec X20). A new nonce is only reserved
// before Config.Apply runs, and the operation pays for the record then. The record is written once the result is final
// and the operation can no longer be postponed. So no limit can come between an outcome and its record.

// recordCharge is about what an operation reads and writes in a full window. It decides outcomes, so it must never change.
const recordCharge = 2 << 10

// reservation is the place for the outcome of a running operation. Nothing else can write to the window meanwhile.
type reservation struct {
	window   window
	position position
	nonce    uint64
	hash     [sha256.Size]byte // without the signature, because a message can have many valid ones
}

// reserveNonce reserves the nonce of a verified envelope. If it is not available, the reply or the error says why.
func (tx *Tx) reserveNonce(envelope []byte, e signed.Envelope) (reply []byte, err error) {
	w := tx.window(tx.user)
	if e.Nonce <= w.inherited && !admitsNonce(tx.nonces(tx.user), e.Nonce) {
		return nil, signed.ErrNonce
	}
	hash := sha256.Sum256(e.Message)
	p := w.find(&tx.View, e.Nonce)
	switch {
	case p.higher >= signed.Remembered:
		return replyTo(envelope, signed.TooOld), nil
	case p.record == nil:
		tx.charge(recordCharge)
		tx.reserved = &reservation{window: w, position: p, nonce: e.Nonce, hash: hash}
		return nil, nil
	case p.record.hash() != hash:
		return replyTo(envelope, signed.Taken), nil
	}
	return repeatOutcome(envelope, p.record), nil
}

// remember records the final result of an operation that has reserved a nonce.
func (x *execution) remember(r *reservation, encoded []byte) {
	r.window.insert(&x.View, r.position, newRecord(r.nonce, uint64(x.block.Seq), r.hash, encoded))
}

func replyTo(envelope []byte, status signed.Status) []byte {
	return fmt.Appendf(nil, "%c%x %s", result.Repeated, sha256.Sum256(envelope), status)
}

func repeatOutcome(envelope []byte, first record) []byte {
	status := signed.Refused
	if first.result()[0] == result.Succeeded {
		status = signed.Succeeded
	}
	reply := fmt.Appendf(replyTo(envelope, status), " %d", first.block())
	if first.lost() {
		return reply
	}
	return fmt.Appendf(reply, " %s", first.result()[1:])
}
