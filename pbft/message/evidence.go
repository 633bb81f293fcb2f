package message

import (
	"errors"
	"fmt"
)

// EvidenceKind says which signed messages the evidence consists of (spec E1).
type EvidenceKind uint8

// The kinds of evidence. Only messages of one epoch are compared, and PREPAREs never with COMMITs: if the primary
// equivocates, a correct replica may send a PREPARE on one chain and a COMMIT on another in the same view.
const (
	EvidencePrepareFork EvidenceKind = 1 // two PREPAREs of one view on different chains
	EvidenceCommitFork  EvidenceKind = 2 // two COMMITs of one view on different chains
	EvidenceBase        EvidenceKind = 3 // two PREPAREs of one view with different bases
	EvidenceLowReport   EvidenceKind = 4 // a VIEW-CHANGE below an earlier COMMIT of its signer
	EvidenceViewChange  EvidenceKind = 5 // two VIEW-CHANGEs of one view that differ
	EvidenceNewView     EvidenceKind = 6 // two NEW-VIEWs of one view that differ
	EvidencePayload     EvidenceKind = 7 // a block under its primary's PREPARE whose payload is invalid
)

// Proves describes what the culprit signed.
func (k EvidenceKind) Proves() string {
	if int(k) < len(proves) && proves[k] != "" {
		return proves[k]
	}
	return fmt.Sprintf("evidence of kind %d", uint8(k))
}

var proves = [...]string{
	EvidencePrepareFork: "two PREPAREs of one view on two chains",
	EvidenceCommitFork:  "two COMMITs of one view on two chains",
	EvidenceBase:        "two PREPAREs of one view with two bases",
	EvidenceLowReport:   "a VIEW-CHANGE below an earlier COMMIT",
	EvidenceViewChange:  "two VIEW-CHANGEs of one view",
	EvidenceNewView:     "two NEW-VIEWs of one view",
	EvidencePayload:     "an invalid block",
}

// Evidence proves to anyone who knows the members that Culprit signed messages that no correct replica signs together,
// at least while at most f members are faulty: see Unconditional.
// First and Second have the types that Kind requires, and First.Seq <= Second.Seq if they have a Seq.
//
// For forks, Fork is the digest of Second's chain at First's seq, and Links lead from there to Second. For an invalid
// payload, First is the primary's PREPARE, Header and Raw are the block, Fork is the digest of the chain that it
// extends, and Links lead from the block to First.
type Evidence struct {
	Kind    EvidenceKind
	Culprit ReplicaID
	First   Signed
	Second  Signed // nil for EvidencePayload
	Fork    Digest
	Links   []Digest
	Header  Header
	Raw     []byte
}

// ErrEvidence reports evidence that does not prove a fault.
var ErrEvidence = errors.New("message: evidence proves nothing")

// Unconditional reports whether valid evidence convicts its culprit however many members are faulty. The other forms
// assume at most f: after a fork, a correct replica may send COMMITs on two chains for different seqs, and a block may be
// invalid only under a forged history of the members (spec E1).
func (e *Evidence) Unconditional() bool {
	return e.Kind != EvidencePayload && (e.Kind != EvidenceCommitFork || len(e.Links) == 0)
}

// View returns the view in which the culprit's first message was signed.
func (e *Evidence) View() View {
	switch m := e.First.(type) {
	case *Prepare:
		return m.View
	case *Commit:
		return m.View
	case *ViewChange:
		return m.View
	case *NewView:
		return m.View
	}
	return 0
}

// Epoch returns the epoch in which the culprit's messages were signed.
func (e *Evidence) Epoch() Epoch {
	if e.First == nil {
		return 0
	}
	return e.First.epoch()
}

// Evidence checks evidence of the validator's epoch or an earlier one, and returns the replica that it convicts.
func (d *Door) Evidence(e *Evidence) (ReplicaID, error) {
	if e != nil {
		if then := d.epochs.Through(e.Epoch()); then != nil {
			d = d.For(then)
		}
	}
	return d.checkEvidence(e)
}

func (d *Door) checkEvidence(e *Evidence) (ReplicaID, error) {
	if e == nil || e.First == nil || len(e.Links) > d.limits.Links {
		return 0, ErrEvidence
	}
	for _, m := range []Signed{e.First, e.Second} {
		if m == nil {
			if e.Kind != EvidencePayload {
				return 0, ErrEvidence
			}
			continue
		}
		if id, _ := m.Author(); id != e.Culprit {
			return 0, ErrEvidence
		}
		if err := d.Signature(m); err != nil {
			return 0, err
		}
	}
	if !e.unusedFieldsEmpty() || !d.convicts(e) {
		return 0, ErrEvidence
	}
	return e.Culprit, nil
}

// unusedFieldsEmpty reports whether all fields that the kind does not use are empty, so that evidence cannot carry
// arbitrary data (spec D1).
func (e *Evidence) unusedFieldsEmpty() bool {
	bare := e.Header == Header{} && e.Raw == nil
	switch e.Kind {
	case EvidencePrepareFork, EvidenceCommitFork:
		return bare
	case EvidencePayload:
		return e.Second == nil
	}
	return bare && e.Fork.IsZero() && len(e.Links) == 0
}

func (d *Door) convicts(e *Evidence) bool {
	switch e.Kind {
	case EvidencePrepareFork, EvidenceBase:
		a, okA := e.First.(*Prepare)
		b, okB := e.Second.(*Prepare)
		if !okA || !okB || a.View != b.View {
			return false
		}
		if e.Kind == EvidenceBase {
			return a.Base != b.Base
		}
		return forks(a.Point(), b.Point(), e.Fork, e.Links)
	case EvidenceCommitFork:
		a, okA := e.First.(*Commit)
		b, okB := e.Second.(*Commit)
		return okA && okB && a.View == b.View && forks(a.Point(), b.Point(), e.Fork, e.Links)
	case EvidenceLowReport:
		a, okA := e.First.(*Commit)
		b, okB := e.Second.(*ViewChange)
		return okA && okB && a.View < b.View && b.Rank.Compare(Rank{a.Epoch, a.View, a.Seq}) < 0
	case EvidenceViewChange:
		a, okA := e.First.(*ViewChange)
		b, okB := e.Second.(*ViewChange)
		return okA && okB && a.View == b.View && (a.Rank != b.Rank || a.Chain != b.Chain)
	case EvidenceNewView:
		a, okA := e.First.(*NewView)
		b, okB := e.Second.(*NewView)
		return okA && okB && a.View == b.View && a.BodyDigest() != b.BodyDigest()
	case EvidencePayload:
		return d.provesInvalidPayload(e)
	}
	return false
}

// forks reports whether a is not on b's chain: the digest of b's chain at a's seq is fork, and a has another.
func forks(a, b Point, fork Digest, links []Digest) bool {
	return a.Seq <= b.Seq && Seq(len(links)) == b.Seq-a.Seq && fork != a.Chain && Fold(fork, links) == b.Chain
}

func (d *Door) provesInvalidPayload(e *Evidence) bool {
	p, ok := e.First.(*Prepare)
	if !ok || d.members.Primary(p.View) != p.Signer || e.Header.Epoch != p.Epoch || e.Header.View != p.View ||
		e.Header.Seq > p.Seq || Seq(len(e.Links)) != p.Seq-e.Header.Seq {
		return false
	}
	if Fold(e.Fork.Extend(e.Header.Digest()), e.Links) != p.Chain {
		return false
	}
	if kind := e.Header.PayloadKind; kind > PayloadBatch && !kind.known() {
		return false // the block may be valid at a later feature level (spec F4)
	}
	// The payload must match the header and yet be invalid, by its content or by its kind or size, for which the
	// genesis sets the limits (spec N1).
	if !e.Header.Names(e.Raw) {
		return false
	}
	_, err := d.Payload(&e.Header, e.Raw)
	return err != nil || d.checkHeader(&e.Header) != nil
}
