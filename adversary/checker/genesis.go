package checker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Digest is a SHA-256 hash.
type Digest = [32]byte

// Genesis is the configuration that all replicas of a cluster share. Its digest is the cluster id, which every
// signature covers (spec D3).
type Genesis struct {
	Name       string
	Interval   uint64 // K, blocks between checkpoints, 1 to 512
	Signed     bool   // clients sign their requests
	OpBytes    int    // largest operation; 0 means 64 KiB
	BlockBytes int    // largest payload of a block; 0 means 1 MiB, at most 2 MiB
	// Limits of the session table; 0 means not set in the genesis.
	Sessions      int
	SessionWindow uint64
	ReplyBytes    int
	Members       []Member
	Level         uint32 // feature level of the first block
	InitialData   string // for the application
}

// Member is one replica.
type Member struct {
	ID    uint32
	Key   [32]byte
	Power uint64 // voting power, at least 1 in a genesis (spec M1)
}

// ErrGenesis reports an invalid genesis.
var ErrGenesis = errors.New("checker: invalid genesis")

const (
	membersMax  = 1024
	powerMax    = 1 << 53 // maximum total voting power (spec M1)
	intervalMax = 512
	blockMax    = 2 << 20
	// loneRequest is the size of a batch with one request, without the operation: the count and the length of 4 bytes
	// each, the request's fixed fields, and a signature.
	loneRequest = 4 + 4 + requestFixed + signatureSize
)

// complete returns g with defaults filled in and members sorted by id, or an error.
func (g Genesis) complete() (Genesis, error) {
	g.OpBytes, g.BlockBytes = cmp.Or(g.OpBytes, 64<<10), cmp.Or(g.BlockBytes, 1<<20)
	switch {
	case g.Interval == 0 || g.Interval > intervalMax:
		return g, fmt.Errorf("%w: checkpoint interval %d is not between 1 and 512", ErrGenesis, g.Interval)
	case g.OpBytes < 0, g.BlockBytes > blockMax, g.OpBytes > g.BlockBytes-loneRequest:
		return g, fmt.Errorf("%w: the operation limit of %d bytes and the block limit of %d bytes are out of range; an operation must fit in a block of at most 2 MiB", ErrGenesis, g.OpBytes, g.BlockBytes)
	case g.Sessions < 0, g.ReplyBytes < 0:
		return g, fmt.Errorf("%w: the session limits (%d sessions, %d reply bytes) must not be negative", ErrGenesis, g.Sessions, g.ReplyBytes)
	case len(g.Members) == 0 || len(g.Members) > membersMax:
		return g, fmt.Errorf("%w: %d members; there must be 1 to 1024", ErrGenesis, len(g.Members))
	}
	g.Members = slices.Clone(g.Members)
	slices.SortFunc(g.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	left := uint64(powerMax)
	for i, m := range g.Members {
		for _, other := range g.Members[:i] {
			if m.ID == other.ID || m.Key == other.Key {
				return g, fmt.Errorf("%w: the id or key of replica %d appears twice", ErrGenesis, m.ID)
			}
		}
		if m.Power == 0 || m.Power > left {
			return g, fmt.Errorf("%w: invalid voting power %d of replica %d; each needs at least 1, and the total must not exceed 2^53", ErrGenesis, m.Power, m.ID)
		}
		left -= m.Power
	}
	return g, nil
}

// cluster returns the cluster id of a complete genesis.
func (g *Genesis) cluster() Digest {
	founders := listing{members: g.Members}
	signed := byte(0)
	if g.Signed {
		signed = 1
	}
	id := encode(prefix, version, domainGenesis, uint64(len(g.Name)), g.Name,
		g.Interval, uint64(g.OpBytes), uint64(g.BlockBytes), signed, founders.digest(0))
	if g.Sessions != 0 || g.SessionWindow != 0 || g.ReplyBytes != 0 || g.Level != 0 {
		id = append(id, encode(uint64(g.Sessions), g.SessionWindow, uint64(g.ReplyBytes))...)
	}
	if g.Level != 0 {
		id = append(id, encode(uint64(g.Level))...)
	}
	plain := hash(id)
	if g.InitialData == "" {
		return plain
	}
	full := hash(encode(prefix, version, domainInitialData, plain, g.InitialData))
	return Digest(append(full[:28], plain[28:]...))
}

// quorum reports whether power is more than two thirds of the total (spec M1). The total is at most 2^53, so the
// products do not overflow.
func (g *Genesis) quorum(power uint64) bool {
	all := uint64(0)
	for _, m := range g.Members {
		all += m.Power
	}
	return 3*power > 2*all
}

// member returns the member with this id.
func (g *Genesis) member(id uint32) (Member, bool) {
	for _, m := range g.Members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// primary returns the primary of a view: voters take turns in order of their ids (spec V7).
func (g *Genesis) primary(view uint64) uint32 {
	voters := slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool { return m.Power == 0 })
	return voters[view%uint64(len(voters))].ID
}
