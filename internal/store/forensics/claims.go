package forensics

import (
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// claimsMax bounds the weight of one log's claims. It is enough for 10,000 views of four members.
	claimsMax = 1 << 18
	// viewsBeforeFork is how many views before a fork are compared, if a log has too many for all of them.
	viewsBeforeFork = 64
)

// weight measures the memory that a message takes, in votes. Nothing has checked its lists yet.
func weight(m message.Message) int {
	switch m := m.(type) {
	case *message.NewView:
		if m.Cert != nil {
			return 1 + len(m.Changes) + len(m.Cert.Votes) + len(m.Cert.Links)
		}
		return 1 + len(m.Changes)
	case *message.CommitCert:
		return 1 + len(m.Votes) + len(m.Links)
	case *message.CheckpointCert:
		return 1 + len(m.Votes)
	}
	return 1
}

// claims has what each signer has said about each view as a whole: its highest COMMIT, and up to two different bases,
// VIEW-CHANGEs and NEW-VIEWs.
type claims map[group][]vote

// twice has the offence of signing two different claims of each kind.
var twice = map[message.Kind]message.EvidenceKind{
	message.KindPrepare: message.EvidenceBase, message.KindViewChange: message.EvidenceViewChange, message.KindNewView: message.EvidenceNewView,
}

// add returns the weight by which the claims have grown.
func (c claims) add(v vote) int {
	switch known := c[v.group]; {
	case len(known) == 0, len(known) == 1 && differ(known[0].signed, v.signed):
		c[v.group] = append(known, v)
		return weight(v.signed)
	case v.kind == message.KindCommit && v.at.Seq > known[0].at.Seq:
		known[0] = v
	}
	return 0
}

// differ reports whether two messages of one group make different claims.
func differ(a, b message.Signed) bool {
	switch a := a.(type) {
	case *message.Prepare:
		return a.Base != b.(*message.Prepare).Base
	case *message.ViewChange:
		other := b.(*message.ViewChange)
		return a.Rank != other.Rank || a.Chain != other.Chain
	case *message.NewView:
		return a.BodyDigest() != b.(*message.NewView).BodyDigest()
	}
	return false
}

// compare calls try with each pair of claims that may contradict each other.
func (c claims) compare(try func(message.Evidence)) {
	var committed []vote // the highest COMMITs of one signer, by view
	for _, g := range slices.SortedFunc(maps.Keys(c), compareGroups) {
		list := c[g]
		if len(list) == 2 {
			try(message.Evidence{Kind: twice[g.kind], First: list[0].signed, Second: list[1].signed})
		}
		if len(committed) > 0 && (committed[0].signer != g.signer || committed[0].epoch != g.epoch) {
			committed = nil
		}
		if g.kind == message.KindCommit {
			committed = append(committed[max(0, len(committed)-1):], list[0]) // the last may be of a VIEW-CHANGE's own view
		}
		for i := 0; g.kind == message.KindViewChange && i < len(committed); i++ {
			compareReports(committed[i], list, try)
		}
	}
}

// compareReports calls try with each VIEW-CHANGE that reports less than its signer has committed in an earlier view.
func compareReports(commit vote, changes []vote, try func(message.Evidence)) {
	for _, v := range changes {
		rank := message.Rank{Epoch: commit.epoch, View: commit.view, Seq: commit.at.Seq}
		if commit.view < v.view && v.signed.(*message.ViewChange).Rank.Compare(rank) < 0 {
			try(message.Evidence{Kind: message.EvidenceLowReport, First: commit.signed, Second: v.signed})
		}
	}
}
