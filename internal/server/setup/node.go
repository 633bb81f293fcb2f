package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// NodeFile is one replica's own configuration, node.toml. Paths are relative to the file.
//
// The comments of the fields are the rows of the table in docs/configuration.md, which package doctable generates. A last
// sentence that begins with "Default:" or "Required" fills the last column. A comment tag is a hint in generated files.
type NodeFile struct {
	// Path of `genesis.toml`. Required.
	Genesis configfile.Path `toml:"genesis"`
	// The replica's member id. Default: The member with this key.
	Self uint32 `toml:"self"`
	// Path of the replica's private key, which `twothirds key` generates. Only its owner may have access to the file.
	// Commenting out a private key does not disable it. Required, unless a program passes a [signer](keys.md).
	Key configfile.Path `toml:"key"`
	// The replica's public key, in place of `key`. Default: The key of the member `self`.
	PublicKey string `toml:"public_key,omitempty" comment:"in place of key, if a program passes a signer"`
	// Directory of the [log and snapshots](format.md). Required.
	Log configfile.Path `toml:"log" comment:"directory of the log and the snapshots"`
	// Address to listen on for members and clients. Default: Its address as a member, or its [override](#addressestoml).
	Listen configfile.Address `toml:"listen" comment:"address to listen on; empty = this replica's address among the members"`
	// Address of any member. A [new replica](members.md) asks there until its key has been added. It is ignored
	// afterwards.
	Join configfile.Address `toml:"join,omitempty" comment:"address of any member, from which a new replica learns that it has been added"`
	// Address that serves [health checks, status and metrics](status.md). It needs a host, such as `127.0.0.1` or
	// `0.0.0.0`.
	Admin configfile.Address `toml:"admin" comment:"address that serves /status, /livez, /readyz and /metrics; empty = none"`
	// Amount of log that [compaction](operations.md#size-the-disk) retains, with a unit. `testnet` writes `"1GiB"`.
	// Default: 0: never compact.
	Keep configfile.Size `toml:"keep" comment:"amount of log that compaction retains; 0 = never compact"`
	// The [budget for the caches](memory-bound.md#the-budget-for-the-state) of package `state`, with a unit, and at least
	// `"8MiB"`. It is ignored if the program sets `CacheBytes`. Default: A quarter of the lowest
	// [limit on memory](memory-bound.md#limit-the-memory), or else a tenth of the machine's memory.
	StateMemory configfile.Size `toml:"state_memory,omitzero"`
	// Maximum number of undecided blocks that the primary has in flight, up to `interval`. Default: 64, or `interval` if
	// less.
	Window int `toml:"window" comment:"maximum number of undecided blocks in flight; 0 = default"`
	// Lower bound of the adaptive view timeout, up to `"30s"`. If it differs between members, also set `term`.
	// Default: `"500ms"`.
	TimeoutMin time.Duration `toml:"timeout_min" comment:"lower bound of the view timeout; 0s = default"`
	// Time under load after which the primary [hands over](operations.md), from four times
	// `timeout_min` to `"8760h"`. Use the same value on all members. Default: 60 times `timeout_min`: `"30s"`.
	Term time.Duration `toml:"term,omitzero"`
	// List of the ids of members that [should not lead](operations.md), with a voting power of at most f.
	// Use the same list on all members. A reload applies a list that has changed, even if the program has set its own.
	Avoid []message.ReplicaID `toml:"avoid,omitempty"`
	// If a quorum sets this, the next [application version](application.md) activates without the members that do not
	// support it.
	Alone bool `toml:"upgrade_without_others,omitempty"`
	// Has no effect. It is accepted so that stored files load.
	HoldLevel bool `toml:"hold_level,omitempty"`
	// Has no effect. It is accepted so that stored files load.
	BlockBudget bool `toml:"block_budget,omitempty"`
	// Uses the clock for [deadlines](time.md) even if the kernel does not report it as synchronized.
	// That is implied if all members have loopback addresses.
	TrustClock bool `toml:"trust_clock,omitempty"`
	// As the primary, sends every block whole instead of [in pieces](protocol/policy.md). The primary
	// rotates, so set it on all members or on none.
	NoDispersal bool `toml:"no_dispersal,omitempty"`
	// Accepts a genesis whose members tolerate no fault. `--dev` sets it.
	AllowFewer bool `toml:"allow_fewer,omitempty" comment:"for development, accept a genesis whose members tolerate no fault"`
	// The recovery generation. Increase it on every replica when you
	// [deploy a fix that changes past results](operations.md#recover-a-diverged-replica). Default: 0.
	Again uint64 `toml:"again,omitzero"`
	// The block of the snapshot from which the recovery generation in `again` starts. Set it only
	// [when an error says so](recovery.md#no-snapshot-restores).
	Accept uint64 `toml:"accept_snapshot,omitzero"`
	// The root of a snapshot to download although no quorum confirms it. Set it only
	// [when a problem says so](recovery.md#no-quorum-confirms-a-snapshot).
	Trust string `toml:"trust_snapshot,omitempty"`
	// The block from which this replica replaces its own wrong results. Set it only
	// [when an error says so](recovery.md#a-restart-changes-a-result).
	NewResults uint64 `toml:"accept_results,omitzero"`
	// Compacts the log without the [snapshot test](recovery.md#have-snapshots-tested), except for a `pbft.SnapshotVerifier`
	// such as package `state`.
	SkipTest bool `toml:"skip_snapshot_test,omitempty"`

	// `"text"` or `"json"`, for the messages on standard error. `--log-format` overrides it, and so does a program's
	// `Config.Logger`. Default: `"text"`.
	LogFormat string `toml:"log_format,omitempty"`
	// The least severe messages to write: `"debug"`, `"info"`, `"warn"` or `"error"`. `--log-level` overrides it.
	// Default: `"info"`.
	LogLevel string `toml:"log_level,omitempty"`

	// Path of a certificate in PEM format, with which the `admin` address serves HTTPS. Default: Plain HTTP.
	AdminCert configfile.Path `toml:"admin_tls_cert,omitempty"`
	// Path of that certificate's private key.
	AdminKey configfile.Path `toml:"admin_tls_key,omitempty"`
	// Path of the authorities whose client certificates all routes except `/livez` and `/readyz` require.
	AdminClientCA configfile.Path `toml:"admin_client_ca,omitempty"`
	// Serves `/debug/pprof/` at the `admin` address.
	AdminProfiling bool `toml:"admin_profiling,omitempty"`

	// List of the public keys that [may connect](#choose-who-may-connect) as clients. Members need not be listed, and a
	// key that is commented out with `#` is not admitted. Give all replicas the same list, because one replica can have a
	// request ordered, but the client needs f+1 replicas for its result. Default: Any key, on loopback only.
	ClientKeys []string `toml:"client_keys,omitempty" comment:"public keys of the clients that may connect"`
	// Directory with one file for each further key that may connect. Subdirectories, names that begin with a dot and files
	// with only comments are ignored.
	ClientKeysDir configfile.Path `toml:"client_keys_dir,omitempty"`
	// Lets any key connect as a client. A replica that listens beyond loopback needs either this or a list of clients.
	AnyClient bool `toml:"allow_any_client,omitempty" comment:"anybody who can reach this replica may connect as a client"`
	// List of the public keys that may connect and [download backups](backup.md). This list alone does not restrict other
	// clients.
	BackupKeys []string `toml:"backup_keys,omitempty" comment:"public keys that may download backups"`
	// Maximum number of client connections. At the limit, a new client evicts a connection that has not been served yet,
	// or is refused. Lowering the limit disconnects nobody. A low limit on open files lowers it, with a warning. Default:
	// 256, or `sessions` if the genesis sets a larger value.
	MaxClients int `toml:"max_clients,omitzero"`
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

	Instruments Instruments  // may be set before the first start
	AppDir      string       // the value of --app-dir, for the commands that errors name
	Logger      *slog.Logger // if set before the first start, it replaces the logger that Settings describe

	signer       crypto.Signer // Key, or the signer of the current start
	explicitSelf bool          // the file sets self
	gate         gate
	reminded     message.Epoch // the members that left before this epoch need no reminder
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
	if isFile(UnfinishedSuccessor(path)) {
		return nil, &configfile.Error{File: path, What: "the preparation of a successor was interrupted, and has lost nothing; repeat " + n.successorCommand()}
	}
	if n.restoreInterrupted() {
		return nil, &configfile.Error{File: path, What: "'twothirds backup refound' was interrupted, and has lost nothing; repeat that command"}
	}
	n.learnFromDisk()
	n.reminded = n.Epochs.Epoch()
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
