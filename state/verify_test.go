package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state/signed"
)

type countingVerifier struct {
	singles, batches atomic.Int64
	batchTime        time.Duration
}

func (c *countingVerifier) Verify(key crypto.PublicKey, message, signature []byte) bool {
	c.singles.Add(1)
	return crypto.Ed25519{}.Verify(key, message, signature)
}

func (c *countingVerifier) VerifyAll(keys []crypto.PublicKey, messages, signatures [][]byte) bool {
	c.batches.Add(1)
	time.Sleep(c.batchTime)
	return crypto.Ed25519{}.VerifyAll(keys, messages, signatures)
}

func countVerifications(t *testing.T) *countingVerifier {
	counted, before := new(countingVerifier), verifier
	verifier = counted
	t.Cleanup(func() { verifier = before })
	return counted
}

// signedOps returns operations that each consist of a key, its signature and the message.
func signedOps(t *testing.T, count int) (ops [][]byte) {
	for i := range count {
		key, err := crypto.Generate(rand.NewChaCha8([32]byte{byte(i % 3)}))
		require.NoError(t, err)
		message := fmt.Append(nil, "message ", i)
		signature, err := key.Sign(message)
		require.NoError(t, err)
		ops = append(ops, Signature{key.Public(), message, signature}.identity())
	}
	return ops
}

func parseSigned(op []byte) *Signature { return &Signature{crypto.PublicKey(op), op[96:], op[32:96]} }

func expectRightly(_ *View, op pbft.Op) *Signature { return parseSigned(op.Data) }

// executeSigned executes one block, which stores and returns the verdict on each operation.
func executeSigned(t *testing.T, expect func(*View, pbft.Op) *Signature, ops [][]byte) ([][]byte, pbft.Digest) {
	store, err := Config{Expect: expect, Apply: func(tx *Tx, op pbft.Op) ([]byte, error) {
		s := parseSigned(op.Data)
		verdict := fmt.Append(nil, tx.Verify(s.Key, s.Message, s.Bytes))
		require.False(t, tx.Verify(s.Key, op.Data[95:], op.Data[32:95]), "the same bytes with another boundary")
		tx.Set(string(op.Data), verdict)
		return verdict, nil
	}}.Open(statedb.InMemory)
	require.NoError(t, err)
	defer store.Close()
	block := &pbft.Block{Seq: 1}
	for _, op := range ops {
		block.Ops = append(block.Ops, pbft.Op{Data: bytes.Clone(op)})
	}
	return store.Execute(block), store.Digest()
}

func TestPredictedSignaturesAreVerifiedInBatches(t *testing.T) {
	counted := countVerifications(t)
	ops := signedOps(t, 2*batchMax+10)

	executeSigned(t, expectRightly, slices.Concat(ops, ops))
	require.EqualValues(t, 3, counted.batches.Load())
	require.Zero(t, counted.singles.Load())

	ops[0][96]++
	executeSigned(t, expectRightly, ops)
	require.EqualValues(t, batchMax, counted.singles.Load(), "a forgery spoils only its own batch")
}

func TestRepeatedForgeryIsVerifiedOnce(t *testing.T) {
	counted := countVerifications(t)
	forged := signedOps(t, 1)[0]
	forged[96]++

	results, _ := executeSigned(t, expectRightly, [][]byte{forged, forged})

	require.Equal(t, [][]byte{[]byte("+false"), []byte("+false")}, results)
	require.EqualValues(t, 1, counted.singles.Load())
}

// envelopes returns the envelopes of one user for some deployments.
func envelopes(t *testing.T, deployments ...string) (ops []pbft.Op) {
	key, err := crypto.Generate(rand.NewChaCha8([32]byte{}))
	require.NoError(t, err)
	for nonce, deployment := range deployments {
		op, err := signed.Sign(key, deployment, uint64(nonce), []byte("pay 5"))
		require.NoError(t, err)
		ops = append(ops, pbft.Op{Data: op})
	}
	return ops
}

// A block's envelopes are verified together. A forgery at any position is refused alone, and one for another deployment
// does not even spoil the batch (spec X18, X20).
func TestEnvelopesAreVerifiedInABatch(t *testing.T) {
	for forged, want := range []struct {
		results string
		singles int64
	}{{"-+-+", 3}, {"+--+", 3}, {"++-+", 0}, {"++--", 3}} {
		counted := countVerifications(t)
		store, err := Config{
			Migrate: func(tx *Tx) error { tx.RequireSignatures("shop"); return nil },
			Apply:   func(*Tx, pbft.Op) ([]byte, error) { return nil, nil },
		}.Open(statedb.InMemory)
		require.NoError(t, err)
		ops := envelopes(t, "shop", "shop", "test", "shop")
		ops[forged].Data = bytes.Replace(ops[forged].Data, []byte("pay 5"), []byte("pay 6"), 1)

		var results []byte
		for _, result := range store.Execute(&pbft.Block{Seq: 1, Ops: ops}) {
			results = append(results, result[0])
		}

		require.NoError(t, store.Close())
		require.Equal(t, want.results, string(results))
		require.EqualValues(t, 1, counted.batches.Load())
		require.Equal(t, want.singles, counted.singles.Load())
	}
}

// Spec X18.
func TestNoPredictionChangesAResult(t *testing.T) {
	ops := signedOps(t, batchMax+20)
	random := rand.New(rand.NewPCG(1, 2))
	for _, op := range ops[:40] {
		forged := bytes.Clone(op)
		forged[random.IntN(len(forged))] ^= 1
		ops = append(ops, forged)
	}
	want, wantDigest := executeSigned(t, nil, ops)
	require.Equal(t, 40, bytes.Count(bytes.Join(want, nil), []byte("false")))

	var buffer []byte
	for name, expect := range map[string]func(*View, pbft.Op) *Signature{
		"right":   expectRightly,
		"panics":  func(*View, pbft.Op) *Signature { panic("unexpected") },
		"another": func(*View, pbft.Op) *Signature { return parseSigned(ops[random.IntN(40)]) },
		"moves the boundary": func(_ *View, op pbft.Op) *Signature {
			return &Signature{crypto.PublicKey(op.Data), op.Data[97:], op.Data[32:97]}
		},
		"reuses a buffer": func(_ *View, op pbft.Op) *Signature {
			buffer = append(buffer[:0], op.Data...)
			return parseSigned(buffer)
		},
		"overwrites the operation": func(_ *View, op pbft.Op) *Signature {
			clear(op.Data)
			return nil
		},
		"reads the time": func(v *View, _ pbft.Op) *Signature {
			v.Now()
			return nil
		},
	} {
		got, digest := executeSigned(t, expect, ops)
		require.Equal(t, want, got, name)
		require.Equal(t, wantDigest, digest, name)
	}
}

func TestPredictionsAreBounded(t *testing.T) {
	long, calls := make([]byte, ValueMax), 0

	executeSigned(t, func(_ *View, op pbft.Op) *Signature {
		calls++
		return &Signature{crypto.PublicKey(op.Data), long, op.Data[32:96]}
	}, signedOps(t, 20))

	require.Equal(t, predictedBytesMax/(2*ValueMax), calls)
}

// A faulty client can fill a block with operations that are refused or postponed before their signatures matter.
func TestBlockDoesNotWaitForUnusedPredictions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counted := countVerifications(t)
		counted.batchTime = time.Second
		store, err := Config{Expect: expectRightly, Apply: func(*Tx, pbft.Op) ([]byte, error) { return nil, nil }}.Open(statedb.InMemory)
		require.NoError(t, err)
		defer store.Close()
		workers := runtime.GOMAXPROCS(0)
		block := &pbft.Block{Seq: 1}
		for i := range (workers + 3) * batchMax {
			block.Ops = append(block.Ops, pbft.Op{Data: fmt.Appendf(nil, "%100d", i)})
		}

		store.Execute(block)

		require.LessOrEqual(t, int(counted.batches.Load()), workers)
	})
}

func TestExecutorWaitsForABatchThatAWorkerHasTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ready := make(chan *batch)
		close(ready)
		p := &predictions{places: make(map[string]place), ready: ready}
		taken := newBatch()
		p.add(taken, Signature{})
		time.AfterFunc(time.Second, func() {
			taken.valid[0] = true
			close(taken.done)
		})

		valid, _ := p.find(Signature{})

		require.True(t, valid)
	})
}
