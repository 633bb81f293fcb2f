package core_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// mending is a cluster whose applications are wrong, each in its own way or all alike. Its replicas are stopped,
// started and fixed in random order. One of them may be Byzantine and sign false states.
type mending struct {
	*script
	*rand.Rand
	t    *testing.T
	liar int // or -1
	ops  int
}

func (m *mending) submit() {
	m.ops++
	if h := m.hosts[m.IntN(4)]; h.core != nil {
		m.script.submit(h, []string{fmt.Sprint("op", m.ops)})
	}
}

// lie makes the Byzantine replica sign a CHECKPOINT for a random seq and generation, with a state that others have
// signed or an invented one.
func (m *mending) lie() {
	if m.liar < 0 {
		return
	}
	var said []message.CheckpointBody
	for _, s := range m.seen {
		if c, ok := s.(*message.Checkpoint); ok {
			said = append(said, c.CheckpointBody)
		}
	}
	if len(said) == 0 {
		return
	}
	body := said[m.IntN(len(said))]
	body.SetAgain(m.Uint64N(4))
	if m.IntN(2) == 0 {
		body.State = message.Digest{byte(m.IntN(3))}
	}
	for to := range m.hosts {
		c := &message.Checkpoint{CheckpointBody: body}
		_, err := m.door.Sign(m.hosts[m.liar].signer, message.ReplicaID(m.liar), c)
		m.check(err)
		if to != m.liar {
			m.transmit(m.liar, to, c)
		}
	}
}

// restart restarts a replica with the same application, a fixed one, or another wrong one.
func (m *mending) restart(i int, mended bool) {
	h := m.hosts[i]
	if h.core != nil {
		h.crash(m.IntN(5) - 1)
	}
	switch {
	case mended:
		h.rot, h.again = 0, 1
	case h.again == 0 && m.IntN(2) == 0:
		h.rot = byte(1 + m.IntN(9)) // another program, which is wrong, too
	}
	h.boot(false)
}

func (m *mending) step() {
	switch m.IntN(8) {
	case 0:
		m.restart(m.IntN(4), m.IntN(2) == 0)
	case 1:
		m.lie()
	case 2:
		m.play(m.t, fmt.Sprintf("run in=%dms", 10+m.IntN(900)))
	case 3, 4:
		m.round()
	default:
		m.submit()
	}
}

// Spec C6: wrong applications are fixed in random order. No decision is lost or forked, and no correct replica signs
// two states in one generation. In the end all replicas have the same state, and a checkpoint certifies it.
func TestMendersInAnyOrder(t *testing.T) {
	for seed := range longtest.Pick[uint64](20, 80) {
		m := &mending{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, script: &script{}}
		m.play(t, "new n=4 interval=2")
		m.liar = max(m.IntN(8)-4, -1)
		alike := m.IntN(2) == 0
		for i, h := range m.hosts {
			h.wrong, h.corrupt = true, i == m.liar
			h.rot = byte(i + 1)
			if alike {
				h.rot = 9
			}
		}
		for range 20 + m.IntN(60) {
			m.step()
		}
		for _, i := range m.Perm(4) {
			m.restart(i, true)
		}
		for range 8 {
			m.submit()
			m.play(t, "run in=5s")
		}
		require.Empty(t, m.violations, "seed %d", seed)
		first := m.hosts[(m.liar+1)%4]
		for i, h := range m.hosts {
			if i == m.liar {
				continue
			}
			require.NoError(t, h.fault, "seed %d, replica %d", seed, i)
			require.Equal(t, first.state, h.state, "seed %d, replica %d", seed, i)
			stable := h.written(core.RecordStable)
			cert := stable[len(stable)-1].Message.(*message.CheckpointCert)
			require.EqualValues(t, 1, cert.Again(), "seed %d, replica %d", seed, i)
			require.GreaterOrEqual(t, cert.Seq+2, h.seq, "seed %d, replica %d", seed, i)
		}
	}
}
