package audit

import (
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// setEpochs takes a value of the slot with the epoch certificates. It precedes all records of the epoch that it begins
// (spec G7), so each record is checked with the history that the replica had when it wrote that record.
func (a *Auditor) setEpochs(value []byte) {
	a.Epochs, _ = message.ParseEpochCerts(value) // pbft.ReadLogged has accepted it
	a.Members, a.epochsErr = nil, nil
	if n := len(a.Epochs); n > 0 {
		a.Members, a.epochsErr = message.NewMembers(a.Epochs[n-1].Stable.Epoch+1, a.Epochs[n-1].Members)
	}
	if a.validator == nil {
		return
	}
	// Every segment repeats the slot, so only the certificates that are new are verified here.
	history, err := a.validator.Epochs().Extend(crypto.Ed25519{}, a.Epochs...)
	a.epochsErr = err
	if err == nil {
		a.validator = a.validator.For(history)
	}
}

// checkEpochs verifies the newest value of the slot from the genesis on, as a starting replica does (spec G6).
func (a *Auditor) checkEpochs() {
	err := a.epochsErr
	if err == nil && a.Genesis {
		_, err = a.log.Genesis.Epochs(crypto.Ed25519{}, a.Epochs)
	}
	if err != nil {
		a.note(Refused, "the epoch certificates are not valid: %v", err)
	} else if s := a.State; s != nil && s.Epoch > a.Epoch() {
		a.note(Refused, "the hard state is in epoch %d, but the certificates reach only epoch %d", s.Epoch, a.Epoch())
	}
}

// Epoch returns the newest epoch that the log knows.
func (r *Report) Epoch() message.Epoch { return message.Epoch(len(r.Epochs)) }

// Removed reports whether the log's replica is no longer a member, and so never starts again (spec G7).
func (r *Report) Removed() bool {
	return r.Owner != nil && r.Members != nil && r.Members.Index(r.Owner.Replica) < 0
}

// Observer reports whether the log's replica is a member without power (spec G2).
func (r *Report) Observer() bool {
	return r.Owner != nil && r.Members != nil && !r.Removed() && !r.Members.Votes(r.Owner.Replica)
}

// epochOf returns the epoch of a message in a slot.
func epochOf(m message.Message) message.Epoch {
	switch m := m.(type) {
	case *message.PrepareCert:
		return m.Epoch
	case *message.CommitCert:
		return m.Epoch
	case *message.CheckpointCert:
		return m.Epoch
	case *message.Checkpoint:
		return m.Epoch
	case *message.ViewChange:
		return m.Epoch
	case *message.NewView:
		return m.Epoch
	case *message.Leave:
		return m.Epoch
	}
	return 0
}

// checkMessage checks a message in a slot, in its own epoch. A slot keeps its value until a later epoch writes to it
// (spec G8).
func (a *Auditor) checkMessage(m message.Message) error {
	then := a.validator.Epochs().Through(epochOf(m))
	if then == nil {
		return fmt.Errorf("it is of epoch %d, which the log's certificates do not reach", epochOf(m))
	}
	switch m := m.(type) { // a replica has certificates of epochs in which it was no member
	case *message.CheckpointCert:
		return a.validator.CheckpointCert(m)
	case *message.CommitCert:
		return a.validator.CommitCert(m)
	}
	_, err := a.validator.For(then).Verify(a.Owner.Replica, m)
	return err
}

// DescribeMembers lists members in a few words, such as "voters 0, 1 (power 2), 2; observer 4".
func DescribeMembers(list []message.Member) string {
	groups := make(map[string][]string)
	for _, m := range list {
		role, text := "voter", fmt.Sprint(m.ID)
		if m.Power == 0 {
			role = "observer"
		} else if m.Power > 1 {
			text += fmt.Sprintf(" (power %d)", m.Power)
		}
		groups[role] = append(groups[role], text)
	}
	var parts []string
	for _, role := range []string{"voter", "observer"} {
		if ids := groups[role]; len(ids) == 1 {
			parts = append(parts, role+" "+ids[0])
		} else if len(ids) > 1 {
			parts = append(parts, role+"s "+strings.Join(ids, ", "))
		}
	}
	return strings.Join(parts, "; ")
}

// setEpochCerts describes the slot with the epoch certificates by its newest one.
func (r *Record) setEpochCerts(value []byte) {
	if certs, _ := message.ParseEpochCerts(value); len(certs) > 0 {
		last := &certs[len(certs)-1]
		r.setPoint(last.Stable.Point())
		r.Epoch, r.Signers = uint64(last.Stable.Epoch), signers(last.Stable.Votes)
		r.Note = fmt.Sprintf("epoch %d begins after this block, with %s", last.Stable.Epoch+1, DescribeMembers(last.Members))
	}
}

func describeChange(r *message.Request) string {
	c, _, err := r.Change()
	if err != nil {
		return "asks for a change of members that cannot be decoded"
	}
	epoch, _ := r.Changes()
	text := fmt.Sprintf("asks for epoch %d with %s; signed by %s", epoch, DescribeMembers(c.To), strings.Trim(fmt.Sprint(signers(c.Votes)), "[]"))
	if c.IsStep() {
		text += fmt.Sprintf("; step %d of plan %v", c.Step.Index+1, c.Step.Plan)
	}
	if c.Forced {
		text += ", forced"
	}
	return text
}
