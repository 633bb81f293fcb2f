package message

import "github.com/twothirds-bft/twothirds/pbft/quorum"

// FetchHealth asks a replica for its Health. Only clients send it (spec S4). A replica answers any combination of the flags.
type FetchHealth struct {
	Nonce    uint64
	Problems bool // asks for Health.Problems and Avoided
	Mute     bool // asks for Health.Mute
	Waits    bool // asks for Health.Waits
}

// HealthProgramMax is the length in bytes of the longest Health.Program.
const HealthProgramMax = 128

// Health is what a replica says about itself in answer to FetchHealth. A faulty replica can make up every field (spec
// S4).
type Health struct {
	Nonce uint64 // that of the question

	Epoch        Epoch
	View, Target View // the entered view, and the one that it asks for
	Decided      Seq
	Executed     Seq
	Margin       int64 // voting power of the members that answer its pings, beyond a quorum
	Condition    uint8 // what it waits for, a core.Condition

	Learner  bool // it has lost its votes and never votes again (spec R4)
	Newcomer bool // its log is new, and it takes no part until a quorum has answered (spec R6)

	AgeMillis  uint32 // the time since its protocol loop last ran
	BusyMillis uint32 // the time that its application has spent in the current call

	Downloaded, DownloadSize uint64 // bytes of the snapshot that it downloads, or 0

	Program                           string // the release of this module, then a space and that of Go; any bytes
	Level, LevelSupported             uint32 // the active feature level, and the highest that it supports
	Application, ApplicationSupported uint32 // likewise for the application's version

	// These are sent only on request.
	Problems uint32    // a bit for each kind of problem that it has (spec S6)
	Avoided  MemberSet // the members of Epoch that it does not want as its primary (spec V10)
	Mute     bool      // it is a voter that sends no PREPAREs before the next view, as after a crash (spec R2)
	Waits    *Waits    // nil unless it finds a primary slow (spec S7)
}

// SlowPrimariesMax is the length of the longest Waits.Slow. A replica that finds more members slow reports the slowest.
const SlowPrimariesMax = 32

// Waits names the primaries under which requests have waited far longer at a replica than under others (spec S7).
type Waits struct {
	UsualMillis uint32 // the longest wait under the members with which they were compared
	Slow        []SlowPrimary
}

// SlowPrimary is a member, and a wait that was reached in several of its turns as the primary.
type SlowPrimary struct {
	Replica    ReplicaID
	WaitMillis uint32
}

// Under returns the wait under a member, and whether w names that member. w may be nil.
func (w *Waits) Under(id ReplicaID) (millis uint32, slow bool) {
	if w == nil {
		return 0, false
	}
	for _, p := range w.Slow {
		if p.Replica == id {
			return p.WaitMillis, true
		}
	}
	return 0, false
}

// MemberSet has a bit for each index of the members of an epoch.
type MemberSet [quorum.MembersMax / 8]byte

// Add adds the member with index i.
func (s *MemberSet) Add(i int) { s[i/8] |= 1 << (i % 8) }

// Has reports whether the member with index i is in the set.
func (s *MemberSet) Has(i int) bool { return s[i/8]&(1<<(i%8)) != 0 }

// Kind implements Message.
func (*FetchHealth) Kind() Kind { return KindFetchHealth }

// Kind implements Message.
func (*Health) Kind() Kind { return KindHealth }
