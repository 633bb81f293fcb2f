package cert_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// cluster signs that requests were executed in block 99.
type cluster struct {
	*certtest.Cluster
	t testing.TB
}

func newCluster(t testing.TB, name string, powers ...uint64) *cluster {
	return &cluster{certtest.New(name, powers...), t}
}

var request = certtest.Request

func (c *cluster) sign(member int, r message.Request, result string) *message.Result {
	return c.Sign(member, r, 99, result)
}

// prove returns the proof that members make together.
func (c *cluster) prove(r message.Request, result string, members ...int) *cert.Proof {
	all := cert.NewCollector(c.Members, r, 99, []byte(result))
	for _, i := range members {
		require.NoError(c.t, all.Add(c.sign(i, r, result)))
	}
	return all.Proof()
}

// encode returns a proof as the package documentation describes it.
func (c *cluster) encode(r message.Request, result string, votes ...*message.Result) []byte {
	number := func(n int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n)) }
	b := append([]byte("twothirds\x01"), c.ID[:]...)
	b = binary.BigEndian.AppendUint64(b, 0)
	b = binary.BigEndian.AppendUint64(b, 99)
	b = append(b, number(66+len(r.Op))...)
	b = append(b, byte(r.Type))
	b = append(b, r.Client[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(r.Session.Seq))
	b = append(b, number(int(r.Session.Pos))...)
	b = binary.BigEndian.AppendUint64(b, r.Number)
	b = binary.BigEndian.AppendUint64(b, r.Awaited)
	b = append(append(append(b, number(len(r.Op))...), r.Op...), 0)
	b = append(append(b, number(len(result))...), result...)
	for _, v := range votes {
		b = append(append(b, number(int(v.Signer))...), v.Sig...)
	}
	return b
}

// The genesis file is enough to learn the operation and its result from a proof.
func TestProof(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	sent := c.prove(request("lock db"), "33", 3, 1).Bytes()

	file := filepath.Join(t.TempDir(), "genesis.toml")
	text := "name = \"bank\"\ninterval = 128\n"
	for i, m := range c.Genesis.Members {
		text += "[[member]]\nid = " + string(rune('0'+i)) + "\nkey = \"" + crypto.FormatPublic(m.Key) + "\"\npower = 1\naddress = \"127.0.0.1:7600\"\n"
	}
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	members, err := cert.ReadMembers(file)
	require.NoError(t, err)

	p, err := cert.Verify(members, sent)
	require.NoError(t, err)
	require.Equal(t, "lock db", string(p.Operation()))
	require.Equal(t, "33", string(p.Result()))
	require.Equal(t, message.Seq(99), p.Block())
	require.Equal(t, message.PublicKey{7}, p.Client())
	require.Equal(t, sent, p.Bytes())
	clear(sent)
	require.Equal(t, "lock db", string(p.Operation()), "a Proof has memory of its own")
}

// The encoding is the documented one, so that others can write a checker.
func TestEncoding(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	for _, op := range []string{"", "lock db", strings.Repeat("x", 5000)} {
		r := request(op)
		require.Equal(t, c.encode(r, "33", c.sign(0, r, "33"), c.sign(2, r, "33")), c.prove(r, "33", 2, 0).Bytes())
	}
	r := request("lock db")
	digest := sha256.New()
	digest.Write([]byte("twothirds\x01\x42"))
	digest.Write(c.ID[:])
	r.Sig = nil
	flat := r.AppendFlat(nil)
	digest.Write(flat[:len(flat)-1])
	require.Equal(t, message.Digest(digest.Sum(nil)), cert.NewCollector(c.Members, r, 99, nil).Request())
}

// Any members with more than f voting power can make a proof, and fewer cannot (spec X3).
func TestWeakPowerProves(t *testing.T) {
	for _, row := range []struct {
		powers  []uint64
		signers []int
		proves  bool
	}{
		{[]uint64{1, 1, 1, 1}, nil, false},
		{[]uint64{1, 1, 1, 1}, []int{2}, false},
		{[]uint64{1, 1, 1, 1}, []int{2, 2, 2}, false},
		{[]uint64{1, 1, 1, 1}, []int{3, 0}, true},
		{[]uint64{1, 1, 1, 1, 1, 1, 1}, []int{6, 1}, false},
		{[]uint64{1, 1, 1, 1, 1, 1, 1}, []int{6, 1, 3}, true},
		{[]uint64{3, 2, 2, 2, 1}, []int{0}, false},
		{[]uint64{3, 2, 2, 2, 1}, []int{0, 4}, true},
		{[]uint64{1}, []int{0}, true},
	} {
		c := newCluster(t, "bank", row.powers...)
		require.Equal(t, row.proves, c.prove(request("op"), "", row.signers...) != nil, "%v of %v", row.signers, row.powers)
	}
}

// Each kind of invalid proof is rejected with its own error.
func TestRefused(t *testing.T) {
	c, other := newCluster(t, "bank", 1, 1, 1, 1), newCluster(t, "shop", 1, 1, 1, 1)
	r := request("lock db")
	good := c.prove(r, "33", 0, 1).Bytes()
	a, b := c.sign(0, r, "33"), c.sign(1, r, "33")
	used := request("lock everything") // a second request under the number of the first: it was never ordered
	bundle := r
	bundle.Type, bundle.Op = message.RequestBundle, message.AppendBundle(nil, [][]byte{[]byte("lock db")})
	change := func(at int, to byte) []byte {
		b := bytes.Clone(good)
		b[at] = to
		return b
	}
	for name, row := range map[string]struct {
		proof []byte
		want  error
	}{
		"another result":                           {c.encode(r, "34", a, b), cert.ErrForged},
		"another operation":                        {c.encode(request("lock dc"), "33", a, b), cert.ErrForged},
		"never ordered, signatures of the first":   {c.encode(used, "33", a, b), cert.ErrForged},
		"never ordered, one faulty signer":         {c.encode(used, "33", c.sign(3, used, "33")), cert.ErrTooFew},
		"never ordered, with an old signature":     {c.encode(used, "33", a, c.sign(3, used, "33")), cert.ErrForged},
		"another cluster of the same keys":         {other.prove(r, "33", 0, 1).Bytes(), cert.ErrCluster},
		"another cluster, in this one's name":      {c.encode(r, "33", other.sign(0, r, "33"), other.sign(1, r, "33")), cert.ErrForged},
		"another epoch":                            {change(49, 1), cert.ErrEpoch},
		"another block":                            {change(57, 98), cert.ErrForged},
		"block 0":                                  {change(57, 0), cert.ErrForged},
		"nobody's signature":                       {c.encode(r, "33"), cert.ErrTooFew},
		"one signature":                            {c.encode(r, "33", a), cert.ErrTooFew},
		"one signature twice":                      {c.encode(r, "33", a, a), cert.ErrMalformed},
		"signatures out of order":                  {c.encode(r, "33", b, a), cert.ErrMalformed},
		"a stranger beside the members":            {c.encode(r, "33", a, b, &message.Result{Signer: 9, Sig: b.Sig}), cert.ErrForged},
		"one member's signature in another's name": {c.encode(r, "33", a, &message.Result{Signer: 1, Sig: a.Sig}), cert.ErrForged},
		"a bundle":                                 {c.encode(bundle, "33", a, b), cert.ErrMalformed},
		"nothing":                                  {nil, cert.ErrMalformed},
		"something else":                           {[]byte(strings.Repeat("what is this? ", 30)), cert.ErrMalformed},
		"a longer one":                             {append(bytes.Clone(good), 0), cert.ErrMalformed},
		"another version":                          {change(9, 3), cert.ErrMalformed},
		"version 2 in epoch 0":                     {change(9, 2), cert.ErrMalformed},
	} {
		p, err := cert.Verify(c.Members, row.proof)
		require.ErrorIs(t, err, row.want, name)
		require.Nil(t, p, name)
	}
	_, err := cert.Verify(c.Members, good)
	require.NoError(t, err)
}

// Flipping any bit of a proof, or truncating it, makes it invalid.
func TestEveryBitCounts(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	everyBitCounts(t, c.Members, c.prove(request("op"), "33", 0, 1).Bytes())
}

func everyBitCounts(t *testing.T, members *cert.Members, good []byte) {
	for i := range good {
		_, err := cert.Verify(members, good[:i])
		require.Error(t, err, "the first %d bytes", i)
		b := bytes.Clone(good)
		b[i] ^= 1 << (i % 8)
		_, err = cert.Verify(members, b)
		require.Error(t, err, "byte %d", i)
	}
}

// The error says that a proof is truncated, wherever it was cut after the version. A cut between two signatures leaves
// too few of them.
func TestTruncatedProof(t *testing.T) {
	const versionEnd, voteBytes = 10, 68
	c := newCluster(t, "bank", 1, 1, 1, 1)
	good := c.prove(request("op"), "33", 0, 1).Bytes()

	for n := versionEnd; n < len(good); n++ {
		_, err := cert.Verify(c.Members, good[:n])

		if missing := len(good) - n; missing == voteBytes || missing == 2*voteBytes {
			require.ErrorIs(t, err, cert.ErrTooFew, "the first %d bytes", n)
		} else {
			require.ErrorContains(t, err, "truncated", "the first %d bytes", n)
		}
	}
}

// A Collector uses only valid signatures.
func TestCollectorTakesSignaturesOfThisResultAlone(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	r := request("op")
	all := cert.NewCollector(c.Members, r, 99, []byte("33"))
	require.Equal(t, r.Digest(c.ID), all.Request())
	stranger := c.sign(1, r, "33")
	stranger.Signer = 9
	for _, wrong := range []*message.Result{c.sign(0, r, "34"), c.sign(0, request("other"), "33"), stranger, {}} {
		require.ErrorIs(t, all.Add(wrong), cert.ErrForged)
	}
	require.NoError(t, all.Add(c.sign(0, r, "33")))
	require.NoError(t, all.Add(c.sign(0, r, "34")), "it has that member's already")
	require.Nil(t, all.Proof())
	require.NoError(t, all.Add(c.sign(3, r, "33")))
	before := all.Proof().Bytes()
	require.NoError(t, all.Add(c.sign(2, r, "33")))
	require.Equal(t, before, all.Proof().Bytes())
}

// An empty proof gets a different error than a damaged one.
func TestEmpty(t *testing.T) {
	_, err := cert.Verify(newCluster(t, "bank", 1).Members, nil)
	require.EqualError(t, err, "cert: not a proof: it is empty")
}

// Where clients do not sign, a faulty primary can ask in the name of any, so a proof names none (spec X6).
func TestUnsignedClusterNamesNoClient(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	c.Genesis.Unsigned = true
	var err error
	c.ID, _, err = c.Genesis.Cluster()
	require.NoError(t, err)
	c.Members, err = cert.NewMembers(c.Genesis)
	require.NoError(t, err)
	p := c.prove(request("op"), "33", 0, 1)
	require.Zero(t, p.Client())
	p, err = cert.Verify(c.Members, p.Bytes())
	require.NoError(t, err)
	require.Zero(t, p.Client())
	require.Equal(t, "33", string(p.Result()))
}

// A key under which anyone can sign is rejected as a member's key.
func TestMembersWithKeysOfNobody(t *testing.T) {
	g := newCluster(t, "bank", 1, 1, 1, 1).Genesis
	g.Members[2].Key = message.PublicKey{}
	_, err := cert.NewMembers(g)
	require.ErrorIs(t, err, crypto.ErrPublicKey)
	g.Members[2].Key = g.Members[1].Key
	_, err = cert.NewMembers(g)
	require.ErrorIs(t, err, message.ErrMembers)
}

// A proof reproduces any operation and result exactly.
func TestAnyProof(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	rapid.Check(t, func(t *rapid.T) {
		r := request(string(rapid.SliceOf(rapid.Byte()).Draw(t, "op")))
		result := string(rapid.SliceOf(rapid.Byte()).Draw(t, "result"))
		who := rapid.Permutation([]int{0, 1, 2, 3}).Draw(t, "who")
		p, err := cert.Verify(c.Members, c.prove(r, result, who[:2]...).Bytes())
		require.NoError(t, err)
		require.Equal(t, string(r.Op)+"|"+result, string(p.Operation())+"|"+string(p.Result()))
	})
}

// FuzzVerify: no bytes make Verify panic, and it accepts none that it would not write itself.
func FuzzVerify(f *testing.F) {
	c := newCluster(f, "bank", 1, 1, 1, 1)
	f.Add(c.prove(request("op"), "33", 0, 1).Bytes())
	f.Add(c.Replace(32, 1).Prove(33, "op", "33"))
	f.Add(c.Replace(32, 1, 0).Replace(64, 2, 1, 1).Prove(99, "op", "33"))
	f.Fuzz(func(t *testing.T, proof []byte) {
		if p, err := cert.Verify(c.Members, proof); (err == nil) != (p != nil) || p != nil && !bytes.Equal(p.Bytes(), proof) {
			t.Fatal(p, err)
		}
	})
}

// A verifier that requires a quorum refuses the proof of f+1 members, by their voting power.
func TestRequireQuorum(t *testing.T) {
	c, r := newCluster(t, "bank", 3, 1, 1, 1, 1), request("pay")
	weak := c.prove(r, "paid", 0)
	c.Members = c.Members.RequireQuorum()

	_, err := cert.Verify(c.Members, weak.Bytes())
	require.ErrorIs(t, err, cert.ErrTooFew)
	require.False(t, weak.HasQuorum())
	require.Nil(t, c.prove(r, "paid", 1, 2, 3, 4))

	strong, err := cert.Verify(c.Members, c.prove(r, "paid", 0, 1, 2, 3).Bytes())
	require.NoError(t, err)
	require.True(t, strong.HasQuorum())
	signed, total := strong.Power()
	require.Equal(t, [2]uint64{5, 7}, [2]uint64{signed, total})
}
