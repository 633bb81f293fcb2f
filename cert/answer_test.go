package cert_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var challenge = [32]byte{1, 2, 3}

// Each forgery would be valid if the members had signed it, so only the signatures can reveal it (spec Q7).
func TestEveryFieldOfAnAnswerIsSigned(t *testing.T) {
	members := generateClusters(t, "plain", "level").members
	byID := map[message.Digest]*cert.Members{}
	for _, m := range members {
		byID[m.Cluster()] = m
	}
	sign := func(p *readproof.Proof) {
		for i, v := range p.Votes {
			p.Votes[i].Sig = signPlainly(v.Signer, p.Signed())
		}
	}
	for field, forge := range map[string]func(*readproof.Proof){
		"cluster":   func(p *readproof.Proof) { p.Cluster = members["level"].Cluster() },
		"epoch":     func(p *readproof.Proof) { p.Epoch, p.Certs = 0, nil },
		"topic":     func(p *readproof.Proof) { p.Topic++ },
		"challenge": func(p *readproof.Proof) { p.Challenge[31]++ },
		"client":    func(p *readproof.Proof) { p.Client[31]++ },
		"query":     func(p *readproof.Proof) { p.Query[0]++ },
		"code":      func(p *readproof.Proof) { p.Answer[0]++ },
		"data":      func(p *readproof.Proof) { p.Answer[1]++ },
	} {
		epoch := map[string]int{"epoch": 1}[field]
		p, err := readproof.Parse(newReadDraft(message.TopicQuery, epoch).encode(members))
		require.NoError(t, err)
		sign(p)

		forge(p)
		_, err = cert.VerifyRead(byID[p.Cluster], p.Encode(), p.Topic)
		assert.ErrorIs(t, err, cert.ErrForged, field)

		sign(p)
		_, err = cert.VerifyRead(byID[p.Cluster], p.Encode(), p.Topic)
		assert.NoError(t, err, field)
	}
}

func TestAnswersAndResultsDoNotPassForEachOther(t *testing.T) {
	first := certtest.New("bank", 1, 1, 1, 1)
	for _, c := range []*certtest.Cluster{first, first.Replace(128, 1, 1, 1, 1)} {
		_, err := cert.Verify(c.Members, c.ProveAnswer(challenge, "pay", "paid"))
		require.ErrorIs(t, err, cert.ErrMalformed)
		require.ErrorContains(t, err, "it is about a read")

		_, err = cert.VerifyAnswer(c.Members, c.Prove(200, "pay", "paid"), challenge, []byte("pay"))
		require.ErrorIs(t, err, cert.ErrMalformed)
		require.ErrorContains(t, err, "it is about the result of an operation")
	}
}

func TestForgottenChallengeIsRefused(t *testing.T) {
	c := certtest.New("bank", 1)
	_, err := cert.VerifyAnswer(c.Members, c.ProveAnswer([32]byte{}, "", "40"), [32]byte{}, nil)
	require.ErrorIs(t, err, cert.ErrMismatch)
}

func TestAnswerOwnsItsBytes(t *testing.T) {
	c := certtest.New("bank", 1)
	proof := c.ProveAnswer(challenge, "", "40")
	answer, err := cert.VerifyAnswer(c.Members, proof, challenge, nil)
	require.NoError(t, err)

	clear(proof)

	data, err := answer.Data()
	require.NoError(t, err)
	require.Equal(t, "40", string(data))
}

func TestEveryByteOfAnAnswerCounts(t *testing.T) {
	c := certtest.New("bank", 1)
	proof := c.ProveAnswer(challenge, "q", "40")
	for i := range proof {
		for _, damaged := range [][]byte{proof[:i:i], flip(i)(bytes.Clone(proof))} {
			_, err := cert.VerifyAnswer(c.Members, damaged, challenge, []byte("q"))
			require.Error(t, err, "byte %d", i)
		}
	}
}

func FuzzVerifyAnswer(f *testing.F) {
	c := certtest.New("bank", 1, 1, 1, 1)
	f.Add(c.ProveAnswer(challenge, "q", "40"))
	f.Add(c.Replace(128, 2, 0, 1).ProveAnswer(challenge, "q", "40"))
	f.Add(c.ProveAnswer([32]byte{1, 2}, "q", "stale"))
	f.Add(c.ProveAnswer(challenge, "r", "another"))
	f.Add(c.Prove(7, "q", "a result"))
	f.Fuzz(func(t *testing.T, proof []byte) {
		if p, err := readproof.Parse(proof); err == nil {
			require.Equal(t, proof, p.Encode())
		}
		answer, err := cert.VerifyAnswer(c.Members, proof, challenge, []byte("q"))
		if err != nil {
			errorName(t, err)
			return
		}
		data, err := answer.Data()
		require.NoError(t, err)
		require.Equal(t, "40", string(data))
	})
}
