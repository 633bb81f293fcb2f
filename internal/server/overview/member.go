package overview

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/internal/base/founding"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/version"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Limits on what a replica reports.
const (
	applicationSlow  = time.Second
	applicationStuck = 10 * time.Second
)

func describe(m message.Member, address string, o *Observation) Member {
	out := Member{Replica: m.ID, Address: printable(address), Power: m.Power, Role: "voter"}
	if m.Power == 0 {
		out.Role = "observer"
	}
	h := o.Health
	if h == nil {
		return out
	}
	if h.Learner {
		out.Role = "learner"
	}
	program, goRelease := version.SplitGo(printable(h.Program))
	out.Report = &Report{
		Epoch: h.Epoch, View: h.View, Decided: h.Decided, Executed: h.Executed, Margin: h.Margin, Condition: core.Condition(h.Condition).String(),
		Problems: namesOf(h), Program: program, Go: goRelease, Level: h.Level, LevelSupported: h.LevelSupported,
		Application: h.Application, ApplicationSupported: h.ApplicationSupported, Mute: h.Mute, Again: o.Again,
	}
	return out
}

// problemsOf returns the kinds of problems that a member reports and that this release knows.
func problemsOf(h *message.Health) (kinds []measure.ProblemKind) {
	for kind := range measure.ProblemKinds {
		if h.Problems&(1<<kind) != 0 {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

func namesOf(h *message.Health) (names []string) {
	for _, kind := range problemsOf(h) {
		names = append(names, kind.String())
	}
	return names
}

// summaryOf describes the problems that a member reports about itself, or returns "" if it has none.
func summaryOf(h *message.Health) string {
	var summaries []string
	for _, kind := range problemsOf(h) {
		if !kind.BlamesPeer() {
			summaries = append(summaries, kind.Summary())
		}
	}
	if h.Problems>>measure.ProblemKinds != 0 {
		summaries = append(summaries, "it has a problem that this release does not know")
	}
	if summaries == nil {
		return ""
	}
	return strings.Join(summaries, "; ") + ". Its /status and its log have the details"
}

// noteBlame notes the problems that members report about others, and reports whether there are any. They do not count
// against the reporters, or one faulty member could make all correct ones look degraded.
func (j *judge) noteBlame() (blamed bool) {
	for kind := range measure.ProblemKinds {
		var reporters []message.ReplicaID
		for i, o := range j.seen {
			if kind.BlamesPeer() && o.Health != nil && slices.Contains(problemsOf(o.Health), kind) {
				reporters = append(reporters, j.Members[i].Replica)
			}
		}
		if reporters != nil {
			blamed = true
			j.notef("The replicas %v report %s. Their /status names that member.", reporters, kind.Summary())
		}
	}
	return blamed
}

// noteMute names the working voters that say that they do not vote fully yet. They count towards the margin, because the
// view change that a further failure would cause also ends their muteness (spec R2, S4).
func (j *judge) noteMute() {
	for i, m := range j.Members {
		if j.works(i) && m.Report.Mute {
			j.notef("Replica %d does not vote fully until the next view, which begins within a term. Wait for that before you restart another voter.", m.Replica)
		}
	}
}

// printable replaces everything that a terminal might interpret.
func printable(text string) string {
	return strings.Map(func(c rune) rune {
		if c < ' ' || c > '~' {
			return '?'
		}
		return c
	}, text)
}

// foreign reports whether a replica has another genesis.
func (j *judge) foreign(o *Observation) bool {
	return !o.Cluster.IsZero() && o.Cluster != j.cluster.Epochs.Cluster()
}

// state judges one member, and says why it is not healthy.
func (j *judge) state(i int) (State, string) {
	o := &j.seen[i]
	switch {
	case j.foreign(o):
		return stateRefused, "it belongs to cluster " + o.Cluster.Hex() + cmp.Or(founding.Others(j.cluster.Genesis).Advice(o.Cluster), "; check --genesis")
	case o.Health != nil:
		if state, why := j.failure(o.Health); state != "" {
			return state, why
		}
		if why := cmp.Or(j.trouble(o.Health, o.Earlier), summaryOf(o.Health)); why != "" {
			return stateDegraded, why
		}
		return stateHealthy, ""
	case !o.Connected:
		return j.linkFailure(o.LinkErr)
	}
	return stateUnresponsive, "it accepts the connection, but does not answer"
}

// failure returns why a member that has answered does not count towards a quorum, or "" if it does.
func (j *judge) failure(h *message.Health) (State, string) {
	switch age, busy, condition := duration(h.AgeMillis), duration(h.BusyMillis), core.Condition(h.Condition); {
	case condition == core.Stopped:
		return stateStopped, "it is stopping or has halted; see its log"
	case age >= measure.LoopStuck:
		return stateStuck, fmt.Sprintf("its protocol loop has not run for %v", age)
	case h.DownloadSize > 0:
		return stateDownloading, fmt.Sprintf("it has %d of %d MiB of a snapshot", min(h.Downloaded, h.DownloadSize)>>20, (h.DownloadSize-1)>>20+1)
	case busy >= applicationStuck:
		return stateStuck, fmt.Sprintf("its application has been in one call for %v", busy)
	case h.Learner:
		return stateNotVoting, j.describeLearner()
	case condition == core.AwaitsSigner:
		return stateNotVoting, "its external signer fails or hangs; its /status has the cause"
	case h.Epoch < j.Epoch:
		return stateLagging, fmt.Sprintf("it is still in epoch %d", h.Epoch)
	case h.Newcomer:
		return stateIsolated, "its log is new, and it has not heard from a quorum yet"
	case h.Margin < 0:
		return stateIsolated, fmt.Sprintf("it hears from voting power %d, and a quorum is %d", max(int64(j.Quorum)+h.Margin, 0), j.Quorum)
	case h.Decided < j.reached:
		return stateLagging, fmt.Sprintf("it is at block %d, and others had reached block %d a second earlier", h.Decided, j.reached)
	}
	return "", ""
}

// trouble returns what is wrong with a member that still counts, or "". earlier may be nil.
func (j *judge) trouble(h, earlier *message.Health) string {
	switch busy, condition := duration(h.BusyMillis), core.Condition(h.Condition); {
	case h.Epoch > j.Epoch:
		return fmt.Sprintf("it claims epoch %d, which no certificate proves", h.Epoch)
	case h.Target != h.View:
		return fmt.Sprintf("it is changing to view %d", h.Target)
	case j.View != nil && h.View != *j.View:
		return fmt.Sprintf("it claims view %d, but the others are in view %d", h.View, *j.View)
	case busy >= applicationSlow:
		return fmt.Sprintf("its application has been in one call for %v", busy)
	case h.Executed < j.reached:
		return fmt.Sprintf("its application is at block %d, and others had executed block %d a second earlier", h.Executed, j.reached)
	case earlier == nil:
		return ""
	case j.saying(func(other *message.Health) bool { return other.Decided < min(earlier.Executed, h.Executed) }) >= j.Quorum:
		return fmt.Sprintf("it claims block %d, but only block %d is confirmed", h.Executed, j.Executed)
	case h.Decided == earlier.Decided && condition != core.Idle && core.Condition(earlier.Condition) != core.Idle:
		return fmt.Sprintf("it makes no progress, and its condition is %q", condition)
	}
	return ""
}

// linkFailure explains why there is no link. The texts are constants, because errors may quote a peer.
func (j *judge) linkFailure(err error) (State, string) {
	if other, ok := errors.AsType[*transport.IdentityError](err); ok {
		if id, member := j.cluster.Find(other.Peer); member {
			return stateUnreachable, fmt.Sprintf("its address leads to replica %d", id)
		}
		return stateUnreachable, "the process at its address has another key"
	}
	_, unresolved := errors.AsType[*net.DNSError](err)
	reason, _ := errors.AsType[transport.Reason](err)
	switch {
	case errors.Is(err, addrbook.ErrUndialable):
		return stateUnreachable, err.Error()
	case errors.Is(err, transport.ReasonNotAdmitted):
		return stateRefused, "it accepts only the clients in its client_keys; pass one with --client-key"
	case errors.Is(err, transport.ReasonClientsFull), errors.Is(err, transport.ReasonEvicted):
		return stateRefused, "it has as many clients as it accepts"
	case errors.Is(err, syscall.ECONNREFUSED):
		return stateUnreachable, "nothing listens at its address"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return stateUnreachable, "there is no route to its host"
	case unresolved:
		return stateUnreachable, "its host name cannot be resolved"
	case err == nil, reason == transport.ReasonTimeout:
		return stateUnreachable, "no answer in time; it may be paused, starting or cut off"
	case reason != 0:
		return stateUnreachable, "no connection: " + reason.String()
	}
	return stateUnreachable, "no connection"
}

// duration converts milliseconds, and rounds down to seconds.
func duration(millis uint32) time.Duration { return time.Duration(millis/1000) * time.Second }
