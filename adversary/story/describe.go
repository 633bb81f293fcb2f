package story

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// messageText describes the kind and the content of a message.
func (s *Story) messageText(m message.Message) string {
	return strings.TrimSpace(m.Kind().String() + " " + s.describeMessage(m))
}

// describeMessage describes the content of a message, without its kind.
func (s *Story) describeMessage(m message.Message) string {
	n := &s.names
	switch m := m.(type) {
	case *message.PrePrepare:
		return fmt.Sprintf("block %s on %s", n.of(m.Point()), n.of(message.Point{Seq: m.Header.Seq - 1, Chain: m.Parent}))
	case *message.Body:
		p := message.PrePrepare{Parent: m.Parent, Header: m.Header}
		return fmt.Sprintf("of block %s", n.of(p.Point()))
	case *message.Piece:
		return fmt.Sprintf("%d of block %s (view %s)", m.Index, seqName(m.Seq), seqName(message.Seq(m.View)))
	case *message.Prepare:
		return fmt.Sprintf("%s (view %s, base %s)", n.of(m.Point()), seqName(message.Seq(m.View)), seqName(m.Base))
	case *message.Commit:
		return fmt.Sprintf("%s (view %s)", n.of(m.Point()), seqName(message.Seq(m.View)))
	case *message.Suspect:
		return fmt.Sprintf("of view %d (decided %s)", m.View, seqName(m.Decided))
	case *message.Leave:
		return leave(m)
	case *message.ViewChange:
		return fmt.Sprintf("to view %s, reports %s", seqName(message.Seq(m.View)), s.rank(m.Rank, m.Chain))
	case *message.NewView:
		base := "the root"
		if m.Cert != nil {
			base = s.rank(m.Cert.Rank(), m.Cert.Chain)
		}
		return fmt.Sprintf("%d, base %s, from VIEW-CHANGEs of %s", m.View, base, changers(m.Changes))
	case *message.Checkpoint:
		return fmt.Sprintf("at %s, state %.4s", n.of(m.Point()), m.State)
	case *message.PrepareCert:
		return fmt.Sprintf("(prepare certificate) of %s (view %d, base %d), %s", n.of(m.Point()), m.View, m.Base, votes(m.Votes, m.Seq))
	case *message.CommitCert:
		return fmt.Sprintf("of %s (view %d), %s", n.of(m.Point()), m.View, votes(m.Votes, m.Seq))
	case *message.CheckpointCert:
		return fmt.Sprintf("checkpoint at %s, %s", n.of(m.Point()), votes(m.Votes, m.Seq))
	}
	return s.describeUnsigned(m)
}

// describeUnsigned describes the content of unsigned messages.
func (s *Story) describeUnsigned(m message.Message) string {
	n := &s.names
	switch m := m.(type) {
	case *message.Status:
		return fmt.Sprintf("view %s, tip %s, certified %s, decided %s, stable %s",
			seqName(message.Seq(m.Entered)), seqName(m.Tip), seqName(m.Certified), seqName(m.Decided), seqName(m.Stable))
	case *message.Fetch:
		if m.Want.Chain.IsZero() {
			return fmt.Sprintf("decided blocks after %s", n.of(m.From))
		}
		return fmt.Sprintf("blocks after %s up to %s", n.of(m.From), n.of(m.Want))
	case *message.Blocks:
		return s.blocks(m)
	case *message.FetchView:
		return fmt.Sprintf("view %d", m.View)
	case *message.FetchPoint:
		return fmt.Sprintf("round %d", uint16(m.ID))
	case *message.ReadPoint:
		return joined(fmt.Sprintf("round %d: block %s of epoch %d", uint16(m.ID), seqName(m.Seq), m.Epoch), []phrase{{m.Abstains, ", abstains"}})
	case *message.Requests:
		return requests(m)
	case *message.Read:
		return read(m)
	case *message.Answers:
		return answers(m)
	case *message.Watch:
		return watch(m)
	case *message.Events:
		return events(m)
	case *message.Reply:
		if m.Code != message.ReplyOK {
			return cmp.Or(replyCodes[m.Code], fmt.Sprintf("code %d", m.Code))
		}
		if len(m.Result) == 0 {
			return "from block " + seqName(m.Seq)
		}
		return fmt.Sprintf("%s from block %s", readable(m.Result), seqName(m.Seq))
	}
	return ""
}

var replyCodes = map[message.ReplyCode]string{
	message.ReplyExpired:   "session expired",
	message.ReplyRefused:   "refused",
	message.ReplyBusy:      "busy",
	message.ReplyForgotten: "result no longer stored",
	message.ReplyFull:      "session table full",
	message.ReplyRejected:  "rejected by the application",
	message.ReplyPostponed: "postponed",
}

func leave(m *message.Leave) string {
	var why []string
	if len(m.Suspects) > 0 {
		var who []string
		for i := range m.Suspects {
			who = append(who, fmt.Sprint(m.Suspects[i].Signer))
		}
		why = append(why, "SUSPECTs of "+strings.Join(who, ", "))
	}
	if len(m.Changes) > 0 {
		why = append(why, "VIEW-CHANGEs of "+changers(m.Changes))
	}
	if m.Proof != nil {
		why = append(why, fmt.Sprintf("evidence against replica %d", m.Proof.Culprit))
	}
	return fmt.Sprintf("for view %d: %s", m.View, strings.Join(why, ", "))
}

func (s *Story) blocks(m *message.Blocks) string {
	chain, list := m.From.Chain, []string{}
	for i := range m.Blocks {
		chain = chain.Extend(m.Blocks[i].Header.Digest())
		list = append(list, s.names.of(message.Point{Seq: m.Blocks[i].Header.Seq, Chain: chain}))
	}
	text := strings.Join(list, ", ")
	if len(m.Blocks) > 0 && m.Blocks[0].Raw == nil {
		text += " (headers only)"
	}
	switch {
	case m.Commit != nil:
		text += " and their commit certificate"
	case m.Stable != nil:
		text += " and the checkpoint that covers them"
	case m.Prepare != nil:
		text += fmt.Sprintf(" and PREPARE %s of their primary", s.names.of(m.Prepare.Point()))
	}
	return text
}

// rank describes a prepare certificate.
func (s *Story) rank(r message.Rank, chain message.Digest) string {
	if r == (message.Rank{}) {
		return "the root"
	}
	return fmt.Sprintf("prepare certificate (view %s, block %s)", seqName(message.Seq(r.View)), s.names.of(message.Point{Seq: r.Seq, Chain: chain}))
}

func changers(list []message.ViewChange) string {
	var who []string
	for i := range list {
		who = append(who, fmt.Sprint(list[i].Signer))
	}
	return strings.Join(who, ", ")
}

// votes names the signers of a certificate for block seq. Votes are cumulative, so one may be for a later block.
func votes(list []message.CertVote, seq message.Seq) string {
	var who []string
	for _, v := range list {
		who = append(who, joined(fmt.Sprint(v.Signer), []phrase{{v.Seq != seq, " (for block " + seqName(v.Seq) + ")"}}))
	}
	return "with votes of replicas " + strings.Join(who, ", ")
}

func requests(m *message.Requests) string {
	var what []string
	for i := range m.List {
		switch r := &m.List[i]; r.Type {
		case message.RequestOpen:
			what = append(what, "to open a session")
		case message.RequestReserve:
			what = append(what, "to reserve a session")
		case message.RequestQuery:
			what = append(what, fmt.Sprintf("query %d of session %d", r.Number, r.Session.Seq))
		default:
			what = append(what, fmt.Sprintf("operation %d of session %d", r.Number, r.Session.Seq))
		}
	}
	return strings.Join(what, "; ")
}

// readable returns values as quoted text, or in hexadecimal if they are not text.
func readable(values ...[]byte) string {
	var list []string
	for _, value := range values {
		list = append(list, strings.TrimPrefix(pbft.DescribeOp(nil, value), "0x"))
	}
	return strings.Join(list, " ")
}

// read describes a READ. The low bits of its id suffice to match it with its answers.
func read(m *message.Read) string {
	text := fmt.Sprintf("%d of [%s]", uint16(m.ID), readable(m.Queries...))
	if m.Stale {
		text += ", stale"
	}
	if m.AtLeast > 0 {
		text += ", from block " + seqName(m.AtLeast) + " on"
	}
	return text
}

func answers(m *message.Answers) string {
	if len(m.List) == 0 {
		return fmt.Sprintf("to %d: abstains", uint16(m.ID))
	}
	return fmt.Sprintf("to %d: [%s] from block %s", uint16(m.ID), readable(m.List...), seqName(m.Seq))
}

func watch(m *message.Watch) string {
	text := fmt.Sprintf("%d after event %d", uint16(m.ID), m.After)
	if m.Wait {
		text += ", waiting"
	}
	return text
}

func events(m *message.Events) string {
	text := fmt.Sprintf("to %d: ", uint16(m.ID))
	if m.Refusal != 0 {
		return text + "refuses"
	}
	for _, e := range m.List {
		text += fmt.Sprintf("%.8x of block %s, ", e.Data, seqName(e.Block))
	}
	return text + fmt.Sprintf("has emitted %d and removed %d", m.Last, m.Removed)
}

// proofs describes what each kind of evidence proves (spec E1).
var proofs = func() map[string]string {
	words := make(map[string]string)
	for k := message.EvidencePrepareFork; k <= message.EvidencePayload; k++ {
		words[fmt.Sprintf("evidence %d", k)] = k.Proves()
	}
	return words
}()
