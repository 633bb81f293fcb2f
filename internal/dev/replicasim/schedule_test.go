package replicasim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// schedule is everything that determines a run, except for the order of goroutines.
type schedule struct {
	config  config
	actions []action
}

// config describes the cluster.
type config struct {
	Seed     uint64 `json:"seed"` // for the keys and for the choices of the disks and of the Byzantine replica
	Replicas int    `json:"replicas"`
	Interval int    `json:"interval"`
	Keep     int64  `json:"keep,omitempty"`     // pbft.Config.KeepBytes
	Every    int    `json:"every,omitempty"`    // pbft.Config.SnapshotEvery
	Segment  int64  `json:"segment"`            // wal.Options.SegmentBytes
	Padding  int    `json:"padding"`            // bytes added to each operation
	Relay    int    `json:"relay,omitempty"`    // the longest delay of a piece of a block, in ms
	Term     int    `json:"term,omitempty"`     // pbft.Config.Term, in ms
	Avoid    []int  `json:"avoid,omitempty"`    // by founder, the member that it lists as avoided
	Level    uint32 `json:"level,omitempty"`    // of the genesis
	Sessions int    `json:"sessions,omitempty"` // size of the session table
	Replies  int    `json:"replies,omitempty"`  // bytes of the reply cache
	Bursts   bool   `json:"bursts,omitempty"`   // the schedule may exceed the budgets of blocks
	Hold     []int  `json:"hold,omitempty"`     // replicas that confirm no level at first, like those of 0.9 with hold_level
	Signed   bool   `json:"signed,omitempty"`   // clients sign, as they always do if a replica is Byzantine
	Crowd    int    `json:"crowd,omitempty"`    // further clients, which submit operations whenever the others do
	Homes    bool   `json:"homes,omitempty"`    // clients trust one correct founder each
	Watch    int    `json:"watch,omitempty"`    // clients watch events, of which so many are retained
	Changes  bool   `json:"changes,omitempty"`  // the schedule may change the members
	Listed   bool   `json:"listed,omitempty"`   // the replicas admit only their members and the clients
	Devices  bool   `json:"devices,omitempty"`  // the replicas' keys are in external signers
	Restores []int  `json:"restores,omitempty"` // the cluster is restored from a backup before the actions at these positions

	App     appKind `json:"app"`
	Holds   bool    `json:"holds,omitempty"`   // on package state, operations set deadlines, and migrations may fail
	Fresh   bool    `json:"fresh,omitempty"`   // with Holds, the application asks for a fresh time
	Flush   int     `json:"flush,omitempty"`   // a durable application flushes after every this many blocks
	Phase   int     `json:"phase,omitempty"`   // the remainder of the blocks after which it flushes
	Lossy   bool    `json:"lossy,omitempty"`   // snapshots replace bytes that are not UTF-8
	Scratch bool    `json:"scratch,omitempty"` // pbft.Config.Scratch is set
	Views   bool    `json:"views,omitempty"`   // unless it is on package state, it is a pbft.Viewer
	Wrong   []int   `json:"wrong,omitempty"`   // replicas whose program executes opTricky wrongly until it is fixed

	Untested bool `json:"untested,omitempty"` // without Scratch, pbft.Config.SkipSnapshotTest is not set either

	Edition   adoption `json:"edition,omitempty"`   // on package state
	Edition2  bool     `json:"edition2,omitempty"`  // that edition is 2, and not 1
	Edition3  bool     `json:"edition3,omitempty"`  // with Edition2, it is 3; at level 4, the rules adopt none
	Envelopes bool     `json:"envelopes,omitempty"` // on package state and without Bursts, users sign the operations

	Byzantine []int  `json:"byzantine,omitempty"` // ids from Replicas on are those of joiners
	Behaviour string `json:"behaviour,omitempty"` // of the Byzantine replicas, as liar.Parse reads it
	Goal      string `json:"goal,omitempty"`      // that they pursue; see the table of goals

	Draws map[string]uint64 `json:"draws,omitempty"` // fixes the choices of the behaviour that have these labels
}

func (c *config) f() int { return (c.Replicas - 1) / 3 }

// action is one step of a schedule. The table of actions says what the parameters mean for each kind.
type action struct {
	Do string `json:"do"`
	On []int  `json:"on,omitempty"` // positions among the members
	N  int    `json:"n,omitempty"`
	Ms int    `json:"ms,omitempty"`
}

func (a action) duration() time.Duration { return time.Duration(a.Ms) * time.Millisecond }

func (a action) String() string { return jsonLine(a) }

// String returns the text that parseSchedule reads: one line of JSON for the configuration and one for each action.
func (s schedule) String() string {
	lines := []string{jsonLine(s.config)}
	for _, a := range s.actions {
		lines = append(lines, a.String())
	}
	return strings.Join(lines, "\n")
}

func jsonLine(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(b)
}

func parseSchedule(text string) (schedule, error) {
	var s schedule
	dec := json.NewDecoder(strings.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&s.config); err != nil {
		return s, fmt.Errorf("configuration: %w", err)
	}
	for {
		var a action
		switch err := dec.Decode(&a); {
		case errors.Is(err, io.EOF):
			return s, nil
		case err != nil:
			return s, fmt.Errorf("action %d: %w", len(s.actions)+1, err)
		case kindOf(a.Do) == nil:
			return s, fmt.Errorf("action %d: unknown kind %q", len(s.actions)+1, a.Do)
		}
		s.actions = append(s.actions, a)
	}
}
