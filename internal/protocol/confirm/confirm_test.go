package confirm_test

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/confirm"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A member confirms only if it is ready, and calls a step void only if its table is of the step's epoch (spec G14).
func TestMemberConfirmsWhenItIsReady(t *testing.T) {
	step := &message.Change{Step: message.StepID{Plan: message.Digest{1}, Index: 1}}
	ready := confirm.Member{Self: 4, Epoch: 1, Again: 2, Last: 99, Level: 2, Began: message.StepID{Plan: message.Digest{1}}}
	digest := step.Digest(message.Digest{})
	require.Equal(t, message.Confirmation{Step: digest, Again: 2, Last: 99, Signer: 4}, ready.Answer(message.Digest{}, 1, step))

	for _, c := range []struct {
		alter func(*confirm.Member)
		want  message.Obstacle
	}{
		{func(m *confirm.Member) { m.Learner = true }, message.ObstacleLearner},
		{func(m *confirm.Member) { m.Fixed = true }, message.ObstacleFixed},
		{func(m *confirm.Member) { m.Isolated = true }, message.ObstacleIsolated},
		{func(m *confirm.Member) { m.Level = 1 }, message.ObstacleLevel},
		{func(m *confirm.Member) { m.Began.Plan[0]++ }, message.ObstacleVoid},
		{func(m *confirm.Member) { m.Began, m.Behind = message.StepID{}, true }, message.ObstacleBehind},
		{func(m *confirm.Member) { m.Began, m.Epoch = message.StepID{}, 0 }, message.ObstacleBehind},
	} {
		m := ready
		c.alter(&m)
		require.Equal(t, message.Confirmation{Step: digest, Obstacle: c.want}, m.Answer(message.Digest{}, 1, step))
	}
}

// collection collects for a step in which observer 4 takes the power of voter 0.
type collection struct {
	*confirm.Collector

	t    *testing.T
	keys []*crypto.PrivateKey
}

func newCollection(t *testing.T) *collection {
	c := &collection{t: t}
	var list []message.Member
	for i, power := range []uint64{1, 1, 1, 1, 0} {
		key, err := crypto.Generate(rand.Reader)
		require.NoError(t, err)
		c.keys, list = append(c.keys, key), append(list, message.Member{ID: message.ReplicaID(i), Key: key.Public(), Power: power})
	}
	current, err := message.NewMembers(1, list)
	require.NoError(t, err)
	list[0].Power, list[4].Power = 0, 1
	next, err := message.NewMembers(2, list)
	require.NoError(t, err)
	c.Collector = confirm.NewCollector(message.Digest{1}, current, next, crypto.Ed25519{})
	return c
}

func (c *collection) signed(i int, again uint64, last message.Seq) *message.Confirmation {
	m := &message.Confirmation{Step: message.Digest{1}, Again: again, Last: last, Signer: message.ReplicaID(i)}
	var err error
	m.Sig, err = c.keys[i].Sign(m.AppendSigned(nil))
	require.NoError(c.t, err)
	return m
}

func (c *collection) confirm(i int, again uint64, last message.Seq) {
	c.Add(c.keys[i].Public(), c.signed(i, again, last))
}

func (c *collection) refuse(i int, why message.Obstacle) {
	c.Add(c.keys[i].Public(), &message.Confirmation{Step: message.Digest{1}, Obstacle: why})
}

func (c *collection) best() (ids []message.ReplicaID) {
	for _, m := range c.Best() {
		ids = append(ids, m.Signer)
	}
	return ids
}

// Whatever the faulty member 3 answers, the correct ones' confirmations are submitted (spec G14).
func TestFaultyMemberCannotSpoilASubmission(t *testing.T) {
	for name, lie := range map[string]func(*collection){
		"about to lapse":     func(c *collection) { c.confirm(3, 0, 10) },
		"another generation": func(c *collection) { c.confirm(3, 1, 999) },
		"void":               func(c *collection) { c.refuse(3, message.ObstacleVoid) },
		"another's":          func(c *collection) { c.Add(c.keys[3].Public(), c.signed(2, 0, 999)) },
		"a stranger's":       func(c *collection) { c.Add(message.PublicKey{9}, c.signed(3, 0, 999)) },
		"in another's name": func(c *collection) {
			m := c.signed(3, 0, 999)
			m.Signer = 2
			c.Add(c.keys[3].Public(), m)
		},
		"for another step": func(c *collection) {
			m := &message.Confirmation{Step: message.Digest{2}, Last: 999, Signer: 3}
			m.Sig, _ = c.keys[3].Sign(m.AppendSigned(nil))
			c.Add(c.keys[3].Public(), m)
		},
		"an unsigned refusal with a lifetime": func(c *collection) {
			c.Add(c.keys[3].Public(), &message.Confirmation{Step: message.Digest{1}, Obstacle: message.ObstacleBehind, Last: 999, Signer: 3})
		},
		"forged": func(c *collection) {
			m := c.signed(3, 0, 998)
			m.Last++
			c.Add(c.keys[3].Public(), m)
		},
	} {
		c := newCollection(t)
		lie(c)
		for _, i := range []int{0, 1, 2, 4} {
			c.confirm(i, 0, 100+message.Seq(i))
		}
		require.Equal(t, []message.ReplicaID{1, 2, 4}, c.best(), name)
		require.False(t, c.Void(), name)
	}
}

// A submission is invalid if it has the confirmation of a member that gives up its power, or if one lasts no further
// than the number of the next epoch (spec G14).
func TestUselessConfirmationsAreLeftOut(t *testing.T) {
	c := newCollection(t)
	c.confirm(0, 0, 999)
	c.confirm(1, 0, 100)
	c.confirm(4, 0, 100)

	c.confirm(3, 0, 2)
	require.Nil(t, c.Best())

	c.confirm(3, 0, 3)
	require.Equal(t, []message.ReplicaID{1, 3, 4}, c.best())
}

// lenientVerifier accepts every signature.
type lenientVerifier struct{ message.Verifier }

func (lenientVerifier) Verify(message.PublicKey, []byte, []byte) bool { return true }

// A request has room only for signatures of the usual length, whatever the verifier accepts (spec D3).
func TestSignatureOfAnotherLengthIsIgnored(t *testing.T) {
	members, err := message.NewMembers(0, []message.Member{{Power: 1}})
	require.NoError(t, err)
	for _, size := range []int{message.SignatureSize - 1, message.SignatureSize, message.SignatureSize + 1} {
		c := confirm.NewCollector(message.Digest{}, members, members, lenientVerifier{})

		c.Add(message.PublicKey{}, &message.Confirmation{Last: 100, Sig: make([]byte, size)})

		require.Equal(t, size == message.SignatureSize, c.Best() != nil, size)
	}
}

func TestCollectorSaysWhatIsLacking(t *testing.T) {
	c := newCollection(t)
	c.confirm(1, 0, 100)
	c.confirm(2, 0, 100)
	c.refuse(4, message.ObstacleBehind)
	require.Contains(t, c.Lacking(), "; replica 3 does not answer; replica 4 has not caught up")
	c.confirm(3, 0, 100)
	require.Nil(t, c.Best(), "a quorum without the member that gains power")
	c.confirm(4, 1, 100)
	require.Nil(t, c.Best())
	require.Contains(t, c.Lacking(), "replica 4 has recovery generation 1")

	c.refuse(4, message.ObstacleVoid)
	c.refuse(0, message.ObstacleVoid)
	require.False(t, c.Void(), "an observer does not count")
	c.refuse(1, message.ObstacleVoid)
	require.True(t, c.Void())
}
