package httpgateway

import (
	"crypto/ed25519"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// signedData returns the data of a proof that at least so many members have signed.
func signedData(t *testing.T, members *message.Members, p *readproof.Proof, signers int) []byte {
	require.GreaterOrEqual(t, len(p.Votes), signers)
	for _, v := range p.Votes {
		key := members.At(members.Index(v.Signer)).Key
		require.True(t, ed25519.Verify(key[:], p.Signed(), v.Sig))
	}
	code, data := p.Outcome()
	require.Equal(t, message.AnswerOK, code)
	return data
}

// Real replicas prove answers, positions and ranges, also while one of them is down (spec Q7, W9).
func TestRealClusterProvesReads(t *testing.T) {
	longtest.Slow(t)
	dir, replicas := startCluster(t, strings.Clone)
	members, err := cert.ReadMembers(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	c := dialCluster(t, dir)
	g, err := New(Config{Client: c, Timeout: time.Minute})
	require.NoError(t, err)
	server := httptest.NewServer(g)
	defer server.Close()
	defer g.Close()
	send := func(route, body string) *http.Response {
		method, path, _ := strings.Cut(route, " ")
		req, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, strings.NewReader(body))
		require.NoError(t, err)
		res, err := server.Client().Do(req)
		require.NoError(t, err)
		return res
	}
	stream := follow(t, send(events+withChallenge+"&after=oldest", ""))
	require.Equal(t, reads.Position{}.Encode(), signedData(t, c.Members(), stream.proof(), 3))

	page := strings.Repeat("p", 25_000)
	for i, text := range []string{"short", page, page, "short"} {
		if i == 2 {
			require.NoError(t, replicas[3].Close())
		}
		proof := conforming(t, queries, send(queries+withChallenge, text)).Proof
		answer, err := cert.VerifyAnswer(members, proof, challenge, []byte(text))
		require.NoError(t, err)
		data, err := answer.Data()
		require.NoError(t, err)
		require.Equal(t, text, string(data))

		require.Equal(t, text, conforming(t, operations, send(operations, text)).Text)
		event := signedData(t, c.Members(), stream.covers(uint64(i), uint64(i+1)), 2)
		require.Equal(t, readproof.AppendSized(nil, []byte(text)), event[8:])
	}

	late := follow(t, send(events+withChallenge+"&after=now", ""))
	require.Equal(t, reads.Position{Last: 4}.Encode(), signedData(t, c.Members(), late.proof(), 3))
	require.Equal(t, cursorForeign.Type, conforming(t, events, send(events+withChallenge+"&after="+cursor(1).String(), "")).Type)
}
