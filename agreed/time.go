package agreed

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// Time is the time that the members of a cluster agree on (spec T7). It is part of the application's state, so include
// its JSON encoding, which is the same on all members, in the digest and in snapshots.
//
// Only Execute may call Tick and Reached, because they change the state. The other methods may be called concurrently.
type Time struct {
	founders *message.Members
	restored bool // the cluster was founded on a backup, so the epochs begin again at some block (spec K7)

	mu      sync.Mutex
	members *message.Members // of the last operation that Tick has seen
	newest  *quorum.Votes    // reading of each member, in nanoseconds since 1970; 0 if there is none
	now     uint64           // in the same unit
	awaited uint64           // the earliest time for which Reached returned false, or never
	teller  *readings.Teller // nil before Start; not part of the state
}

// never is later than all readings.
const never = math.MaxUint64

// New returns the Time of a new cluster, which is 1970 until members submit readings. Create a new Time, like a new
// Application, for each start of a replica. A member that was added later passes the same genesis. In a cluster that
// was restored from a backup, pass the new genesis.
func New(genesis message.Genesis) (*Time, error) {
	_, members, err := genesis.Cluster()
	if err == nil {
		members, err = message.NewMembers(0, genesis.Founders())
	}
	if err != nil {
		return nil, fmt.Errorf("agreed: %w", err)
	}
	t := &Time{founders: members, restored: genesis.Origin != nil, awaited: never}
	t.reset(members)
	return t, nil
}

// reset sets the members, and forgets all readings.
func (t *Time) reset(members *message.Members) {
	t.members = members
	t.newest = quorum.NewVotes(members.Quorums(), members.Quorums().Weak())
}

func (t *Time) lock() {
	if t == nil || t.founders == nil {
		panic("agreed: Time is not initialized; create it with agreed.New")
	}
	t.mu.Lock()
}

// Tick reports whether op is a member's clock reading. The application should then ignore op and return a nil result
// for it. A reading counts if its sender is a voter in op.Members, where nil stands for the members of the genesis.
// Pass op as the replica provides it, because Tick learns of changes of members from it (spec G12).
func (t *Time) Tick(op pbft.Op) bool {
	if op.Members != nil && (op.Members.Epoch() > 0 || t != nil && t.restored) {
		t.follow(op.Members)
	}
	reading, ok := readings.ParseAtLeast(op.Data)
	return ok && t.take(op.Client, reading)
}

// follow passes to the members of a later epoch, and keeps the readings of the voters that stay. These may be a weak
// quorum now although they were none before (spec G12).
func (t *Time) follow(next *message.Members) {
	t.lock()
	defer t.mu.Unlock()
	if !t.precedes(next) {
		if t.restored {
			t.members = next // an equal list, which is recognized without a digest from now on
		}
		return
	}
	old, said := t.members, t.newest
	t.reset(next)
	for i, m := range next.List() {
		if was := old.IndexOfKey(m.Key); was >= 0 && m.Power > 0 {
			t.newest.Set(i, said.Value(was))
		}
	}
	t.advance()
}

// precedes reports whether next has replaced the members that Tick has seen last.
func (t *Time) precedes(next *message.Members) bool {
	if t.restored {
		return next != t.members && next.Digest() != t.members.Digest()
	}
	return next.Epoch() > t.members.Epoch()
}

// take replaces the newest reading of a voter. It reports whether the key is a member's.
func (t *Time) take(key message.PublicKey, reading uint64) bool {
	t.lock()
	defer t.mu.Unlock()
	i := t.members.IndexOfKey(key)
	if i >= 0 && t.members.At(i).Power > 0 {
		t.newest.Set(i, reading)
		t.advance()
	}
	return i >= 0
}

// advance moves the agreed time to what the readings show. It never goes back: a late reading is merely old, and a
// corrected one does not undo what f+1 members have confirmed (spec T7).
func (t *Time) advance() {
	t.now = max(t.now, t.newest.Point())
	if t.awaited <= t.now {
		t.awaited = never
	}
}

// Reached reports whether the agreed time is at or after at. If it is not, the members submit readings once at has
// passed, so that Execute is called again (spec T7). Execute must then call Reached again for its next deadline. Times
// after the year 2261 are never reached.
//
// Store times in UTC, or replicas in different time zones diverge. To limit a lease, grant it only once its end less the
// limit is reached, as the example does. Clients should then retry, and ask for a few seconds less than the limit. A
// holder can be paused past the end, so protect the resource with package fence.
func (t *Time) Reached(at time.Time) bool {
	ns := readings.Nanos(at)
	t.lock()
	defer t.mu.Unlock()
	if ns <= t.now {
		return true
	}
	t.awaited = min(t.awaited, ns)
	return false
}

// Now returns the latest time that is agreed to have passed. It may be hours old, because members submit readings only
// when a deadline is due. Do not compute deadlines from it. Let the client compute them from its own clock (see
// clock.Interval) and send them in the operation.
func (t *Time) Now() time.Time {
	t.lock()
	defer t.mu.Unlock()
	return readings.Time(t.now)
}

// due reports whether a voter among members, whose clock is between earliest and latest, should submit a reading. It
// should if the awaited time has passed and its newest reading is earlier, or if that reading lies in the future
// because the clock has since been corrected (spec T7).
func (t *Time) due(key message.PublicKey, members *message.Members, earliest, latest uint64) bool {
	t.lock()
	defer t.mu.Unlock()
	var said uint64
	if i := t.members.IndexOfKey(key); i >= 0 {
		said = t.newest.Value(i)
	}
	stale := t.precedes(members) // only an operation makes Tick count the readings by the new thresholds
	return (said < t.awaited || stale) && t.awaited <= earliest || said > latest
}

// readings returns the newest reading of each member.
func (t *Time) readings() map[message.ReplicaID]uint64 {
	t.lock()
	defer t.mu.Unlock()
	all := make(map[message.ReplicaID]uint64, t.members.Len())
	for i := range t.members.Len() {
		all[t.members.At(i).ID] = t.newest.Value(i)
	}
	return all
}

// state is Time as JSON.
type state struct {
	Now      time.Time
	Awaited  time.Time   `json:",omitzero"`
	Readings []time.Time // in the order of the members
	Members  []byte      `json:",omitempty"` // in their flat encoding; empty for the founders
}

// MarshalJSON implements json.Marshaler.
func (t *Time) MarshalJSON() ([]byte, error) {
	t.lock()
	defer t.mu.Unlock()
	s := state{Now: readings.Time(t.now)}
	for i := range t.members.Len() {
		s.Readings = append(s.Readings, readings.Time(t.newest.Value(i)))
	}
	if t.awaited != never {
		s.Awaited = readings.Time(t.awaited)
	}
	if t.members.Epoch() > 0 || t.restored && t.members.Digest() != t.founders.Digest() {
		s.Members = t.members.AppendFlat(nil)
	}
	return json.Marshal(s)
}

// UnmarshalJSON implements json.Unmarshaler. t must have been created by New with the same genesis.
func (t *Time) UnmarshalJSON(b []byte) error {
	if t.founders == nil {
		return errors.New("agreed: cannot unmarshal into an uninitialized Time; create it with agreed.New first")
	}
	var s state
	if err := json.Unmarshal(b, &s); err != nil {
		return err
	}
	members := t.founders
	if len(s.Members) > 0 {
		var err error
		if members, err = message.ParseMembers(s.Members); err != nil || members.Epoch() == 0 && !t.restored {
			return errors.New("agreed: the saved Time has a damaged list of members; restore an intact snapshot")
		}
	}
	if len(s.Readings) != members.Len() {
		return fmt.Errorf("agreed: the saved Time has readings of %d members in a cluster of %d; create the Time from the same genesis", len(s.Readings), members.Len())
	}
	t.lock()
	defer t.mu.Unlock()
	t.reset(members)
	for i, r := range s.Readings {
		t.newest.Set(i, readings.Nanos(r))
	}
	t.now, t.awaited = readings.Nanos(s.Now), never
	if !s.Awaited.IsZero() {
		t.awaited = readings.Nanos(s.Awaited)
	}
	return nil
}

// Reading returns the operation by which a member reports that the time is at least at. Start submits these operations.
// Use Reading in tests, with a member's key in pbft.Op.Client.
func Reading(at time.Time) []byte { return readings.AtLeast(at) }

// IsReading reports whether op has the format of a reading. Replica.Submit refuses such operations.
func IsReading(op []byte) bool {
	_, ok := readings.ParseAtLeast(op)
	return ok
}
