package state_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// postponingScenario has a crash, and a reply cache that results of 4 KiB fill.
func postponingScenario() adversary.Scenario {
	sc := adversary.Scenario{Bundle: 8, OpBytes: 256, ReplyBytes: 32 << 10, Heal: 200 * time.Millisecond}
	sc.Levels.Period, sc.Levels.First = time.Second, message.BudgetLevel
	sc.Crashes = []sim.Crash{{Replica: 1, At: 100 * time.Millisecond, Down: time.Millisecond}}
	return sc
}

// Operations are postponed after they have written, because their results fill the reply cache (spec X14).
func TestPostponementsInTheSimulator(t *testing.T) {
	rules := state.Config{Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		key := string(op.Data)
		if key != "" && tx.Get(key) != nil {
			panic("the operation has had an effect before")
		}
		tx.Set(key, []byte("done"))
		return make([]byte, 4<<10), nil
	}}

	r := adversary.Run(t, postponingScenario(), adversary.ForDir(rules.Open))

	require.Positive(t, r.Marks["request postponed"])
	require.Positive(t, r.Marks["durable application resumed"])
}

// Each store predicts rightly, predicts wrongly, panics or predicts nothing, and all must agree through postponements
// and a crash (spec X18).
func TestPredictionsInTheSimulator(t *testing.T) {
	key, err := crypto.Generate(rand.NewChaCha8([32]byte{}))
	require.NoError(t, err)
	signature, err := key.Sign([]byte{0})
	require.NoError(t, err)
	messageOf := func(op pbft.Op) byte { return byte(crc32.ChecksumIEEE(op.Data) % 2) } // 1 is a forgery
	apply := func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		valid := tx.Verify(key.Public(), []byte{messageOf(op)}, signature)
		if valid != (messageOf(op) == 0) {
			panic("the signature has got the wrong verdict")
		}
		tx.Set(string(op.Data), fmt.Append(nil, valid))
		return make([]byte, 4<<10), nil
	}
	var opened atomic.Int64
	var calls [4]atomic.Int64
	open := func(dir string) (*state.Store, error) {
		kind := opened.Add(1) % 4
		return state.Config{Apply: apply, Expect: func(v *state.View, op pbft.Op) *state.Signature {
			calls[kind].Add(1)
			switch kind {
			case 0, 1:
				v.Get(string(op.Data))
				return &state.Signature{Key: key.Public(), Message: []byte{messageOf(op) * byte(kind)}, Bytes: signature}
			case 2:
				panic(v.Now())
			}
			return nil
		}}.Open(dir)
	}

	r := adversary.Run(t, postponingScenario(), adversary.ForDir(open))

	require.Positive(t, r.Marks["request postponed"])
	require.Positive(t, r.Marks["durable application resumed"])
	for kind := range calls {
		require.Positive(t, calls[kind].Load(), kind)
	}
}
