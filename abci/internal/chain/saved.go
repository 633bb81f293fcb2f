package chain

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// savedFormat is the version of the format of saved.
const savedFormat = 1

// saved is the machine after a block, as the journal and snapshots store it in JSON. Equal machines have equal
// encodings. The digest is the hash of that encoding, so a change to it is a change of the replicated rules.
type saved struct {
	Format  int
	Genesis []byte
	Seq     message.Seq `json:",omitempty"`
	State   State
	Clock   *agreed.Time
	Turns   *turns.Schedule `json:",omitempty"`
}

var (
	errState        = errors.New("the adapter's saved state is malformed or was written by a later release")
	errOtherGenesis = errors.New("use the chain's own genesis file")
)

func (m *Machine) encode(seq message.Seq) []byte {
	return marshal(saved{savedFormat, m.cfg.Genesis.Hash[:], seq, m.state, m.clock, m.turns})
}

func marshal(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil { // only a time after the year 9999 could cause this, and neither the genesis nor a reading has one
		panic(err)
	}
	return b
}

// checkOrigin refuses an encoded state of another format or another chain.
func (m *Machine) checkOrigin(b []byte) error {
	var s struct {
		Format  int
		Genesis []byte
	}
	if json.Unmarshal(b, &s) != nil || s.Format != savedFormat {
		return errState
	}
	if !bytes.Equal(s.Genesis, m.cfg.Genesis.Hash[:]) {
		return fmt.Errorf("it belongs to a chain whose genesis has the hash %X, and this genesis file has the hash %X; %w",
			s.Genesis, m.cfg.Genesis.Hash, errOtherGenesis)
	}
	return nil
}

// decode replaces the machine's state by an encoded one.
func (m *Machine) decode(b []byte) error {
	if err := m.checkOrigin(b); err != nil {
		return err
	}
	s := saved{Clock: m.clock}
	if err := json.Unmarshal(b, &s); err != nil {
		return fmt.Errorf("%w: %w", errState, err)
	}
	if s.State.Height < 0 || s.State.Initialized() && (s.State.Next == nil || s.State.Voters == nil) {
		return errState
	}
	m.seq, m.state, m.turns = s.Seq, s.State, s.Turns
	return nil
}

// Digest implements pbft.Application. It covers the genesis, the app hash and all results so far.
func (m *Machine) Digest() pbft.Digest {
	m.mu.Lock()
	defer m.mu.Unlock()
	return sha256.Sum256(m.encode(0))
}
