package overview

import "github.com/twothirds-bft/twothirds/pbft/message"

// Verdict is the health of a cluster in one word.
type Verdict string

// The verdicts.
const (
	Healthy  Verdict = "healthy"   // nothing is wrong with any member
	Degraded Verdict = "degraded"  // a quorum works, but something is wrong or cannot be confirmed
	NoQuorum Verdict = "no-quorum" // too few members work, as seen from here
	Unknown  Verdict = "unknown"   // too many members refuse this client or have another genesis
)

// State is the health of a member in one word. The comments of the constants are rows in docs/status.md.
type State string

// The states of members that count towards a quorum.
const (
	// The member answers, and no other state applies.
	stateHealthy State = "healthy"
	// The member makes no progress, is changing views, hears from fewer members than its peers do, or disagrees with them.
	// Or its application is behind, or has been in one call for a second. Or it has a [problem](#problems) other than
	// `peer_clock` and `convicted`, which blame another member.
	stateDegraded State = "degraded"
)

// The states of members that do not.
const (
	// There is no connection. A member whose signer fails accepts no connection.
	stateUnreachable State = "unreachable"
	// The member does not accept this client's key, is at its connection limit, or has another genesis.
	stateRefused State = "refused"
	// The member is connected, but does not answer.
	stateUnresponsive State = "unresponsive"
	// Its protocol loop has not run for 3 s, or an application call has lasted 10 s.
	stateStuck State = "stuck"
	// The member has halted.
	stateStopped State = "stopped"
	// The member is downloading a snapshot.
	stateDownloading State = "downloading"
	// Its log is more than a second behind, or it is in an earlier epoch.
	stateLagging State = "lagging"
	// The member is a learner, its `again` differs from that of most working members, or its signer fails.
	stateNotVoting State = "not-voting"
	// The member does not hear from a quorum. The cause may be
	// [its own disk or links](monitoring.md#a-replica-is-unreachable).
	stateIsolated State = "isolated"
)

// Overview describes a cluster. The help of "twothirds status" lists its JSON keys. All texts are printable ASCII.
type Overview struct {
	Cluster  string             `json:"cluster"` // the id of the local genesis, in hexadecimal
	Verdict  Verdict            `json:"verdict"`
	Epoch    message.Epoch      `json:"epoch"`
	View     *message.View      `json:"view"`    // nil unless a weak quorum is in one view
	Primary  *message.ReplicaID `json:"primary"` // of View
	Executed message.Seq        `json:"executed"`
	Power    uint64             `json:"power"`
	Quorum   uint64             `json:"quorum"`
	Margin   int64              `json:"margin"`   // working voting power beyond a quorum
	Survives int                `json:"survives"` // how many more members may fail, whichever they are
	Members  []Member           `json:"members"`
	Avoided  []Avoided          `json:"avoided,omitempty"`
	Slow     []Slow             `json:"slow,omitempty"`
	Notes    []string           `json:"notes,omitempty"`
}

// Avoided describes a member that some members do not want as their primary.
type Avoided struct {
	Replica   message.ReplicaID   `json:"replica"`
	By        []message.ReplicaID `json:"by"`
	Effective bool                `json:"effective"` // they are a weak quorum or include the member, so it loses its turns
}

// Slow describes a member under which requests wait far longer than under others, as a weak quorum has seen.
type Slow struct {
	Replica     message.ReplicaID   `json:"replica"`
	By          []message.ReplicaID `json:"by"`
	WaitMillis  uint32              `json:"wait_ms"`  // a weak quorum reports at least this wait under the member
	UsualMillis uint32              `json:"usual_ms"` // a weak quorum reports at most this wait under others
	Advice      string              `json:"advice"`
}

// Member describes one member.
type Member struct {
	Replica message.ReplicaID `json:"replica"`
	Address string            `json:"address"`
	Power   uint64            `json:"power"`
	Role    string            `json:"role"`
	State   State             `json:"state"`
	Reason  string            `json:"reason,omitempty"`
	Report  *Report           `json:"report,omitempty"` // nil if it has not answered
}

// Report is what a member says about itself.
type Report struct {
	Epoch                message.Epoch `json:"epoch"`
	View                 message.View  `json:"view"`
	Decided              message.Seq   `json:"decided"`
	Executed             message.Seq   `json:"executed"`
	Margin               int64         `json:"margin"`
	Condition            string        `json:"condition"`
	Mute                 bool          `json:"mute,omitempty"`     // it does not vote fully before the next view
	Problems             []string      `json:"problems,omitempty"` // the kinds
	Again                uint64        `json:"again,omitempty"`    // the recovery generation
	Program              string        `json:"program"`
	Go                   string        `json:"go,omitempty"` // the release of Go
	Level                uint32        `json:"level"`
	LevelSupported       uint32        `json:"level_supported"`
	Application          uint32        `json:"application"`
	ApplicationSupported uint32        `json:"application_supported"`
}
