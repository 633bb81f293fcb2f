package cert

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/founding"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Each error of Verify wraps one of these. VerifyAnswer also has ErrMismatch.
var (
	// ErrMalformed means that the bytes are not the complete encoding of a proof.
	ErrMalformed = errors.New("cert: not a proof")
	// ErrCluster means that the proof comes from a cluster whose genesis differs in any field.
	ErrCluster = errors.New("cert: proof is from another cluster")
	// ErrEpoch means that the proof names an epoch that its certificates do not lead to or that does not contain its
	// block, or that it contradicts the known history of the members (spec G13).
	ErrEpoch = errors.New("cert: proof is from another epoch")
	// ErrForged means that a signature is invalid: the operation, the result, the block, a certificate or the signature
	// was changed.
	ErrForged = errors.New("cert: forged or damaged proof")
	// ErrTooFew means that fewer than f+1 members have signed, so that they could all be Byzantine, or fewer than a
	// quorum where Members.RequireQuorum or VerifyAnswer demands one.
	ErrTooFew = errors.New("cert: proof has too few signatures")
)

// Members holds the keys and voting power of one cluster's members. It is safe for concurrent use.
type Members struct {
	door     *message.Door // of the newest known epoch
	keys     message.Verifier
	unsigned bool
	quorum   bool           // see RequireQuorum
	origin   message.Digest // the cluster on whose backup this one was founded, or zero

	otherLevels founding.IDs
}

// ReadMembers reads the members from a cluster's genesis.toml. Obtain that file from a source that you trust, because
// every proof is checked against it. If an epochs.toml is beside it, the result includes those changes, as after With.
func ReadMembers(file string) (*Members, error) {
	g, _, err := genesis.Read(file, nil, nil)
	if err != nil {
		return nil, err
	}
	history, err := genesis.ReadEpochs(file, &g)
	if err != nil {
		return nil, err
	}
	founders, err := NewMembers(g)
	if err != nil {
		return nil, err
	}
	return founders.With(history)
}

// NewMembers returns the members of a cluster with this genesis.
func NewMembers(g message.Genesis) (*Members, error) {
	history, err := g.Epochs(crypto.Ed25519{}, nil) // unlike a new validator, it knows where a restored cluster begins
	if err != nil {
		return nil, err
	}
	cluster, members := history.Cluster(), history.Members()
	keys := make([]crypto.PublicKey, members.Len())
	for i := range keys {
		keys[i] = members.At(i).Key
		if err := crypto.ValidatePublic(keys[i]); err != nil {
			return nil, fmt.Errorf("cert: key of replica %d in the genesis: %w", members.At(i).ID, err)
		}
	}
	ring := crypto.NewKeyring(keys...)
	m := &Members{door: message.NewDoor(cluster, members, ring, !g.Unsigned, g.Limits()).For(history), keys: ring, unsigned: g.Unsigned}
	m.otherLevels = founding.Others(g)
	if g.Origin != nil {
		m.origin = g.Origin.Cluster
	}
	return m, nil
}

// Cluster returns the cluster id.
func (m *Members) Cluster() message.Digest { return m.door.Cluster() }

// Epoch returns the newest epoch that the members know, which is 0 unless they have a history (see With).
func (m *Members) Epoch() message.Epoch { return m.door.Members().Epoch() }

// Origin returns the id of the cluster on whose backup this one was founded, or zero if it was not restored.
func (m *Members) Origin() message.Digest { return m.origin }

// ClusterOf returns the cluster that an encoded proof names, without verifying the proof. An error wraps ErrMalformed.
func ClusterOf(proof []byte) (message.Digest, error) {
	s, _, err := parse(proof)
	return s.cluster, err
}

// With returns the members of the same cluster after the changes in history. A Collector needs them for a block beyond
// epoch 0. Verify does not, but with them it also rejects proofs that contradict the history. With fails with
// ErrCluster if the history is that of another cluster.
func (m *Members) With(history *message.Epochs) (*Members, error) {
	if history.Cluster() != m.door.Cluster() {
		return nil, fmt.Errorf("%w: the history is that of cluster %v, and the genesis that of %v%s",
			ErrCluster, history.Cluster(), m.door.Cluster(), m.otherLevels.Advice(history.Cluster()))
	}
	return m.in(history), nil
}

// RequireQuorum returns the same members, for which a proof needs the signatures of a quorum instead of f+1. Verify
// then refuses other proofs, and a Collector waits for that many. From feature level 2 on, such a proof is true unless
// a quorum is faulty, within the limits of docs/forks.md, and after a fork only of one branch.
// A client obtains it with client.Config.QuorumProofs.
func (m *Members) RequireQuorum() *Members {
	strict := *m
	strict.quorum = true
	return &strict
}

func (m *Members) in(history *message.Epochs) *Members {
	later := *m
	later.door = m.door.For(history)
	return &later
}

func (m *Members) checkCluster(named message.Digest) error {
	if own := m.door.Cluster(); named != own {
		advice := cmp.Or(m.otherLevels.Advice(named), "; check that you have the right genesis.toml")
		return fmt.Errorf("%w: it names cluster %v, but the genesis is that of %v%s", ErrCluster, named, own, advice)
	}
	return nil
}

// historyOf verifies that a proof's certificates lead to its epoch (spec G13). It begins at the genesis even if more is
// known, so that whoever has only the genesis accepts the same bytes.
func (m *Members) historyOf(epoch message.Epoch, encoded []byte) (*message.Epochs, error) {
	certs, err := message.ParseEpochCerts(encoded)
	if err != nil {
		return nil, fmt.Errorf("%w: its certificates are damaged", ErrMalformed)
	}
	if message.Epoch(len(certs)) != epoch {
		return nil, fmt.Errorf("%w: it names epoch %d, but has the certificates of %d changes of members", ErrEpoch, epoch, len(certs))
	}
	history, err := m.door.Epochs().Through(0).Extend(m.keys, certs...)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrForged, err)
	case history.Epoch() != epoch:
		return nil, fmt.Errorf("%w: it repeats a certificate", ErrMalformed)
	}
	return history, nil
}

var errContradiction = fmt.Errorf("%w: it contradicts the known changes of members; retired keys may have signed it", ErrEpoch)

// signersOf verifies the certificates of a statement, and returns the members of its epoch.
func (m *Members) signersOf(s *statement) (*Members, error) {
	history, err := m.historyOf(s.epoch, s.certs)
	switch {
	case err != nil:
		return nil, err
	case history.Of(s.block) != s.epoch:
		return nil, fmt.Errorf("%w: block %d lies before epoch %d", ErrEpoch, s.block, s.epoch)
	case contradicts(history, s.block, m.door.Epochs()):
		return nil, errContradiction
	}
	return m.in(history), nil
}

// contradicts reports whether other refutes that a block belongs to the newest epoch of a history.
func contradicts(history *message.Epochs, block message.Seq, other *message.Epochs) bool {
	return other.Of(block) > history.Epoch() || forks(history, other)
}

// forks reports whether two histories differ in the last epoch that both have.
func forks(history, other *message.Epochs) bool {
	common := min(history.Epoch(), other.Epoch())
	a, b := history.Through(common), other.Through(common)
	return common > 0 && (a.Root() != b.Root() || a.Members().Digest() != b.Members().Digest())
}

// Proof is a verified statement that an operation had a certain result. It is immutable, and the caller must not modify
// the slices that its methods return.
type Proof struct {
	statement
	history  *message.Epochs // up to the epoch of the statement
	power    uint64          // of the signers
	unsigned bool
	encoded  []byte
}

// Verify checks an encoded proof against the members. Those of the genesis are enough for a proof of any epoch. The
// returned Proof does not refer to the caller's bytes. An error wraps ErrMalformed, ErrCluster, ErrEpoch, ErrForged or
// ErrTooFew. The proof of a read is malformed here: see VerifyAnswer.
func Verify(m *Members, proof []byte) (*Proof, error) {
	encoded := bytes.Clone(proof)
	s, votes, err := parse(encoded)
	if err != nil {
		return nil, err
	}
	if err := m.checkCluster(s.cluster); err != nil {
		return nil, err
	}
	if m, err = m.signersOf(&s); err != nil {
		return nil, err
	}
	power, err := powerOf(m.door.Members(), votes, m.needed())
	if err != nil {
		return nil, err
	}
	signed := s.signed()
	for _, v := range votes {
		if err := m.check(signed, v); err != nil {
			return nil, err
		}
	}
	return &Proof{s, m.door.Epochs(), power, m.unsigned, encoded}, nil
}

// powerOf returns the voting power of the signers, and fails if that is less than needed.
func powerOf(all *message.Members, votes []vote, needed uint64) (power uint64, _ error) {
	for _, v := range votes {
		if i := all.Index(v.Signer); i >= 0 {
			power += all.At(i).Power
		}
	}
	if power < needed {
		return 0, fmt.Errorf("%w: the signers have voting power %d, but %d is needed", ErrTooFew, power, needed)
	}
	return power, nil
}

func forgedBy(signer message.ReplicaID) error {
	return fmt.Errorf("%w: the signature of replica %d is invalid", ErrForged, signer)
}

// needed returns the voting power that must sign a proof.
func (m *Members) needed() uint64 {
	if m.quorum {
		return m.door.Members().Quorums().Quorum()
	}
	return m.door.Members().Needed(message.KindResult)
}

// check verifies that v is a member's signature of r.
func (m *Members) check(r message.Result, v vote) error {
	r.Signer, r.Sig = v.Signer, v.Sig
	if m.door.Signature(&r) != nil {
		return forgedBy(v.Signer)
	}
	return nil
}

// Operation returns the operation that was executed.
func (p *Proof) Operation() []byte { return p.request.Op }

// Result returns the operation's result.
func (p *Proof) Result() []byte { return p.result }

// Block returns the sequence number of the block in which the operation was executed.
func (p *Proof) Block() message.Seq { return p.block }

// Epoch returns the epoch of the block, which is the number of changes of members before it.
func (p *Proof) Epoch() message.Epoch { return p.epoch }

// Power returns the voting power of the signers, and that of all voters in the proof's epoch. The proof is true while
// at most f members are faulty. Members.RequireQuorum says when more signers withstand more.
func (p *Proof) Power() (signed, total uint64) { return p.power, p.history.Members().Quorums().Total() }

// HasQuorum reports whether a quorum has signed the proof.
func (p *Proof) HasQuorum() bool { return p.power >= p.history.Members().Quorums().Quorum() }

// Contradicts reports whether two proofs disagree on the cluster or on its changes of members. If the cluster is the
// same, more than f voters of some epoch have signed something false, as retired keys that were not destroyed can.
func (p *Proof) Contradicts(q *Proof) bool {
	return p.cluster != q.cluster || contradicts(p.history, p.block, q.history) || contradicts(q.history, q.block, p.history)
}

// Client returns the key of the client that sent the operation. If the cluster's clients do not sign their requests
// (Genesis.Unsigned), the sender cannot be proved, and Client returns the zero key.
func (p *Proof) Client() message.PublicKey {
	if p.unsigned {
		return message.PublicKey{}
	}
	return p.request.Client
}

// RequestDigest identifies the execution. Use it to recognize a receipt that is presented twice, because proofs of one
// execution can have different bytes.
func (p *Proof) RequestDigest() message.Digest { return p.request.Digest(p.cluster) }

// Bytes returns the encoded proof, which Verify accepts.
func (p *Proof) Bytes() []byte { return p.encoded }
