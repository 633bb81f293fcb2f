package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// describeKind returns the kind of a message, and its epoch if that is not the first.
func describeKind(m message.Message) string {
	if e := epochOf(m); e > 0 {
		return fmt.Sprintf("%v epoch %d", m.Kind(), e)
	}
	return m.Kind().String()
}

// Describe formats a message on one line for traces.
func Describe(m message.Message) string {
	k := describeKind(m)
	switch m := m.(type) {
	case *message.PrePrepare:
		return fmt.Sprintf("%v view %d %v on %v", k, m.Header.View, m.Point(), m.Parent)
	case *message.Body:
		return fmt.Sprintf("%v view %d seq %d, %d bytes", k, m.Header.View, m.Header.Seq, len(m.Raw))
	case *message.Piece:
		return fmt.Sprintf("%v %d of epoch %d view %d seq %d root %v, %d of %d bytes", k, m.Index, m.Epoch, m.View, m.Seq, m.Root, len(m.Data), m.Size)
	case *message.Prepare:
		return fmt.Sprintf("%v view %d base %d %v", k, m.View, m.Base, m.Point())
	case *message.Commit:
		return fmt.Sprintf("%v view %d %v", k, m.View, m.Point())
	case *message.Suspect:
		return fmt.Sprintf("%v view %d decided %d", k, m.View, m.Decided)
	case *message.Leave:
		return fmt.Sprintf("%v to view %d: %d suspects, %d changes, proof %v", k, m.View, len(m.Suspects), len(m.Changes), m.Proof != nil)
	case *message.ViewChange:
		return fmt.Sprintf("%v view %d rank %v %v", k, m.View, m.Rank, m.Chain)
	case *message.NewView:
		if m.Cert == nil {
			return fmt.Sprintf("%v view %d base root", k, m.View)
		}
		return fmt.Sprintf("%v view %d base %v", k, m.View, m.Cert.Point())
	case *message.Checkpoint:
		return fmt.Sprintf("%v %v state %v", k, m.Point(), m.State)
	case *message.PrepareCert:
		return fmt.Sprintf("%v rank %v %v", k, m.Rank(), m.Chain)
	case *message.CommitCert:
		return fmt.Sprintf("%v view %d %v", k, m.View, m.Point())
	case *message.CheckpointCert:
		return fmt.Sprintf("%v %v", k, m.Point())
	case *message.Status:
		return fmt.Sprintf("%v view %d/%d tip %d certified %d decided %d stable %d nonce %d echo %d",
			k, m.Entered, m.Target, m.Tip, m.Certified, m.Decided, m.Stable, m.Nonce, m.Echo)
	case *message.Fetch:
		return fmt.Sprintf("%v from %v to %v bodies %v", k, m.From, m.Want, m.Bodies)
	case *message.Blocks:
		return fmt.Sprintf("%v %d from %v commit %v stable %v prepare %v", k, len(m.Blocks), m.From, m.Commit != nil, m.Stable != nil, m.Prepare != nil)
	case *message.FetchView:
		return fmt.Sprintf("%v %d", k, m.View)
	case *message.FetchPoint:
		return fmt.Sprintf("%v %x", k, m.ID)
	case *message.ReadPoint:
		return fmt.Sprintf("%v %x epoch %d seq %d abstains %v", k, m.ID, m.Epoch, m.Seq, m.Abstains)
	case *message.Snapshot:
		return fmt.Sprintf("%v %d root %v", k, m.Seq, m.Root)
	case *message.Holds:
		seqs := make([]message.Seq, len(m.Snapshots))
		for i := range m.Snapshots {
			seqs[i] = m.Snapshots[i].Seq
		}
		return fmt.Sprintf("%v blocks from %d states %v", k, m.First, seqs)
	case *message.FetchState:
		return fmt.Sprintf("%v %d part %d", k, m.Seq, m.Part)
	case *message.State:
		return fmt.Sprintf("%v %d part %d, %d bytes", k, m.Seq, m.Part, len(m.Data))
	}
	return describeForClients(k, m)
}

// describeForClients formats the messages that clients send or receive. k is the kind.
func describeForClients(k string, m message.Message) string {
	switch m := m.(type) {
	case *message.EpochStatus:
		return fmt.Sprintf("%v %d certificate %v", k, m.Epoch, m.Cert != nil)
	case *message.Read:
		if m.Hashes {
			k += " for hashes"
		}
		if len(m.Challenges) > 0 {
			k += fmt.Sprintf(" (certified, topic %d)", m.Topic)
		}
		return fmt.Sprintf("%v %x epoch %d stale %v at least %d queries %x", k, m.ID, m.Epoch, m.Stale, m.AtLeast, m.Queries)
	case *message.Answers:
		tails := make([][]byte, len(m.List))
		for i, answer := range m.List {
			tails[i] = tail(answer)
		}
		return fmt.Sprintf("%v %x seq %d ordered %v %x", k, m.ID, m.Seq, m.Ordered, tails)
	case *message.Watch:
		return fmt.Sprintf("%v %x epoch %d after %d wait %v", k, m.ID, m.Epoch, m.After, m.Wait)
	case *message.Events:
		return fmt.Sprintf("%v %x seq %d refusal %d removed %d last %d, %d events", k, m.ID, m.Seq, m.Refusal, m.Removed, m.Last, len(m.List))
	case *message.Requests:
		return fmt.Sprintf("%v %d", k, len(m.List))
	}
	return k
}
