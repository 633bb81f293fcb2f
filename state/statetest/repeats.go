package statetest

import (
	"bytes"
	"fmt"
	"math"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// RepeatError is what [Store.Apply] and [Draw.Expect] report, from edition 1 on, for an envelope whose nonce is used or
// too old. That submission has had no effect. It is no refusal, because an earlier one may have succeeded.
type RepeatError struct {
	Outcome signed.Outcome // as a client learns it
}

// Error implements error.
func (e *RepeatError) Error() string {
	o := e.Outcome
	switch {
	case o.Status == signed.Taken:
		return "another envelope has used the nonce"
	case o.Status == signed.TooOld:
		return "the nonce is too old to tell the outcome"
	case o.Lost:
		return fmt.Sprintf("the envelope is a repeat: %s in block %d", o.Status, o.Block)
	}
	return fmt.Sprintf("the envelope is a repeat: %s in block %d with %q", o.Status, o.Block, o.Value)
}

func isRepeat(encoded []byte) bool { return len(encoded) > 0 && encoded[0] == result.Repeated }

// decode is like result.Decode, but also knows the replies to repeats.
func decode(op, encoded []byte) ([]byte, error) {
	if !isRepeat(encoded) {
		return result.Decode(encoded, nil)
	}
	outcome, err := signed.DecodeOutcome(op, encoded)
	must(err)
	return nil, &RepeatError{outcome}
}

// tells reports whether the outcome of a repeat matches the first result.
func tells(o signed.Outcome, first []byte) bool {
	status, value := signed.Refused, first[1:]
	if first[0] == result.Succeeded {
		status = signed.Succeeded
	}
	return o.Status == status && o.Lost == (len(value) > signed.RememberedBytes) && (o.Lost || bytes.Equal(o.Value, value))
}

// isEnvelope reports whether an operation is an envelope for the replica's deployment.
func (r *replica) isEnvelope(op []byte) (is bool) {
	e, err := signed.Parse(op)
	r.Read(func(v *state.View) { is = err == nil && e.Deployment == access.Of(v).Deployment() })
	return is
}

// mayForget reports whether the replica can have used enough higher nonces to forget an envelope.
func (r *replica) mayForget(envelope []byte, user string) (may bool) {
	e, _ := signed.Parse(envelope)
	r.Read(func(v *state.View) { may = access.Of(v).HighestNonce(user)-e.Nonce >= signed.Remembered })
	return may
}

// checkRepeat checks the reply to an envelope that has reached Apply before (spec X20).
func (m *machine) checkRepeat(envelope []byte, first, again *call) {
	if first.user == "" || !m.main.isEnvelope(envelope) {
		return
	}
	o, err := signed.DecodeOutcome(envelope, again.result)
	forgotten := o.Status == signed.TooOld && (first.edition == 0 || m.main.mayForget(envelope, first.user))
	told := o.Block == uint64(first.seq) && tells(o, first.result)
	if err != nil || !forgotten && !told {
		fail(again, libraryFault, "the reply to a repeated envelope does not tell its first outcome")
	}
}

// submitThrice has an envelope postponed, executed and repeated.
func (m *machine) submitThrice(s step, in *input) {
	m.act(func(r *replica) {
		c := r.postpone(in)
		if differ(c.before, r.image(), nonceKeys) {
			fail(c, libraryFault, "a postponed envelope has used its nonce")
		}
	})
	m.submit(s, in)
	m.submit(step{kind: replayed}, in)
}

// postpone is like apply in a block whose budget has no room for the result (spec X14).
func (r *replica) postpone(in *input) *call {
	c, op := r.beginApply(in.client, in.data, in.String())
	c.postponed = true
	r.lend(op, fullCache{}, func(b *pbft.Block) [][]byte {
		exec.FilterCharges(b, func(_, _, returned int) (int, int) { return 0, min(returned, 1) * math.MaxInt }) // each result is long
		return r.store.Execute(b)
	})
	c.result = encode(nil, result.Error("postponed by the test"))
	return c
}

// fullCache poses as a full reply cache.
type fullCache struct{}

func (fullCache) ReplyRoom() int                    { return 0 }
func (fullCache) CachedBytes(message.SessionID) int { return 1 }

// drawRepeat sometimes returns an envelope that a client of the cluster has sent, and otherwise nil. The last one is
// often still in flight, or postponed.
func (run *clusterRun) drawRepeat(src sim.Source) []byte {
	if len(run.envelopes) == 0 || run.ahead.edition() == 0 || src.Draw("", 6) != 1 {
		return nil
	}
	return choose(src, [][]byte{run.envelopes[len(run.envelopes)-1], choose(src, run.envelopes)})
}

// checkRepeats checks that each envelope has at most one result of its own, which the replies to its repeats tell.
func (run *clusterRun) checkRepeats(history []*sim.Op) error {
	results := make(map[string][][]byte)
	for _, op := range history {
		if op.Done && len(op.Output) > 0 {
			results[string(op.Input)] = append(results[string(op.Input)], op.Output)
		}
	}
	for _, envelope := range run.envelopes {
		if list := results[string(envelope)]; !consistent(envelope, list) {
			return fmt.Errorf("the envelope %s has the contradictory results %.200q\n%s", abbreviate(quote(envelope)), list, libraryFault)
		}
	}
	return nil
}

// consistent checks the results of one envelope, which are in no particular order.
func consistent(envelope []byte, results [][]byte) bool {
	var executions [][]byte
	var repeats []signed.Outcome
	for _, encoded := range results {
		switch o, err := signed.DecodeOutcome(envelope, encoded); {
		case err != nil:
			return false
		case o.Status == signed.TooOld:
		case isRepeat(encoded):
			repeats = append(repeats, o)
		case string(o.Value) != string(signed.ErrDeployment) && string(o.Value) != string(signed.ErrSignature):
			executions = append(executions, encoded)
		}
	}
	for _, o := range repeats {
		if o.Block != repeats[0].Block || len(executions) > 0 && !tells(o, executions[0]) {
			return false
		}
	}
	return len(executions) <= 1
}
