// Package statuspage makes the JSON object that a replica serves at /status.
package statuspage

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// Report is the JSON object that a replica serves at /status. docs/status.md describes each key.
type Report struct {
	Replica   uint32              `json:"replica"`
	Cluster   string              `json:"cluster"`
	Problems  []Problem           `json:"problems"`
	Role      string              `json:"role"`
	Epoch     uint64              `json:"epoch"`
	F         uint64              `json:"f"`
	Members   []Member            `json:"members"`
	View      uint64              `json:"view"`
	Target    uint64              `json:"target"`
	Primary   uint32              `json:"primary"`
	Decided   uint64              `json:"decided"`
	Executed  uint64              `json:"executed"`
	Stable    uint64              `json:"stable"`
	Requests  uint64              `json:"requests"`
	Pending   int                 `json:"pending"`
	Prepares  uint64              `json:"prepares"`
	Commits   uint64              `json:"commits"`
	Timeout   string              `json:"timeout"`
	Waiting   string              `json:"waiting"`
	Condition string              `json:"condition"`
	Margin    int64               `json:"margin"`
	Links     int                 `json:"links"`
	Peers     []Peer              `json:"peers"`
	ViewWhy   string              `json:"view_why,omitempty"`
	Handovers uint64              `json:"handovers"`
	Avoided   []message.ReplicaID `json:"avoided,omitempty"`
	StateSeq  uint64              `json:"state_seq"`
	State     string              `json:"state"`
	Version   uint32              `json:"version,omitempty"`
	Offered   uint32              `json:"offered,omitempty"`
	Edition   int                 `json:"edition,omitempty"`
	Migration string              `json:"migration_problem,omitempty"`
	Clock     string              `json:"clock_problem,omitempty"`
	Time      string              `json:"agreed_time,omitempty"`
	WaitsFor  []uint32            `json:"waits_for,omitempty"`
	Level     Level               `json:"level"`
	Learner   string              `json:"learner,omitempty"`
	Room      *Room               `json:"room,omitempty"`
	Evidence  []string            `json:"evidence"`
	Error     string              `json:"error,omitempty"`
}

// These match the beginning of a line with a key, and a list of numbers, in indented JSON.
var (
	spacedKey  = regexp.MustCompile(`(?m)^( *"\w+":) `)
	numberList = regexp.MustCompile(`\[\n[\s\d,]+\]`)
)

// Indented returns the report with one key on each line. No space follows a colon, and a list of numbers stays on its
// line, because scripts that were written for the compact form search for text such as "waits_for":[0].
func (r Report) Indented() []byte {
	b, _ := json.MarshalIndent(r, "", "  ") // every field has an encoding
	b = spacedKey.ReplaceAll(b, []byte("$1"))
	b = numberList.ReplaceAllFunc(b, func(list []byte) []byte { return bytes.Join(bytes.Fields(list), nil) })
	return append(b, '\n')
}

// Problem reports a condition that needs the operator.
type Problem struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// Member reports one member of the current epoch.
type Member struct {
	Replica uint32 `json:"replica"`
	Power   uint64 `json:"power"`
	Key     string `json:"key"`
	Address string `json:"address,omitempty"`
}

// setMembers sets the fields that describe an epoch, and the replica's role in it.
func (r *Report) setMembers(members *message.Members) {
	r.Epoch, r.F = uint64(members.Epoch()), members.Quorums().F()
	for _, m := range members.List() {
		r.Members = append(r.Members, Member{Replica: uint32(m.ID), Power: m.Power, Key: hex.EncodeToString(m.Key[:]), Address: m.Address})
	}
	switch self := message.ReplicaID(r.Replica); {
	case members.Index(self) < 0:
		r.Role = "removed"
	case r.Learner != "":
		r.Role = "learner"
	case members.Votes(self):
		r.Role = "voter"
	default:
		r.Role = "observer"
	}
}

// Level reports the feature level.
type Level struct {
	Current   uint32              `json:"current"`
	Supported uint32              `json:"supported"`
	Waits     []message.ReplicaID `json:"waits_for,omitempty"`
}

// Peer reports the connection to another member.
type Peer struct {
	Replica uint32 `json:"replica"`
	Addr    string `json:"addr"`
	Dialled string `json:"dialled,omitempty"`
	Linked  bool   `json:"linked"`
	Wrong   string `json:"wrong,omitempty"`
}

// Room reports disk usage, log compaction and state transfer.
type Room struct {
	First        uint64    `json:"first"`
	Log          uint64    `json:"log"`
	Snapshots    uint64    `json:"snapshots"`
	Floor        string    `json:"floor"`
	Differ       string    `json:"differ,omitempty"`
	Unrestorable string    `json:"unrestorable,omitempty"`
	Fetching     *Fetching `json:"fetching,omitempty"`
}

// Fetching reports the progress of a snapshot download.
type Fetching struct {
	Block uint64 `json:"block"`
	Bytes uint64 `json:"bytes"`
	Of    uint64 `json:"of"`
	Rate  uint64 `json:"rate"`
	Left  string `json:"left"`
}

func makeRoom(s *pbft.Room) *Room {
	r := &Room{First: uint64(s.First), Log: s.Log, Snapshots: s.Snapshots, Floor: s.Floor, Differ: s.Differ, Unrestorable: s.Unrestorable}
	if f := s.Fetching; f != nil {
		r.Fetching = &Fetching{Block: uint64(f.Seq), Bytes: f.Bytes, Of: f.Of, Rate: f.Rate, Left: f.Left.String()}
	}
	return r
}

func makePeers(list []pbft.Peer) []Peer {
	out := make([]Peer, len(list))
	for i, p := range list {
		out[i] = Peer{Replica: uint32(p.Replica), Addr: p.Addr, Linked: p.Connected}
		if p.Dialled != p.Addr {
			out[i].Dialled = p.Dialled
		}
		if p.Wrong != nil {
			out[i].Wrong = p.Wrong.Error()
		}
	}
	return out
}

// SameState reports whether two replicas have executed the same number of blocks and show the same state digest for the
// same block.
func (r *Report) SameState(o *Report) bool {
	return r.Executed == o.Executed && r.StateSeq == o.StateSeq && r.State == o.State
}

// The page asks the application for its digest only if a block was executed since the last one, and at most once in
// stateEvery. It waits for stateWait at most, and otherwise shows the last digest with its block.
const (
	stateEvery = 100 * time.Millisecond
	stateWait  = 100 * time.Millisecond
)

// Page is the status page of a replica, across its restarts. It is safe for concurrent use.
type Page struct {
	asked atomic.Pointer[clock.Instant] // when the application was last asked for its digest
}

// status returns the replica's status, with a recent digest.
func (p *Page) status(ctx context.Context, r *pbft.Replica) pbft.Status {
	s, now, last := r.Status(), clock.System().Now(), p.asked.Load()
	if last != nil && (hasState(&s) && s.StateSeq == s.Executed || now.Sub(*last) < stateEvery) || !p.asked.CompareAndSwap(last, &now) {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, stateWait)
	defer cancel()
	_, _, _ = r.State(ctx) // Status has the digest if this succeeds
	return r.Status()
}

// hasState reports whether the application has computed a digest. Until then State and StateSeq are both zero.
func hasState(s *pbft.Status) bool { return s.StateSeq > 0 || s.State != pbft.Digest{} }

// Report returns the current status of r.
func (p *Page) Report(ctx context.Context, r *pbft.Replica) Report {
	s := p.status(ctx, r)
	out := Report{
		Replica: uint32(s.Replica), View: uint64(s.View), Target: uint64(s.Target), Primary: uint32(s.Primary),
		Decided: uint64(s.Decided.Seq), Executed: uint64(s.Executed), Stable: uint64(s.Stable.Seq), Requests: s.Stats.Requests,
		Pending: s.Pending, Prepares: s.Stats.Prepares, Commits: s.Stats.Commits, Handovers: s.Stats.Handovers, Timeout: s.Timeout.String(),
		Waiting: s.Waiting, Condition: s.Condition.String(), Margin: s.Margin, Peers: makePeers(s.Peers), ViewWhy: core.Why(s.Left), Evidence: []string{},
		Version: s.Versions.Played, Offered: s.Versions.Offered, Learner: s.Learner, Room: makeRoom(&s.Room), Level: Level(s.Level),
	}
	out.setMembers(r.Members())
	out.Cluster, out.Problems = r.Door().Cluster().Hex(), []Problem{}
	for _, p := range s.Problems {
		out.Problems = append(out.Problems, Problem(p))
	}
	if !s.AgreedTime.IsZero() {
		out.Time = s.AgreedTime.Format(time.RFC3339Nano)
	}
	out.Edition = s.Versions.Edition
	out.Migration, out.Avoided = s.Versions.Problem, s.Avoided
	if s.Wall != nil {
		out.Clock = s.Wall.Error()
	}
	for _, id := range s.Versions.Waits {
		out.WaitsFor = append(out.WaitsFor, uint32(id))
	}
	for _, l := range s.Links {
		if l.Connected {
			out.Links++
		}
	}
	if s.Err != nil {
		out.Error = s.Err.Error()
	}
	if hasState(&s) {
		out.StateSeq, out.State = uint64(s.StateSeq), hex.EncodeToString(s.State[:])
	}
	for _, e := range r.Evidence() {
		if b, err := wire.AppendEvidence(nil, e); err == nil {
			out.Evidence = append(out.Evidence, hex.EncodeToString(b))
		}
	}
	return out
}
