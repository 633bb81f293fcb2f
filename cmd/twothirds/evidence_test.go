package main

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// pastMembers is the history of a cluster in the working directory, in which replica 4 has replaced replica 3 in three
// changes. It writes logs without running replicas.
type pastMembers struct {
	*testing.T

	keys []*crypto.PrivateKey
	door *message.Door
}

func newPastMembers(t *testing.T) *pastMembers {
	t.Chdir(t.TempDir())
	require.NoError(t, (&testnetConfig{replicas: 4, out: "net", host: "127.0.0.1", port: 1, adminPort: 5, redisPort: 9, interval: 8}).write())
	g, _, err := setup.ReadGenesis("net/genesis.toml")
	require.NoError(t, err)
	cluster, founders, err := g.Cluster()
	require.NoError(t, err)
	p := &pastMembers{T: t, door: message.NewDoor(cluster, founders, crypto.Ed25519{}, true, g.Limits())}
	for _, dir := range []string{"replica0", "replica1", "replica2", "replica3", "gateway"} {
		key, err := crypto.LoadKey(filepath.Join("net", dir, "key.pem"))
		require.NoError(t, err)
		p.keys = append(p.keys, key)
	}
	for i, powers := range []string{"11110", "11101", "111-1"} {
		var cert message.EpochCert
		for id, power := range powers {
			if power != '-' {
				cert.Members = append(cert.Members, message.Member{ID: message.ReplicaID(id), Key: p.keys[id].Public(), Power: uint64(power - '0')})
			}
		}
		next, err := p.door.Epochs().Next(cert.Members)
		require.NoError(t, err)
		cert.Stable.CheckpointBody = message.CheckpointBody{Epoch: message.Epoch(i), Seq: message.Seq(16 * (i + 1)), Members: next.Digest()}
		for id := range message.ReplicaID(3) {
			_, sig := p.signed(id, &message.Checkpoint{CheckpointBody: cert.Stable.CheckpointBody}).Author()
			cert.Stable.Votes = append(cert.Stable.Votes, message.CertVote{Signer: id, Seq: cert.Stable.Seq, Sig: sig})
		}
		history, err := p.door.Epochs().Extend(crypto.Ed25519{}, cert)
		require.NoError(t, err)
		p.door = p.door.For(history)
	}
	return p
}

func (p *pastMembers) signed(id message.ReplicaID, m message.Signed) message.Signed {
	_, err := p.door.Sign(p.keys[id], id, m)
	require.NoError(p, err)
	return m
}

// fork returns the encoded proof that a replica has sent COMMITs for two chains.
func (p *pastMembers) fork(id message.ReplicaID, epoch message.Epoch, first, second byte) []byte {
	b, err := wire.AppendEvidence(nil, &message.Evidence{
		Kind: message.EvidenceCommitFork, Culprit: id, Fork: message.Digest{second},
		First:  p.signed(id, &message.Commit{Epoch: epoch, View: 5, Seq: 40, Chain: message.Digest{first}}),
		Second: p.signed(id, &message.Commit{Epoch: epoch, View: 5, Seq: 40, Chain: message.Digest{second}}),
	})
	require.NoError(p, err)
	return b
}

func (p *pastMembers) certs(n int) []byte {
	return message.AppendEpochCerts(nil, p.door.Epochs().Certs()[:n]...)
}

// log returns the directory of a new log of a replica, with some slots. It stays open, like that of a running replica.
func (p *pastMembers) log(id uint32, slots ...storage.Record) string {
	dir, cluster := p.TempDir(), p.door.Cluster()
	log, err := wal.Create(dir, wal.Options{})
	require.NoError(p, err)
	p.Cleanup(func() { require.NoError(p, log.Close()) })
	owner := storage.Record{Slot: 1, Data: binary.BigEndian.AppendUint32(append([]byte{message.Version}, cluster[:]...), id)}
	require.NoError(p, errors.Join(log.Write(append([]storage.Record{owner}, slots...)), log.Sync()))
	return dir
}

// runEvidence returns what 'twothirds evidence' prints, and how it fails.
func runEvidence(t *testing.T, args ...string) (string, error) {
	var out bytes.Buffer
	cmd := evidenceCommand()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetOut(&out)
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

// Proofs against a removed founder and a later member are exported from a log in use, and verified with only the
// genesis. Any damage or forgery makes the whole file invalid (spec E1, G12).
func TestEvidenceAcrossEpochs(t *testing.T) {
	p := newPastMembers(t)
	dir := p.log(1, storage.Record{Slot: 18, Data: p.certs(3)}, storage.Record{Slot: 40, Data: p.fork(3, 0, 1, 2)}, storage.Record{Slot: 50, Data: p.fork(4, 2, 1, 2)})
	_, err := runEvidence(t, "export", dir, "--out", "proofs.json")
	require.NoError(t, err)
	out, err := runEvidence(t, "proofs.json", "--genesis", "net/genesis.toml")
	require.NoError(t, err)
	for id, epoch := range map[int]int{3: 0, 4: 2} {
		require.Contains(t, out, fmt.Sprintf("replica %d signed two COMMITs of one view on two chains, in view 5 of epoch %d, with key %s\n",
			id, epoch, crypto.FormatPublic(p.keys[id].Public())))
	}
	_, err = runEvidence(t, "export", dir, "--out", "proofs.json")
	require.ErrorIs(t, err, os.ErrExist)
	_, err = runEvidence(t, "export", p.log(1), "--out", "none.json")
	require.ErrorContains(t, err, "holds no proof")

	whole, err := os.ReadFile("proofs.json")
	require.NoError(t, err)
	edited := func(edit func(*evidenceFile)) string {
		var f evidenceFile
		require.NoError(t, json.Unmarshal(whole, &f))
		require.Equal(t, p.certs(2), f.Epochs, "only the certificates that are needed")
		edit(&f)
		b, err := json.Marshal(f)
		require.NoError(t, err)
		return string(b)
	}
	p.keys[0] = p.keys[3] // the culprit signs in the name of a correct replica
	for text, want := range map[string]string{
		"":                            "cannot be decoded",
		string(whole[:len(whole)/2]):  "cannot be decoded",
		"{}":                          "holds no proofs",
		string(whole) + string(whole): "more than one export",
		edited(func(f *evidenceFile) { f.Proofs = append(make([][]byte, evidenceProofsMax), f.Proofs...) }): "more than one export",
		edited(func(f *evidenceFile) { f.Format++ }):                                                        "use a newer release",
		edited(func(f *evidenceFile) { f.Cluster = "\x1b" }):                                                `names cluster "\x1b"`,
		edited(func(f *evidenceFile) { f.Epochs = p.certs(1) }):                                             "lacks the certificates",
		edited(func(f *evidenceFile) { f.Epochs = f.Epochs[1:] }):                                           "certificates are damaged",
		edited(func(f *evidenceFile) { f.Epochs[len(f.Epochs)-2]++ }):                                       "certificates are forged",
		edited(func(f *evidenceFile) { f.Proofs[1] = f.Proofs[1][:50] }):                                    "proof 2 is damaged",
		edited(func(f *evidenceFile) { f.Proofs[1] = p.fork(0, 2, 1, 2) }):                                  "proof 2 is forged",
		edited(func(f *evidenceFile) { f.Proofs[1] = p.fork(4, 2, 1, 1) }):                                  "proof 2 is forged",
		edited(func(f *evidenceFile) { f.Proofs[1] = p.fork(4, 0, 1, 2) }):                                  "proof 2 is forged",
	} {
		require.NoError(t, os.WriteFile("bad.json", []byte(text), 0o600))
		out, err := runEvidence(t, "bad.json", "--genesis", "net/genesis.toml")
		require.ErrorContains(t, err, want)
		require.Empty(t, out, want)
	}
}

// A faulty quorum can forge changes of members, and make a correct member send COMMITs on two chains. The command refuses
// the first, and marks the second (spec E1).
func TestEvidenceBeyondF(t *testing.T) {
	p := newPastMembers(t)
	verify := func(epochs, proof []byte) (string, error) {
		b, err := json.Marshal(evidenceFile{Format: evidenceFormat, Cluster: p.door.Cluster().Hex(), Epochs: epochs, Proofs: [][]byte{proof}})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile("proofs.json", b, 0o600))
		return runEvidence(t, "proofs.json", "--genesis", "net/genesis.toml")
	}
	fork, link := message.Digest{2}, message.Digest{3}
	apart, err := wire.AppendEvidence(nil, &message.Evidence{
		Kind: message.EvidenceCommitFork, Culprit: 3, Fork: fork, Links: []message.Digest{link},
		First:  p.signed(3, &message.Commit{Seq: 4, Chain: message.Digest{1}}),
		Second: p.signed(3, &message.Commit{Seq: 5, Chain: fork.Extend(link)}),
	})
	require.NoError(t, err)
	out, err := verify(nil, apart)
	require.NoError(t, err)
	require.Contains(t, out, "No proof convicts unconditionally")

	out, err = verify(p.certs(1), p.fork(2, 1, 1, 2))
	require.NoError(t, err)
	require.Contains(t, out, "Only the key is certain")
	require.NotContains(t, out, "assumes that at most f")

	end := *p.door.Epochs().Cert(0)
	end.Stable.Seq, end.Stable.Votes = end.Stable.Seq+8, nil
	for id := range message.ReplicaID(3) {
		_, sig := p.signed(id, &message.Checkpoint{CheckpointBody: end.Stable.CheckpointBody}).Author()
		end.Stable.Votes = append(end.Stable.Votes, message.CertVote{Signer: id, Seq: end.Stable.Seq, Sig: sig})
	}
	known := fmt.Sprintf("certificates = [%q]", base64.StdEncoding.EncodeToString(message.AppendEpochCerts(nil, end)))
	require.NoError(t, os.WriteFile("net/epochs.toml", []byte(known), 0o600))
	_, err = verify(p.certs(1), p.fork(2, 1, 1, 2))
	require.ErrorContains(t, err, "contradict epochs.toml")
}

// The commands for logs check each slot in its own epoch, and know observers and removed members (spec G6 to G8).
func TestLogAcrossEpochs(t *testing.T) {
	longtest.Slow(t)
	p := newPastMembers(t)
	slot := func(n uint8, m message.Message) storage.Record {
		b, err := wire.Append(nil, m)
		require.NoError(t, err)
		return storage.Record{Slot: n, Data: b}
	}
	epochs := func(n int) storage.Record { return storage.Record{Slot: 18, Data: p.certs(n)} }
	own := func(id message.ReplicaID, epoch message.Epoch) storage.Record {
		return slot(5, p.signed(id, &message.Checkpoint{Epoch: epoch, Seq: 8}))
	}
	forged := epochs(3)
	forged.Data[300]++ // in a signature of the first certificate
	for _, c := range []struct{ command, dir, want string }{
		{"verify", p.log(0, own(0, 0), epochs(3)), "is intact: no block is decided yet; the newest epoch is 3."},
		{"verify", p.log(4, epochs(3), slot(9, &p.door.Epochs().Cert(0).Stable)), "verification: 1 fault."}, // the missing blocks,
		{"verify", p.log(3, epochs(1), own(3, 1), epochs(3)), "epoch is 3.\nReplica 3 has been removed"},
		{"verify", p.log(3, epochs(2), own(3, 2)), "the newest own checkpoint is not valid"},
		{"verify", p.log(0, epochs(1), own(0, 2)), "it is of epoch 2, which the log's certificates do not reach"},
		{"verify", p.log(0, epochs(2), forged), "the epoch certificates are not valid"},
		{"info", p.log(3, epochs(3)), "3, removed from the cluster"},
		{"info", p.log(4, epochs(1)), "4, an observer"},
		{"info", p.log(0, epochs(2)), "voters 0, 1, 2, 4; observer 3"},
	} {
		require.Contains(t, runLog(t, []string{c.command, c.dir, "--genesis", "net/genesis.toml"}), c.want)
	}
	require.Contains(t, runLog(t, []string{"dump", p.log(0, epochs(1), epochs(2)), "--from", "32"}),
		"epoch certificates 32, epoch 1, chain 0000000000000000, signed by 0 1 2: epoch 2 begins after this block, with voters 0, 1, 2, 4; observer 3\n")
}
