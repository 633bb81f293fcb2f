package message

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// Changes, lists of members and epoch certificates have one flat encoding each, which messages, logs, snapshots and
// proofs share. Integers are big endian, and lists are sorted by id.
//
//	members  count (4), then each: id (4), key (32), power (8), length of address (1), address
//	votes    count (4), then each: signer (4), signature (64)
//	change   digest of the current members (32), members, votes
//	cert     epoch (8), seq (8), six digests of the checkpoint (192), snapshot seq (8), votes, members
const (
	memberFixed = 4 + 32 + 8 + 1
	voteBytes   = 4 + SignatureSize
	certFixed   = 8 + 8 + 6*32 + 8 + 4 + 4
)

// certBytesMax returns how much a list of members can add to the history: its own encoding, and its votes on the next.
func certBytesMax(list []Member) int {
	size := certFixed
	for i := range list {
		size += memberFixed + len(list[i].Address) + voteBytes
	}
	return size
}

func appendMembers(b []byte, list []Member) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(list)))
	for _, m := range slices.SortedStableFunc(slices.Values(list), func(a, b Member) int { return cmp.Compare(a.ID, b.ID) }) {
		b = append(binary.BigEndian.AppendUint32(b, uint32(m.ID)), m.Key[:]...)
		b = append(append(appendUint64(b, m.Power), byte(len(m.Address))), m.Address...)
	}
	return b
}

func appendVotes(b []byte, votes []CertVote) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(votes)))
	for i := range votes {
		var sig [SignatureSize]byte
		copy(sig[:], votes[i].Sig)
		b = append(binary.BigEndian.AppendUint32(b, uint32(votes[i].Signer)), sig[:]...)
	}
	return b
}

// AppendFlat appends the encoding of the epoch and its members.
func (m *Members) AppendFlat(b []byte) []byte {
	return appendMembers(appendUint64(b, uint64(m.epoch)), m.list)
}

// ParseMembers parses the output of Members.AppendFlat, which must fill b.
func ParseMembers(b []byte) (*Members, error) {
	r := flatReader{rest: b}
	epoch, list := Epoch(r.uint64()), r.members()
	if !r.done() || epoch == 0 && slices.ContainsFunc(list, func(m Member) bool { return m.Address != "" }) {
		return nil, ErrForm
	}
	return NewMembers(epoch, list)
}

// AppendFlat appends the encoding of the change.
func (c *Change) AppendFlat(b []byte) []byte {
	b = appendVotes(appendMembers(append(b, c.From[:]...), c.To), c.Votes)
	if c.IsStep() {
		return c.appendStep(b)
	}
	return b
}

// ParseChange parses a change, which must fill b. It checks no signature, and the result does not alias b.
func ParseChange(b []byte) (*Change, error) {
	r := flatReader{rest: b}
	c := &Change{From: r.digest(), To: r.members(), Votes: r.votes(0)}
	if len(r.rest) > 0 {
		c.Step, c.Forced = r.step()
	}
	if !r.done() {
		return nil, ErrForm
	}
	return c, nil
}

func (m *CheckpointBody) digests() [6]*Digest {
	return [6]*Digest{&m.Chain, &m.State, &m.Clients, &m.Members, &m.Reputation, &m.SnapshotRoot}
}

// AppendEpochCerts appends the encodings of certificates, one after another.
func AppendEpochCerts(b []byte, certs ...EpochCert) []byte {
	for i := range certs {
		s := &certs[i].Stable
		b = appendUint64(b, uint64(s.Epoch), uint64(s.Seq))
		for _, d := range s.digests() {
			b = append(b, d[:]...)
		}
		b = appendMembers(appendVotes(appendUint64(b, uint64(s.SnapshotSeq)), s.Votes), certs[i].Members)
	}
	return b
}

// ParseEpochCerts parses the output of AppendEpochCerts, which must fill b. It checks no signature, and the result does
// not alias b. Genesis.Epochs verifies the certificates.
func ParseEpochCerts(b []byte) (certs []EpochCert, err error) {
	r := flatReader{rest: b}
	for len(r.rest) > 0 {
		var c EpochCert
		s := &c.Stable
		s.Epoch, s.Seq = Epoch(r.uint64()), Seq(r.uint64())
		for _, d := range s.digests() {
			*d = r.digest()
		}
		s.SnapshotSeq = Seq(r.uint64())
		s.Votes = r.votes(s.Seq)
		c.Members = r.members()
		certs = append(certs, c)
	}
	if !r.done() {
		return nil, ErrForm
	}
	return certs, nil
}

// flatReader reads fixed-width fields. After an error it returns zeros.
type flatReader struct {
	rest []byte
	bad  bool
}

func (r *flatReader) done() bool { return !r.bad && len(r.rest) == 0 }
func (r *flatReader) fail()      { r.rest, r.bad = nil, true }

func (r *flatReader) next(n int) []byte {
	if n > len(r.rest) {
		r.fail()
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *flatReader) uint32() uint32 { return binary.BigEndian.Uint32(r.next(4)) }
func (r *flatReader) uint64() uint64 { return binary.BigEndian.Uint64(r.next(8)) }
func (r *flatReader) digest() Digest { return Digest(r.next(len(Digest{}))) }

// count reads the length of a list whose elements take at least size bytes each.
func (r *flatReader) count(size int) int {
	n := r.uint32()
	if n > quorum.MembersMax || int(n)*size > len(r.rest) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *flatReader) members() (list []Member) {
	for i := range r.count(memberFixed) {
		m := Member{ID: ReplicaID(r.uint32()), Key: r.digest(), Power: r.uint64()}
		m.Address = string(r.next(int(r.next(1)[0])))
		if i > 0 && !ascending(list[i-1].ID, m.ID) {
			r.fail()
		}
		list = append(list, m)
	}
	return list
}

func (r *flatReader) votes(seq Seq) (votes []CertVote) {
	for range r.count(voteBytes) {
		votes = append(votes, CertVote{Signer: ReplicaID(r.uint32()), Seq: seq, Sig: bytes.Clone(r.next(SignatureSize))})
	}
	return votes
}
