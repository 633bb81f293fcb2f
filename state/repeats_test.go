package state_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

const (
	limitResult = "-state: a key exceeds 4096 bytes"
	panicResult = "-state: the application panicked"
	nonceResult = "-signed: the nonce is used or too old"
)

// echoRules give each operation its payload as the result, and adopt edition 1 in version 1.
var echoRules = state.Config{
	NewestVersion: 1,
	Migrate: func(tx *state.Tx) error {
		tx.AdoptEdition(int(tx.Version()))
		tx.RequireSignatures("shop")
		return nil
	},
	Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		payload := string(op.Data)
		clear(op.Data) // rules may decode in place
		tx.Set("last", []byte(payload))
		switch {
		case payload == limitResult:
			tx.Delete(strings.Repeat("k", state.KeyMax+1))
		case payload == panicResult && tx.Version() == 1:
			panic("a mistake")
		case payload[0] == '-':
			return nil, errors.New(payload[1:])
		}
		return []byte(payload[1:]), nil
	},
	Query: func(v *state.View, q pbft.Query) ([]byte, error) {
		return fmt.Appendf(nil, "%s asks %s", v.User(), q.Data), nil
	},
}

// echoStore executes each operation in a block of its own.
type echoStore struct {
	*state.Store

	seq     message.Seq
	version uint32
}

func (s *echoStore) block(ops ...pbft.Op) *pbft.Block {
	s.seq++
	return &pbft.Block{Seq: s.seq, Version: s.version, Level: message.BudgetLevel, Ops: ops}
}

func (s *echoStore) submit(op []byte) string {
	return string(s.Execute(s.block(pbft.Op{Data: bytes.Clone(op)}))[0])
}

// postpone submits an operation after one that exhausts the budget, so that the charge with this number does not fit.
func (s *echoStore) postpone(op []byte, charge int) (result string, postponed bool) {
	b := s.block(pbft.Op{}, pbft.Op{Data: bytes.Clone(op)})
	exec.FilterCharges(b, func(position, _, _ int) (written, returned int) {
		charge -= position
		if position == 0 || charge == 0 {
			return exec.SharedBytes, 0
		}
		return 0, 0
	})
	results := s.Execute(b)
	return string(results[1]), b.Postponed(1)
}

// firstUse is what the model knows about a nonce. It forgets nothing.
type firstUse struct {
	payload string
	block   message.Seq
}

type usedNonces map[uint64]firstUse

func (u usedNonces) above(nonce uint64) (count int) {
	for other := range u {
		if other > nonce {
			count++
		}
	}
	return count
}

// userModel has the nonces that a user has used in each edition.
type userModel [2]usedNonces

func (m userModel) expect(op []byte, nonce uint64, payload string) (kind, result string) {
	_, inherited := m[0][nonce]
	first, used := m[1][nonce]
	prefix := fmt.Sprintf("=%x ", sha256.Sum256(op))
	status := map[byte]string{'+': "succeeded", '-': "refused"}[payload[0]]
	switch {
	case inherited || m[0].above(nonce) >= 64:
		return "edition 0", nonceResult
	case m[1].above(nonce) >= 256:
		return "too old", prefix + "too-old"
	case !used:
		return "new", payload
	case first.payload != payload:
		return "taken", prefix + "taken"
	case len(payload) > 65:
		return "lost", fmt.Sprintf("%s%s %d", prefix, status, first.block)
	}
	return status, fmt.Sprintf("%s%s %d %s", prefix, status, first.block, payload[1:])
}

// Replies are those of a model, across the adoption and postponements, and only a new nonce changes the state (spec X20).
func TestRepeatsAgreeWithAModel(t *testing.T) {
	longest := strings.Repeat("x", 64)
	payloads := []string{"+", "+a b", "-", "-no", "+" + longest, "+y" + longest, "-" + longest, "-y" + longest, limitResult, panicResult}
	for seed := range longtest.Pick[uint64](1, 10) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := &echoStore{Store: openStore(t, echoRules, memoryDir(t))}
		models := map[string]userModel{"alice": {{}, {}}, "bob": {{}, {}}}
		kinds := make(map[string]int)
		for step := range uint64(1500) {
			if step == 150 {
				s.version = 1
				s.Execute(s.block())
			}
			user := []string{"bob", "alice"}[min(random.IntN(8), 1)]
			lag := []uint64{4, 100, 900}[random.IntN(3)]
			nonce := step - min(step, random.Uint64N(lag))
			payload := payloads[(nonce+random.Uint64N(8)/7)%uint64(len(payloads))]
			op := envelope(t, user, "shop", nonce, payload)
			kind, want := models[user].expect(op, nonce, payload)
			before := s.Digest()

			got, postponed := s.postpone(op, 1+random.IntN(20))

			if postponed {
				kind = "postponed"
			} else {
				require.Equal(t, want, got, "seed %d, step %d", seed, step)
			}
			if kind == "new" {
				models[user][s.version][nonce] = firstUse{payload, s.seq}
			} else if step > 0 {
				require.Equal(t, before, s.Digest(), kind)
			}
			kinds[kind]++
		}
		require.Len(t, kinds, 8, "%v", kinds)
	}
}

// In any order, exactly the 256 highest nonces are remembered, in bounded space.
func TestWindowIsExactAndSmall(t *testing.T) {
	payload := "+" + strings.Repeat("x", signed.RememberedBytes)
	for name, nonceAt := range map[string]func(uint64) uint64{
		"rising":        func(i uint64) uint64 { return i },
		"falling runs":  func(i uint64) uint64 { return i ^ 127 },
		"from two ends": func(i uint64) uint64 { return i ^ i%2*math.MaxUint64 },
	} {
		t.Run(name, func(t *testing.T) {
			s := &echoStore{Store: openStore(t, echoRules, memoryDir(t)), version: 1}
			m := userModel{1: {}}
			submit := func(nonce uint64) {
				op := envelope(t, "alice", "shop", nonce, payload)
				_, want := m.expect(op, nonce, payload)
				require.Equal(t, want, s.submit(op))
			}
			for i := range uint64(335) {
				submit(nonceAt(i))
				m[1][nonceAt(i)] = firstUse{payload, s.seq}
			}
			for nonce := range m[1] {
				if higher := m[1].above(nonce); 240 < higher && higher < 280 {
					submit(nonce)
				}
			}

			var snapshot bytes.Buffer
			require.NoError(t, s.Snapshot(&snapshot))
			require.Less(t, snapshot.Len(), 34_000)
		})
	}
}

// An operation that writes all that it may still has its outcome recorded.
func TestRecordNeedsNoRoom(t *testing.T) {
	rules := echoRules
	rules.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
		for key := strings.Repeat("k", state.KeyMax); ; {
			tx.Delete(key)
		}
	}
	s := &echoStore{Store: openStore(t, rules, memoryDir(t)), version: 1}
	op := envelope(t, "alice", "shop", 1, "")

	first := s.submit(op)

	require.Equal(t, fmt.Sprintf("=%x refused 1 %s", sha256.Sum256(op), first[1:]), s.submit(op))
}

// Another valid signature makes a repeat, and an invalid one learns nothing.
func TestRepeatWithAnotherSignature(t *testing.T) {
	s := &echoStore{Store: openStore(t, echoRules, memoryDir(t)), version: 1}
	const text = "twothirds-user-1 shop aa6df914f7a0f04e7f852adf459873f17dba5b1671ea62e82cc10ed6aecc489c 1 +paid "
	const first = "edc876d6831fd2105d0b4389ca2e283166469289146e2ce06faefe98b22548df8e398687fd0ff4970afbd2235f53e639f7d9ad67b5514542ffa310e0ac75410f"
	const second = "f47e49f9d07ad2c1606b4d94067c41f9777d4ffda709b71da1d88628fce34d85b9d5a29e9a79f8bfecee2224d0f4fc1bcece04b830721a84bfb8b8d930a09805"

	require.Equal(t, "+paid", s.submit([]byte(text+first)))
	require.Equal(t, fmt.Sprintf("=%x succeeded 1 paid", sha256.Sum256([]byte(text+second))), s.submit([]byte(text+second)))
	require.Equal(t, "-signed: the signature is invalid", s.submit([]byte(text+first[:64]+second[64:])))
}

// The entries and the charge are replicated, so they must stay as docs/format.md and spec X20 describe them.
func TestFormatOfWindows(t *testing.T) {
	number := func(n uint64) string { return "\x00\x00\x00\x00\x00\x00\x00" + string([]byte{byte(n)}) }
	s := &echoStore{Store: openStore(t, echoRules, memoryDir(t))}
	s.submit(envelope(t, "alice", "shop", 5, "+"))
	s.version = 1
	var records [2]string
	for i := range uint64(16) {
		op := envelope(t, "alice", "shop", 10+i, []string{"+ok", strings.Repeat("-", 66)}[i%2])
		s.submit(op)
		hash := sha256.Sum256(op[:len(op)-129])
		records[i/8] += number(10+i) + number(2+i) + string(hash[:]) + []string{"\x03+ok", "\x81-"}[i%2]
	}

	var snapshot strings.Builder
	require.NoError(t, s.Snapshot(&snapshot))
	alice := statetest.User("alice")
	require.Contains(t, snapshot.String(), "jo"+alice+"\xaa\x03"+number(5)+"\x01"+number(17)+"\x08"+records[1])
	require.Contains(t, snapshot.String(), "jp"+alice+number(17)+"\x98\x03"+records[0])

	var charges []int
	b := s.block(pbft.Op{Data: envelope(t, "alice", "shop", 30, "+")})
	exec.FilterCharges(b, func(_, written, returned int) (int, int) {
		charges = append(charges, written)
		return written, returned
	})
	s.Execute(b)
	require.Equal(t, 2176, charges[0])
}

// Under another name, the repeat of a successful envelope would be refused (spec X20).
func TestOnlyEdition0RenamesTheDeployment(t *testing.T) {
	op := envelope(t, "alice", "shop0", 1, "+paid")
	for edition, want := range []string{"-" + string(signed.ErrDeployment), fmt.Sprintf("=%x succeeded 1 paid", sha256.Sum256(op))} {
		rules := echoRules
		rules.Migrate = func(tx *state.Tx) error {
			tx.AdoptEdition(edition)
			tx.RequireSignatures(fmt.Sprint("shop", tx.Version()))
			return nil
		}
		s := &echoStore{Store: openStore(t, rules, memoryDir(t))}
		require.Equal(t, "+paid", s.submit(op))

		s.version = 1

		require.Equal(t, want, s.submit(op))
	}
}
