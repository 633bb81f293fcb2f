package chain

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// turnsVersion is the application version from which validators take turns, if the genesis does not select them.
const turnsVersion = 1

// Versions implements pbft.Versioned.
func (m *Machine) Versions() (oldest, newest uint32) {
	if !m.fitsTurns() {
		return 0, 0
	}
	return 0, turnsVersion
}

// fitsTurns reports whether an operation can hold a report. Otherwise the chain never switches to turns.
func (m *Machine) fitsTurns() bool { return m.cfg.Cluster.Limits().OpBytes >= turns.ReportBytes }

// TwothirdsKeepsVersions tells package pbft that every release can execute block 1.
func (*Machine) TwothirdsKeepsVersions() {}

// generation returns the value for turns.Report. A cluster that is restored from a backup counts again from 0.
func generation(cluster message.Digest, again uint64) uint64 {
	return binary.BigEndian.Uint64(cluster[:]) + again
}

// executeInTurns executes an operation of a chain that takes turns. It has no result, because the engine would hold a
// corrected application to the results that it has logged (spec X9).
func (m *Machine) executeInTurns(op pbft.Op, at journal.Position) error {
	if r, ok := turns.ParseReport(op.Data); ok {
		if r.Clock > 0 {
			op.Data = agreed.Reading(time.Unix(0, r.Clock))
			m.tick(op)
		}
		m.turns.Report(op.Client, r, m.clock.Now())
		return nil
	}
	part, ok := turns.ParsePart(op.Data)
	if !ok {
		return nil
	}
	if m.turns.Takes(op.Client, part) {
		m.ledger.exempt(op.Client, op.Data)
	}
	proposal := m.turns.Part(op.Client, part, m.clock.Now())
	if proposal == nil {
		return nil
	}
	m.ledger.renewAllowances()
	m.previous = m.stateDigest()
	outcome, err := m.executeProposal(op.Client, proposal, at)
	if op.Client == m.cfg.Self {
		m.own = Own{part.Label, outcome}
	}
	if err == nil && m.cfg.OnOutcome != nil {
		m.cfg.OnOutcome(outcome)
	}
	return err
}

// checkNoTurns examines an operation of a chain that takes no turns yet. Correct voters report only after the switch,
// so reports of f+1 show that their genesis has selected turns.
func (m *Machine) checkNoTurns(op pbft.Op) error {
	r, ok := turns.ParseReport(op.Data)
	if !ok {
		return nil
	}
	m.stray.Follow(op.Members)
	m.stray.Report(op.Client, r, m.clock.Now())
	if m.stray.Contradicts(message.Digest{}, m.generation) {
		return m.diverged()
	}
	return nil
}

// Own is the last proposal that this replica has completed in its turn.
type Own struct {
	turns.Label
	Outcome
}

// advanceTurns ends a block with operations.
func (m *Machine) advanceTurns() error {
	if m.turns.Contradicts(m.stateDigest(), m.generation) {
		return m.diverged()
	}
	if now := m.clock.Now(); !now.Before(m.cfg.Genesis.Doc.GenesisTime) {
		m.clock.Reached(m.turns.Advance(now))
	}
	return nil
}

// stateDigest covers the genesis and all that the application has decided. The state changes only with its hash, once
// it is initialized.
func (m *Machine) stateDigest() message.Digest {
	if key := string(m.state.Hash) + string(m.state.History); m.digested.key != key || key == "" {
		m.digested.key, m.digested.digest = key, sha256.Sum256(append(marshal(m.state), m.cfg.Genesis.Hash[:]...))
	}
	return m.digested.digest
}

// nextTime returns the time of the next height.
func (m *Machine) nextTime() time.Time {
	at := m.clock.Now()
	if m.turns != nil {
		at = m.turns.Time
		if m.state.Height == 0 {
			return m.state.Time
		}
	}
	if at.After(m.state.Time) {
		return at
	}
	return m.state.Time.Add(time.Nanosecond)
}

// DivergedError says that voters with the power f+1 have reported other states than this replica's.
type DivergedError struct{ text string }

// Error implements error.
func (e *DivergedError) Error() string { return e.text }

// othersHaveRejected reports whether the last proposal has left the state unchanged at voters with the power f+1.
func (m *Machine) othersHaveRejected() bool {
	var power uint64
	for _, v := range m.turns.Voters {
		if v.Said.Proposals == m.turns.Proposals && v.Said.State == m.previous {
			power += v.Power
		}
	}
	return m.previous != message.Digest{} && m.previous != m.stateDigest() && power >= m.turns.Weak
}

// keepVerdicts is needed because a replica that catches up asks its application about each proposal in the log.
const keepVerdicts = "If ProcessProposal has been changed, make it keep its old verdicts for proposals whose Time is before that change"

// diverged returns the error with its cure. Snapshots need none, because a start prefers those that others vouch for.
// They must even stay, because after compaction they may be the only copies of the state.
func (m *Machine) diverged() error {
	var what string
	switch {
	case m.turns == nil:
		what = "because its genesis.json lacks the key twothirds_turns, which theirs has. Give it the same file as the others"
	case m.turns.Proposals == 0 && m.state.Height == 0:
		what = fmt.Sprintf("before the first height. Its genesis.json, whose hash is %X, or its application's response to InitChain differs. "+
			"Give it the same file and application as the others", m.cfg.Genesis.Hash)
	case m.othersHaveRejected():
		return &DivergedError{fmt.Sprintf("this replica has diverged from at least a third of the voting power at height %d: they have rejected the proposal of %s, "+
			"which its application has accepted. Give it the same settings as the others. %s. Then, on this replica only, set aside the application's data and the journal %v, "+
			"keep the log directory as it is, and start both again. If other replicas have stopped too, see docs/abci.md#recovery",
			m.state.Height, m.state.Time.UTC().Format(time.RFC3339Nano), keepVerdicts, m.cfg.Journal)}
	default:
		what = fmt.Sprintf("at height %d, with the app hash %X. Its application has probably given another verdict in ProcessProposal or another result in FinalizeBlock. "+
			"Give it the same version, settings and genesis.json as the others, make it deterministic, and let no two replicas share it. %s",
			m.state.Height, m.state.AppHash, keepVerdicts)
	}
	return &DivergedError{fmt.Sprintf("this replica has diverged from at least a third of the voting power %s. Then set aside the application's data and the journal %v, "+
		"keep the log directory as it is, and start both again. If the others set again in node.toml, use their value. "+
		"If the chain has halted, the others may be the wrong ones, so take these steps on every replica, also on those that still run, and set again = %d in each node.toml",
		what, m.cfg.Journal, m.cfg.Again+1)}
}
