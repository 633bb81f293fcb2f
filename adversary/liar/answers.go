package liar

import (
	"bytes"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Confirming lists the behaviours that attack the hashes and signatures of answers (spec Q6, Q7, W9). They have an effect only if
// clients read long answers or ask for proofs.
var Confirming = []Behaviour{
	{"wrong-bodies", "alters each long answer, and sends a body in place of a hash; breaks clients that do not hash the body", "spec Q6", newWrongBodies},
	{"only-hashes", "sends true hashes, but never a body; breaks clients that keep asking one member for it", "spec Q6", newOnlyHashes},
	{"wrong-hashes", "sends false or malformed hashes, also of short answers; breaks clients that never ask their spares", "spec Q6", newWrongHashes},
	{"forged-answers", "gives true answers with invalid, missing or surplus signatures; breaks clients that do not verify each", "spec Q7", newForgedAnswers},
	{"signed-lies", "validly signs old or false answers; breaks proofs with too few signatures", "spec Q7, W9", newSignedLies},
	{"stall-readers", "earns a client's trust, then answers late, in part or without bodies; breaks clients that rely on their ranking", "spec Q6, Q7", newStallReaders},
}

// rewriting returns a Sender that replaces each answer of the core by what f returns for it, and signs that validly if the read is
// certified. The query is nil if it is not known.
func rewriting(e *Env, f func(query, answer []byte) []byte) Sender {
	type question struct {
		client message.ReplicaID
		id     uint64
	}
	asked := map[question]*message.Read{}
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		if r, ok := m.(*message.Read); ok {
			putBounded(asked, question{from, r.ID}, r)
		}
		return false
	})
	return answering(e, func(to message.ReplicaID, m message.Answers) {
		r := asked[question{to, m.ID}]
		known := r != nil && len(m.List) <= len(r.Queries)
		m.List = slices.Clone(m.List)
		for i, answer := range m.List {
			var query []byte
			if known {
				query = r.Queries[i]
			}
			m.List[i] = f(query, answer)
		}
		if known && r.Certified() && e.ClientKey != nil {
			m.Sigs = e.attest(reads.Attestations(e.ClientKey(to), r), m.List)
		}
		e.Send(to, &m)
	})
}

func (e *Env) attest(statements []message.Attestation, answers [][]byte) [][message.SignatureSize]byte {
	sigs := make([][message.SignatureSize]byte, len(answers))
	for i, answer := range answers {
		sig, _ := e.Key.Sign(reads.Signed(statements[i], answer)) // a failure leaves a forgery
		copy(sigs[i][:], sig)
	}
	return sigs
}

// falsified returns a copy of an answer whose last bit differs.
func falsified(answer []byte) []byte {
	answer = bytes.Clone(answer)
	if len(answer) > 0 {
		answer[len(answer)-1] ^= 1
	}
	return answer
}

func newWrongBodies(e *Env) Sender {
	return rewriting(e, func(_, answer []byte) []byte {
		switch {
		case bytes.HasPrefix(answer, []byte{byte(message.AnswerHash)}):
			return make([]byte, 1<<10)
		case len(reads.Abridge(answer)) < len(answer):
			return falsified(answer)
		}
		return answer
	})
}

func newOnlyHashes(e *Env) Sender {
	return rewriting(e, func(_, answer []byte) []byte { return reads.Abridge(answer) })
}

// newWrongHashes also sends the true hash of a short answer, which has the same signature as that answer.
func newWrongHashes(e *Env) Sender {
	return rewriting(e, func(_, answer []byte) []byte {
		digest := message.ReadDigest(answer)
		hash := message.AppendAnswer(nil, message.AnswerHash, digest[:])
		switch e.Draw("hash", 4) {
		case 0:
			return hash
		case 1:
			return hash[:e.Draw("cut", uint64(len(hash)))]
		}
		return falsified(hash)
	})
}

func newForgedAnswers(e *Env) Sender {
	var earlier [message.SignatureSize]byte // valid for another statement
	return answering(e, func(to message.ReplicaID, m message.Answers) {
		m.Sigs = slices.Clone(m.Sigs)
		how := e.Draw("forgery", 6)
		i := e.Draw("which", uint64(len(m.Sigs)))
		switch {
		case how == 0:
			m.Sigs = append(m.Sigs, earlier)
		case how == 1 || len(m.Sigs) == 0:
			m.Sigs = m.Sigs[:i]
		case how == 2:
			m.Sigs[i][0] ^= 1
		default:
			m.Sigs[i], earlier = earlier, m.Sigs[i]
		}
		e.Send(to, &m)
	})
}

// newSignedLies mostly signs the previous answer to a query, which lagging replicas may still give.
func newSignedLies(e *Env) Sender {
	previous := map[string][]byte{}
	return rewriting(e, func(query, answer []byte) []byte {
		old := previous[string(query)]
		putBounded(previous, string(query), answer)
		if old == nil || e.Draw("invent", 4) == 0 {
			return falsified(answer)
		}
		return old
	})
}

// newStallReaders serves some reads well, so that it keeps or regains its place in a ranking. It then fails the next ones in one way,
// and begins again.
func newStallReaders(e *Env) Sender {
	const serving = 0
	var tactic, left uint64
	withoutBodies := newOnlyHashes(e)
	return answering(e, func(to message.ReplicaID, m message.Answers) {
		if left == 0 {
			left = 1 + e.Draw("reads", 16)
			tactic = e.Draw("fails", 2) * (1 + e.Draw("tactic", 5))
		}
		left--
		switch tactic {
		case serving:
			e.Send(to, &m)
		case 1:
			e.After(clock.Millisecond<<e.Draw("late", 9), func() { e.Send(to, &m) })
		case 2:
			withoutBodies(to, &m)
		case 3: // the next round waits for a block that does not exist
			m.Seq += 1000
			withoutBodies(to, &m)
		case 4:
			m.List, m.Sigs = m.List[:len(m.List)/2], m.Sigs[:len(m.Sigs)/2]
			e.Send(to, &m)
		default: // silence
		}
	})
}
