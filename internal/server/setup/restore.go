package setup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Restore founds a cluster on a backup (spec K5).
type Restore struct {
	*backup.Founding

	// Open returns the bytes of the backup, from the beginning, that are to be stored in a log directory.
	Open func(logDir string) io.Reader
}

// inherit gives the genesis of a testnet the old cluster's limits and initial data. r may be nil.
func (r *Restore) inherit(f *genesis.File) {
	if r == nil {
		return
	}
	old := &r.Genesis
	f.Unsigned, f.OpBytes, f.BlockBytes = old.Unsigned, old.OpBytes, old.BlockBytes
	f.Sessions, f.SessionWindow, f.ReplyBytes = old.Sessions, old.SessionWindow, old.ReplyBytes
	f.InitialData = old.InitialData
}

// newOrigin returns the origin of a cluster that has never existed, even if the backup and all keys are used again.
func (r *Restore) newOrigin() *message.Origin {
	o := *r.Origin
	_, _ = rand.Read(o.Nonce[:]) // it never fails
	return &o
}

// Target is a replica that is to be restored.
type Target struct {
	genesis     message.Genesis
	genesisFile string
	logDir      string
	sets        func(key string) bool // reports whether the genesis file has a key
}

// Members returns the members in the new genesis.
func (t *Target) Members() []message.Member { return t.genesis.Members }

// complete returns the target's genesis with the old cluster's initial data, level and limits wherever the file omits
// them, and the lines that the file must get for that. With the defaults, the cluster could refuse operations that the old
// one took.
// A genesis with an origin is final, so every release that joins computes the same id.
func (t *Target) complete(old *message.Genesis) (g message.Genesis, added string) {
	g = t.genesis
	if g.Origin != nil {
		return g, added
	}
	added += inheritKey(t, "initial_data", &g.InitialData, old.InitialData)
	added += inheritKey(t, "level", &g.Level, old.Level)

	full := g
	keys := added
	keys += inheritKey(t, "op_bytes", &full.OpBytes, old.OpBytes)
	keys += inheritKey(t, "block_bytes", &full.BlockBytes, old.BlockBytes)
	keys += inheritKey(t, "sessions", &full.Sessions, old.Sessions)
	keys += inheritKey(t, "session_window", &full.SessionWindow, old.SessionWindow)
	keys += inheritKey(t, "reply_bytes", &full.ReplyBytes, old.ReplyBytes)
	if _, _, err := full.Cluster(); err != nil { // the file has chosen limits that the old ones do not fit
		return g, added
	}
	return full, keys
}

// inheritKey sets a field that the file omits to its old value, and returns the line that the file then needs.
func inheritKey[T comparable](t *Target, key string, field *T, old T) string {
	if t.sets(key) || *field == old {
		return ""
	}
	*field = old
	return configfile.Assignment(key, old)
}

// ReadTarget reads the node.toml of a replica that is to be restored from a backup of the cluster old. With join, its
// genesis must have an origin, and otherwise it must have none. Only the operator can know whether a genesis with an
// origin is meant for one more replica, or is left from an earlier restore whose id must not be used again (spec K5).
func ReadTarget(nodeFile string, old message.Digest, join bool) (*Target, error) {
	var says NodeFile
	if _, err := ReadSettings(nodeFile, &says); err != nil {
		return nil, err
	}
	t := &Target{genesisFile: string(says.Genesis), logDir: string(says.Log)}
	var err error
	if t.genesis, _, err = ReadGenesis(t.genesisFile); err != nil {
		return nil, err
	}
	file, err := genesis.ReadFile(t.genesisFile, configfile.Small, nil, new(genesis.File))
	if err != nil {
		return nil, err
	}
	t.sets = file.Has
	var what string
	switch cluster, _, _ := t.genesis.Cluster(); { // ReadGenesis has validated it
	case cluster == old:
		what = "this is the genesis of the cluster that was backed up; keep it, and write a new one with another name for the new cluster, " +
			"or let 'twothirds backup refound' do that"
	case join && t.genesis.Origin == nil:
		what = "this genesis has no [origin], so there is no cluster to join; copy the genesis from the host that was restored first"
	case !join && t.genesis.Origin != nil:
		what = "an earlier restore has founded this cluster. To prepare one of its replicas, pass --join. " +
			"To start over with a new cluster id, delete [origin] and all [[origin.founder]] tables"
	default:
		return t, nil
	}
	return nil, &configfile.Error{File: t.genesisFile, What: what}
}

// Replica prepares a replica, and returns the new genesis. It stores the backup in the log directory, and then
// completes the genesis file and adds a new origin, unless it has one. It can be repeated after any failure.
//
// It writes no identity into the log, so the first start needs Bootstrap or Learn. It cannot know whether the replica
// has voted in the new cluster with a disk that is lost (spec R4).
func (r *Restore) Replica(t *Target) (*message.Genesis, error) {
	g, added := t.complete(&r.Genesis)
	if g.InitialData != r.Genesis.InitialData {
		return nil, &configfile.Error{File: t.genesisFile, What: "the initial data differs from that of the cluster that was backed up; set initial_data exactly as in the old genesis"}
	}
	had := g.Origin != nil
	g.Origin = r.newOrigin()
	if had {
		g.Origin.Nonce = t.genesis.Origin.Nonce
	}
	cluster, _, err := g.Cluster()
	if err != nil {
		return nil, err
	}
	if before, _, _ := t.genesis.Cluster(); had && before != cluster {
		return nil, &configfile.Error{File: t.genesisFile, What: "this cluster was founded on another backup; pass the file that the first host was restored from"}
	}
	if err := r.InstallIn(t.logDir, cluster); err != nil || had {
		return &g, err
	}
	return &g, r.addOrigin(t.genesisFile, g.Origin, added)
}

// InstallIn stores the backup in a log, which it creates if there is none. It never changes a record of the log.
func (r *Restore) InstallIn(dir string, cluster message.Digest) (err error) {
	if reader, err := wal.NewReader(dir, wal.Options{SkipDamaged: true}); err == nil {
		if other, used := logstore.UsedBy(reader.State); used && other != cluster {
			return fmt.Errorf("%s holds a log of cluster %v, which a restore never overwrites; move it away, or set log to another directory", dir, other.Hex())
		}
	}
	opts := wal.Options{SegmentBytes: firstSegmentBytes, SkipDamaged: true}
	log, err := wal.Open(dir, opts)
	if errors.Is(err, storage.ErrNotExist) {
		log, err = wal.Create(dir, opts)
	}
	if errors.Is(err, storage.ErrLocked) {
		return fmt.Errorf("%w; stop the replica first", err)
	}
	if err != nil {
		return err
	}
	return errors.Join(r.Install(log, r.Open(dir)), log.Close())
}

// GenesisText returns the file for a genesis that has the old cluster's limits, an origin, and members with addresses.
func (r *Restore) GenesisText(g *message.Genesis) (string, error) {
	f := genesis.File{Name: g.Name, Interval: uint64(g.Interval), Level: g.Level}
	r.inherit(&f)
	for _, m := range g.Members {
		f.Members = append(f.Members, genesis.Member{ID: uint32(m.ID), Key: crypto.FormatPublic(m.Key), Power: m.Power, Address: configfile.Address(m.Address)})
	}
	text, err := configfile.Marshal(f, indent)
	if err != nil {
		return "", err
	}
	table, err := r.originText(g.Origin)
	return string(text) + table, err
}

// originText returns the tables of an origin. The checksum is a comment, because it is no part of the genesis.
func (r *Restore) originText(o *message.Origin) (string, error) {
	table, err := configfile.Marshal(struct {
		Origin *genesis.Origin `toml:"origin"`
	}{genesis.OriginOf(o)}, indent)
	head, keys, _ := strings.Cut(string(table), "\n")
	return fmt.Sprintf("\n%s # The backup on which this cluster was founded. Do not edit.\n"+
		"  # 'twothirds backup save' printed its checksum as %s\n%s", head, r.Digest.Hex(), keys), err
}

// addOrigin appends the origin to a genesis file, puts the added keys at its top, and keeps the rest of its text.
func (r *Restore) addOrigin(path string, o *message.Origin, added string) error {
	table, err := r.originText(o)
	if err != nil {
		return err
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return err
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text, err := configfile.Text(path, raw) // the table cannot be appended to UTF-16
	if err != nil {
		return err
	}
	if len(added) > 0 {
		text = fmt.Sprintf("# As in the cluster that was backed up:\n%s\n%s", added, text)
	}
	if err := replaceFile(path, text+table); err != nil {
		return fmt.Errorf("add the origin to the genesis: %w; make the file and its directory writable", err)
	}
	return nil
}

// BeforeRestore begins the name of a directory with an old cluster's files, which may exist nowhere else.
const BeforeRestore = "before-"

// FinishedRestore returns the path of a file which shows that the replica of a node.toml has had a log of a restored cluster.
func FinishedRestore(nodeFile string, cluster message.Digest) string {
	return nodeFile + ".restored-" + cluster.Hex()[:16]
}

// UnfinishedRestore returns the path that the file of FinishedRestore has while that log is being created.
func UnfinishedRestore(nodeFile string, cluster message.Digest) string {
	return FinishedRestore(nodeFile, cluster) + ".unfinished"
}

// restoreInterrupted reports whether the replica would begin to vote with a log that no file records (spec R4).
func (n *Node) restoreInterrupted() bool {
	if !isFile(UnfinishedRestore(n.File, n.Epochs.Cluster())) {
		return false
	}
	log, err := wal.NewReader(string(n.Settings.Log), wal.Options{SkipDamaged: true})
	if err != nil {
		return true
	}
	owner, used := logstore.UsedBy(log.State) // release 0.7 may have voted with such a log, and the command cannot be repeated then
	return !used || owner != n.Epochs.Cluster()
}
