package reads

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// sign has each member give one letter as its signed answer. A space is silence. A signature holds the letter and the member.
func (f *fixture) sign(m *message.Read, letters string) {
	for i, letter := range []byte(letters) {
		if letter != ' ' {
			answer := Encode([]byte{letter}, nil)
			f.Hear(i, &message.Answers{ID: m.ID, Ordered: true, List: [][]byte{answer}, Sigs: [][message.SignatureSize]byte{{letter, byte(i)}}}, f.now)
		}
	}
}

func requestOf(queries ...[]byte) *message.Request {
	return &message.Request{Type: message.RequestQuery, Op: message.AppendBundle(nil, queries)}
}

// After a round of differing answers the READ is ordered, and the proof has exactly the signatures of the accepted answer (spec Q7).
func TestCertifiedReadIsOrdered(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{Query: []byte("q"), Certification: &Certification{Challenge: [32]byte{7}}})
	f.sign(f.next(), "abcd")

	out := f.Output(f.now)
	require.Empty(t, out.Send)
	require.Len(t, out.Order, 1)
	m := OrderedRead(requestOf(out.Order[0].Query), f.cfg.Cluster)
	require.Equal(t, [][32]byte{{7}}, m.Challenges)
	f.sign(m, "exee")

	require.Equal(t, Answered, x.Outcome())
	require.Len(t, x.Certification.Votes, 3)
	for _, v := range x.Certification.Votes {
		require.Equal(t, []byte{'e', byte(v.Signer)}, v.Sig[:2])
	}
}

// While requests never end, only a bounded number is ordered, and the read still ends once the answers agree (spec Q7).
func TestCertifiedReadOutlastsItsRequests(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{Certification: new(Certification)})
	for range 10 * batchesMax {
		f.sign(f.next(), "abcd")
	}
	require.EqualValues(t, 2*batchesMax, f.Stats().Ordered)

	f.sign(f.next(), "eee ")

	require.Equal(t, Answered, x.Outcome())
}

// Answers count only for their own kind of read. Signed ones may stem from a READ that a caller has had ordered (spec Q7).
func TestKindsOfAnswersDoNotMix(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	plain := f.submit(Read{})
	f.sign(f.next(), "aaaa")
	certified := f.submit(Read{Certification: new(Certification)})
	f.round(f.next(), "aaaa")

	require.Equal(t, Open, plain.Outcome())
	require.Equal(t, Open, certified.Outcome())
}

// ordered returns the query by which a READ is ordered.
func ordered(m *message.Read) []byte {
	var out Output
	new(Reader).order(new(batch), m, &out)
	return out.Order[0].Query
}

func TestOrderedReadFitsIntoARequest(t *testing.T) {
	m := &message.Read{Epoch: math.MaxUint64, ID: math.MaxUint64, AtLeast: math.MaxUint64, Topic: message.TopicPosition}
	m.Queries, m.Challenges = [][]byte{make([]byte, 2<<20)}, make([][32]byte, 1)
	require.LessOrEqual(t, len(ordered(m)), len(m.Queries[0])+CertifiedOverhead)
}

// A replica takes nothing else for an ordered READ, because it could answer that without signatures (spec Q7).
func TestOnlyCertifiedReadsAreOrdered(t *testing.T) {
	one, challenge := [][]byte{nil}, make([][32]byte, 1)
	valid := ordered(&message.Read{Queries: one, Challenges: challenge})
	require.NotNil(t, OrderedRead(requestOf(valid), message.Digest{}))

	for name, q := range map[string]*message.Request{
		"bundled":       requestOf(valid, valid),
		"truncated":     requestOf(valid[:len(valid)-1]),
		"only a prefix": requestOf([]byte(orderedPrefix)),
		"plain":         requestOf(ordered(&message.Read{Queries: one})),
		"stale":         requestOf(ordered(&message.Read{Queries: one, Challenges: challenge, Stale: true})),
		"other cluster": requestOf(ordered(&message.Read{Queries: one, Challenges: challenge, Cluster: message.Digest{1}})),
		"other topic":   requestOf(ordered(&message.Read{Queries: one, Challenges: challenge, Topic: 3})),
		"two queries":   requestOf(ordered(&message.Read{Queries: [][]byte{nil, nil}, Challenges: challenge})),
	} {
		require.Nil(t, OrderedRead(q, message.Digest{}), name)
	}
}

// A client refuses what a replica could take for a READ, and no other query (spec Q7).
func TestOnlyWholeCertifiedReadsAreReserved(t *testing.T) {
	one, challenge := [][]byte{nil}, make([][32]byte, 1)
	whole := ordered(&message.Read{Queries: one, Challenges: challenge})
	require.True(t, Reserved(whole))

	for end := range whole {
		require.False(t, Reserved(whole[:end]), "the first %d bytes", end)
	}
	for name, query := range map[string][]byte{
		"a name":    []byte(orderedPrefix + "ame"),
		"no prefix": whole[len(orderedPrefix):],
		"plain":     ordered(&message.Read{Queries: one}),
	} {
		require.False(t, Reserved(query), name)
	}
}

// A client whose plain queries have used up the round still gets one certified answer in it, but no more (spec Q4, Q7).
func TestOneCertifiedReadIsFavored(t *testing.T) {
	var turns Turns
	turns.OnOrdered(key(1), roundSlack)
	require.Negative(t, turns.OrderedTime(key(1)))

	require.True(t, turns.Favors(key(1)))
	require.False(t, turns.Favors(key(1)))
	require.False(t, turns.Favors(key(2)), "many keys could make a round as long as they like")
}

// A faulty member and one that cannot read its events do not withhold a range that the others sign (spec W9).
func TestRangeIsRefusedOnlyByAQuorum(t *testing.T) {
	for refusing, want := range map[int]message.AnswerCode{2: message.AnswerOK, 3: message.AnswerFailed} {
		f := newFixture(t, 1, 1, 1, 1)
		x := f.submit(Read{Stale: true, Certification: &Certification{Topic: message.TopicEvents}})
		m := f.next()
		refusal := &message.Answers{ID: m.ID, List: [][]byte{{byte(message.AnswerFailed)}}, Sigs: make([][message.SignatureSize]byte, 1)}

		for member := range refusing {
			f.Hear(member, refusal, f.now)
		}
		f.sign(m, "  ee")

		require.Equal(t, Answered, x.Outcome())
		require.EqualValues(t, want, x.Answer()[0])
	}
}

// A certified READ takes as many queries as fit into a request together with their challenges (spec Q7).
func TestCertifiedReadsAreSplitBySize(t *testing.T) {
	const queryBytes = 100
	f := newFixture(t, 1, 1, 1, 1)
	for range 10 {
		f.submit(Read{Query: make([]byte, queryBytes), Certification: new(Certification)})
	}

	m := f.next()

	require.LessOrEqual(t, len(ordered(m)), f.cfg.QueryBytes)
	require.Len(t, m.Queries, (f.cfg.QueryBytes-orderedOverhead)/(4+queryBytes+challengeBytes))
}
