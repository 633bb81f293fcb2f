package sim

import (
	"github.com/twothirds-bft/twothirds/adversary/checker"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// newCertChecker returns a checker for certificates and evidence (I4, I17). It shares no code with the engine and reads
// messages in their wire encoding.
func newCertChecker(g message.Genesis, v crypto.Verifier) *checker.Checker {
	plain := checker.Genesis{Name: g.Name, Interval: uint64(g.Interval), Signed: !g.Unsigned, OpBytes: g.OpBytes, BlockBytes: g.BlockBytes, Level: g.Level}
	plain.InitialData = g.InitialData
	plain.SessionWindow = g.SessionWindow
	for _, m := range g.Members {
		plain.Members = append(plain.Members, checker.Member{ID: uint32(m.ID), Key: m.Key, Power: m.Power})
	}
	c, err := checker.New(plain, func(key, msg, sig []byte) bool { return v.Verify(crypto.PublicKey(key), msg, sig) })
	if err != nil {
		panic(err)
	}
	return c
}

// recheck independently verifies a certificate or another message that a correct replica stores.
func (w *World) recheck(m message.Message) error {
	b, err := wire.Append(w.scratch[:0], m)
	if err != nil {
		return err
	}
	w.scratch = b
	c, err := w.oracle.checkerOf(epochOf(m))
	if err == nil {
		_, err = c.Check(b)
	}
	return err
}

// recheckEvidence independently verifies evidence.
func (w *World) recheckEvidence(e *message.Evidence) error {
	b, err := wire.AppendEvidence(nil, e)
	if err != nil {
		return err
	}
	c, err := w.oracle.checkerOf(e.Epoch())
	if err == nil {
		_, err = c.Evidence(b)
	}
	return err
}
