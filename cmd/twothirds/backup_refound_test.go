package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// The printed command works for the other replicas, which here share one genesis file.
func TestRefoundPrintsTheOthersCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	says(t, 0, reservedTestnet(t, 5))
	writeEmptyBackup(t)

	const first = "backup refound net.backup --config net/replica0/node.toml --remove 4 --replace 3=net/replica4/key.pem@127.0.0.1:9"
	says(t, 1, first+" --checksum "+strings.Repeat("1", 64), "need the same file")
	says(t, 2, first+" --nonce "+strings.Repeat("1", 64), "--checksum needs")
	out, errs, code := program(t, strings.Fields(first)...)

	require.Zero(t, code, errs)
	others := strings.ReplaceAll(regexp.MustCompile(`backup refound .*`).FindString(out), "'", "")
	says(t, 0, others+" --config net/replica4/node.toml", "Prepared replica 3", clusterOf(t, "net").Hex(), ".wal")
	says(t, 0, first+" --start-over", "even if it was acknowledged")
}

// A block may have been acknowledged although the log has only its prepare certificate (spec K5).
func TestRestoresKeepNewerBlocks(t *testing.T) {
	t.Chdir(t.TempDir())
	says(t, 0, reservedTestnet(t, 4))
	writeEmptyBackup(t)
	log, err := wal.Open("net/replica1/log", wal.Options{})
	require.NoError(t, err)
	store, err := logstore.Open(log, logstore.Config{Cluster: clusterOf(t, "net"), Self: 1, Interval: 128})
	require.NoError(t, err)
	prepared := core.Record{Kind: core.RecordPrepare, Message: backuptest.New(7, 1).Prepare(7)}
	_, err = store.Write([]core.Output{{Persist: []core.Record{prepared}}}, nil, true)
	require.NoError(t, err)
	require.NoError(t, log.Close())

	const restore = "backup restore net.backup --genesis net/genesis.toml --out next"
	says(t, 1, restore, "reaches block 7", "--drop-newer-blocks")
	require.NoDirExists(t, "next")
	says(t, 0, restore+" --drop-newer-blocks", "Founded")

	const refound = "backup refound net.backup --config net/replica1/node.toml"
	says(t, 1, refound, "nothing was changed", "reaches block 7")
	says(t, 1, refound+" --start-over", "reaches block 7")
	says(t, 0, refound+" --drop-newer-blocks", " --drop-newer-blocks\n")
}

func TestRestoreRefusesARetiredKey(t *testing.T) {
	t.Chdir(t.TempDir())
	says(t, 0, "testnet --out net --replicas 5")
	writeEmptyBackup(t)
	require.NoError(t, os.CopyFS("next", os.DirFS("net")))
	edit(t, "next/genesis.toml", `"net"`, `"next"`)
	cluster, err := setup.ReadCluster("net/genesis.toml")
	require.NoError(t, err)
	saveChange(t, cluster, cluster.Genesis.Members[:4])

	const first, further = restoreInto + "next/replica0/node.toml --trust-retired-keys", restoreInto + "next/replica1/node.toml --trust-retired-keys --join"
	says(t, 1, first, "was retired", "--readmit 4")
	says(t, 0, first+" --readmit 4", "votes again")
	says(t, 1, further, "was retired", "--readmit 4")
	says(t, 0, further+" --readmit 4", "votes again")
}

// saveChange ends epoch 0 of the cluster in net, and returns the path of its epochs.toml.
func saveChange(t *testing.T, cluster *setup.Cluster, members []message.Member) string {
	end := message.EpochCert{Members: members}
	next, err := message.NewMembers(1, members)
	require.NoError(t, err)
	end.Stable.CheckpointBody = message.CheckpointBody{Seq: cluster.Genesis.Interval, Members: next.Digest()}
	for id := range cluster.Epochs.Members().Quorums().Quorum() {
		key, err := setup.LoadKey(fmt.Sprintf("net/replica%d/key.pem", id), "")
		require.NoError(t, err)
		sig, err := key.Sign((&message.Checkpoint{CheckpointBody: end.Stable.CheckpointBody}).AppendSigned(nil, cluster.Epochs.Cluster()))
		require.NoError(t, err)
		end.Stable.Votes = append(end.Stable.Votes, message.CertVote{Signer: message.ReplicaID(id), Seq: end.Stable.Seq, Sig: sig})
	}
	require.NoError(t, cluster.Learn([]message.EpochCert{end}))
	path, err := cluster.Save()
	require.NoError(t, err)
	return path
}
