package state_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/userclient"
)

// This file tests package userclient with real replicas.

const errUnwanted result.Error = "unwanted"

// echoing emits and returns each payload. A query returns the user and the number of effects.
var echoing = state.Config{
	Migrate: func(tx *state.Tx) error {
		tx.AdoptEdition(1)
		tx.RequireSignatures("echo")
		return nil
	},
	Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.Emit(op.Data)
		switch string(op.Data) {
		case "unwanted", signed.Withdrawal:
			return nil, errUnwanted
		case "huge":
			return make([]byte, 2<<20), nil
		}
		return op.Data, nil
	},
	Query: func(v *state.View, _ pbft.Query) ([]byte, error) {
		return fmt.Append(nil, v.User(), " ", v.LastEvent()), nil
	},
	AdmitClient: func(_ message.PublicKey, op []byte) error {
		if strings.Contains(string(op), "forbidden") {
			return errors.New("it is forbidden")
		}
		return nil
	},
}

func (c *virtualCluster) newUser() *userclient.Client {
	return userclient.New(c.client, "echo", statetest.Key("alice"))
}

func (c *virtualCluster) requireEffects(want int) {
	c.t.Helper()
	answer, err := c.newUser().Query(c.t.Context(), nil)
	require.NoError(c.t, err)
	require.Equal(c.t, fmt.Sprint(statetest.User("alice"), " ", want), string(answer))
}

// isolate cuts all links of a replica at once, as a kill does. Unlike stop, it allows no handover.
func (c *virtualCluster) isolate(id int) {
	victim := c.hosts[id].key.Public()
	c.net.Cut(victim, statetest.Key("client").Public())
	for peer := range c.peers {
		c.net.Cut(victim, peer)
	}
}

// echoAll submits operations at once in the background. Each must succeed with its own value.
func (c *virtualCluster) echoAll(user *userclient.Client, count int) *sync.WaitGroup {
	calls := new(sync.WaitGroup)
	for i := range count {
		calls.Go(func() {
			value, err := user.Do(c.t.Context(), fmt.Append(nil, i))
			assert.NoError(c.t, err)
			assert.Equal(c.t, fmt.Sprint(i), string(value))
		})
	}
	return calls
}

func TestUserClientSendsManyOperationsAtOnce(t *testing.T) {
	longtest.Only(t)
	inVirtualCluster(t, echoing, func(c *virtualCluster) {
		c.start(allFour...)

		c.echoAll(c.newUser(), 5000).Wait()

		c.requireEffects(5000)
	})
}

func TestUserClientSurvivesThePrimary(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, echoing, func(c *virtualCluster) {
		c.delay = 10 * time.Millisecond
		c.start(allFour...)
		user := c.newUser()
		count := longtest.Pick(400, 10_000)
		var calls sync.WaitGroup
		var finished, resolved atomic.Int32

		for i := range count {
			payload := []string{"unwanted", fmt.Sprint(i)}[i%2]
			calls.Go(func() {
				ctx, cancel := context.WithCancel(c.t.Context())
				defer cancel()
				value, err := user.SaveAndDo(ctx, []byte(payload), func([]byte) error {
					time.AfterFunc(300*time.Millisecond, cancel)
					return nil
				})
				if unknown, ok := errors.AsType[*userclient.UnknownOutcomeError](err); ok {
					resolved.Add(1)
					value, err = user.Resolve(c.t.Context(), unknown.Envelope)
				}
				assert.Equal(c.t, []error{errUnwanted, nil}[i%2], err)
				assert.Equal(c.t, err == nil, string(value) == payload)
				if int(finished.Add(1)) == count/4 {
					c.isolate(0)
				}
			})
		}
		calls.Wait()

		require.Positive(c.t, resolved.Load())
		require.Positive(c.t, c.hosts[1].replica.Status().View)
		c.requireEffects(count / 2)
	})
}

func TestUserClientKeepsASlowEnvelopeInTheWindow(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, echoing, func(c *virtualCluster) {
		c.start(allFour...)
		user := c.newUser()
		var others *sync.WaitGroup

		_, err := user.SaveAndDo(c.t.Context(), []byte("slow"), func([]byte) error {
			others = c.echoAll(user, signed.Remembered)
			synctest.Wait()
			time.Sleep(10 * time.Second)
			c.requireEffects(signed.Remembered - 1)
			return nil
		})
		others.Wait()

		require.NoError(c.t, err)
		c.requireEffects(signed.Remembered + 1)
	})
}

func TestUserClientResolvesAfterARestart(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, echoing, func(c *virtualCluster) {
		c.start(allFour...)
		user := c.newUser()
		saved := make(map[string][]byte)
		errKilled := errors.New("the process ends here")
		for payload, want := range map[string]error{
			"paid": nil, "unwanted": errUnwanted, "huge": userclient.ErrValueLost, "forbidden": client.ErrRejected, "unsent": errKilled,
		} {
			_, err := user.SaveAndDo(c.t.Context(), []byte(payload), func(envelope []byte) error {
				saved[payload] = envelope
				if payload == "unsent" {
					return errKilled
				}
				return nil
			})
			require.ErrorIs(c.t, err, want)
		}

		c.stop(allFour...)
		c.start(allFour...)
		user = c.newUser()

		for payload, want := range map[string]error{"paid": nil, "unwanted": errUnwanted, "huge": userclient.ErrValueLost, "unsent": nil} {
			value, err := user.Resolve(c.t.Context(), saved[payload])
			require.ErrorIs(c.t, err, want)
			require.Equal(c.t, err == nil, string(value) == payload)
		}
		c.requireEffects(3)
	})
}

func TestDeploymentIsCheckedBeforeBlock1(t *testing.T) {
	inVirtualCluster(t, echoing, func(c *virtualCluster) {
		c.start(allFour...)

		_, err := userclient.New(c.client, "other", statetest.Key("alice")).Query(c.t.Context(), nil)

		require.ErrorContains(c.t, err, string(signed.ErrQueryDeployment))
		c.requireEffects(0)
	})
}

func TestUserClientWithdraws(t *testing.T) {
	inVirtualCluster(t, echoing, func(c *virtualCluster) {
		user := c.newUser()
		saved := make(map[string][]byte)
		submit := func(payload string) {
			ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
			defer cancel()
			_, _ = user.SaveAndDo(ctx, []byte(payload), func(envelope []byte) error {
				saved[payload] = envelope
				return nil
			})
		}
		submit("offline")
		ended, cancel := context.WithCancel(c.t.Context())
		cancel()
		_, err := user.Withdraw(ended, saved["offline"])
		require.ErrorAs(c.t, err, new(*userclient.UnknownOutcomeError))
		c.start(allFour...)
		submit("paid")
		submit("forbidden")

		for payload, want := range map[string]error{"offline": userclient.ErrWithdrawn, "forbidden": userclient.ErrWithdrawn, "paid": nil} {
			for _, user := range []*userclient.Client{user, c.newUser()} {
				value, err := user.Withdraw(c.t.Context(), saved[payload])
				require.ErrorIs(c.t, err, want, payload)
				require.Equal(c.t, err == nil, string(value) == payload)
			}
		}
		c.requireEffects(1)
	})
}

// The rules take any payload for a vote. Their value is too long for a repeat to get it.
func TestUserClientReportsAnExecutedWithdrawal(t *testing.T) {
	voting := echoing
	voting.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.Emit(op.Data)
		return make([]byte, signed.RememberedBytes+1), nil
	}
	inVirtualCluster(t, voting, func(c *virtualCluster) {
		c.start(allFour...)
		unsent := envelope(t, "alice", "echo", 1, "bob")

		_, first := c.newUser().Withdraw(c.t.Context(), unsent)
		_, afterRestart := c.newUser().Withdraw(c.t.Context(), unsent)

		require.ErrorIs(c.t, first, userclient.ErrWithdrawalExecuted)
		require.ErrorIs(c.t, first, userclient.ErrWithdrawn)
		require.Equal(c.t, first, afterRestart)
		c.requireEffects(1)
	})
}

func TestUserClientOutlastsAClockThatWasAhead(t *testing.T) {
	inVirtualCluster(t, echoing, func(c *virtualCluster) {
		c.start(allFour...)
		ahead := uint64(time.Now().AddDate(1, 0, 0).UnixMicro())
		var ops [][]byte
		for i := range uint64(signed.Remembered) {
			ops = append(ops, envelope(t, "alice", "echo", ahead+i, "early"))
		}
		_, errs := c.client.DoAll(c.t.Context(), ops)
		require.Nil(c.t, errs)

		_, err := c.newUser().Do(c.t.Context(), []byte("now"))

		require.NoError(c.t, err)
		c.requireEffects(signed.Remembered + 1)
	})
}

// Rules without signatures keep no nonces, so each repeat would be a further operation.
func TestUserClientRepeatsNothingWithoutSignatures(t *testing.T) {
	longtest.Slow(t)
	unsigned := echoing
	unsigned.Migrate = nil
	saved := envelope(t, "alice", "echo", 1, "pay")
	for level, effects := range map[uint32]string{message.FoundingLevel: " 0", message.BudgetLevel: " 1"} {
		atLevel(t, level, unsigned, func(c *virtualCluster) {
			c.start(allFour...)
			require.Equal(c.t, "-unwanted", c.do("unwanted")) // before block 1, even edition 0 gives the answer

			_, err := c.newUser().Do(c.t.Context(), []byte("pay"))
			require.Equal(c.t, level == message.FoundingLevel, errors.Is(err, userclient.ErrNotSent), err) // edition 0 cannot say

			_, err = c.newUser().Resolve(c.t.Context(), saved)
			require.ErrorContains(c.t, err, "call tx.RequireSignatures")
			_, err = c.newUser().Withdraw(c.t.Context(), saved)
			require.ErrorContains(c.t, err, "call tx.RequireSignatures")
			require.Equal(c.t, effects, c.read("effects"))
		})
	}
}
