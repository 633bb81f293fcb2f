package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// NodeFile is one replica's own configuration, node.toml. Paths are relative to the file.
type NodeFile struct {
	Genesis     configfile.Path     `toml:"genesis"`
	Self        uint32              `toml:"self"`
	Key         configfile.Path     `toml:"key"`
	PublicKey   string              `toml:"public_key,omitempty" comment:"in place of key, if a program passes a signer"`
	Log         configfile.Path     `toml:"log" comment:"directory of the log and the snapshots"`
	Listen      configfile.Address  `toml:"listen" comment:"address to listen on; empty = this replica's address among the members"`
	Join        configfile.Address  `toml:"join,omitempty" comment:"address of any member, from which a new replica learns that it has been added"`
	Admin       configfile.Address  `toml:"admin" comment:"address that serves /status, /livez, /readyz and /metrics; empty = none"`
	Keep        configfile.Size     `toml:"keep" comment:"amount of log that compaction retains; 0 = never compact"`
	StateMemory configfile.Size     `toml:"state_memory,omitzero" comment:"memory for the caches of package state; default: a tenth of the machine's, or a quarter of the process's limit"`
	Window      int                 `toml:"window" comment:"maximum number of undecided blocks in flight; 0 = default"`
	TimeoutMin  time.Duration       `toml:"timeout_min" comment:"lower bound of the view timeout; 0s = default"`
	Term        time.Duration       `toml:"term,omitzero" comment:"time under load after which the primary hands over; use the same value on all members"`
	Avoid       []message.ReplicaID `toml:"avoid,omitempty" comment:"ids of members that should not lead; use the same list on all members"`
	Alone       bool                `toml:"upgrade_without_others,omitempty" comment:"activate the next application version or feature level once a quorum supports it"`
	HoldLevel   bool                `toml:"hold_level,omitempty" comment:"do not agree to a higher feature level, so that the cluster can go back to an older release"`
	BlockBudget bool                `toml:"block_budget,omitempty" comment:"agree to feature level 3, which bounds the writes and results of each block and needs clients newer than release 0.4"`
	TrustClock  bool                `toml:"trust_clock,omitempty" comment:"use the clock for deadlines even if the kernel does not report it as synchronized"`
	NoDispersal bool                `toml:"no_dispersal,omitempty" comment:"as the primary, send every block whole instead of in erasure-coded pieces"`
	AllowFewer  bool                `toml:"allow_fewer,omitempty" comment:"for development, accept a genesis whose members tolerate no fault"`
	Again       uint64              `toml:"again,omitzero" comment:"recovery generation; increase it on every replica when an error says so"`
	Accept      uint64              `toml:"accept_snapshot,omitzero" comment:"block of the snapshot from which the recovery generation starts; set it when an error says so"`
	Trust       string              `toml:"trust_snapshot,omitempty" comment:"root of a snapshot to download although no quorum confirms it; set it when a problem says so"`
	NewResults  uint64              `toml:"accept_results,omitzero" comment:"block from which this replica replaces its own wrong results; set it when an error says so"`
	SkipTest    bool                `toml:"skip_snapshot_test,omitempty" comment:"do not test snapshots by restoring them, which holds the state in memory twice"`

	LogFormat string `toml:"log_format,omitempty" comment:"text or json"`
	LogLevel  string `toml:"log_level,omitempty" comment:"debug, info, warn or error"`

	AdminCert      configfile.Path `toml:"admin_tls_cert,omitempty" comment:"certificate with which the admin address serves HTTPS"`
	AdminKey       configfile.Path `toml:"admin_tls_key,omitempty" comment:"private key of that certificate"`
	AdminClientCA  configfile.Path `toml:"admin_client_ca,omitempty" comment:"authorities whose client certificates all routes but /livez and /readyz require"`
	AdminProfiling bool            `toml:"admin_profiling,omitempty" comment:"serve /debug/pprof/ at the admin address"`

	ClientKeys    []string        `toml:"client_keys,omitempty" comment:"public keys of the clients that may connect; default: any"`
	ClientKeysDir configfile.Path `toml:"client_keys_dir,omitempty" comment:"directory with one file for each further key that may connect"`
	BackupKeys    []string        `toml:"backup_keys,omitempty" comment:"public keys that may download backups; default: none"`
	MaxClients    int             `toml:"max_clients,omitzero" comment:"maximum number of client connections; default: sessions in the genesis, and at least 256"`
}

var nodeRules = configfile.Rules{
	"genesis": configfile.Need, "log": configfile.Need,
	"window": configfile.Bounds(0, message.IntervalMax), "timeout_min": configfile.Bounds(0, 30*time.Second),
	"max_clients": configfile.Bounds(1, 1<<20), "term": configfile.Bounds(0, 365*24*time.Hour),
}

// Node is a replica's complete configuration: its node.toml, and the genesis and key that the file names.
type Node struct {
	Cluster // includes the changes of members that the log holds

	File     string
	Settings NodeFile           // Self is filled in, unless the replica is joining
	Key      *crypto.PrivateKey // nil if the file names no key file
	Public   crypto.PublicKey

	Instruments Instruments // may be set before the first start

	signer       crypto.Signer // Key, or the signer of the current start
	explicitSelf bool          // the file sets self
	gate         gate
}

// ReadNode reads a node.toml and the genesis and key that it names, and checks that they belong together.
func ReadNode(path string) (*Node, error) {
	n := &Node{File: path}
	about, err := Read(path, nodeRules, &n.Settings)
	if about != nil && !about.Has("log") {
		return nil, fmt.Errorf("%w\ncheck that this file is a replica's node.toml", err)
	}
	if err != nil {
		return nil, err
	}
	genesis := string(n.Settings.Genesis)
	cluster, err := ReadCluster(genesis)
	if err != nil {
		return nil, err
	}
	n.Cluster, n.explicitSelf = *cluster, about.Has("self")
	if _, members, err := n.Genesis.Cluster(); err == nil && members.Quorums().F() == 0 && !n.Settings.AllowFewer {
		return nil, &configfile.Error{File: genesis, What: fmt.Sprintf("these %d members cannot tolerate a fault; use at least 4 members (7 to tolerate two faults)", members.Len())}
	}
	if message.Seq(n.Settings.Window) > n.Genesis.Interval {
		about.Wrong("window", "window = %d: must not exceed interval in %s, which is %d", n.Settings.Window, genesis, n.Genesis.Interval)
	}
	if term, least := n.Settings.Term, 4*n.Settings.timeoutMin(); term != 0 && term < least {
		about.Wrong("term", "term = %q: must be at least %v, which is four times timeout_min; raise term or lower timeout_min", term, least)
	}
	if about.Has("state_memory") && n.Settings.StateMemory < limits.StateBytesMin {
		about.Wrong("state_memory", "state_memory must be at least \"%dMiB\"; remove it for the default", limits.StateBytesMin>>20)
	}
	if _, err := ParseRoot(n.Settings.Trust); err != nil {
		about.Wrong("trust_snapshot", "trust_snapshot = %q: %v", n.Settings.Trust, err)
	}
	n.Settings.AdminSettings().Check(about)
	if n.Settings.Join != "" && n.Settings.Join.Host() == "" {
		about.Wrong("join", "join = %q: missing host; give the address of a member", n.Settings.Join)
	}
	n.Settings.Logging().Check(about)
	n.gate.clients = readClients(&n.Settings, n.Genesis.Sessions, about)
	if err := about.Err(); err != nil {
		return nil, err
	}
	n.learnFromDisk()
	n.gate.avoid = n.Settings.Avoid
	if err := n.readKey(); err != nil {
		return nil, err
	}
	if err := n.checkSelf(); err != nil {
		return n, err
	}
	return n, n.checkAvoid(about)
}

// LoadKey reads a key file. ifMissing is the advice that the error gives if the file does not exist.
func LoadKey(path, ifMissing string) (*crypto.PrivateKey, error) {
	k, err := crypto.LoadKey(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, &configfile.Error{What: fmt.Sprintf("key %s does not exist; %s", path, ifMissing)}
	case errors.Is(err, fs.ErrPermission):
		return nil, &configfile.Error{What: fmt.Sprintf("read key %s: permission denied; run this program as the owner of the file", path)}
	}
	return k, err
}
