package main

import (
	"bytes"
	"crypto/rand"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// longHistory returns a cluster of one voter, and seven changes that each take a ninth of the limit.
func longHistory(t *testing.T, key *crypto.PrivateKey) (message.Genesis, *message.Epochs) {
	list := []message.Member{{Key: key.Public(), Power: 1}}
	genesis := message.Genesis{Name: "limit", Interval: 4, Level: message.ChangeLevel, Members: list}
	history, err := genesis.Epochs(crypto.Ed25519{}, nil)
	require.NoError(t, err)
	for id := 1; id < 1000; id++ {
		list = append(list, message.Member{ID: message.ReplicaID(id), Key: message.PublicKey{1, byte(id), byte(id >> 8)}, Address: strings.Repeat("h", 225) + ":7600"})
	}
	for epoch := range message.Epoch(7) {
		next, err := message.NewMembers(epoch+1, list)
		require.NoError(t, err)
		body := message.CheckpointBody{Epoch: epoch, Seq: 8 * message.Seq(epoch+1), Members: next.Digest()}
		sig, err := key.Sign((&message.Checkpoint{CheckpointBody: body}).AppendSigned(nil, history.Cluster()))
		require.NoError(t, err)
		stable := message.CheckpointCert{CheckpointBody: body, Votes: []message.CertVote{{Seq: body.Seq, Sig: sig}}}
		history, err = history.Extend(crypto.Ed25519{}, message.EpochCert{Stable: stable, Members: list})
		require.NoError(t, err)
	}
	return genesis, history
}

// The command and a replica warn during the last quarter of the changes, and not before (spec G6).
func TestWarningOfTheLimitOfChanges(t *testing.T) {
	longtest.Slow(t)
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	genesis, history := longHistory(t, key)
	for epoch, warns := range map[message.Epoch]bool{6: false, 7: true} {
		var out, log bytes.Buffer
		warnOfLimit(&out, history.Through(epoch))
		store, err := kv.New(kv.Config{})
		require.NoError(t, err)
		r, err := pbft.Start(pbft.Config{
			Genesis: genesis, Epochs: history.Through(epoch).Certs(), Key: key, Log: memlog.New(), Bootstrap: true, AllowFewer: true,
			Application: store, Logger: slog.New(slog.NewTextHandler(&log, nil)),
			Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return memory.NewNetwork().Join(key.Public(), transport.Config{Handler: h, OnUp: up})
			},
		})
		require.NoError(t, err)
		require.NoError(t, r.Close())

		require.Equal(t, warns, strings.Contains(out.String(), "only 2 more times"), &out)
		require.Equal(t, warns, strings.Contains(log.String(), "changes_left=2"), &log)
	}
}
