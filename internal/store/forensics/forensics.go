// Package forensics finds forks and their culprits in the logs of several replicas (spec E2). It trusts no log: each
// finding rests on signatures, and each log has its own share of memory, so a forged one hides nothing in another.
//
// A first pass compares the votes that contradict each other without any block between them (claims.go). Further passes
// load the votes and links of one range of blocks at a time, and compare their chains (window.go).
package forensics

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Log has the records of one replica, including the old values of its slots. Blocks need no payloads.
type Log interface {
	// All calls visit with each record and the number of its segment.
	All(visit func(segment uint64, r *core.Record)) error
	// Segment calls visit with each record of one segment.
	Segment(number uint64, visit func(*core.Record)) error
}

// Records is a Log in memory.
type Records []core.Record

// All implements Log.
func (l Records) All(visit func(uint64, *core.Record)) error {
	return l.Segment(0, func(r *core.Record) { visit(0, r) })
}

// Segment implements Log.
func (l Records) Segment(_ uint64, visit func(*core.Record)) error {
	for i := range l {
		visit(&l[i])
	}
	return nil
}

// Findings is the result of Analyse.
type Findings struct {
	// Proofs has a valid proof for each culprit and kind, in that order. Where there is a choice, it is unconditional.
	Proofs []*message.Evidence
	// Fork has the lowest conflicting decisions, or is nil.
	Fork *Fork
	// Oversized lists the logs, by index, that hold more than can be compared. A part of each was ignored.
	Oversized []int
}

// Fork is a pair of certified decisions that conflict.
type Fork struct {
	Epoch  message.Epoch
	Points [2]message.Point
	Logs   [2]int      // that hold the certificates, by index
	Parted message.Seq // the chains differ at this block, and at no lower one as far as the logs show

	view message.View // the lower one of the certificates, or 0 if they name none
}

// Convicted returns the members against which there is an unconditional proof of an epoch, in ascending order.
func (f *Findings) Convicted(epoch message.Epoch) (ids []message.ReplicaID) {
	for _, e := range f.Proofs {
		if e.Unconditional() && e.Epoch() <= epoch {
			ids = append(ids, e.Culprit)
		}
	}
	return slices.Compact(ids)
}

// Power returns the voting power that some members have among others.
func Power(members *message.Members, ids []message.ReplicaID) (power uint64) {
	for _, id := range ids {
		if i := members.Index(id); i >= 0 {
			power += members.At(i).Power
		}
	}
	return power
}

// analysis is the state of one call of Analyse or FindFork.
type analysis struct {
	door      *message.Door
	logs      []Log
	onlyForks bool // no votes are compared, and only certificates on which a replica has acted count

	doors     map[message.Epoch]*message.Door
	proofs    map[offence]*message.Evidence
	fork      *Fork
	oversized map[int]bool
	places    places
}

type offence struct {
	culprit message.ReplicaID
	kind    message.EvidenceKind
}

// Analyse compares the records of the logs, and returns the fork and the proofs of misbehaviour that they contain.
// The validator must know the epochs of the records. An error means that a log could not be read.
func Analyse(door *message.Door, logs []Log) (*Findings, error) {
	return (&analysis{door: door, logs: logs}).run()
}

// FindFork returns the lowest conflict among the decisions of some logs, or nil. It ignores the certificate of another
// branch for which a replica has halted.
func FindFork(door *message.Door, logs []Log) (*Fork, error) {
	found, err := (&analysis{door: door, logs: logs, onlyForks: true}).run()
	if err != nil {
		return nil, err
	}
	return found.Fork, nil
}

func (a *analysis) run() (*Findings, error) {
	a.doors, a.proofs, a.oversized = make(map[message.Epoch]*message.Door), make(map[offence]*message.Evidence), make(map[int]bool)
	a.places = newPlaces(a.door)
	if err := a.compareClaims(func(group) bool { return true }); err != nil {
		return nil, err
	}
	overflowed := len(a.oversized) > 0
	for _, first := range a.places.windows() {
		if err := a.examine(first); err != nil {
			return nil, err
		}
	}
	if f := a.fork; overflowed && f != nil && !a.onlyForks { // a correct log of many views has its fork at the end
		a.places = newPlaces(a.door)
		if err := a.compareClaims(func(g group) bool { return g.epoch == f.Epoch && g.view+viewsBeforeFork >= f.view }); err != nil {
			return nil, err
		}
	}
	byOffence := func(x, y *message.Evidence) int {
		return cmp.Or(cmp.Compare(x.Culprit, y.Culprit), cmp.Compare(x.Kind, y.Kind))
	}
	return &Findings{Proofs: slices.SortedFunc(maps.Values(a.proofs), byOffence), Fork: a.fork, Oversized: slices.Sorted(maps.Keys(a.oversized))}, nil
}

// compareClaims reads all logs, and compares their claims in the wanted groups.
func (a *analysis) compareClaims(wanted func(group) bool) error {
	all := make(claims)
	for i := range a.logs {
		if err := a.survey(i, all, wanted); err != nil {
			return err
		}
	}
	all.compare(a.try)
	return nil
}

// survey reads a whole log. It adds the valid ones among its claims to all, and notes which segments each window needs.
func (a *analysis) survey(log int, all claims, wanted func(group) bool) error {
	own, held := make(claims), 0
	err := a.logs[log].All(func(segment uint64, r *core.Record) {
		note := func(seq message.Seq) {
			if !a.places.add(place{log, segment}, seq) {
				a.oversized[log] = true
			}
		}
		if r.Evidence != nil && !a.onlyForks {
			a.try(*r.Evidence)
		}
		a.split(r, parts{
			link:     func(seq message.Seq, _, _ message.Digest) { note(seq) },
			decision: func(p message.Point, _ message.Message) { note(p.Seq) },
			vote: func(v vote) {
				note(v.at.Seq)
				switch {
				case !wanted(v.group):
				case held < claimsMax:
					held += own.add(v)
				default:
					a.oversized[log] = true
				}
			},
		})
	})
	for _, list := range own { // order: each group is merged by itself
		for _, v := range list {
			if a.valid(v) {
				all.add(v)
			}
		}
	}
	return err
}

// of returns the validator of an epoch, or nil if that is unknown.
func (a *analysis) of(epoch message.Epoch) *message.Door {
	if then := a.door.Epochs().Through(epoch); a.doors[epoch] == nil && then != nil {
		a.doors[epoch] = a.door.For(then)
	}
	return a.doors[epoch]
}

func (a *analysis) valid(v vote) bool {
	door := a.of(v.epoch)
	return door != nil && door.Signature(v.signed) == nil
}

// try keeps evidence if it is valid, and better than what is known of that offence.
func (a *analysis) try(e message.Evidence) {
	if e.First == nil {
		return
	}
	e.Culprit, _ = e.First.Author()
	key := offence{e.Culprit, e.Kind}
	if known := a.proofs[key]; known != nil && compareProofs(known, &e) <= 0 {
		return
	}
	if _, err := a.door.Evidence(&e); err == nil {
		a.proofs[key] = &e
	}
}

// compareProofs orders proofs, the best first: unconditional, early and short.
func compareProofs(x, y *message.Evidence) int {
	if x.Unconditional() != y.Unconditional() {
		if x.Unconditional() {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(x.Epoch(), y.Epoch()), cmp.Compare(len(x.Links), len(y.Links)))
}
