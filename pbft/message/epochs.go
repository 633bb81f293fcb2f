package message

import (
	"fmt"
	"slices"
	"sort"
)

// EpochCert proves that an epoch has ended, and who the members of the next one are (spec G6). Stable is the checkpoint
// at the epoch's last block, in which the voters signed the digest of Members.
type EpochCert struct {
	Stable  CheckpointCert
	Members []Member
}

// Epochs is the verified history of a cluster's members, from the genesis to the newest known epoch. It is immutable
// and safe for concurrent use.
type Epochs struct {
	cluster Digest
	root    Point       // of epoch 0; zero stands for Root(cluster)
	lists   []*Members  // one for each epoch
	certs   []EpochCert // certs[i] ends the epoch of lists[i]
}

// Epochs verifies a chain of certificates that begins at the genesis, and returns the history that it proves.
func (g *Genesis) Epochs(keys Verifier, certs []EpochCert) (*Epochs, error) {
	cluster, founders, err := g.Cluster()
	if err != nil {
		return nil, err
	}
	return (&Epochs{cluster: cluster, root: g.root(cluster), lists: []*Members{founders}}).Extend(keys, certs...)
}

// Extend returns the history with further certificates, oldest first. It skips those that it knows already, and fails
// with ErrCert if one is invalid, contradicts the history or leaves a gap (spec G6).
func (e *Epochs) Extend(keys Verifier, certs ...EpochCert) (*Epochs, error) {
	for i := range certs {
		c := &certs[i]
		if known := e.Cert(c.Stable.Epoch); known != nil {
			if known.Stable.Point() != c.Stable.Point() || known.Stable.Members != c.Stable.Members {
				return nil, fmt.Errorf("%w: there are two different ends of epoch %d", ErrCert, c.Stable.Epoch)
			}
			continue
		}
		next, err := NewMembers(e.Epoch()+1, c.Members)
		if err != nil || c.Stable.Epoch != e.Epoch() || c.Stable.Seq <= e.Root().Seq || c.Stable.Members != next.Digest() ||
			NewDoor(e.cluster, e.Members(), keys, true, Limits{}).CheckpointCert(&c.Stable) != nil {
			return nil, fmt.Errorf("%w: it does not prove the end of epoch %d of cluster %v", ErrCert, e.Epoch(), e.cluster)
		}
		cert := EpochCert{Stable: c.Stable, Members: next.List()}
		e = &Epochs{cluster: e.cluster, root: e.root, lists: append(slices.Clip(e.lists), next), certs: append(slices.Clip(e.certs), cert)}
	}
	return e, nil
}

// Cluster returns the cluster id.
func (e *Epochs) Cluster() Digest { return e.cluster }

// Epoch returns the newest epoch.
func (e *Epochs) Epoch() Epoch { return e.Members().epoch }

// Members returns the members of the newest epoch.
func (e *Epochs) Members() *Members { return e.lists[len(e.lists)-1] }

// Root returns the point at which the newest epoch begins: the last block of the one before, or the genesis. In a
// cluster that was restored from a backup, the genesis stands at the block Genesis.RootSeq.
func (e *Epochs) Root() Point {
	if n := len(e.certs); n > 0 {
		return e.certs[n-1].Stable.Point()
	}
	if e.root.Seq > 0 {
		return e.root
	}
	return Root(e.cluster)
}

// Certs returns the certificates, oldest first. The caller must not modify what they point to.
func (e *Epochs) Certs() []EpochCert { return slices.Clone(e.certs) }

// Cert returns the certificate that ends an epoch, or nil if its end is not known. The caller must not modify it.
func (e *Epochs) Cert(epoch Epoch) *EpochCert {
	if i := epoch - e.lists[0].epoch; i < Epoch(len(e.certs)) {
		return &e.certs[i]
	}
	return nil
}

// Through returns the history up to an epoch, which is then the newest. It returns nil if the epoch is unknown.
func (e *Epochs) Through(epoch Epoch) *Epochs {
	switch i := epoch - e.lists[0].epoch; {
	case i == Epoch(len(e.certs)):
		return e
	case i < Epoch(len(e.certs)):
		return &Epochs{cluster: e.cluster, root: e.root, lists: e.lists[:i+1], certs: e.certs[:i]}
	}
	return nil
}

// Of returns the epoch of the block at seq. Blocks above the newest root count as the newest epoch's.
func (e *Epochs) Of(seq Seq) Epoch {
	return e.lists[0].epoch + Epoch(sort.Search(len(e.certs), func(i int) bool { return seq <= e.certs[i].Stable.Seq }))
}

// Listed reports whether a member of any epoch has this id or this key. Neither may be given to a new member (spec G2).
func (e *Epochs) Listed(id ReplicaID, key PublicKey) bool {
	return slices.ContainsFunc(e.lists, func(m *Members) bool { return m.Index(id) >= 0 || m.IndexOfKey(key) >= 0 })
}

// EpochEnd returns the last block of an epoch in which a change is executed in the block at seq (spec G5).
func EpochEnd(seq, interval Seq) Seq { return (seq+interval-1)/interval*interval + interval }

// FetchEpoch asks for an EpochStatus with the certificate that ends an epoch (spec G11).
type FetchEpoch struct{ Epoch Epoch }

// EpochStatus tells a member or a client about epochs (spec G11). Only Cert can be verified. The other fields are what
// the sender says about itself, and only an answer to FetchEpoch has those that tell whether it is ready (spec G14).
type EpochStatus struct {
	Epoch Epoch      // the sender's newest epoch
	Cert  *EpochCert // nil if the sender does not know the end of the epoch that was asked for

	Answer   bool   // the message answers a FetchEpoch, and the following fields are set
	Executed Seq    // the last block that the sender has executed
	Again    uint64 // its recovery generation
	Level    uint32 // the feature level after Executed
	Learner  bool   // it has lost its votes and never votes again (spec R4)
	Fixed    bool   // its transport cannot change its members
	Newcomer bool   // its log is new, and it takes no part until a quorum has answered (spec R6)
}

// Kind implements Message.
func (*FetchEpoch) Kind() Kind { return KindFetchEpoch }

// Kind implements Message.
func (*EpochStatus) Kind() Kind { return KindEpoch }

// Announce returns the message that announces the newest epoch, or nil in epoch 0 (spec G11).
func (e *Epochs) Announce() *EpochStatus {
	if len(e.certs) == 0 {
		return nil
	}
	return &EpochStatus{Epoch: e.Epoch(), Cert: e.Cert(e.Epoch() - 1)}
}

// Follow takes an EpochStatus from any peer. It returns the history, extended if the message ends its newest epoch, and
// the request for the next certificate if the sender has more. An error is the sender's fault (spec G11).
func (e *Epochs) Follow(keys Verifier, m *EpochStatus) (next *Epochs, ask *FetchEpoch, err error) {
	next = e
	if m.Cert != nil && m.Cert.Stable.Epoch == e.Epoch() {
		if next, err = e.Extend(keys, *m.Cert); err != nil {
			return e, nil, err
		}
	}
	if m.Epoch > next.Epoch() {
		ask = &FetchEpoch{Epoch: next.Epoch()}
	}
	return next, ask, nil
}

// Epochs returns the history of the members. Its newest epoch is the validator's.
func (d *Door) Epochs() *Epochs { return d.epochs }

// For returns a validator with the same settings for the newest epoch of a history of the same cluster.
func (d *Door) For(e *Epochs) *Door {
	if e == d.epochs {
		return d
	}
	other := *d
	other.epochs, other.members = e, e.Members()
	return &other
}

// Follow is Epochs.Follow with the validator's history and verifier. It returns d if the history stays the same.
func (d *Door) Follow(m *EpochStatus) (*Door, *FetchEpoch, error) {
	next, ask, err := d.epochs.Follow(d.keys, m)
	return d.For(next), ask, err
}

// in returns the validator of an epoch that has not ended below seq, or nil if there is none (spec G9).
func (d *Door) in(epoch Epoch, seq Seq) *Door {
	e := d.epochs.Through(epoch)
	if e == nil || epoch < d.epochs.Of(seq) {
		return nil
	}
	return d.For(e)
}

// of returns the validator of the epoch that contains the block at seq (spec G9).
func (d *Door) of(seq Seq) *Door { return d.For(d.epochs.Through(d.epochs.Of(seq))) }
