package cert_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// encodeIn returns a proof of version 2 as the package documentation describes it, signed by the first two members of
// signers.
func (c *cluster) encodeIn(epoch uint64, block message.Seq, certs []message.EpochCert, signers *certtest.Cluster) []byte {
	r := request("op")
	b := c.encode(r, "33", signers.Sign(0, r, block, "33"), signers.Sign(1, r, block, "33"))
	b[9] = 2
	binary.BigEndian.PutUint64(b[42:], epoch)
	binary.BigEndian.PutUint64(b[50:], uint64(block))
	flat := message.AppendEpochCerts(nil, certs...)
	return slices.Concat(b[:58], binary.BigEndian.AppendUint32(nil, uint32(len(flat))), flat, b[58:])
}

// The genesis alone verifies the proofs of all epochs. A proof has the certificates up to its block's epoch, so those
// of epoch 0 keep their bytes (spec G13).
func TestProofsOfAllEpochs(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	first := c.Replace(128, 1, 1, 1, 1, 0)
	second := first.Replace(256, 1, 1, 1, 1)
	all, err := c.Members.With(second.Epochs)
	require.NoError(t, err)
	r, certs := request("op"), second.Epochs.Certs()
	for _, row := range []struct {
		signers *certtest.Cluster
		block   message.Seq
		want    []byte
	}{
		{c.Cluster, 99, c.encode(r, "33", c.sign(0, r, "33"), c.sign(1, r, "33"))},
		{first, 129, c.encodeIn(1, 129, certs[:1], first)},
		{first, 256, c.encodeIn(1, 256, certs[:1], first)},
		{second, 257, c.encodeIn(2, 257, certs, second)},
	} {
		collector := cert.NewCollector(all, r, row.block, []byte("33"))
		for i := range 2 {
			require.NoError(t, collector.Add(row.signers.Sign(i, r, row.block, "33")))
		}
		require.Equal(t, row.want, collector.Proof().Bytes())
		for _, members := range []*cert.Members{c.Members, all} {
			p, err := cert.Verify(members, row.want)
			require.NoError(t, err)
			require.Equal(t, row.signers.Epochs.Epoch(), p.Epoch())
			require.False(t, p.Contradicts(collector.Proof()))
		}
	}
	require.ErrorIs(t, cert.NewCollector(all, r, 129, []byte("33")).Add(first.Sign(4, r, 129, "33")), cert.ErrForged, "an observer")
	_, err = newCluster(t, "shop", 1).Members.With(second.Epochs)
	require.ErrorIs(t, err, cert.ErrCluster)
}

// The certificates must lead from the genesis to exactly the epoch of the block and of the signers (spec G13).
func TestRefusedHistories(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	first := c.Replace(128, 1, 1, 1, 1)
	second := first.Replace(256, 1, 1, 1, 1)
	certs := second.Epochs.Certs()
	weak, usurped := certs[0], certs[0]
	weak.Stable.Votes = weak.Stable.Votes[:2]
	usurped.Members = certs[1].Members
	for name, row := range map[string]struct {
		proof []byte
		want  error
	}{
		"no certificates":           {c.encodeIn(1, 200, nil, first), cert.ErrMalformed},
		"certificates in epoch 0":   {c.encodeIn(0, 99, certs[:1], c.Cluster), cert.ErrMalformed},
		"one too few":               {c.encodeIn(2, 300, certs[:1], second), cert.ErrEpoch},
		"one too many":              {c.encodeIn(1, 200, certs, first), cert.ErrEpoch},
		"one twice":                 {c.encodeIn(2, 300, []message.EpochCert{certs[0], certs[0]}, first), cert.ErrMalformed},
		"a gap":                     {c.encodeIn(1, 300, certs[1:], second), cert.ErrForged},
		"no quorum":                 {c.encodeIn(1, 200, []message.EpochCert{weak}, first), cert.ErrForged},
		"other members":             {c.encodeIn(1, 200, []message.EpochCert{usurped}, second), cert.ErrForged},
		"a block before the epoch":  {c.encodeIn(1, 128, certs[:1], first), cert.ErrEpoch},
		"signers of an older epoch": {c.encodeIn(2, 300, certs, first), cert.ErrTooFew},
	} {
		_, err := cert.Verify(c.Members, row.proof)
		require.ErrorIs(t, err, row.want, name)
	}
	one := newCluster(t, "bank", 1)
	everyBitCounts(t, one.Members, one.Replace(128, 1).Prove(129, "op", "33"))
}

// Retired keys can mislead a verifier that has only the genesis, but not one that knows what followed them.
func TestKnownHistoryRefutesRetiredKeys(t *testing.T) {
	c := newCluster(t, "bank", 1, 1, 1, 1)
	actual := c.Replace(128, 1, 1, 1, 1)
	informed, err := c.Members.With(actual.Epochs)
	require.NoError(t, err)
	genuine, err := cert.Verify(informed, actual.Prove(200, "op", "33"))
	require.NoError(t, err)
	for name, forged := range map[string][]byte{
		"a block after their epoch": c.Prove(129, "op", "34"),
		"other successors":          c.Replace(128, 1).Prove(200, "op", "34"),
		"another last block":        c.Replace(64, 1, 1, 1, 1).Prove(200, "op", "34"),
		"a longer history":          c.Replace(128, 1).Replace(256, 1).Prove(300, "op", "34"),
	} {
		p, err := cert.Verify(c.Members, forged)
		require.NoError(t, err, name)
		require.True(t, p.Contradicts(genuine) && genuine.Contradicts(p), name)
		_, err = cert.Verify(informed, forged)
		require.ErrorIs(t, err, cert.ErrEpoch, name)
	}
}

// Proofs of two clusters contradict each other, even if the members have the same keys.
func TestProofsOfTwoClustersContradict(t *testing.T) {
	bank := newCluster(t, "bank", 1).prove(request("op"), "33", 0)
	shop := newCluster(t, "shop", 1).prove(request("op"), "33", 0)

	require.True(t, bank.Contradicts(shop))
}

// A new validator's history does not know where a restored cluster begins. That is no disagreement with the genesis.
func TestFoundersOfARestoredClusterAgree(t *testing.T) {
	c := certtest.New("bank", 1).Restore(128)
	history := message.NewDoor(c.ID, c.Epochs.Members(), nil, true, message.Limits{}).Epochs()
	other, err := c.Members.With(history)
	require.NoError(t, err)
	proof := c.Prove(200, "op", "33")

	p, err := cert.Verify(c.Members, proof)
	require.NoError(t, err)
	q, err := cert.Verify(other, proof)
	require.NoError(t, err)

	require.False(t, p.Contradicts(q))
}
