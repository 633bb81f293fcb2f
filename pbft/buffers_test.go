package pbft_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
)

// A caller that has given up uses its buffer again while the operation is still under way: what was submitted is
// executed, and nothing else.
func TestSubmitLetsGoOfTheBuffer(t *testing.T) {
	for _, unsigned := range []bool{false, true} {
		for _, at := range []int{0, 1} { // primary, backup
			t.Run(fmt.Sprintf("unsigned %v at %d", unsigned, at), func(t *testing.T) {
				books := make([]*ledger, 4)
				inBubble(t, 4, func(cfg *pbft.Config) {
					books[cfg.Self] = &ledger{times: map[string]int{}}
					cfg.Application = books[cfg.Self]
				}, func(t *testing.T, c *cluster) {
					c.genesis.Unsigned = unsigned
					c.startAll()
					c.submit(at, "open")
					c.cut(at)
					buf := []byte("pay 5 to account 1")
					ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
					defer cancel()
					_, err := c.reps[at].Submit(ctx, buf)
					require.ErrorIs(t, err, context.DeadlineExceeded)
					copy(buf, "PAY 9 TO ACCOUNT 7")
					c.heal(at)
					c.submit(at, "after")
					c.await("both operations everywhere", func() bool {
						for _, b := range books {
							if sum, _ := b.state(); sum < uint64(len("open"+"after")+len(buf)) {
								return false
							}
						}
						return true
					})
					synctest.Wait() // a ledger counts an operation after it has added it to the sum
					for i, b := range books {
						require.Equal(t, map[string]int{"open": 1, "after": 1, "pay 5 to account 1": 1}, b.times, "replica %d", i)
						require.Empty(t, c.reps[i].Evidence())
					}
				})
			})
		}
	}
}

// scribbler is an application that treats what it is given as its own: it decodes operations in place, and appends to
// them. Of each block it returns one and the same result for all.
type scribbler struct {
	ledger
	said []byte
}

var errScribbled = errors.New("refused")

func (s *scribbler) Admit(op []byte) error {
	if string(op) == "refuse" {
		return errScribbled
	}
	clear(op)
	return nil
}

func (s *scribbler) Execute(b *pbft.Block) [][]byte {
	out := s.ledger.Execute(b)
	for i, op := range b.Ops {
		clear(op.Data)
		_ = append(op.Data, "beyond its end"...)
		out[i] = s.said
	}
	return out
}

// What an application does to its operations hurts neither those next to them nor those who fetch the block, and what a
// caller does to a result hurts neither the application nor the session table.
func TestScribblers(t *testing.T) {
	apps := make([]*scribbler, 4)
	inBubble(t, 4, func(cfg *pbft.Config) {
		apps[cfg.Self] = &scribbler{ledger{times: map[string]int{}}, []byte("done")}
		cfg.Application = apps[cfg.Self]
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "first")
		c.cut(3)
		for i := range 20 {
			result := c.submit(i%3, fmt.Sprintf("operation %d", i))
			require.Equal(t, "done", string(result))
			clear(result)
		}
		c.load(1, 40)
		c.heal(3)
		c.await("the late replica", func() bool { return c.reps[3].Status().Stable.Seq >= 16 })
		for _, a := range apps {
			c.await("all operations everywhere", func() bool {
				synctest.Wait() // no application executes while it is read
				return a.Digest() == apps[1].Digest()
			})
		}
		for i, a := range apps {
			require.Len(t, a.times, 1+20+40, "replica %d", i)
			require.Equal(t, 1, a.times["operation 7"])
			require.NoError(t, c.reps[i].Err())
		}
		_, err := c.reps[0].Submit(t.Context(), []byte("refuse"))
		require.ErrorIs(t, err, errScribbled)
	})
}

// A subscriber may do what it likes with what it is given: the next block comes all the same, and the replica goes on.
func TestBlocksAreTheSubscribers(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.genesis.Unsigned = false
		c.startAll()
		c.blocks(0, 20)
		spoil := func(p *pbft.Proven) {
			clear(p.Block.Payload.Raw)
			p.Block.Header.Seq, p.Parent = 0, pbft.Digest{}
			if p.Commit != nil {
				for _, v := range p.Commit.Votes {
					clear(v.Sig)
				}
				clear(p.Commit.Votes)
			}
		}
		n := 0
		for p, err := range c.reps[0].Blocks(t.Context(), 0) {
			require.NoError(t, err)
			spoil(p)
			n++
			if n == 20 {
				break
			}
		}
		got, err := newAuditor(t, c.genesis).follow(c.reps[0], 0, 20)
		require.NoError(t, err)
		require.Len(t, got, 20)
		c.restart(0)
		c.submit(0, "goes on")
	})
}
