package replicasim

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Milestones of long answers and certified reads (spec Q6, Q7, W9).
const (
	reachLongAnswer      = "(long answer)"
	reachProvenAnswer    = "(certified read)"
	reachProvenByDevices = "(certified read with external signers)"
	reachProvenLater     = "(certified read in a later epoch)"
	reachProvenEvents    = "(certified events)"
)

// padding returns the filler in the answer to a query. In a third of the schedules, every second answer is long enough for a
// hash. In another third, all are long enough for spares.
func (c *config) padding(query []byte) []byte {
	lengths := [...]int{0, 600 * int(query[3]%2), 8000}
	return make([]byte, lengths[c.Seed%3])
}

// addFalseAnswers has most Byzantine members also attack hashes, proofs and the reads of members.
func (c *config) addFalseAnswers() {
	own := &generator{Rand: rand.New(rand.NewPCG(c.Seed, 127))}
	if c.Behaviour != "" && own.percent(75) {
		c.Behaviour = "compose(" + c.Behaviour + "," + pick(own, liar.Confirming...).Name + ")"
	}
	if c.Behaviour != "" && own.percent(75) {
		c.Behaviour = "compose(" + c.Behaviour + "," + pick(own, liar.Pointing...).Name + ")"
	}
}

func (r *reader) challenge() (value [32]byte) {
	binary.BigEndian.PutUint64(value[:], r.Uint64())
	return value
}

// certified calls ReadCertified, and believes only what the genesis and the proof show.
func (r *reader) certified(key byte) {
	i, challenge := r.IntN(clientCount), r.challenge()
	query := r.clients.begin(read{how: "certified", key: key, linearizable: true, caller: i})
	answer, proof, err := r.clients.list[i].ReadCertified(r.ctx, query, challenge)
	r.end(query, r.clients.keys[i], answer, err)
	if err != nil {
		return
	}
	proved, err := cert.VerifyAnswer(must(cert.NewMembers(r.genesis)), proof, challenge, query)
	if err != nil {
		r.fail("proof", "the proof of the read %x does not verify: %v", query, err)
		return
	}
	if data, err := proved.Data(); err != nil || !bytes.Equal(data, answer) || proved.Client() != r.clients.keys[i] {
		r.fail("proof", "the proof of the read %x has another answer or client: %v", query, err)
	}
	r.reach(reachProvenAnswer)
	if r.config.Devices {
		r.reach(reachProvenByDevices)
	}
	if proved.Epoch() > 0 {
		r.reach(reachProvenLater)
	}
}

// certifiedEvents has the position of the events proved, and then the last event. The position must include every event that
// a watch has got.
func (r *reader) certifiedEvents() {
	w, i := &r.watches, r.IntN(clientCount)
	w.mu.Lock()
	cursor := w.cursors[0]
	w.mu.Unlock()
	data, ok := r.prove(i, readproof.Question{Topic: message.TopicPosition, Challenge: r.challenge()})
	if !ok {
		return
	}
	at, ok := reads.ParsePosition(data)
	cluster, _, _ := r.genesis.Cluster() // it is valid
	outdated := cursor.Cluster == cluster && at.Last < cursor.Event
	if !ok || outdated || at.Last > uint64(len(w.emitted())) || at.Generation > w.again.Load() {
		r.fail("position", "the position %+v is proved after a watch has reached %v", at, cursor)
		return
	}
	last := reads.Range{Generation: at.Generation, After: max(at.Last, 1) - 1, Last: at.Last}
	data, ok = r.prove(i, readproof.Question{Topic: message.TopicEvents, Query: last.Encode()})
	if !ok { // there is no event, or it has been removed meanwhile
		return
	}
	if !bytes.Equal(data, reads.EncodeEvents(w.emitted()[last.After:last.Last])) {
		r.fail("event", "%x is proved as event %d", data, at.Last)
	}
	r.reach(reachProvenEvents)
}

func (w *watches) emitted() []message.Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.events)
}

// prove returns the data of a proved answer about events, and false for a refusal. Package cert does not verify these topics.
func (r *reader) prove(i int, q readproof.Question) (data []byte, ok bool) {
	cl := r.clients.list[i]
	p, err := readproof.Ask(r.ctx, cl, q, 0)
	if r.ctx.Err() != nil {
		return nil, false
	}
	if err != nil {
		r.fail("read outcome", "a read of topic %d has failed: %v", q.Topic, err)
		return nil, false
	}
	members := cl.Members()
	needed, power := members.Quorums().Quorum(), uint64(0)
	if q.Topic == message.TopicEvents {
		needed = members.Quorums().Weak()
	}
	for _, m := range members.List() {
		signed := func(v readproof.Vote) bool {
			return v.Signer == m.ID && crypto.Ed25519{}.Verify(m.Key, p.Signed(), v.Sig)
		}
		if slices.ContainsFunc(p.Votes, signed) {
			power += m.Power
		}
	}
	if power < needed && members.Epoch() <= p.Epoch { // the client may have just passed to the next epoch
		r.fail("proof", "a proof of topic %d has valid votes of power %d, and needs %d", q.Topic, power, needed)
	}
	code, data := p.Outcome()
	return data, code == message.AnswerOK
}

// Long answers and events are proved with external signers beside a lying member, also after a change of members.
func TestCertifiedReads(t *testing.T) {
	longtest.Slow(t)
	hot, read, settle := action{Do: "hot-key", N: 12}, action{Do: "read", N: 80}, action{Do: "settle"}
	s := schedule{config{
		Seed: 2, Replicas: 4, Interval: 4, Segment: 4 << 10, App: appSnapshotter, Watch: 16, Devices: true,
		Level: message.NewestLevel(), Changes: true, Byzantine: []int{1}, Behaviour: "signed-lies",
	}, []action{hot, read, settle, {Do: "replace-all"}, {Do: "await-change"}, settle, read}}

	r := run(t, s)

	require.True(t, passed(t, s, r))
	for _, what := range []string{reachLongAnswer, reachProvenByDevices, reachProvenLater, reachProvenEvents} {
		require.Positive(t, r.reached[what], what)
	}
}
