package message

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// Member is one replica of an epoch. A member with power is a voter. A member without is an observer, which follows the
// cluster and serves clients but never votes (spec G2).
type Member struct {
	ID    ReplicaID
	Key   PublicKey
	Power uint64 // voting power; at least 1 in a genesis (spec M1)
	// Address is where the member accepts connections: at most 255 printable ASCII characters, without spaces. If it is
	// empty, everybody keeps the address that they were configured with. It is ignored in a genesis.
	Address string
}

func (m *Member) checkAddress() error {
	if len(m.Address) > math.MaxUint8 || strings.ContainsFunc(m.Address, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return fmt.Errorf("%w: the address of replica %d is too long, or has a space or a special character", ErrMembers, m.ID)
	}
	return nil
}

// Members is the membership of one epoch, sorted by id. It is immutable and safe for concurrent use.
type Members struct {
	epoch  Epoch
	list   []Member
	voters []ReplicaID
	index  map[ReplicaID]int
	byKey  map[PublicKey]int
	sys    *quorum.System
}

// ErrMembers reports an invalid membership.
var ErrMembers = errors.New("message: invalid membership")

// NewMembers checks and sorts a membership: ids and keys must be distinct, and powers valid (spec M1). Epoch 0 has no
// observers and no addresses.
func NewMembers(epoch Epoch, list []Member) (*Members, error) {
	m := &Members{epoch: epoch, list: slices.Clone(list), index: make(map[ReplicaID]int, len(list))}
	slices.SortFunc(m.list, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	powers := make([]uint64, len(m.list))
	m.byKey = make(map[PublicKey]int, len(list))
	for i, mem := range m.list {
		if _, ok := m.index[mem.ID]; ok || m.IndexOfKey(mem.Key) >= 0 {
			return nil, fmt.Errorf("%w: the id or the key of replica %d appears twice", ErrMembers, mem.ID)
		}
		m.index[mem.ID], m.byKey[mem.Key] = i, i
		powers[i] = mem.Power
		if mem.Power > 0 {
			m.voters = append(m.voters, mem.ID)
		}
		if epoch == 0 {
			m.list[i].Address = ""
		} else if err := mem.checkAddress(); err != nil {
			return nil, err
		}
	}
	system := quorum.WithObservers
	if epoch == 0 {
		system = quorum.New
	}
	var err error
	if m.sys, err = system(powers); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMembers, err)
	}
	return m, nil
}

// Epoch returns the epoch in which these members vote.
func (m *Members) Epoch() Epoch { return m.epoch }

// Len returns the number of members.
func (m *Members) Len() int { return len(m.list) }

// At returns the member of index i, 0 <= i < Len.
func (m *Members) At(i int) Member { return m.list[i] }

// List returns a copy of all members, sorted by id.
func (m *Members) List() []Member { return slices.Clone(m.list) }

// Votes reports whether a replica is a voter.
func (m *Members) Votes(id ReplicaID) bool {
	i := m.Index(id)
	return i >= 0 && m.list[i].Power > 0
}

// Index returns the index of a member, or -1.
func (m *Members) Index(id ReplicaID) int {
	if i, ok := m.index[id]; ok {
		return i
	}
	return -1
}

// IndexOfKey returns the index of the member with a key, or -1.
func (m *Members) IndexOfKey(key PublicKey) int {
	if i, ok := m.byKey[key]; ok {
		return i
	}
	return -1
}

// Quorums returns the voting power and thresholds of the epoch (spec M1).
func (m *Members) Quorums() *quorum.System { return m.sys }

// Needed returns the voting power that votes of a kind need to form a certificate (spec N3, N5, C1, V3). SNAPSHOTs and
// RESULTs need a weak quorum, because one correct signer is enough (spec X3). All others need a quorum.
func (m *Members) Needed(k Kind) uint64 {
	if k == KindSnapshot || k == KindResult {
		return m.sys.Weak()
	}
	return m.sys.Quorum()
}

// Primary returns the primary of a view: round-robin among the voters (spec V7).
func (m *Members) Primary(v View) ReplicaID {
	return m.voters[uint64(v)%uint64(len(m.voters))]
}

// Digest returns the digest of the membership, which checkpoints contain (spec C1).
func (m *Members) Digest() Digest {
	b := appendDomain(nil, domainMembers)
	b = appendUint64(b, uint64(m.epoch), uint64(len(m.list)))
	for _, mem := range m.list {
		b = appendUint64(b, uint64(mem.ID), mem.Power)
		b = append(b, mem.Key[:]...)
		if m.epoch > 0 {
			b = append(append(b, byte(len(mem.Address))), mem.Address...)
		}
	}
	return sha256.Sum256(b)
}
