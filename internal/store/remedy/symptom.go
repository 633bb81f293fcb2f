package remedy

import "github.com/twothirds-bft/twothirds/pbft/message"

// Kind is a class of errors that have the same remedy.
type Kind int

// The kinds. This package recognizes the unexported ones by the types of their errors.
const (
	Damaged        Kind = iota + 1 // the database no longer has what was written to it
	DatabaseFailed                 // it has failed in another way
	HalfReset                      // a reset was interrupted
	Rewritten                      // a logged result of block Seq has changed
	Postponed                      // a fix postpones other operations in block Seq
	NoSource                       // nothing on the disk can rebuild the state for generation Again
	Unrestorable                   // the snapshot of block Seq is needed and does not restore
	NotAccepted                    // the snapshot of block Seq, which the operator has chosen, is missing
	Unconfirmed                    // the replica has diverged after starting from an unconfirmed snapshot
	OldSnapshot                    // the replica has diverged after beginning a generation from a snapshot of an earlier one
	OtherSnapshots                 // all replicas have diverged, perhaps because they began a generation from different snapshots
	OtherBackup                    // the backup does not lead to the digests that it certifies
	NotEmpty                       // a volatile application has kept a state, or has a new initial one
	BrokenContract                 // the application has panicked, or has otherwise not kept the contract of a method

	diverged
	allDiverged
	missedFix
	ahead
	unusable
	logFailed
	logContradicts
)

// Symptom is what a remedy needs to know of an error. An error reports it with a method of the same name.
type Symptom struct {
	Kind  Kind
	Seq   message.Seq
	Again uint64 // the recovery generation that the remedy names
	Dir   string // the directory of the database, if that has failed
}

type symptomatic interface {
	error
	Symptom() Symptom
}

// Mark returns an error that wraps err, has the same text, and reports the symptom.
func Mark(err error, s Symptom) error { return marked{err, s} }

type marked struct {
	error

	symptom Symptom
}

func (m marked) Symptom() Symptom { return m.symptom }
func (m marked) Unwrap() error    { return m.error }
