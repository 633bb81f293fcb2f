package signed_test

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/signed"
)

func key(t testing.TB) *crypto.PrivateKey {
	k, err := crypto.Generate(bytes.NewReader(bytes.Repeat([]byte{7}, 32)))
	require.NoError(t, err)
	return k
}

func TestVectors(t *testing.T) {
	var vectors []struct {
		Deployment        string
		Nonce             uint64 `json:",string"`
		Payload, Envelope []byte
	}
	readVectors(t, "vectors.json", &vectors)
	for _, v := range vectors {
		op, err := signed.Sign(key(t), v.Deployment, v.Nonce, v.Payload)
		require.NoError(t, err)
		require.Equal(t, string(v.Envelope), string(op))

		e, err := signed.Parse(op)
		require.NoError(t, err)
		require.Equal(t, []any{v.Deployment, key(t).Public(), v.Nonce, string(v.Payload)}, []any{e.Deployment, e.User, e.Nonce, string(e.Payload)})
		require.True(t, crypto.Ed25519{}.Verify(e.User, e.Message, e.Signature))
	}
}

func TestNoChangedByteIsAccepted(t *testing.T) {
	op, err := signed.Sign(key(t), "shop", 10, []byte("pay 5"))
	require.NoError(t, err)
	accepted := func(op []byte) bool {
		e, err := signed.Parse(op)
		return err == nil && crypto.Ed25519{}.Verify(e.User, e.Message, e.Signature)
	}
	for i := range op {
		require.False(t, accepted(op[:i]), "cut at %d", i)
		for _, bit := range []byte{1, 'a' - 'A'} {
			changed := bytes.Clone(op)
			changed[i] ^= bit
			require.False(t, accepted(changed), "%s", changed)
		}
	}
}

func TestFieldsHaveOneSpelling(t *testing.T) {
	user, signature := crypto.FormatPublic(key(t).Public()), strings.Repeat("ab", crypto.SignatureSize)
	for _, fields := range []string{
		"shop " + user + " 01 x", "shop " + user + " +1 x", "shop " + user + " 18446744073709551616 x", "shop " + user + "  x", "shop " + user + " 1",
		"shop " + strings.ToUpper(user) + " 1 x", "shop " + strings.Repeat("0", 64) + " 1 x", " " + user + " 1 x",
	} {
		_, err := signed.Parse([]byte("twothirds-user-1 " + fields + " " + signature))
		require.ErrorIs(t, err, signed.ErrMalformed, fields)
	}
}

func TestSignatureMustBeHexadecimal(t *testing.T) {
	user, signature := crypto.FormatPublic(key(t).Public()), strings.Repeat("zz", crypto.SignatureSize)

	_, err := signed.Parse([]byte("twothirds-user-1 shop " + user + " 1 x " + signature))

	require.ErrorIs(t, err, signed.ErrMalformed)
}

// What a user has signed for another purpose is no envelope, even if it has the same fields.
func TestOtherSignedTextIsRefused(t *testing.T) {
	for magic, want := range map[string]error{"twothirds-user-1": nil, "twothirds-user-2": signed.ErrMalformed} {
		text := fmt.Appendf(nil, "%s shop %x 1 pay", magic, key(t).Public())
		signature, err := key(t).Sign(text)
		require.NoError(t, err)

		_, err = signed.Parse(fmt.Appendf(text, " %x", signature))

		require.ErrorIs(t, err, want, magic)
	}
}

func TestNamesOfDeployments(t *testing.T) {
	for _, name := range []string{"", "a b", "a\n", "é", strings.Repeat("a", 129)} {
		_, err := signed.Sign(key(t), name, 1, nil)
		require.EqualError(t, err, "signed: the name of a deployment must have 1 to 128 printable ASCII characters, and no space")
	}
}

func FuzzParse(f *testing.F) {
	op, err := signed.Sign(key(f), "shop", math.MaxUint64, []byte("a b"))
	require.NoError(f, err)
	f.Add(op)
	f.Fuzz(func(t *testing.T, op []byte) {
		if e, err := signed.Parse(op); err == nil {
			require.Equal(t, string(op), fmt.Sprintf("twothirds-user-1 %s %x %d %s %x", e.Deployment, e.User, e.Nonce, e.Payload, e.Signature))
		}
	})
}

func ExampleSign() {
	user, _ := crypto.Generate(bytes.NewReader(make([]byte, 32))) // a real user calls crypto.LoadKey

	op, err := signed.Sign(user, "auction.example.com", 1, []byte(`{"title": "vase"}`))
	if err != nil {
		panic(err)
	}
	fmt.Printf("%.44s...\n", op) // pass op to Client.Do, or to the HTTP gateway
	// Output: twothirds-user-1 auction.example.com 3b6a27b...
}
