// Package faulty implements parameterized performance attacks: Byzantine members that slow a cluster down without
// leaving evidence. The simulated benchmark searches the parameters, and real replicas run the same code.
//
// A faulty member has a correct engine. Its host passes incoming requests through an [Intake], and all other messages
// through [Member.Behaviour]. It starts the engine with [Member.Term], and the others with [Member.Avoid].
package faulty

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Prefix precedes the text of a Member in a benchmarks.Failure.
const Prefix = "faulty:"

// Omit is the delay of a message that is dropped.
const Omit time.Duration = -1

// Member holds the parameters, which all faulty replicas share. A zero field means correct behaviour. The table in
// parameters.go describes each.
type Member struct {
	Replicas []int // in ascending order

	Direct, Forwarded, Overdue, Client time.Duration // delays of incoming requests
	Ramp                               int           // per cent

	Proposals, Pieces, Votes, Checkpoints time.Duration // delays of outgoing messages
	ViewChanges, NewViews                 time.Duration
	Statuses, Blocks, Replies             time.Duration

	Filler, Own, Invented        int // requests per second
	Cover, Fill, Frame, Overload int // likewise, of colluding clients
	Size, Large, Bundle          int

	Forged, Sessionless, Unproposed int // frames per second

	FloodOverdue, FloodLeading, FloodBefore, FloodReads, Pulls bool

	Complain, ClientsComplain bool

	Mute, Lagging, Behind, Ahead, FullWindow, NoTip, Suspect bool

	Overstay, FeignPull bool
	Starve              int

	Convicted, Avoided bool
}

// Parse reads a text such as "replicas=1+2,direct=omit,votes=20ms,mute", for a cluster of n replicas.
func Parse(text string, n int) (Member, error) {
	m := Member{Replicas: []int{1}}
	table := m.parameters()
	var seen []string
	for part := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		i := slices.IndexFunc(table, func(p parameter) bool { return p.name == name })
		if i < 0 {
			return m, fmt.Errorf("a faulty member has no parameter %q; 'twothirds bench --help' lists them", name)
		}
		if slices.Contains(seen, name) {
			return m, fmt.Errorf("the faulty member's parameter %q is given twice", name)
		}
		seen = append(seen, name)
		if err := table[i].set(value); err != nil {
			return m, fmt.Errorf("the faulty member's parameter %q: %w", part, err)
		}
	}
	return m, m.validate(n)
}

// Configured is like Parse for the text in a cluster's configuration, which is empty if all members are correct.
func Configured(text string, n int, signed bool) (Member, error) {
	switch {
	case text == "":
		return Member{}, nil
	case !signed:
		return Member{}, errors.New("faulty members need signed requests, because a cluster without them tolerates crashes only; remove --signed=false")
	}
	return Parse(text, n)
}

// Name returns a text of parameters as one value in a benchmark's name.
func Name(text string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(text), ""), "=", ":")
}

func (m *Member) validate(n int) error {
	switch {
	case len(m.Replicas) > tolerated(n):
		return fmt.Errorf("%d faulty members exceed f = %d of a cluster with %d replicas; increase --replicas", len(m.Replicas), tolerated(n), n)
	case slices.Max(m.Replicas) >= n:
		return fmt.Errorf("the faulty replica %d does not exist; want 0 to %d", slices.Max(m.Replicas), n-1)
	case m.Own+m.Invented == 0 && (m.FloodOverdue || m.FloodLeading || m.FloodBefore):
		return errors.New("flood-overdue, flood-leading and flood-before describe a flood; set own or invented too")
	case m.Own+m.Invented == 0 && !m.clientsSend() && m.Size > 0:
		return errors.New("size describes a flood or colluding clients; set own or invented too, or one of cover, fill, frame and overload")
	case m.Own+m.Invented == 0 && m.Bundle > 0:
		return errors.New("bundle describes a flood; set own or invented too")
	case m.FloodReads && m.Bundle == 0:
		return errors.New("flood-reads describes the bundles of a flood; set bundle too")
	case m.Large > 0 && !m.clientsSend():
		return errors.New("large describes colluding clients; set cover, fill, frame or overload too")
	case m.Ramp > 0 && m.Direct == Omit:
		return errors.New("ramp delays the requests that direct=omit drops; remove one of them")
	}
	return nil
}

func tolerated(n int) int { return (n - 1) / 3 }

// String returns the text that Parse reads.
func (m *Member) String() string {
	var parts []string
	for _, p := range m.parameters() {
		if text := p.text(); text != "" {
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, ",")
}

// Includes reports whether a replica is faulty.
func (m *Member) Includes(replica int) bool { return slices.Contains(m.Replicas, replica) }

// Term returns the term with which a replica's engine must start, given that of the correct replicas.
func (m *Member) Term(replica int, usual time.Duration) time.Duration {
	if m.Overstay && m.Includes(replica) {
		return 1000 * time.Hour
	}
	return usual
}

// Avoid returns the list of avoided members with which a replica's engine must start.
func (m *Member) Avoid(replica int) (ids []message.ReplicaID) {
	if !m.Avoided || m.Includes(replica) {
		return nil
	}
	for _, i := range m.Replicas {
		ids = append(ids, message.ReplicaID(i))
	}
	return ids
}

// Consecutive returns the highest number of faulty primaries that follow each other among n replicas.
func (m *Member) Consecutive(n int) (most int) {
	for _, first := range m.Replicas {
		count := 1
		for m.Includes((first + count) % n) {
			count++
		}
		most = max(most, count)
	}
	return most
}

// Floods reports whether the member or its clients send requests, blocks or pulls that they have no need for.
func (m *Member) Floods() bool {
	return m.Own+m.Invented+m.Forged+m.Sessionless+m.Unproposed > 0 || m.Pulls || m.Lagging || m.clientsSend()
}

// Colludes reports whether faulty clients help the member. The host must run those, which only a simulation does.
func (m *Member) Colludes() bool { return m.clientsSend() || m.ClientsComplain }

func (m *Member) clientsSend() bool { return m.Cover+m.Fill+m.Frame+m.Overload > 0 }
