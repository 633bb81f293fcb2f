package message

import "slices"

// ReadLevel is the feature level from which queries can be ordered (spec Q3).
const ReadLevel = 1

// Read asks a replica to answer queries from its state, without ordering them (spec Q1). It is not signed: the link
// authenticates the client.
type Read struct {
	Cluster Digest // another cluster may have the same members, and its answers must not count
	Epoch   Epoch
	// ID is returned with the answers. A key never uses one twice, even across restarts, because a late answer to an
	// earlier Read would be stale.
	ID      uint64
	Stale   bool     // the replica need not wait for its read point (spec Q5)
	AtLeast Seq      // the replica waits for this block too, as far as it has accepted blocks
	Queries [][]byte // from 1 to BundleMax

	// Hashes asks for the hashes of long answers in place of their bodies (spec Q6). Such a Read may have no queries. It then
	// withdraws the Read with its ID, or if it is Stale, the request of queries with that number (spec Q8). The replica
	// abstains from it, which a client of release 0.9 awaits before it asks for hashes.
	Hashes bool
	// Challenges asks the replica to sign its answers (spec Q7). It is empty, or has one for each of up to ChallengesMax queries.
	Challenges [][32]byte
	Topic      Topic // is TopicQuery if there are no Challenges
}

// ChallengesMax bounds the signatures that one Read asks for.
const ChallengesMax = 32

// Answers is a replica's response to a Read.
type Answers struct {
	ID      uint64
	Seq     Seq  // the last block that the replica had executed
	Ordered bool // the replica accepts ordered queries (spec Q3)
	// List has the answers to the first queries, each made by AppendAnswer. The client asks again for the others. It is
	// empty if the replica abstains (spec Q2).
	List [][]byte
	// Sigs has a signature of each answer's Attestation if the Read has Challenges, and is empty otherwise.
	Sigs [][SignatureSize]byte
}

// FetchPoint asks a member for its read point, so that the sender can read linearizably (spec Q9). Only members send it.
type FetchPoint struct {
	// ID is returned with the answer. A member never uses one for two reads, even across restarts.
	ID uint64
}

// ReadPoint answers a FetchPoint. A faulty member can make up every field.
type ReadPoint struct {
	ID       uint64
	Epoch    Epoch
	Seq      Seq  // the read point (spec Q1)
	Abstains bool // Seq must not count (spec Q2)
}

// Prefer tells a replica whether the client wants replies that it has not asked that replica for (spec H1). One
// that changes nothing is a complaint about the primary (spec T13).
type Prefer struct {
	Quiet bool

	client PublicKey
}

// Client returns the key of the client on whose link a verified PREFER came. It is not part of the encoding.
func (m *Prefer) Client() PublicKey { return m.client }

// Kind implements Message.
func (*Read) Kind() Kind { return KindRead }

// Kind implements Message.
func (*Answers) Kind() Kind { return KindAnswers }

// Kind implements Message.
func (*FetchPoint) Kind() Kind { return KindFetchPoint }

// Kind implements Message.
func (*ReadPoint) Kind() Kind { return KindReadPoint }

// Kind implements Message.
func (*Prefer) Kind() Kind { return KindPrefer }

// AnswerCode is the first byte of an answer to a query, and says what the other bytes are.
type AnswerCode uint8

// The answer codes.
const (
	AnswerOK          AnswerCode = 0 // the application's answer
	AnswerFailed      AnswerCode = 1 // the text of the application's error
	AnswerUnsupported AnswerCode = 2 // nothing: the application does not answer queries
	AnswerTooLong     AnswerCode = 3 // nothing: the answer does not fit into a frame
	AnswerHash        AnswerCode = 4 // the ReadDigest of an answer with another code (spec Q6)
)

// AppendAnswer appends an encoded answer.
func AppendAnswer(b []byte, code AnswerCode, data []byte) []byte {
	return append(append(slices.Grow(b, 1+len(data)), byte(code)), data...)
}

// Queries returns the queries of a valid request of type RequestQuery. They alias Op.
func (r *Request) Queries() [][]byte {
	list, _ := ParseBundle(r.Op)
	return list
}

// checkRead applies the limit on operations to a Read. A bundle's framing does not count.
func (d *Door) checkRead(m *Read) error {
	size := 0
	for _, q := range m.Queries {
		size += len(q)
	}
	if len(m.Queries) == 0 && !m.Hashes || len(m.Queries) > BundleMax || size > d.limits.OpBytes {
		return ErrForm
	}
	if plain := len(m.Challenges) == 0 && m.Topic == TopicQuery; !plain && !m.Certified() {
		return ErrForm
	}
	return nil
}

// Certified reports whether m asks for signatures that a replica may give. Only events may be read stale, because they never
// change (spec Q7, W9).
func (m *Read) Certified() bool {
	n := len(m.Challenges)
	if n == 0 || n > ChallengesMax || n != len(m.Queries) {
		return false
	}
	return m.Topic <= TopicEvents && m.Stale == (m.Topic == TopicEvents)
}
