package httpgateway

import (
	"bytes"
	"context"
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
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// forger is the client of a faulty gateway. It changes the replicas' answers.
type forger struct{ cluster }

func forge(answer []byte) []byte { return bytes.ReplaceAll(answer, []byte("real"), []byte("fake")) }

func (f forger) Read(ctx context.Context, query []byte) ([]byte, error) {
	answer, err := f.cluster.Read(ctx, query)
	return forge(answer), err
}

func (f forger) prove(ctx context.Context, q readproof.Question, atLeast message.Seq) (*readproof.Proof, error) {
	proof, err := f.cluster.prove(ctx, q, atLeast)
	if err == nil {
		proof.Answer = forge(proof.Answer)
	}
	return proof, err
}

// askThrough starts a gateway, and returns a function that sends it the query "real".
func askThrough(t *testing.T, c cluster) func(params string) reply {
	g, err := open(Config{Timeout: time.Minute, Logger: quiet}, c)
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close() })
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	return func(params string) reply {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL+"/v1/queries"+params, strings.NewReader("real"))
		require.NoError(t, err)
		res, err := server.Client().Do(req)
		require.NoError(t, err)
		defer res.Body.Close()
		return conforming(t, queries, res)
	}
}

// A faulty gateway deceives a user that asks for no proof. One that verifies proofs gets no answer until it asks another gateway.
func TestFaultyGatewayDeceivesOnlyWithoutProofs(t *testing.T) {
	longtest.Slow(t)
	dir, _ := startCluster(t, strings.Clone)
	members, err := cert.ReadMembers(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	faulty := askThrough(t, forger{provingClient{dialCluster(t, dir)}})
	correct := askThrough(t, provingClient{dialCluster(t, dir)})

	require.Equal(t, "fake", faulty("").Text)

	_, err = cert.VerifyAnswer(members, faulty(withChallenge).Proof, challenge, []byte("real"))
	require.ErrorContains(t, err, "signature")

	_, err = cert.VerifyAnswer(members, correct(withChallenge).Proof, challenge, []byte("real"))
	require.NoError(t, err)
}
