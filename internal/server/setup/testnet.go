package setup

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Testnet describes a cluster whose files are written to one directory.
type Testnet struct {
	Dir        string               // its last element is the cluster's name
	Listen     []configfile.Address // one for each replica
	Bind       []configfile.Address // where each replica listens, if not at its address in Listen; may be empty
	Admin      []configfile.Address // status page addresses, one for each replica; may be empty
	Spares     int                  // how many of the last replicas are not in the genesis, and can be added later
	Keys       []*crypto.PrivateKey // of the first replicas; the others get new keys
	Powers     []uint64             // of the first members; the others have power 1
	Interval   uint64
	Level      uint32 // feature level of the first block
	TimeoutMin time.Duration
	Term       time.Duration
	OpBytes    int // 0 selects the default
	BlockBytes int // 0 selects the default
	Unsigned   bool
	// InitialData is for the application. A restored cluster has that of the backup instead.
	InitialData string
	// Keep is the amount of log that compaction retains. The default is 1 GiB, and a negative value turns compaction
	// off.
	Keep int64
	// NoDispersal sets no_dispersal on all replicas.
	NoDispersal bool
	// Separate makes each directory self-contained, for a host of its own. A replica whose address is not a loopback
	// address then listens on all interfaces, because its name may resolve to an address that its host does not have.
	Separate bool
	// ClientKeys are the public keys that may connect, beside the operator's, if a replica listens beyond loopback.
	ClientKeys []string
	// AnyClient lets anybody connect instead.
	AnyClient bool
	// Restore is nil unless the cluster is founded on a backup. Each replica then gets that backup, spare ones too.
	Restore *Restore
}

// keep is the amount of log that compaction retains in a new cluster.
const keep = 1 << 30

// sessions is the size of a new cluster's session table. It fits 10,000 clients and those that have recently left.
const sessions = 1 << 14

// Write creates genesis.toml and, for each replica, a directory with its node.toml, its key and a log that holds only
// the replica's identity. A spare replica gets no log.
func (t *Testnet) Write() error {
	f := genesis.File{Name: filepath.Base(t.Dir), Interval: t.Interval, Level: t.Level, Sessions: sessions, OpBytes: t.OpBytes, BlockBytes: t.BlockBytes, Unsigned: t.Unsigned}
	f.InitialData = t.InitialData
	t.Restore.inherit(&f)
	founders := len(t.Listen) - t.Spares
	shared, err := t.chooseClients()
	if err != nil {
		return err
	}
	for i, address := range t.Listen {
		key, err := t.saveKey(i)
		if err != nil {
			return err
		}
		n := NodeFile{Genesis: t.GenesisPath(), Self: uint32(i), Key: "key.pem", Log: "log", Keep: configfile.Size(max(cmp.Or(t.Keep, keep), 0)), TimeoutMin: t.TimeoutMin}
		n.NoDispersal, n.AllowFewer = t.NoDispersal, founders == 1
		n.Term = t.Term
		n.AnyClient = shared.AnyClient
		n.ClientKeys = shared.ClientKeys
		n.BackupKeys = shared.BackupKeys
		if i < founders {
			f.Members = append(f.Members, genesis.Member{ID: uint32(i), Key: crypto.FormatPublic(key.Public()), Power: t.power(i), Address: address})
		} else {
			n.Join = t.Listen[0]
		}
		if t.Separate && !address.Loopback() {
			n.Listen = configfile.Address(":" + address.Port())
		}
		if len(t.Bind) > 0 {
			n.Listen = t.Bind[i]
		}
		if len(t.Admin) > 0 {
			n.Admin = t.Admin[i]
		}
		if err := writeNode(filepath.Join(t.replicaDir(i), "node.toml"), n); err != nil {
			return err
		}
	}
	path := filepath.Join(t.Dir, "genesis.toml")
	if err := Write(path, f); err != nil {
		return err
	}
	if r := t.Restore; r != nil {
		if err := r.addOrigin(path, r.newOrigin(), ""); err != nil {
			return err
		}
	}
	genesis, _, err := ReadGenesis(path)
	for i := 0; i < len(t.Listen) && err == nil; i++ {
		err = t.ShareGenesis(t.replicaDir(i))
	}
	for i := 0; i < founders && err == nil; i++ {
		err = format(filepath.Join(t.replicaDir(i), "log"), genesis, message.ReplicaID(i))
	}
	for i := 0; t.Restore != nil && i < len(t.Listen) && err == nil; i++ {
		err = t.Restore.InstallIn(filepath.Join(t.replicaDir(i), "log"), message.Digest{})
	}
	return err
}

// Exposed reports whether a replica listens beyond loopback.
func (t *Testnet) Exposed() bool {
	addresses := t.Listen
	if len(t.Bind) > 0 {
		addresses = t.Bind
	}
	return slices.ContainsFunc(addresses, func(a configfile.Address) bool { return exposed(string(a)) })
}

// OperatorKey returns the path of the operator's private key, which Write creates if it lists the clients.
func (t *Testnet) OperatorKey() string { return filepath.Join(t.Dir, "operator.pem") }

// chooseClients returns the settings that say who may connect to each replica. A cluster on loopback needs none.
func (t *Testnet) chooseClients() (NodeFile, error) {
	if !t.Exposed() {
		return NodeFile{}, nil
	}
	if t.AnyClient {
		return NodeFile{AnyClient: true}, nil
	}
	key, err := crypto.Generate(rand.Reader)
	if err != nil {
		return NodeFile{}, err
	}
	if err := durable.MkdirAll(t.Dir, 0o700); err != nil {
		return NodeFile{}, err
	}
	operator := []string{crypto.FormatPublic(key.Public())}
	return NodeFile{ClientKeys: slices.Concat(operator, t.ClientKeys), BackupKeys: operator}, crypto.SaveKey(t.OperatorKey(), key)
}

func (t *Testnet) saveKey(replica int) (*crypto.PrivateKey, error) {
	if replica < len(t.Keys) {
		return t.Keys[replica], saveKey(t.replicaDir(replica), t.Keys[replica])
	}
	return NewKey(t.replicaDir(replica))
}

func (t *Testnet) power(member int) uint64 {
	if member < len(t.Powers) {
		return t.Powers[member]
	}
	return 1
}

// GenesisPath returns the path of the genesis, relative to a subdirectory of t.Dir.
func (t *Testnet) GenesisPath() configfile.Path {
	if t.Separate {
		return "genesis.toml"
	}
	return "../genesis.toml"
}

// ShareGenesis copies the genesis into a subdirectory of t.Dir if that must be self-contained.
func (t *Testnet) ShareGenesis(dir string) error {
	if !t.Separate {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(t.Dir, "genesis.toml"))
	if err != nil {
		return err
	}
	return replaceFile(filepath.Join(dir, "genesis.toml"), string(text))
}

// writeNode creates a node.toml. It omits self for a replica that joins, whose id is not decided yet.
func writeNode(path string, n NodeFile) error {
	if n.Join == "" {
		return Write(path, n)
	}
	text, err := configfile.Marshal(n, indent)
	if err != nil {
		return err
	}
	return replaceFile(path, strings.Replace(string(text), fmt.Sprintf("self = %d\n", n.Self), "", 1))
}

func (t *Testnet) replicaDir(i int) string { return filepath.Join(t.Dir, fmt.Sprintf("replica%d", i)) }

// firstSegmentBytes is small, so that a new replica's directory is cheap to copy to another machine.
const firstSegmentBytes = 4 << 10

// format creates a log that holds only the replica's identity.
func format(dir string, genesis message.Genesis, self message.ReplicaID) error {
	log, err := wal.Create(dir, wal.Options{SegmentBytes: firstSegmentBytes})
	if err != nil {
		return err
	}
	return errors.Join(pbft.Format(log, genesis, self), log.Close())
}

// NewKey creates dir and saves a new key in it as key.pem.
func NewKey(dir string) (*crypto.PrivateKey, error) {
	key, err := crypto.Generate(rand.Reader)
	if err != nil {
		return nil, err
	}
	return key, saveKey(dir, key)
}

func saveKey(dir string, key *crypto.PrivateKey) error {
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return crypto.SaveKey(filepath.Join(dir, "key.pem"), key)
}
