package storeprobe

import (
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Level returns the feature level of a test's genesis: that of a new cluster, unless the test has asked for level 3.
func Level(level3 bool) uint32 {
	if level3 {
		return message.BudgetLevel
	}
	return message.FoundingLevel
}

// AdoptsEdition reports whether a new application is on package state, and adopts an edition in a cluster of level 3. Such
// rules are probably deployed below message.FoundingLevel, because the call is needless at that level. It uses app up.
func AdoptsEdition(app pbft.Application, initialData string) (adopts bool) {
	s := Of(app)
	if s == nil {
		return false
	}
	defer func() { _ = recover() }() // the rules may refuse that level, and the tests report any other failure
	program := session.ProgramOf(app)
	b := pbft.Block{Version: program.Oldest, Level: message.BudgetLevel, InitialData: initialData}
	for {
		b.Seq++
		app.Execute(new(b))
		if s.Edition() > 0 || b.Version == program.Newest {
			return s.Edition() > 0
		}
		b.Version++
	}
}

// Lend passes a copy of b to execute, as a replica would. That block can always postpone an operation, whereas b could not
// while a parallel test executes another block (see pbft.Block.Each). cache may be nil.
func Lend(b *pbft.Block, cache exec.ReplyCache, execute func(*pbft.Block) [][]byte) (results [][]byte, postponed bool) {
	batch := exec.Batch{Point: message.Point{Seq: b.Seq}, Version: b.Version, InitialData: b.InitialData, Level: b.Level, Cache: cache}
	for _, op := range b.Ops {
		request := message.Request{Type: message.RequestOperation, Client: op.Client, Session: op.Session, Number: op.Number, Op: op.Data}
		batch.Members = op.Members
		batch.Requests = append(batch.Requests, request)
		batch.Outcomes = append(batch.Outcomes, session.Outcome{Verdict: session.Execute})
	}
	exec.Bind(borrower(func(lent *pbft.Block) [][]byte {
		results = execute(lent)
		return results
	})).Execute(batch)
	return results, batch.Postponed() != nil
}

// borrower is an application that only executes.
type borrower func(*pbft.Block) [][]byte

func (f borrower) Execute(b *pbft.Block) [][]byte { return f(b) }
func (borrower) Digest() pbft.Digest              { return pbft.Digest{} }
