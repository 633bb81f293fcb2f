package message

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// Every hashed or signed byte string starts with a domain: a fixed prefix, the version and a byte that no other use
// has. For signed messages that byte is the kind, and the cluster id and the epoch follow (spec D3). All fields have a
// fixed width, big endian, so two different values never have the same encoding.
const domainPrefix = "twothirds"

// Domains of hashes. Signed messages use their Kind, which is always below 64.
const (
	domainHeader     = 64
	domainRoot       = 65
	domainRequest    = 66
	domainMembers    = 67
	domainNewView    = 68
	domainGenesis    = 69
	domainReputation = 70
	domainChange     = 71

	domainRequestDigest = 72
	domainRequestName   = 73

	domainStep         = 74
	domainConfirmation = 75

	domainInitialData = 76
	domainAttestation = 77
)

func appendDomain(b []byte, domain byte) []byte {
	b = append(b, domainPrefix...)
	return append(b, Version, domain)
}

func appendUint64(b []byte, vs ...uint64) []byte {
	for _, v := range vs {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

func appendSignedHead(b []byte, k Kind, cluster Digest, e Epoch) []byte {
	b = appendDomain(b, byte(k))
	b = append(b, cluster[:]...)
	return appendUint64(b, uint64(e))
}

// AppendSigned appends the bytes that the signer of m signs (spec D3).
func (m *Prepare) AppendSigned(b []byte, cluster Digest) []byte {
	b = appendSignedHead(b, KindPrepare, cluster, m.Epoch)
	b = appendUint64(b, uint64(m.View), uint64(m.Base), uint64(m.Seq))
	return append(b, m.Chain[:]...)
}

// AppendSigned appends the bytes that the signer of m signs (spec D3).
func (m *Commit) AppendSigned(b []byte, cluster Digest) []byte {
	b = appendSignedHead(b, KindCommit, cluster, m.Epoch)
	b = appendUint64(b, uint64(m.View), uint64(m.Seq))
	return append(b, m.Chain[:]...)
}

// AppendSigned appends the bytes that the signer of m signs (spec D3).
func (m *Suspect) AppendSigned(b []byte, cluster Digest) []byte {
	b = appendSignedHead(b, KindSuspect, cluster, m.Epoch)
	return appendUint64(b, uint64(m.View), uint64(m.Decided))
}

// AppendSigned appends the bytes that the signer of m signs (spec D3).
func (m *ViewChange) AppendSigned(b []byte, cluster Digest) []byte {
	b = appendSignedHead(b, KindViewChange, cluster, m.Epoch)
	b = appendUint64(b, uint64(m.View), uint64(m.Rank.Epoch), uint64(m.Rank.View), uint64(m.Rank.Seq))
	return append(b, m.Chain[:]...)
}

// AppendSigned appends the bytes that the signer of m signs (spec D3): the view and a digest of the rest.
func (m *NewView) AppendSigned(b []byte, cluster Digest) []byte {
	b = appendSignedHead(b, KindNewView, cluster, m.Epoch)
	b = appendUint64(b, uint64(m.View))
	d := m.BodyDigest()
	return append(b, d[:]...)
}

// BodyDigest returns the digest of a NEW-VIEW's summaries and of the point and base of its certificate. Two NEW-VIEWs
// of one view with different digests convict their signer (spec E1).
func (m *NewView) BodyDigest() Digest {
	b := appendDomain(nil, domainNewView)
	b = appendUint64(b, uint64(len(m.Changes)))
	for i := range m.Changes {
		c := &m.Changes[i]
		b = appendUint64(b, uint64(c.Signer), uint64(c.Rank.Epoch), uint64(c.Rank.View), uint64(c.Rank.Seq))
		b = append(b, c.Chain[:]...)
	}
	if m.Cert != nil {
		b = appendUint64(b, uint64(m.Cert.Base), uint64(m.Cert.Seq))
		b = append(b, m.Cert.Chain[:]...)
	}
	return sha256.Sum256(b)
}

// AppendSigned appends the bytes that the signer of m signs (spec D3).
func (m *Checkpoint) AppendSigned(b []byte, cluster Digest) []byte {
	b = appendSignedHead(b, KindCheckpoint, cluster, m.Epoch)
	b = appendUint64(b, uint64(m.Seq))
	for _, d := range []*Digest{&m.Chain, &m.State, &m.Clients, &m.Members, &m.Reputation} {
		b = append(b, d[:]...)
	}
	b = appendUint64(b, uint64(m.SnapshotSeq))
	return append(b, m.SnapshotRoot[:]...)
}

// Genesis is what all replicas and clients of a cluster must agree on before it starts. Its digest is the cluster id,
// which every signature covers (spec D3).
type Genesis struct {
	Name     string // chosen by the operator
	Interval Seq    // K, blocks between checkpoints (spec C1)
	// Unsigned means that clients do not sign requests. A faulty primary can then send requests in the name of any
	// client. It is for clusters that must survive only crashes, and for measuring the cost of signatures (spec X6).
	Unsigned bool
	// OpBytes bounds one operation, BlockBytes one block's payload, in bytes; 0 means 64 KiB and 1 MiB. They decide
	// whether a block is valid, so all replicas must use the same.
	OpBytes    int
	BlockBytes int
	// Sessions, SessionWindow and ReplyBytes bound the replicated session table, as session.Config describes (spec X1).
	// They decide which requests are executed. If one is 0, each replica's configuration sets it, and all must set the
	// same: a replica with another value stops at its first checkpoint.
	Sessions      int
	SessionWindow uint64
	ReplyBytes    int
	Members       []Member
	// Level is the feature level of the first block. It is part of the cluster id, so it stays as it is when the
	// cluster moves up. Give a new cluster [FoundingLevel]. One that begins below level 3 rises to 3 within seconds (spec F1).
	Level uint32
	// Origin is nil unless the cluster was founded on a backup of another one (spec K5).
	Origin *Origin `json:",omitempty"`
	// InitialData is for the application, which gets it with every block, and may hold its administrators' keys, for
	// example. It is UTF-8 text of at most InitialDataMax bytes, without carriage returns. Every client has the
	// genesis, so it is no place for secrets.
	InitialData string `json:",omitempty"`
}

// Limits returns the limits that the cluster agrees on.
func (g *Genesis) Limits() Limits {
	return Limits{OpBytes: g.OpBytes, PayloadBytes: g.BlockBytes, Links: 4 * int(g.Interval), Blocks: 2 * int(g.Interval)}.withDefaults()
}

// IntervalMax is the largest checkpoint interval, so that the blocks of a whole window fit into one message.
const IntervalMax = 512

// oneRequestBytes is the size of a block with one request, without its operation. BlockBytes must allow for it:
// otherwise every primary would propose an operation of the largest size, and no replica could accept the block.
const oneRequestBytes = 4 + 4 + requestFixed + SignatureSize

// checkLimits reports the first limit that no cluster can have.
func (g *Genesis) checkLimits() error {
	switch l := g.Limits(); {
	case g.Interval > IntervalMax:
		return fmt.Errorf("interval above %d", IntervalMax)
	case g.Level > FoundingLevel:
		return fmt.Errorf("level %d is above the newest that this program supports, %d: upgrade the program", g.Level, FoundingLevel)
	case g.OpBytes < 0 || g.BlockBytes < 0 || g.Sessions < 0 || g.ReplyBytes < 0:
		return errors.New("OpBytes, BlockBytes, Sessions and ReplyBytes must not be negative")
	case l.PayloadBytes > 2<<20:
		return fmt.Errorf("blocks of %d bytes are above the limit, %d", l.PayloadBytes, 2<<20)
	case l.OpBytes+oneRequestBytes > l.PayloadBytes:
		return fmt.Errorf("an operation of %d bytes does not fit into a block of %d bytes together with its overhead of %d bytes", l.OpBytes, l.PayloadBytes, oneRequestBytes)
	}
	return CheckInitialData(g.InitialData)
}

// Cluster returns the cluster id and the members, or an error if the genesis is invalid.
func (g *Genesis) Cluster() (Digest, *Members, error) {
	m, err := NewMembers(0, g.Members)
	if err != nil {
		return Digest{}, nil, err
	}
	if err := g.checkLimits(); err != nil {
		return Digest{}, nil, fmt.Errorf("%w: %w", ErrMembers, err)
	}
	b := appendDomain(nil, domainGenesis)
	b = appendUint64(b, uint64(len(g.Name)))
	b = append(b, g.Name...)
	signed := byte(1)
	if g.Unsigned {
		signed = 0
	}
	l := g.Limits()
	b = append(appendUint64(b, uint64(g.Interval), uint64(l.OpBytes), uint64(l.PayloadBytes)), signed)
	d := m.Digest()
	b = append(b, d[:]...)
	if g.Sessions != 0 || g.SessionWindow != 0 || g.ReplyBytes != 0 || g.Level != 0 || g.Origin != nil { // without these fields the id stays the same as in release 0.1
		b = appendUint64(b, uint64(g.Sessions), g.SessionWindow, uint64(g.ReplyBytes))
	}
	if g.Level != 0 || g.Origin != nil {
		b = appendUint64(b, uint64(g.Level))
	}
	if g.Origin != nil {
		if b, err = g.Origin.appendTo(b); err != nil {
			return Digest{}, nil, err
		}
	}
	return withInitialData(sha256.Sum256(b), g.InitialData), m, nil
}

// Signed is a message that carries its signer's signature.
type Signed interface {
	Message
	// AppendSigned appends the bytes that the signer signs (spec D3).
	AppendSigned(b []byte, cluster Digest) []byte
	// Author returns the signer and its signature.
	Author() (ReplicaID, []byte)
	sign(id ReplicaID, sig []byte)
	epoch() Epoch
}

// Author implements Signed.
func (m *Prepare) Author() (ReplicaID, []byte) { return m.Signer, m.Sig }

// Author implements Signed.
func (m *Commit) Author() (ReplicaID, []byte) { return m.Signer, m.Sig }

// Author implements Signed.
func (m *Suspect) Author() (ReplicaID, []byte) { return m.Signer, m.Sig }

// Author implements Signed.
func (m *ViewChange) Author() (ReplicaID, []byte) { return m.Signer, m.Sig }

// Author implements Signed.
func (m *NewView) Author() (ReplicaID, []byte) { return m.Signer, m.Sig }

// Author implements Signed.
func (m *Checkpoint) Author() (ReplicaID, []byte) { return m.Signer, m.Sig }

func (m *Prepare) sign(id ReplicaID, sig []byte)    { m.Signer, m.Sig = id, sig }
func (m *Commit) sign(id ReplicaID, sig []byte)     { m.Signer, m.Sig = id, sig }
func (m *Suspect) sign(id ReplicaID, sig []byte)    { m.Signer, m.Sig = id, sig }
func (m *ViewChange) sign(id ReplicaID, sig []byte) { m.Signer, m.Sig = id, sig }
func (m *NewView) sign(id ReplicaID, sig []byte)    { m.Signer, m.Sig = id, sig }
func (m *Checkpoint) sign(id ReplicaID, sig []byte) { m.Signer, m.Sig = id, sig }

func (m *Prepare) epoch() Epoch    { return m.Epoch }
func (m *Commit) epoch() Epoch     { return m.Epoch }
func (m *Suspect) epoch() Epoch    { return m.Epoch }
func (m *ViewChange) epoch() Epoch { return m.Epoch }
func (m *NewView) epoch() Epoch    { return m.Epoch }
func (m *Checkpoint) epoch() Epoch { return m.Epoch }
