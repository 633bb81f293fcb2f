package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// signedRules store each user's last payload, and refuse one that begins with "no".
var signedRules = state.Config{
	Migrate: func(tx *state.Tx) error {
		tx.RequireSignatures("shop")
		return nil
	},
	Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.Set(tx.User(), op.Data)
		if bytes.HasPrefix(op.Data, []byte("no")) {
			return nil, errors.New("refused")
		}
		return []byte(tx.User()), nil
	},
}

func envelope(t testing.TB, user, deployment string, nonce uint64, payload string) []byte {
	op, err := signed.Sign(statetest.Key(user), deployment, nonce, []byte(payload))
	require.NoError(t, err)
	return op
}

// Each refusal of an envelope leaves the nonce unused, and a refusal of the rules uses it (spec X20).
func TestEnvelopes(t *testing.T) {
	s := statetest.Test{Level3: true}.Open(t, signedRules)
	valid, refused := envelope(t, "alice", "shop", 1, "pay 5"), envelope(t, "alice", "shop", 2, "no")
	for _, step := range []struct {
		op   []byte
		want error
	}{
		{[]byte("pay 5"), result.Error("signed: the operation is not a signed envelope")},
		{envelope(t, "alice", "test", 1, "pay 5"), result.Error("signed: the operation is for another deployment")},
		{bytes.Replace(valid, []byte("pay 5"), []byte("pay 6"), 1), result.Error("signed: the signature is invalid")},
		{valid, nil},
		{valid, result.Error("signed: the nonce is used or too old")},
		{refused, result.Error("refused")},
		{refused, signed.ErrNonce},
		{envelope(t, "bob", "shop", 1, "pay 7"), nil},
	} {
		_, err := s.Apply(step.op)
		require.Equal(t, step.want, err, "%s", step.op)
	}
	s.View(func(v *state.View) {
		entries := make(map[string]string)
		for key, value := range v.Prefix("") {
			entries[key] = string(value)
		}
		require.Equal(t, map[string]string{statetest.User("alice"): "pay 5", statetest.User("bob"): "pay 7"}, entries)
	})
}

// A nonce is accepted once, unless a window of higher ones has been used (spec X20).
func TestNoncesAgreeWithAModel(t *testing.T) {
	s := statetest.Test{Level3: true}.Open(t, signedRules)
	random, used, outcomes := rand.New(rand.NewPCG(1, 2)), make(map[uint64]bool), make(map[string]int)
	for i := range uint64(500) {
		nonce, higher := i/2+random.Uint64N(150), 0
		for other := range used {
			if other > nonce {
				higher++
			}
		}
		_, err := s.Apply(envelope(t, "alice", "shop", nonce, ""))

		require.Equal(t, !used[nonce] && higher < signed.Window, err == nil, "nonce %d with %d higher ones", nonce, higher)
		outcomes[fmt.Sprint(used[nonce], err == nil)]++
		if err == nil {
			used[nonce] = true
		}
	}
	require.Len(t, outcomes, 3)
}

func TestOnlyAMigrationChangesTheSettings(t *testing.T) {
	for name, call := range map[string]func(*state.Tx){
		"RequireSignatures": func(tx *state.Tx) { tx.RequireSignatures("shop") },
		"RequireFreshNow":   (*state.Tx).RequireFreshNow,
		"ResetTime":         (*state.Tx).ResetTime,
	} {
		s := statetest.Open(t, state.Config{Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			call(tx)
			return nil, nil
		}})
		_, err := s.Apply(nil)
		require.EqualError(t, err, "state: only Config.Migrate may call "+name)
	}
}
