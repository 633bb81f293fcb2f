package solo

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Op is an operation or a query, and its sender.
type Op struct {
	Client int // the number of the client, or the index of the member if Member is set
	Data   []byte
	Member message.PublicKey // the sender's key if the sender is a member of the cluster; otherwise zero
	// Members is passed to the application as pbft.Op.Members. It must be the same for all operations of a block.
	Members *message.Members
	// Query says that Data is a query, which is answered after the operations before it. It is ignored unless the
	// application is a pbft.Querier.
	Query bool

	from  []byte // the original, if this is a malformed copy
	empty bool   // it stands for a block without operations
	alone bool   // only the second replica gets the query
}

func (op *Op) fromMember() bool { return op.Member != message.PublicKey{} }

// sender returns the key and the session under which the application receives the operation.
func (op *Op) sender() (message.PublicKey, message.SessionID) {
	session := message.SessionID{Seq: message.Seq(op.Client + 1)}
	if op.fromMember() {
		session.Pos = 1
		return op.Member, session
	}
	return message.PublicKey{byte(op.Client + 1)}, session
}

// step is one operation or query of a script.
type step struct {
	op      Op
	joined  bool // it is in the same block as the previous step
	treated bool // the trial's treatment applies to its block
}

// fromOneClient returns a copy of a script in which client 0 sends the operations of all clients.
func fromOneClient(list []step) []step {
	list = slices.Clone(list)
	for i := range list {
		if !list[i].op.fromMember() {
			list[i].op.Client = 0
		}
	}
	return list
}

// newScript returns a script of blocks. The treatment is at every operation of one block in so many, where 0 means all.
// Each query is a block of its own.
func newScript(blocks [][]Op, every int) (list []step) {
	for n, b := range blocks {
		for i, op := range b {
			list = append(list, step{op: op, joined: i > 0 && !op.Query && !b[i-1].Query, treated: !op.Query && (n+1)%max(every, 1) == 0})
		}
	}
	return list
}

// split returns a script's blocks.
func split(list []step) (blocks [][]step) {
	for from := 0; from < len(list); {
		to := from + 1
		for to < len(list) && list[to].joined {
			to++
		}
		blocks, from = append(blocks, list[from:to]), to
	}
	return blocks
}

// reduce removes everything from a script that the failure does not need. It alternates between removing operations
// (Zeller and Hildebrandt, Simplifying and Isolating Failure-Inducing Input, TSE 2002) and removing treatments and
// splitting blocks.
func reduce(list []step, fails func([]step) bool) []step {
	for before := 0; len(list) != before; {
		before = len(list)
		list = reduceFlags(reduceSteps(list, fails), fails)
	}
	return list
}

// withLastTreatment keeps only the last treatment. Most failures need no more, and each may open a database.
func withLastTreatment(list []step) []step {
	list, seen := slices.Clone(list), false
	for i := len(list) - 1; i >= 0; i-- {
		list[i].treated, seen = list[i].treated && !seen, seen || list[i].treated
	}
	return list
}

// withLastQuery removes all queries before the last step.
func withLastQuery(list []step) []step {
	last := max(len(list)-1, 0)
	return append(slices.DeleteFunc(slices.Clone(list[:last]), func(s step) bool { return s.op.Query }), list[last:]...)
}

func reduceSteps(list []step, fails func([]step) bool) []step {
	for size := max(len(list)/2, 1); size > 0; {
		smaller := false
		for at := len(list) - size; at >= 0; at -= size {
			if try := without(list, at, at+size); len(try) > 0 && fails(try) {
				list, smaller = try, true
				at = min(at, len(list))
			}
		}
		if !smaller || size > len(list)/2 {
			size /= 2
		}
	}
	return list
}

// without returns a script without some steps. The remaining steps keep their block boundaries.
func without(list []step, from, to int) []step {
	began := slices.ContainsFunc(list[from:to], func(s step) bool { return !s.joined })
	out := slices.Delete(slices.Clone(list), from, to)
	if began && from < len(out) {
		out[from].joined = false
	}
	return out
}

func reduceFlags(list []step, fails func([]step) bool) []step {
	for i := range list {
		for _, flag := range []func(*step) *bool{func(s *step) *bool { return &s.treated }, func(s *step) *bool { return &s.joined }} {
			try := slices.Clone(list)
			if on := flag(&try[i]); *on {
				*on = false
				if fails(try) {
					list = try
				}
			}
		}
	}
	return list
}
