package explore

import (
	"github.com/twothirds-bft/twothirds/crypto"
)

// explorer holds the results of one exploration: the blocks and messages of its model, the local states, and the
// transitions between them.
type explorer struct {
	w           World
	initial     global
	neverForget bool // cores never forget received votes
	inputKinds  *[inputKindCount]inputKind
	*cluster
	signers   [replicas]crypto.Signer
	ids       [correct]int // of the correct replicas, by slot
	roles     [replicas]byte
	renamings []renaming
	tree      tree
	messages  messageTable

	outboxes     outboxes
	locals       []*local
	classes      map[[32]byte]*class
	observations map[observation]uint32
	groups       groups
	spare        spare
	steps        uint64 // number of times that a core was stepped

	inputs       []input
	inputIDs     map[inputKey]uint32
	pcs          map[[correct]setID][]msgID // cache of prepareCerts
	combinations map[[6]setID]uint64        // cache of combine
	verified     map[string]bool            // frames of certificates that passed the checker

	scratch, state, frame []byte
}

// global is a global state: the index of the local state of each correct replica. It needs no network, because no
// message is ever lost permanently.
type global [correct]uint32

const (
	idBits = 21
	idMax  = 1<<idBits - 1
)

// pack encodes a global state as one word that is not 0.
func (w global) pack() uint64 {
	return 1<<63 | uint64(w[0])<<(2*idBits) | uint64(w[1])<<idBits | uint64(w[2])
}

// newExplorer returns an explorer at the initial state of its model.
func newExplorer(w World) *explorer {
	c := newCluster()
	x := &explorer{
		w: w.withDefaults(), cluster: c, tree: newTree(c.root), messages: newMessageTable(), outboxes: newOutboxes(), groups: newGroups(),
		classes: map[[32]byte]*class{}, observations: map[observation]uint32{},
		inputIDs: map[inputKey]uint32{}, pcs: map[[correct]setID][]msgID{}, combinations: map[[6]setID]uint64{}, verified: map[string]bool{},
	}
	x.inputKinds = &combined
	if w.Apart {
		x.inputKinds, x.neverForget = &separate, true
	}
	k := 0
	for i := range replicas {
		x.signers[i] = c.ring.Signer(i)
		if i != w.Byzantine {
			x.ids[k] = i
			k++
		}
	}
	x.assignRoles()
	x.findRenamings()
	for i, id := range x.ids {
		x.initial[i] = x.boot(id)
	}
	return x
}

// assignRoles gives each replica that leads a view a role of its own, and all others a common one. Replicas of one role
// are interchangeable.
func (x *explorer) assignRoles() {
	for v := range x.w.Slots {
		x.roles[x.primary(v)] = byte(1 + x.primary(v))
	}
	if x.neverForget {
		x.roles = [replicas]byte{1, 2, 3, 4}
	}
}

// renaming permutes replicas of one role.
type renaming struct {
	slot  [correct]int  // the new slot of each slot
	order [replicas]int // the replica at each place afterwards
}

// findRenamings lists all renamings, the identity first.
func (x *explorer) findRenamings() {
	for _, slot := range [][correct]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		r := renaming{slot: slot, order: [replicas]int{0, 1, 2, 3}}
		alike := true
		for from, to := range slot {
			alike = alike && x.roles[x.ids[from]] == x.roles[x.ids[to]]
			r.order[x.ids[to]] = x.ids[from]
		}
		if alike {
			x.renamings = append(x.renamings, r)
		}
	}
}

// canonical returns one number for all global states that differ only by a renaming.
func (x *explorer) canonical(w global) uint64 {
	l := [correct]*local{x.locals[w[0]], x.locals[w[1]], x.locals[w[2]]}
	return x.least(func(slot, renaming int) uint32 { return l[slot].classes[renaming] })
}

// least returns the least packed state over all renamings. class returns the class of a slot's local state under a
// renaming.
func (x *explorer) least(class func(slot, renaming int) uint32) uint64 {
	best := uint64(1<<64 - 1)
	for k := range x.renamings {
		var v global
		for i, to := range x.renamings[k].slot {
			v[to] = class(i, k)
		}
		best = min(best, v.pack())
	}
	return best
}

// combine returns a number for a combination of six sets, so that it fits into a key.
func (x *explorer) combine(sets ...setID) uint64 {
	k := [6]setID(sets)
	n, ok := x.combinations[k]
	if !ok {
		n = uint64(len(x.combinations))
		x.combinations[k] = n
	}
	return n
}
