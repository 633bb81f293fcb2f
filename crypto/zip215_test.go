package crypto_test

import (
	stded25519 "crypto/ed25519"
	"fmt"
	"math/big"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// vector is a signature and whether it is valid under ZIP-215.
type vector struct {
	name     string
	key      crypto.PublicKey
	msg, sig []byte
	good     bool
}

// vectorBuilder makes vectors from the secrets of one honest key and one honest signature.
type vectorBuilder struct {
	msg            []byte
	a, r           *big.Int
	pointA, pointR point
	encA, encR     []byte
	vectors        []vector
}

// zip215Vectors returns the cases of ZIP-215's own test, and cases with small-order components, non-canonical encodings
// and violated rules.
func zip215Vectors() []vector {
	c := &vectorBuilder{msg: []byte("a vote"), a: big.NewInt(1234567891011), r: big.NewInt(998877665544332211)}
	c.pointA, c.pointR = baseB.times(c.a), baseB.times(c.r)
	c.encA, c.encR = c.pointA.bytes(), c.pointR.bytes()
	c.smallOrder()
	c.mixedOrder()
	c.invalid()
	return c.vectors
}

func (c *vectorBuilder) add(good bool, encR, encA []byte, s *big.Int, format string, args ...any) {
	c.vectors = append(c.vectors, vector{fmt.Sprintf(format, args...), crypto.PublicKey(encA), c.msg,
		slices.Concat(encR, littleEndian(s)), good})
}

// response is the S that the owner of a computes for R and A: r + h*a.
func (c *vectorBuilder) response(r *big.Int, encR, encA []byte) *big.Int {
	return modL(add(r, mul(challenge(encR, encA, c.msg), c.a)))
}

// smallOrder adds vectors with small-order points, in all encodings, as R, as A and as both (the 196 of ZIP-215).
func (c *vectorBuilder) smallOrder() {
	zero, one := big.NewInt(0), big.NewInt(1)
	encodings := smallOrderEncodings()
	for i, encR := range encodings {
		for j, encA := range encodings {
			c.add(true, encR, encA, zero, "small R %d and A %d", i, j)
			c.add(false, encR, encA, one, "small R %d and A %d, S = 1", i, j)
		}
		c.add(true, encR, c.encA, c.response(zero, encR, c.encA), "small R %d", i)
		c.add(true, c.encR, encR, c.r, "small A %d", i)
	}
}

// mixedOrder adds vectors with small-order points added to the honest ones.
func (c *vectorBuilder) mixedOrder() {
	for i, t := range torsion() {
		mixedR, mixedA := c.pointR.plus(t).bytes(), c.pointA.plus(t).bytes()
		c.add(true, mixedR, c.encA, c.response(c.r, mixedR, c.encA), "R with torsion %d", i)
		c.add(true, c.encR, mixedA, c.response(c.r, c.encR, mixedA), "A with torsion %d", i)
		c.add(true, mixedR, mixedA, c.response(c.r, mixedR, mixedA), "R and A with torsion %d", i)
	}
}

// invalid adds an honest signature and invalid variants of it.
func (c *vectorBuilder) invalid() {
	honest := c.response(c.r, c.encR, c.encA)
	c.add(true, c.encR, c.encA, honest, "honest")
	c.add(false, c.encR, c.encA, add(honest, big.NewInt(1)), "S + 1")
	c.add(false, c.encR, c.encA, add(honest, orderL), "S + L")
	c.add(false, neutral.bytes(), neutral.bytes(), orderL, "S = L")
	c.add(false, c.encR, c.encA, sub(shift(1, 256), 1), "S of ones")
	for y := int64(2); y < 19; y++ { // p+y, a non-canonical y: of large order, or not on the curve
		odd := encode(add(fieldP, big.NewInt(y)), 0)
		c.add(false, odd, c.encA, c.response(big.NewInt(0), odd, c.encA), "R = p+%d", y)
		c.add(false, c.encR, odd, c.r, "A = p+%d", y)
	}
	noPoint := encode(big.NewInt(2), 0)
	c.add(false, noPoint, c.encA, c.response(c.r, noPoint, c.encA), "R is no point")
	c.add(false, c.encR, noPoint, c.r, "A is no point")
}

func verifyAll(vs ...vector) bool { return crypto.Ed25519{}.VerifyAll(columns(vs...)) }

func TestCurveOfTheTest(t *testing.T) {
	require.Nil(t, recoverX(big.NewInt(2), 0))
	require.Equal(t, neutral.bytes(), baseB.times(orderL).bytes())
	require.Len(t, smallOrderEncodings(), 14)
	for _, p := range torsion() {
		require.Equal(t, neutral.bytes(), p.times(big.NewInt(8)).bytes())
	}
}

// "One signature semantics everywhere: Ed25519 under ZIP-215 rules, single = batch" (spec D3).
func TestZIP215SingleIsBatch(t *testing.T) {
	longtest.Slow(t)
	vectors := zip215Vectors()
	honest := vectors[slices.IndexFunc(vectors, func(v vector) bool { return v.name == "honest" })]
	var good, bad []vector
	for _, v := range vectors {
		require.Equal(t, v.good, crypto.Ed25519{}.Verify(v.key, v.msg, v.sig), "%s: alone", v.name)
		known := crypto.NewKeyring(v.key, honest.key)
		require.Equal(t, v.good, known.Verify(v.key, v.msg, v.sig), "%s: under a known key", v.name)
		require.Equal(t, v.good, known.VerifyAll([]crypto.PublicKey{honest.key, v.key}, [][]byte{honest.msg, v.msg}, [][]byte{honest.sig, v.sig}),
			"%s: under known keys", v.name)
		for n := 1; n <= 5; n++ {
			require.Equal(t, v.good, verifyAll(slices.Repeat([]vector{v}, n)...), "%s: %d times", v.name, n)
		}
		require.Equal(t, v.good, verifyAll(honest, honest, v, honest), "%s: among honest ones", v.name)
		if v.good {
			good = append(good, v)
		} else {
			bad = append(bad, v)
		}
	}
	require.GreaterOrEqual(t, len(good), 196+2*14+3*8+1)
	require.True(t, verifyAll(good...), "all good ones at once, more than fit the small-batch algorithm")
	for i := 0; i < len(bad); i += 12 {
		large := slices.Insert(slices.Clone(good), i%len(good), bad[i])
		require.False(t, verifyAll(large...), "%s: in a large batch", bad[i].name)
	}
}

// A batch is valid exactly if all of its signatures are, whatever its size and order.
func TestZIP215Mixtures(t *testing.T) {
	vectors := zip215Vectors()
	var good []vector
	for _, v := range vectors {
		if v.good {
			good = append(good, v)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		batch := rapid.SliceOfN(rapid.SampledFrom(good), 0, 20).Draw(t, "good")
		batch = append(batch, rapid.SliceOfN(rapid.SampledFrom(vectors), 0, 2).Draw(t, "any")...)
		batch = rapid.Permutation(batch).Draw(t, "order")
		want := !slices.ContainsFunc(batch, func(v vector) bool { return !v.good })
		require.Equal(t, want, verifyAll(batch...))
	})
}

// A batch is refused even if the errors of its signatures cancel out in the sum of the equations, which a verifier
// without random coefficients accepts.
func TestBatchErrorsDoNotCancelOut(t *testing.T) {
	for _, owners := range []int{4, 2, 1} {
		keys, msgs, sigs := signedBy(t, 4, owners)
		require.True(t, crypto.Ed25519{}.VerifyAll(keys, msgs, sigs))
		move := func(sig []byte, by int64) {
			s := slices.Clone(sig[32:])
			slices.Reverse(s)
			copy(sig[32:], littleEndian(modL(add(new(big.Int).SetBytes(s), big.NewInt(by)))))
		}
		move(sigs[1], 5)
		require.False(t, crypto.Ed25519{}.VerifyAll(keys, msgs, sigs))
		move(sigs[2], -5)
		for range 20 {
			require.False(t, crypto.Ed25519{}.VerifyAll(keys, msgs, sigs), "%d keys", owners)
		}
		move(sigs[1], -5)
		move(sigs[2], 5)
		require.True(t, crypto.Ed25519{}.VerifyAll(keys, msgs, sigs), "a verifier that refused something is used again")
	}
}

// Signatures that were swapped within a batch are invalid, also where the coefficients of equal keys are added.
func TestSignaturesOfAnother(t *testing.T) {
	for _, owners := range []int{1, 2, 5} {
		keys, msgs, sigs := signedBy(t, 20, owners)
		require.True(t, crypto.Ed25519{}.VerifyAll(keys, msgs, sigs))
		msgs[3], msgs[8] = msgs[8], msgs[3]
		require.False(t, crypto.Ed25519{}.VerifyAll(keys, msgs, sigs))
		sigs[3], sigs[8] = sigs[8], sigs[3]
		require.Equal(t, owners != 2, crypto.Ed25519{}.VerifyAll(keys, msgs, sigs), "%d keys", owners)
	}
}

// crypto/ed25519 refuses signatures that are valid under ZIP-215, alone and in batches, so it must not verify votes
// (spec D3).
func TestStandardLibraryDiffers(t *testing.T) {
	var refused, accepted int
	for _, v := range zip215Vectors() {
		std := stded25519.Verify(v.key[:], v.msg, v.sig)
		switch {
		case v.good && !std:
			refused++
		case !v.good && std:
			accepted++
		}
		if v.name == "R with torsion 1" { // the key is an ordinary one
			require.False(t, std)
			require.True(t, crypto.Ed25519{}.Verify(v.key, v.msg, v.sig))
		}
	}
	t.Logf("crypto/ed25519 refuses %d vectors that ZIP-215 accepts and accepts %d that it refuses", refused, accepted)
	require.Positive(t, refused)
	require.Zero(t, accepted)
}

// Single and batch verification agree on arbitrary bytes.
func FuzzSingleIsBatch(f *testing.F) {
	for _, v := range zip215Vectors() {
		f.Add(v.key[:], v.msg, v.sig)
	}
	keys, msgs, sigs := signed(f, 2)
	f.Fuzz(func(t *testing.T, key, msg, sig []byte) {
		if len(key) != crypto.PublicKeySize {
			return
		}
		k := crypto.PublicKey(key)
		single := crypto.Ed25519{}.Verify(k, msg, sig)
		batch := crypto.Ed25519{}.VerifyAll(append(keys[:2:2], k), append(msgs[:2:2], msg), append(sigs[:2:2], sig))
		require.Equal(t, single, batch)
		require.Equal(t, single, crypto.NewKeyring(k).Verify(k, msg, sig))
		few := crypto.Ed25519{}.VerifyAll([]crypto.PublicKey{keys[0], k, k, k}, [][]byte{msgs[0], msg, msg, msg}, [][]byte{sigs[0], sig, sig, sig})
		require.Equal(t, single, few)
	})
}
