package refound_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/refound"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// In this cluster, member 4 has replaced member 3.
var (
	founders  = backuptest.Begin(message.Genesis{Level: 3, Sessions: 99, InitialData: "data\nname = 1\n"}).Grow(8, 1)
	strangers = founders.Replace(4).Epochs.Members()
	successor = message.Member{ID: 4, Key: strangers.At(0).Key, Power: 1, Address: "127.0.0.1:7004"}
	changed   = founders.Change(4, append(slices.Clone(founders.Genesis.Members[:3]), successor))
)

// home is one organization's directory.
type home struct {
	*testing.T

	dir    string
	change func(step func() error) error
}

// lostHome has only the old genesis and a node.toml.
func lostHome(t *testing.T, settings string) *home {
	h, g := &home{T: t, dir: t.TempDir()}, &founders.Genesis
	f := genesis.File{Name: g.Name, Interval: uint64(g.Interval), Unsigned: true, Level: g.Level, Sessions: g.Sessions, InitialData: g.InitialData}
	for _, m := range g.Members {
		address := configfile.Address(fmt.Sprint("127.0.0.1:", 7000+m.ID))
		f.Members = append(f.Members, genesis.Member{ID: uint32(m.ID), Key: crypto.FormatPublic(m.Key), Power: 1, Address: address})
	}
	require.NoError(t, setup.Write(h.path("genesis.toml"), f))
	h.write("node.toml", "genesis = 'genesis.toml'\nlog = 'log'\n"+settings)
	return h
}

func usedHome(t *testing.T, settings string, steps ...backuptest.Step) *home {
	h := lostHome(t, settings)
	var self message.ReplicaID
	_, err := fmt.Sscanf(settings, "self = %d", &self)
	require.NoError(t, err)
	require.NoError(t, changed.WriteLog(nil, h.path("log"), changed.Owner(self, false), changed.History(), backuptest.Steps(steps...)))
	h.write("epochs.toml", fmt.Sprintf("certificates = %q", genesis.FormatHistory(changed.Epochs)))
	h.write("log/files/snapshot", "snapshot")
	h.write("log.app/db/table", "state")
	return h
}

func (h *home) path(name string) string { return filepath.Join(h.dir, name) }

func (h *home) write(name, text string) {
	require.NoError(h, os.MkdirAll(filepath.Dir(h.path(name)), 0o700))
	require.NoError(h, os.WriteFile(h.path(name), []byte(text), 0o600))
}

// files returns the content of each file except the locks.
func (h *home) files() map[string]string {
	all := make(map[string]string)
	require.NoError(h, fs.WalkDir(os.DirFS(h.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && e.Name() != "LOCK" && filepath.Ext(name) != ".lock" {
			all[name] = string(backuptest.Must(os.ReadFile(h.path(name))))
		}
		return err
	}))
	return all
}

// try restores a backup of a chain's first four blocks.
func (h *home) try(c *backuptest.Chain, o refound.Options) (*refound.Result, error) {
	var file bytes.Buffer
	w := backuptest.Must(backup.NewWriter(&file, &c.Genesis))
	require.NoError(h, errors.Join(w.Epochs(c.Epochs), w.Blocks(c.Blocks[1:5], nil, c.At(4).Commit(4)), w.Close()))
	r := &setup.Restore{Open: func(string) io.Reader { return bytes.NewReader(file.Bytes()) }}
	r.Founding = backuptest.Must(backup.Found(r.Open(""), c.Cluster))
	d, err := refound.Open(h.path("node.toml"), "", c.Cluster)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	if h.change != nil {
		d.Intercept(h.change)
	}
	return d.Refound(r, d.Old.Epochs, o)
}

// restores also checks that the files are those of a replica that can start.
func (h *home) restores(c *backuptest.Chain, o refound.Options) *refound.Result {
	h.Helper()
	r, err := h.try(c, o)
	require.NoError(h, err)
	n, err := setup.ReadNode(h.path("node.toml"))
	require.NoError(h, err)
	require.Equal(h, r.Cluster, n.Epochs.Cluster())
	require.EqualValues(h, r.Self, n.Settings.Self)
	require.True(h, backuptest.Must(n.HasLog()))
	require.False(h, n.HasLogOfOtherCluster())
	require.FileExists(h, h.path("log/files/origin"))
	require.NoDirExists(h, h.path("log.app/db"))
	return r
}

func (h *home) refuses(c *backuptest.Chain, o refound.Options, why string) {
	h.Helper()
	before := h.files()
	_, err := h.try(c, o)
	require.ErrorContains(h, err, why)
	require.Equal(h, before, h.files())
}

func TestNewGenesisHasNoWildcardAddress(t *testing.T) {
	h := lostHome(t, "self = 0")
	h.write("genesis.toml", strings.Replace(h.files()["genesis.toml"], "127.0.0.1:7001", "0.0.0.0:7001", 1))

	h.refuses(changed, refound.Options{}, "--replace ID=KEY@ADDRESS")
	h.restores(changed, refound.Options{Replace: []message.Member{{ID: 1, Key: founders.Genesis.Members[1].Key, Address: "127.0.0.1:7001"}}})
}

func TestAllOrganizationsWriteTheSameGenesis(t *testing.T) {
	key := strangers.At(1).Key
	o := refound.Options{Replace: []message.Member{{ID: 2, Key: key}}}
	first := usedHome(t, "self = 0")

	g := first.restores(changed, o).Genesis

	require.Equal(t, []message.Member{{ID: 2, Key: key, Power: 1, Address: "127.0.0.1:7002"}, successor}, g.Members[2:])
	require.EqualValues(t, 3, g.Level)
	o.Nonce = g.Origin.Nonce
	for _, h := range []*home{lostHome(t, "self = 1"), usedHome(t, "self = 4"), lostHome(t, fmt.Sprintf("public_key = %q", crypto.FormatPublic(key)))} {
		h.restores(changed, o)
		require.Equal(t, first.files()["genesis.toml"], h.files()["genesis.toml"])
	}
	lostHome(t, "self = 2").refuses(changed, o, "not among the new members")
}

func TestInterruptionLosesNothing(t *testing.T) {
	longtest.Slow(t)
	killed := errors.New("killed")
	for steps := 0; ; steps++ {
		h, left := usedHome(t, "self = 0\nAgain = 2"), steps
		before := h.files()
		h.change = func(step func() error) error {
			left--
			if left < 0 {
				return killed
			}
			return step()
		}

		_, err := h.try(changed, refound.Options{})
		h.change = nil
		r := h.restores(changed, refound.Options{})

		after, aside := h.files(), filepath.Base(r.Aside[0])
		for name, content := range before {
			kept := aside + "/" + name
			if dir, rest, ok := strings.Cut(name, "/"); ok {
				kept = dir + "/" + aside + "/" + rest
			}
			require.Equal(t, content, after[kept], "%s after %d steps", kept, steps)
		}
		if err == nil {
			require.Greater(t, steps, 15)
			return
		}
		require.ErrorIs(t, err, killed)
	}
}

func TestSecondRunChangesNothing(t *testing.T) {
	h := usedHome(t, "self = 0\n")
	h.restores(changed, refound.Options{})
	h.write("node.toml", h.files()["node.toml"]+"again = 1\n")
	before := h.files()

	h.restores(changed, refound.Options{})

	require.Equal(t, before, h.files())
}

func TestNoSecondLogUnderOneID(t *testing.T) {
	for _, lost := range []bool{false, true} {
		h := usedHome(t, "self = 0")
		first := h.restores(changed, refound.Options{})
		same := refound.Options{Nonce: first.Genesis.Origin.Nonce, StartOver: true}
		require.NoError(t, os.RemoveAll(h.path("log")))
		if !lost {
			c := *founders
			c.Cluster = first.Cluster
			vote := backuptest.Persist(core.Record{Kind: core.RecordState, State: &core.HardState{View: 1}})
			require.NoError(t, c.WriteLog(nil, h.path("log"), c.Owner(0, false), vote))
		}

		h.refuses(changed, refound.Options{}, "may have voted")
		h.refuses(changed, same, "may have voted")
		h.refuses(changed, refound.Options{Nonce: message.Digest{1}}, "--start-over")

		second := h.restores(changed, refound.Options{StartOver: true})
		require.NotEqual(t, first.Cluster, second.Cluster)
		h.refuses(changed, same, "may have voted")
	}
}

func TestRetiredKeyNeedsConsent(t *testing.T) {
	h := usedHome(t, "self = 0")
	h.refuses(founders, refound.Options{}, "was retired in epoch 1")
	h.refuses(changed, refound.Options{Replace: []message.Member{{ID: 4, Key: founders.Genesis.Members[3].Key}}}, "--readmit 4")
	h.restores(founders, refound.Options{Readmit: []message.ReplicaID{3}})
}

func TestConvictedKeyNeedsConsent(t *testing.T) {
	evidence := func(signer int) backuptest.Step {
		a, b := &message.Prepare{Signer: 1, Seq: 2}, &message.Prepare{Signer: 1, Seq: 2, Base: 1}
		a.Sig, b.Sig = founders.Votes(2, a)[signer].Sig, founders.Votes(2, b)[signer].Sig
		e := &message.Evidence{Kind: message.EvidenceBase, Culprit: 1, First: a, Second: b}
		return backuptest.Persist(core.Record{Kind: core.RecordEvidence, Evidence: e})
	}
	usedHome(t, "self = 0", evidence(1)).refuses(changed, refound.Options{}, "is convicted")
	usedHome(t, "self = 0", evidence(2)).restores(changed, refound.Options{})
}

func TestMistakesChangeNothing(t *testing.T) {
	h := usedHome(t, "self = 0")
	h.refuses(backuptest.New(4, 1), refound.Options{}, "pass a backup of this replica's cluster")
	h.refuses(changed, refound.Options{Remove: []message.ReplicaID{3}}, "which are [0 1 2 4]")
	h.refuses(changed, refound.Options{Remove: []message.ReplicaID{4}}, "cannot tolerate a fault")
	h.refuses(changed, refound.Options{Replace: []message.Member{{ID: 1, Key: successor.Key}}}, "the new members")
	h.refuses(changed, refound.Options{Replace: []message.Member{{ID: 4, Key: successor.Key, Address: "localhost:7000"}}}, "another member's")

	running := backuptest.Must(wal.Open(h.path("log"), wal.Options{SegmentBytes: 4 << 10}))
	defer running.Close()
	h.refuses(changed, refound.Options{}, storage.ErrLocked.Error())
}

func TestOutdatedSettingsBecomeComments(t *testing.T) {
	h := usedHome(t, "self = 4\n'again' = 2\navoid = [\n  3,\n]\nmax_clients = 7\naccept_results = 3", backuptest.Cert(changed.Commit(7)))
	o := refound.Options{Replace: []message.Member{{ID: 3, Key: successor.Key}}}
	h.refuses(founders, o, "reaches block 7")
	o.DropNewer = true

	r := h.restores(founders, o)

	got := backuptest.Must(setup.ReadNode(h.path("node.toml"))).Settings
	require.Equal(t, setup.NodeFile{Genesis: got.Genesis, Log: got.Log, Self: 3, PublicKey: crypto.FormatPublic(successor.Key), MaxClients: 7}, got)
	require.Contains(t, fmt.Sprint(r.Warnings), "reaches block 7")
}

// A replica that could start before its log is recorded could vote, lose that log, and get a second one.
func TestNoStartBeforeTheLogIsRecorded(t *testing.T) {
	h, killed := lostHome(t, "self = 0"), errors.New("killed")
	h.change = func(step func() error) error {
		if log, err := wal.NewReader(h.path("log"), wal.Options{}); err == nil {
			if owner, _ := logstore.UsedBy(log.State); !owner.IsZero() {
				return killed
			}
		}
		return step()
	}
	_, err := h.try(changed, refound.Options{})
	require.ErrorIs(t, err, killed)

	_, err = setup.ReadNode(h.path("node.toml"))
	require.ErrorContains(t, err, "interrupted")

	h.change = nil
	h.restores(changed, refound.Options{})
}

// The genesis file need not name the cluster in which the replica has run, because an operator may have put an old one back.
func TestUsedLogOfAnotherClusterNeedsConsent(t *testing.T) {
	h, other := lostHome(t, "self = 0"), backuptest.New(4, 1)
	vote := backuptest.Persist(core.Record{Kind: core.RecordState, State: &core.HardState{View: 1}})
	require.NoError(t, other.WriteLog(nil, h.path("log"), other.Owner(0, false), vote))

	h.refuses(changed, refound.Options{}, "--start-over")
	h.restores(changed, refound.Options{StartOver: true})
}

// During a second restore, a backup from before the first one would give up all that was executed between them.
func TestBackupFromBeforeTheLastRestoreNeedsConsent(t *testing.T) {
	h := lostHome(t, "self = 0")
	first := h.restores(changed, refound.Options{})
	text := h.files()["genesis.toml"]
	h.write("genesis.toml", strings.ReplaceAll(text, changed.Cluster.Hex(), first.Cluster.Hex()))
	second := backuptest.Must(setup.ReadCluster(h.path("genesis.toml"))).Epochs.Cluster()
	h.write("before-"+second.Hex()[:16]+"/genesis.toml", text)
	require.NoError(t, os.RemoveAll(h.path("log"))) // the second restore has set it aside

	h.refuses(changed, refound.Options{}, "--start-over")
	h.restores(changed, refound.Options{StartOver: true})
}

// Two organizations may both run the first command. The one that nobody has followed must not make the others start over.
func TestGivingUpAClusterNamesTheLoss(t *testing.T) {
	h, stray := lostHome(t, "self = 0"), *founders
	stray.Cluster = h.restores(changed, refound.Options{}).Cluster
	require.NoError(t, os.RemoveAll(h.path("log")))
	vote := backuptest.Persist(core.Record{Kind: core.RecordState, State: &core.HardState{View: 1}})
	require.NoError(t, stray.WriteLog(nil, h.path("log"), stray.Owner(0, false), vote, backuptest.Cert(stray.Commit(7))))
	others := refound.Options{Nonce: message.Digest{1}}

	h.refuses(changed, refound.Options{}, "block 7 was decided")
	h.refuses(changed, others, "block 7 was decided")
	h.refuses(changed, others, "add --start-over to this same command")
	others.StartOver = true
	r := h.restores(changed, others)

	require.Equal(t, others.Nonce, r.Genesis.Origin.Nonce)
	require.Equal(t, 1, strings.Count(fmt.Sprint(r.Warnings), "block 7 was decided"))
}

func TestAnotherLogInTheStateDirectoryIsRefused(t *testing.T) {
	h := usedHome(t, "self = 0")
	require.NoError(t, changed.WriteLog(nil, h.path("log.app/other"), changed.Owner(1, false)))

	h.refuses(changed, refound.Options{}, "another replica's log")
}

func TestAnotherMembersLogIsRefused(t *testing.T) {
	h := lostHome(t, "self = 1")
	require.NoError(t, changed.WriteLog(nil, h.path("log"), changed.Owner(0, false)))

	h.refuses(changed, refound.Options{}, "belongs to replica 0")
}
