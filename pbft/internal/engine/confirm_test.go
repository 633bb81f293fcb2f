package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/internal/protocol/confirm"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// confirming is a member that is ready for the first step of any plan.
type confirming struct {
	*quartet

	out        *mailbox
	signatures int
}

func newConfirming(t *testing.T) *confirming {
	c := new(confirming)
	c.quartet, c.out = newLinkedQuartet(t, nil)
	c.published.confirmer = confirm.Member{Level: message.PlanLevel}
	c.signer.confirmations = signing.Func{Do: func(msg []byte) ([]byte, error) {
		c.signatures++
		return c.Key.Sign(msg)
	}}
	return c
}

// ask returns the member's answer to the first step of a plan.
func (c *confirming) ask(t *testing.T, plan byte) *message.Confirmation {
	c.confirm(c.key(client), 0, &message.Change{Step: message.StepID{Plan: message.Digest{plan}}})
	return only[*message.Confirmation](t, c.out)
}

// A member signs only if it confirms, and says so if its signer fails (spec G14).
func TestOnlyConfirmationsAreSigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newConfirming(t)
		m := c.ask(t, 1)
		require.True(t, c.ring.Verifier().Verify(c.key(0), m.AppendSigned(nil), m.Sig))

		c.published.confirmer.Behind = true
		require.Equal(t, message.ObstacleBehind, c.ask(t, 1).Obstacle)
		require.Equal(t, 1, c.signatures)

		c.published.confirmer.Behind = false
		c.signer.confirmations = failingKey{}
		require.Equal(t, message.ObstacleSigner, c.ask(t, 2).Obstacle)
	})
}

// A step is signed again only if that makes the confirmation last longer, and then only after a while (spec D4).
func TestQuestionsDoNotExhaustTheSigner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newConfirming(t)
		first := c.ask(t, 1)
		require.NotEqual(t, first.Step, c.ask(t, 2).Step)

		c.published.confirmer.Last++
		require.Equal(t, first, c.ask(t, 1))
		require.Equal(t, 2, c.signatures)

		time.Sleep(confirmEvery)
		require.Equal(t, first.Last+1, c.ask(t, 1).Last)
		time.Sleep(confirmEvery)
		c.ask(t, 1)
		require.Equal(t, 3, c.signatures)
	})
}
