package lint

import (
	"fmt"
	"go/ast"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The rule: a room imports the standard library, itself, and what stands beside it here. Dependencies point one way,
// from what changes often to what must not, and each third-party module stays in the room that needs it, so that an
// importer of the protocol does not pay for the gateway's.

// edge allows the room from to import to, a room of ours or a third party's path; both hold for what lies below them
// unless a longer entry matches.
type edge struct {
	from, to, why string
}

var edges = []edge{
	// The protocol: values and pure functions.
	{"pbft/message", "pbft/quorum", "a certificate is quorum power of signatures"},
	{"pbft/session", "pbft/message", "requests and replies are what the table is about"},
	{"pbft/core", "pbft/message", "its nouns"},
	{"pbft/core", "pbft/quorum", "counting votes"},
	{"pbft/core", "pbft/session", "a pending request is an obligation by the executed table (spec T1)"},
	{"pbft/core", "pbft/internal/memsize", "its limits count the memory of parsed blocks (spec D1)"},
	{"pbft/internal/engine", "pbft/internal/memsize", "so do the inbox and the queue for the disk"},
	{"pbft/internal/memsize", "pbft/message", "the requests and blocks that it measures"},
	{"pbft/core", "clock", "Instant, the only time that it is told"},
	{"pbft/message", "internal/longhash", "long payloads (spec B3)"},
	{"internal/longhash", "lukechampine.com/blake3", "long payloads (spec B3)"},
	{"pbft/transfer", "pbft/message", "its nouns"},
	{"pbft/transfer", "pbft/snapshot", "chunks are checked against their manifest"},
	{"pbft/transfer", "clock", "Instant, the only time that it is told"},

	// The edges of the machine: bytes, keys, links, disks.
	{"pbft/wire", "pbft/message", "both sides of the boundary"},
	{"pbft/wire", "github.com/cosmos/gogoproto", "generated code and its runtime"},
	{"pbft/verify", "pbft/message", "the door to the core"},
	{"pbft/verify", "pbft/wire", "frames come in as bytes"},
	{"pbft/verify", "pbft/internal/sleep", "a link waits for its ration"},
	{"pbft/internal/engine", "pbft/internal/sleep", "a link waits for the throttle"},
	{"pbft/internal/engine", "internal/ration", "how long the links of clients pause (spec D5)"},
	{"pbft/verify", "internal/ration", "which requests wait or are dropped before they are verified (spec D2)"},
	{"pbft/verify", "clock", "rations are rates"},
	{"internal/replica/preference", "pbft/message", "requests and PREFER"},
	{"internal/replica/preference", "pbft/session", "the outcomes whose replies may be left out (spec H2)"},
	{"internal/harness/network", "internal/events", "packets in flight"},
	{"internal/harness/network", "clock", "the times of those events"},
	{"internal/harness/network", "golang.org/x/sys", "namespaces and TUN devices"},
	{"benchmarks", "internal/harness/network", "delays and bandwidth between regions"},
	{"internal/events", "clock", "events have a virtual time"},
	{"adversary", "internal/events", "the simulator's virtual time"},
	{"internal/forward", "transport", "the endpoints that it wraps"},
	{"internal/setup", "internal/forward", "closing the links closes the admin server"},
	{"internal/inject", "internal/forward", "faulty links keep their optional methods"},
	{"internal/inject", engine, "it wraps a replica's links, files, clock and key"},
	{"internal/inject", "adversary", "Byzantine behaviours"},
	{"internal/inject", "benchmarks", "the names of failures, and the counters"},
	{"internal/inject", "internal/measure", "executed operations"},
	{"internal/inject", "internal/setup", "it attaches itself to a replica that starts from files"},
	{"internal/inject", "github.com/spf13/cobra", "the flag --liar"},
	{".", "internal/inject", "Main, only with the build tag twothirds_adversary"},
	{"cmd/twothirds", "internal/inject", "node always accepts injected faults"},
	{"benchmarks", module, "clients of a cluster that runs from files"},
	{"benchmarks", "internal/setup", "the files of such a cluster"},
	{"benchmarks", "internal/record", "a user's replicas record what they execute"},
	{"benchmarks", "internal/verdict", "the checks of a user's application"},
	{"benchmarks", "internal/harness", "replica processes"},
	{"cmd/twothirds", "internal/harness", "clusters of processes"},
	{"internal/faulty", engine, "the messages that a faulty member delays or makes up"},
	{"internal/faulty", "adversary", "Byzantine behaviours"},
	{"internal/inject", "internal/faulty", "a real replica as a faulty member"},
	{"benchmarks", "internal/faulty", "faulty members, and the search for the worst"},
	{"benchmarks", "adversary", "a simulated machine runs a faulty member's behaviour"},
	{"cmd/twothirds", "internal/faulty", "the help of bench lists the parameters"},
	{"benchmarks", "internal/inject", "faults and counters inside a replica"},
	{"benchmarks", "internal/events", "the simulated benchmark's virtual time"},
	{anywhere, "internal/durable", "files that survive a power failure"},
	{anywhere, "internal/limits", "budgets of descriptors and memory"},
	{"internal/statedb", "storage", "the error for a lock that is held"},
	{"internal/statedb", "pbft/message", "blocks and digests"},
	{"internal/statedb", "github.com/cockroachdb/pebble/v2", "the database"},
	{"internal/statedb", "github.com/tidwall/btree", "writes that are not committed, in order"},
	{"internal/statedb", "lukechampine.com/blake3", "the lattice hash"},
	{"state", engine, "a Store is an application"},
	{"state", "internal/cli", "it adds a subcommand to Main"},
	{"state", "internal/setup", "that subcommand takes a node.toml"},
	{"state", "github.com/spf13/cobra", "that subcommand"},
	{"state", "internal/extension", "methods that are no part of its API"},
	{"state", "internal/statedb", "its entries"},
	{"state", "internal/storeprobe", "what the test tools ask of a store"},
	{"adversary", "internal/storeprobe", "stores, without Pebble"},
	{"adversary", "internal/refusals", "the share of refusals"},
	{"internal/storeprobe", engine, "a store is an application"},
	{"internal/storeprobe", "internal/extension", "a store's methods that are no part of its API"},
	{"state", "internal/replica/exec", "a failed database stops the replica outside Execute too"},
	{"internal/ration", "pbft/message", "requests and members"},
	{"internal/ration", "clock", "Instant, the only time that it is told"},
	{"pbft/snapshot", "pbft/message", "a snapshot is of the state after a block"},
	{"pbft/snapshot", "storage", "its files stand beside the log"},
	{"crypto", "github.com/cometbft/cometbft/crypto", "Ed25519 signing (spec D3)"},
	{"crypto", "github.com/oasisprotocol/curve25519-voi", "the curve under it, for verification under ZIP-215"},
	{"internal/signing", "crypto", "the signers that it calls"},
	{"internal/signing", "clock", "a throttled lane pauses for as long as a call took"},
	{"transport", "crypto", "the adapter that verifies an external signer's signatures"},
	{"transport", "internal/signing", "an external signer may hang, and strangers must not monopolize it (spec D4)"},
	{"transport", "golang.org/x/sys", "socket options that the standard library lacks"},
	{"storage", "golang.org/x/sys", "preallocation and fdatasync"},

	{"adversary", "internal/logstore", "a simulated disk follows chains of blocks in the same way"},
	{"internal/recovery", "pbft/message", "block numbers and certificates"},
	{"internal/recovery", "pbft/snapshot", "the snapshot files that it describes"},
	{"internal/recovery", "pbft/wire", "the encoding of their certificates"},
	{"internal/recovery", "storage", "the files beside the log"},

	{"internal/replica/statements", "pbft/message", "statements are requests of members"},
	{"internal/replica/statements", "pbft/session", "the table says which level and period have begun"},
	{"internal/replica/statements", "clock", "Instant, the only time that it is told"},

	{"internal/addrbook", "pbft/message", "the addresses that changes of members record"},
	{"internal/addrbook", "transport", "the addresses that an endpoint has"},
	{"client", "internal/addrbook", "where the members of an epoch are (spec G11)"},
	{"pbft/internal/peers", "internal/addrbook", "where the members of an epoch are (spec G11)"},
	{"internal/backup/online", "internal/addrbook", "where the members of an epoch are (spec G11)"},

	{"internal/confirm", "pbft/message", "steps of plans, and their confirmations"},
	{"internal/replica/node", "internal/confirm", "whether the member is ready for a step (spec G14)"},
	{"pbft/internal/engine", "internal/confirm", "the answer to FETCH-CONFIRMATION"},
	{"adversary", "internal/confirm", "simulated members and operators decide like real ones"},
	{"client", "internal/confirm", "the confirmations with which a step is submitted"},

	{"internal/replica/exec", "pbft/core", "decided blocks come in, and executed ones go back"},
	{"internal/replica/exec", "pbft/message", "requests and replies"},
	{"internal/replica/exec", "pbft/session", "the table that it owns"},
	{"internal/replica/exec", "internal/reads", "the answers to queries"},
	{"internal/replica/exec", "internal/replica/preference", "which replies may be left out (spec H2)"},

	{"internal/replica/node", "pbft/core", "the state machine that it owns"},
	{"internal/replica/node", "pbft/message", "verified messages, and the validator"},
	{"internal/replica/node", "pbft/transfer", "the request of a filler block"},
	{"internal/replica/node", "internal/replica/statements", "members' statements"},
	{"internal/replica/node", "clock", "Instant, the only time that it is told"},

	{"internal/logstore", "pbft/core", "the records that it stores"},
	{"internal/logstore", "pbft/message", "blocks and certificates"},
	{"internal/logstore", "pbft/session", "session tables are stored beside the blocks"},
	{"internal/logstore", "pbft/wire", "the encoding of messages"},
	{"internal/logstore", "internal/recovery", "gaps in the log, as the recovery plan takes them"},
	{"internal/logstore", "storage", "the log underneath"},

	// A replica. Each part imports only parts that are listed before it.
	{"pbft/internal/goroutine", "github.com/petermattis/goid", "the identity of a goroutine"},
	{"pbft/internal/life", protocol, "what it is built from"},
	{"pbft/internal/life", "pbft/internal/goroutine", "calls from within are recognized"},
	{"pbft/internal/life", "internal/replica/exec", "the error of a failed application"},
	{"pbft/internal/fanout", "pbft/internal/life", "a reader ends when the replica stops"},
	{"pbft/internal/local", protocol, "what it is built from"},
	{"pbft/internal/local", "internal/caller", "requests are numbered as by a client"},
	{"pbft/internal/local", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/peers", "internal/replica/preference", "which clients want replies (spec H1)"},
	{"pbft/internal/apply", "internal/replica/preference", "which replies may be left out (spec H2)"},
	{"pbft/internal/peers", protocol, "what it is built from"},
	{"pbft/internal/peers", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/statesync", protocol, "what it is built from"},
	{"pbft/internal/statesync", "internal/replica/exec", "the sections of a snapshot"},
	{"pbft/internal/statesync", "internal/logstore", "the log"},
	{"pbft/internal/statesync", "internal/recovery", "the recovery plan and the snapshot files"},
	{"pbft/internal/statesync", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/apply", protocol, "what it is built from"},
	{"pbft/internal/apply", "internal/logstore", "the log"},
	{"pbft/internal/apply", "internal/replica/exec", "the shell around it"},
	{"pbft/internal/apply", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/apply", "pbft/internal/statesync", "snapshots"},
	{"pbft/internal/boot", protocol, "what it is built from"},
	{"pbft/internal/boot", "internal/extension", "package state rebuilds itself"},
	{"pbft/internal/boot", "internal/backup", "the backup on which a cluster was founded"},
	{"pbft/internal/boot", "internal/replica/exec", "it restores, resumes and replays through the executor"},
	{"pbft/internal/boot", "internal/logstore", "the log"},
	{"pbft/internal/boot", "internal/recovery", "the recovery plan and the snapshot files"},
	{"pbft/internal/boot", "pbft/internal/apply", "the executor"},
	{"pbft/internal/boot", "pbft/internal/describe", "operations and results in words"},
	{"pbft/internal/boot", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/boot", "pbft/internal/statesync", "snapshots"},
	{"pbft/internal/health", protocol, "what it is built from"},
	{"pbft/internal/engine", "pbft/internal/health", "the health checks"},
	{"pbft/internal/engine", protocol, "what it is built from"},
	{"pbft/internal/engine", "internal/replica/exec", "replies to refused requests"},
	{"pbft/internal/engine", "internal/logstore", "the log"},
	{"pbft/internal/engine", "internal/version", "HEALTH names the release (spec S4)"},
	{"pbft/internal/engine", "internal/replica/node", "the shell around it"},
	{"pbft/internal/engine", "pbft/internal/apply", "the executor"},
	{"pbft/internal/engine", "pbft/internal/boot", "the start from the disk"},
	{"pbft/internal/engine", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/engine", "pbft/internal/local", "the replica's own session"},
	{"pbft/internal/engine", "pbft/internal/peers", "connections"},
	{"pbft/internal/engine", "pbft/internal/statesync", "snapshots"},
	{"pbft", protocol, "what it is built from"},
	{"pbft", "internal/replica/exec", "it binds an Application to the executor"},
	{"pbft", "internal/logstore", "the log"},
	{"pbft", "internal/recovery", "the recovery plan and the snapshot files"},
	{"pbft", "pbft/internal/apply", "the executor"},
	{"pbft", "pbft/internal/boot", "the start from the disk"},
	{"pbft", "pbft/internal/describe", "operations and results in words"},
	{"pbft", "pbft/internal/engine", "the protocol"},
	{"pbft", "pbft/internal/fanout", "the queues of Results"},
	{"pbft", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft", "pbft/internal/local", "the replica's own session"},
	{"pbft", "pbft/internal/peers", "connections"},
	{"pbft", "pbft/internal/statesync", "snapshots"},

	// Metrics. The engine and the client do not know Prometheus.
	{"internal/measure", "pbft/message", "blocks and members are what is measured"},
	{"internal/measure", "clock", "Instant, the only time that it is told"},
	{"pbft/internal/life", "internal/measure", "all parts share the measurements"},
	{"pbft/internal/apply", "internal/measure", "it counts operations, reads and rejections"},
	{"pbft/internal/engine", "internal/measure", "it times blocks, and counts view changes and evidence"},
	{"pbft", "internal/measure", "it lets package metrics read the measurements"},
	{"client", "internal/measure", "it times operations and reads"},
	{"metrics", engine, "what it describes"},
	{"metrics", "internal/measure", "the counters and histograms that it exports"},
	{"metrics", "internal/version", "build information"},
	{"metrics", "github.com/prometheus/client_golang", "collectors and the exposition format"},

	// The public faces.
	{"adversary", "internal/watch", "simulated clients watch in the same way"},
	{"adversary", "internal/reads", "simulated replicas and clients read in the same way"},
	{"adversary", "internal/recovery", "a simulated replica follows the same recovery plan"},
	{"internal/logstore/audit", "internal/recovery", "an audit reports the recovery plan"},
	{"internal/logstore/audit", "internal/logstore/view", "the snapshots are only read"},
	{"internal/logstore/audit", engine, "the records, signatures and snapshots that it checks"},
	{"internal/logstore/audit", "internal/setup", "the configuration beside the log"},
	{"internal/logstore/view", "storage", "the files beside a log"},
	{"internal/backup", "pbft/message", "blocks and certificates"},
	{"internal/backup", "pbft/wire", "their bytes"},
	{"internal/backup", "pbft/snapshot", "chunks are checked against their manifest"},
	{"internal/backup", "internal/recovery", "a restored replica keeps the backup in a file"},
	{"internal/backup", "storage", "that file is beside the log"},
	{"internal/backup", "crypto", "certificates are verified"},
	{"internal/backup/offline", "internal/logstore", "the records of a log"},
	{"internal/backup/offline", "internal/recovery", "the certificates of snapshots"},
	{"internal/backup/offline", "storage", "logs are read without opening them"},
	{"internal/backup/offline", protocol, "blocks, certificates and snapshots"},
	{"internal/backup/offline", "internal/backup", "the file that it fills"},
	{"internal/backup/offline", "internal/logstore/view", "the snapshots are only read"},
	{"cmd/twothirds", "internal/backup/offline", "backup save"},
	{"internal/backup/online", protocol, "the messages that it exchanges with replicas"},
	{"internal/backup/online", "internal/backup", "the file that it fills"},
	{"cmd/twothirds", "internal/backup/online", "backup save from a running cluster"},
	{"cmd/twothirds", "internal/backup", "backup"},
	{"cmd/twothirds", "internal/logstore/audit", "evidence export"},
	{"client", "pbft/message", "requests and replies"},
	{"client", "pbft/wire", "their bytes"},
	{"client", "crypto", "requests are signed"},
	{"client", "internal/signing", "an external signer may hang or panic (spec D4)"},
	{"client", "transport", "links to the replicas"},
	{"client", "clock", "retransmission"},
	{"client", "internal/caller", "the shell around it"},
	{"client", "cert", "it makes proofs of what members sign"},
	{"client", "internal/reads", "the shell around it"},
	{"pbft/internal/apply", "internal/reads", "reads wait for the executor"},
	{"client", "internal/watch", "the shell around it"},
	{"internal/watch", "pbft/message", "WATCH and EVENTS"},
	{"internal/watch", "internal/reads", "the generation in an answer"},
	{"internal/watch", "clock", "Instant, the only time that it is told"},
	{"internal/dispersal", "pbft/message", "pieces and members"},
	{"internal/dispersal", "pbft/wire", "pieces encode a BODY frame"},
	{"internal/dispersal", "github.com/klauspost/reedsolomon", "the erasure code (spec P1)"},
	{"pbft/core", "internal/dispersal", "whether dispersal saves anything (spec P2)"},
	{"internal/replica/node", "internal/dispersal", "it collects pieces"},
	{"pbft/internal/engine", "internal/dispersal", "it runs the decoder"},
	{"pbft/internal/peers", "internal/dispersal", "it splits bodies and sends pieces"},
	{"adversary", "internal/dispersal", "simulated and Byzantine replicas disperse in the same way"},
	{"internal/reads", "pbft/core", "the read point (spec Q1)"},
	{"internal/reads", "pbft/message", "queries and answers"},
	{"internal/reads", "clock", "Instant, the only time that it is told"},
	{"internal/caller", "pbft/message", "requests and replies"},
	{"internal/caller", "pbft/quorum", "f+1 matching replies (spec X2)"},
	{"internal/caller", "clock", "Instant, the only time that it is told"},

	{"clock", "golang.org/x/sys", "the kernel says how far the wall clock may be off"},
	{"agreed", "pbft", "readings are operations, and a replica orders them"},
	{"agreed", "pbft/message", "whose readings count"},
	{"agreed", "pbft/quorum", "what weak power says of the time (spec T7)"},
	{"agreed", "internal/readings", "it submits the readings"},
	{"state", "internal/panics", "a migration may panic"},
	{"pbft/internal/apply", "internal/panics", "the application may panic"},
	{"pbft/internal/statesync", "internal/panics", "the same"},
	{"state", "internal/readings", "it stores the agreed time"},
	{"pbft", "internal/readings", "a replica submits readings for package state"},
	{"pbft/internal/apply", "internal/readings", "what a store waits for"},
	{"pbft/internal/apply", "internal/extension", "the agenda and the failures of a store"},
	{"internal/replica/exec", "internal/extension", "a store tries its migrations"},
	{"internal/readings", "pbft/message", "whose readings count"},
	{"internal/readings", "pbft/quorum", "what quorums say of the time (spec X16)"},
	{"internal/readings", "clock", "the wall clock and its error"},
	{"agreed", "clock", "the wall clock and its error"},

	{"cert", "pbft/message", "what members sign, and their keys"},
	{"cert", "crypto", "signatures are checked"},
	{"cert", "internal/genesis", "who the members are"},
	{"fence", "cert", "a token is a proof"},
	{"fence", "storage", "the newest token is durable"},
	{"internal/genesis", "pbft/message", "the genesis of a cluster"},
	{"internal/genesis", "pbft/quorum", "how much power a member may have"},
	{"internal/genesis", "crypto", "keys as people write them"},
	{"internal/genesis", "internal/configfile", "configurations as people write them"},

	{"internal/statuspage", engine, "the status that it reports"},
	{"internal/adminserver", "internal/configfile", "its settings"},
	{"internal/adminserver", "clock", "rates of requests"},
	{"cmd/twothirds", "admin", "the routes of a gateway"},
	{"cmd/twothirds", "metrics", "the metrics of a gateway"},
	{"cmd/twothirds", "internal/adminserver", "the admin settings of a gateway"},
	{"internal/alarm", "clock", "when to repeat a line"},
	{"internal/tlsfiles", "internal/alarm", "failed renewals"},
	{"internal/tlsfiles", "metrics", "the metrics of certificates"},
	{"internal/adminserver", "internal/tlsfiles", "its certificates"},
	{"cmd/twothirds", "internal/tlsfiles", "the HTTP gateway's certificate"},
	{"httpgateway", "internal/alarm", "problems of the key store"},
	{"httpgateway", "github.com/prometheus/client_golang/prometheus", "Config.Collectors"},
	{"httpgateway", engine, "it is a client"},
	{"httpgateway", "admin", "health checks"},
	{"httpgateway", "metrics", "/metrics"},
	{"httpgateway", "internal/adminserver", "the checks that gateways share"},
	{"httpgateway", "internal/configfile", "which addresses are on loopback"},
	{"httpgateway", "go.etcd.io/bbolt", "idempotency keys"},
	{"cmd/twothirds", "httpgateway", "http-gateway"},
	{"admin", "metrics", "/metrics"},
	{"admin", "pbft", "the replica that it reports on"},
	{"admin", "internal/statuspage", "/status"},
	{"admin", "internal/adminserver", "rates of requests"},
	{"internal/setup", "admin", "the routes at the admin address"},
	{"internal/setup", "metrics", "/metrics"},
	{"internal/setup", "github.com/prometheus/client_golang", "an application may be a collector"},
	{"internal/setup", "internal/adminserver", "the server at the admin address"},
	{"internal/setup", "internal/statuspage", "/status"},

	{"internal/cli", engine, "it runs a replica"},
	{"internal/cli", "internal/setup", "from its files"},
	{"internal/cli", "internal/configfile", "mistakes in those files have an exit status"},
	{"internal/cli", "internal/genesis", "--check"},
	{"internal/cli", "internal/adminserver", "--check"},
	{"internal/cli", "internal/logstore/audit", "log info, verify and dump"},
	{"internal/cli", "internal/loopback", "the ports of --dev"},
	{"internal/cli", "internal/version", "version"},
	{"internal/cli", "internal/interrupt", "the signals that stop a command"},
	{"cmd/twothirds", "internal/interrupt", "some commands end at the first signal"},
	{"internal/bug", "internal/interrupt", "the overlay removes its files"},
	{"internal/bug/mutate", "internal/interrupt", "it stops its checks"},
	{"internal/interrupt", "golang.org/x/sys", "poll tells whether an output has a reader"},
	{"internal/harness", "internal/interrupt", "an agent cleans up however it is stopped"},
	{"internal/cli", "github.com/spf13/cobra", "subcommands"},
	{"cmd/twothirds", "internal/cli", "the commands that it shares with Main"},
	{".", "internal/cli", "Main"},
	{".", "internal/configfile", "the addresses of a testnet"},
	{".", engine, "it starts replicas and clients"},
	{".", "internal/setup", "from the files that the command writes"},
	{"internal/setup", engine, "what these files are about"},
	{"internal/setup", "internal/backup", "a restore writes the files of a new cluster"},
	{"internal/setup", "internal/configfile", "configurations as people write them"},
	{"internal/setup", "internal/genesis", "genesis.toml"},
	{"internal/setup", "internal/logstore", "the changes of members that a log holds"},
	{"internal/setup", "internal/plan", "plan files"},
	{"cmd/twothirds", "internal/plan", "member"},
	{"cmd/twothirds", "internal/overview", "status"},
	{"internal/overview", engine, "what replicas say about themselves (spec S4)"},
	{"internal/overview", "internal/measure", "when a loop counts as stuck"},
	{"internal/overview", "internal/setup", "the members, and links to them"},
	{"cmd/twothirds", "internal/genesis", "two members cannot have one address"},
	{"internal/plan", "pbft/message", "members and their changes"},
	{"internal/setup", "github.com/BurntSushi/toml", "to write them"},

	// What drives, tests and shows the engine.
	{"adversary", engine, "it puts every room into one world"},
	{"adversary", "internal/replica/node", "a simulated replica takes the real one's turns"},
	{"adversary", "internal/replica/exec", "a simulated replica executes blocks as the real one does"},
	{"adversary", "internal/bug", "it names the seeded bug that a run is built with"},
	{"adversary", "github.com/anishathalye/porcupine", "linearizability of histories"},
	{"adversary", "internal/configfile", "scenario files as people write them"},
	{"adversary", "github.com/BurntSushi/toml", "scenario files"},
	{"adversary", "lukechampine.com/blake3", "its checker knows nothing of the engine's"},
	{"internal/configfile", "github.com/BurntSushi/toml", "the format"},
	{"cmd/twothirds", engine, "the command runs all of it"},
	{"cmd/twothirds", "adversary", "hunt, replay, shrink"},
	{"cmd/twothirds", "examples", "demo and gateway run the key-value store"},
	{"cmd/twothirds", "benchmarks", "bench"},
	{"cmd/twothirds", "internal/bug", "hunt says which seeded bug it was built with"},
	{"cmd/twothirds", "internal/configfile", "configurations as people write them"},
	{"cmd/twothirds", "github.com/spf13/cobra", "subcommands"},
	{"cmd/twothirds", "internal/setup", "node, gateway and testnet have the same files"},
	{"cmd/twothirds", "internal/loopback", "demo runs a cluster of processes"},
	{"cmd/twothirds", module, "a gateway is a client like any other"},
	{"cmd/twothirds", "benchmarks/report", "report"},
	{"internal/workload", "golang.org/x/text", "it decodes a stream of UTF-16"},
	{"cmd/twothirds", "internal/workload", "the operations of bench and chaos"},
	{"cmd/twothirds", "internal/harness", "replicas as real processes"},
	{"internal/harness", engine, "a client replaces members"},
	{"internal/harness", module, "that client is dialled like any other"},
	{"internal/harness", "internal/plan", "the steps of a replacement"},
	{"internal/harness", "internal/harness/network", "faults of links"},
	{"internal/harness", "golang.org/x/sys", "it shuts down and unmounts file systems"},
	{"internal/harness", "internal/setup", "the files and status pages of a cluster"},
	{"internal/harness", "internal/configfile", "the addresses in those files"},
	{"internal/harness", "internal/loopback", "replicas are killed and come back"},
	{"internal/bug/mutate", "adversary", "the catalogue of attacks"},
	{"internal/bug/mutate", "internal/lint", "the rules that a function cites"},
	{"internal/setup", "internal/record", "a replica under test records its executions"},
	{"internal/record", "internal/replica/exec", "the blocks that it records"},
	{"internal/record", "internal/extension", "whether the application is on package state"},
	{"internal/record", "pbft/message", "block numbers and digests"},
	{"internal/verdict", "internal/refusals", "whether the load has done any work"},
	{"internal/verdict", "internal/record", "what the replicas executed"},
	{"internal/verdict", engine, "what the clients were told"},
	{"internal/chaos", engine, "its load comes from real clients"},
	{"internal/chaos", module, "Dial"},
	{"internal/chaos", "adversary", "scenario files"},
	{"internal/chaos", "internal/harness", "the processes and their faults"},
	{"internal/chaos", "internal/harness/network", "the faults of links"},
	{"internal/chaos", "internal/inject", "whether a Byzantine member had an effect"},
	{"internal/chaos", "internal/record", "it has the replicas record their executions"},
	{"internal/chaos", "internal/verdict", "it judges those records"},
	{"internal/chaos", "internal/setup", "the settings of its cluster"},
	{"internal/chaos", "internal/statuspage", "it watches the replicas"},
	{"cmd/twothirds", "internal/chaos", "chaos"},
	{"examples", engine, "they show its use"},
	{"examples", module, "as a program begins"},
	{"examples", "state", "the state of most applications"},
	{"examples", "github.com/tidwall/redcon", "the key-value store's Redis port"},
	{"benchmarks", engine, "what is measured"},
	{"benchmarks", "internal/replica/node", "a simulated machine takes the real replica's turns"},
	{"benchmarks", "internal/replica/exec", "a simulated machine executes blocks as the real replica does"},
	{"benchmarks", "internal/logstore", "a simulated disk reads the decided chain back"},
	{"benchmarks", "internal/loopback", "replicas are killed and come back"},
	{"benchmarks", "internal/plan", "a member is replaced while the cluster is measured"},
	{"benchmarks", "github.com/HdrHistogram/hdrhistogram-go", "latencies"},
	{"benchmarks/report", "benchmarks", "the results that it shows"},
	{"benchmarks/report", "internal/configfile", "results as other systems save them"},
	{"benchmarks/report", "gonum.org/v1/plot", "figures, here alone: what measures does not draw"},
}

// testEdges hold for files that end in _test.go and for packages whose name does. A program that imports a package
// downloads its test dependencies too, so a test that needs a large module belongs in internal/heavytests.
var testEdges = []edge{
	{"state", "github.com/cockroachdb/pebble/v2", "a file system in memory, and the peer of its benchmark"},
	{"state", "benchmarks", "processor time"},
	{"state", "adversary", "the search and the reduction, for statetest"},
	{"state", "internal/refusals", "the share of refusals, for statetest"},
	{"state", module, "the replicas and clients of a benchmark"},
	{"internal/statedb", "github.com/zeebo/blake3", "the hash of release 0.4"},
	{"examples", "benchmarks", "processor time"},
	{"internal/longhash", "github.com/zeebo/blake3", "the hash of release 0.4"},
	{"state", "github.com/zeebo/blake3", "the digest as the manual defines it"},
	{"internal/chaos", "state", "the application in onstate"},
	{"internal/chaos", "benchmarks", "onstate measures that application too"},
	{"internal/chaos", "examples", "the replicas run the key-value store"},
	{anywhere, engine, "a test may put its room among others, but never into the simulator: that one tests itself"},
	{anywhere, "internal/bug", "a test may say which seeded bug it was built with"},
	{anywhere, "github.com/stretchr/testify", "assertions"},
	{anywhere, "pgregory.net/rapid", "properties"},
	{anywhere, "github.com/cockroachdb/datadriven", "golden traces"},
	{anywhere, "go.uber.org/goleak", "goroutines that stay behind"},
	{anywhere, "internal/setup", "the files of a cluster on loopback"},
	{anywhere, "internal/harness", "replica processes"},
	{anywhere, "internal/longtest", "long campaigns run on request"},
	{anywhere, "internal/guidetest", "the commands of a guide"},
	{anywhere, "internal/npmtest", "JavaScript packages"},
	{anywhere, "internal/loopback", "servers that listen later, or again"},
	{anywhere, "pbft/internal/parttest", "a node for the tests of a replica's parts"},
	{"internal/logstore/view", "internal/recovery", "a test verifies a snapshot through the view"},
	{"agreed", "internal/backup", "a test restores a whole cluster"},
	{"agreed", "internal/backup/offline", "that test saves the backup from logs"},
	{"pbft/internal/parttest", "pbft/internal/life", "the node's life"},
	{"pbft/internal/parttest", "internal/replica/exec", "the node's executor"},
	{"pbft/internal/parttest", "internal/logstore", "the node's log"},
	{"internal/signing", "github.com/oasisprotocol/curve25519-voi", "its test device makes randomized signatures"},
	{".", module, "its tests are importers"},
	{"cmd/twothirds", "go.yaml.in/yaml/v3", "the manifests and the compose file in deploy/"},
	{"clock", "github.com/BurntSushi/toml", "an Instant must not be marshalled, by any encoder"},
	{"client", "examples", "a cluster for its examples to run on"},
	{"adversary", "examples", "an application to show with"},
	{"internal/replicasim", "internal/logstore", "the operator reads a replica's stable checkpoint"},
	{"internal/replicasim", "internal/backup/offline", "the operator saves backups from disks"},
	{"internal/replicasim", "internal/recovery", "the file in which a restored replica keeps its backup"},
	{"internal/replicasim", "internal/backup", "the operator saves and restores backups"},
	{"internal/replicasim", "internal/logstore/audit", "the operator verifies a log"},
	{"internal/replicasim", "httpgateway", "operations with idempotency keys"},
	{"internal/replicasim", "internal/replica/exec", "the size of a block's budget"},
	{"internal/replicasim", "internal/readings", "the model skips clock readings"},
	{"internal/replicasim", "state", "one of the applications"},
	{"internal/replicasim", "internal/extension", "its store is rebuilt although it is embedded"},
	{"internal/replicasim", "internal/statedb", "its files are in memory"},
	{"internal/replicasim", "github.com/cockroachdb/pebble/v2", "a file system that loses what was not synced"},
	{"internal/replicasim", "adversary", "faulty disks and Byzantine replicas"},
	{"internal/replicasim", "internal/backup/online", "the operator saves backups of the running cluster"},
	{"internal/replicasim", "internal/measure", "the counters of replicas are checked"},
	{"internal/replicasim", "internal/overview", "the operator asks for the status"},
	{"cmd/twothirds", "internal/recovery", "snapshot files for log verify to check"},
	{"httpgateway", module, "a cluster to serve"},
	{"httpgateway", "github.com/santhosh-tekuri/jsonschema/v6", "responses must match the OpenAPI description"},
	{"metrics", module, "a cluster to describe"},
	{"metrics", "internal/configfile", "the addresses of that cluster"},
	{"internal/harness", "examples", "an application for its replicas"},
	{"internal/liveheap", engine, "its tests run replicas and clients"},
	{"internal/liveheap", "state", "the application of greedy clients"},
	{"internal/liveheap", "adversary", "Byzantine replicas"},
	{"internal/largestate", module, "its test is a replica and a client"},
	{"internal/largestate", engine, "the same"},
	{"internal/largestate", "state", "the application"},
	{"internal/largestate", "internal/setup", "the files and status pages of its cluster"},
	{"fence", "examples", "locks to guard by"},
	{"examples", "adversary", "an application of ours is attacked as a user's would be"},
}

const (
	anywhere = "*"
	engine   = "engine"   // each of engineRooms
	protocol = "protocol" // each of protocolRooms
)

var engineRooms = []string{
	"pbft", "pbft/core", "pbft/message", "pbft/quorum", "pbft/session", "pbft/wire", "pbft/verify", "pbft/snapshot", "pbft/transfer",
	"client", "internal/addrbook", "internal/caller", "internal/dispersal", "internal/reads", "internal/watch", "internal/replica/preference", "internal/ration", "internal/signing", "cert", "fence", "agreed", "crypto", "transport", "storage", "clock",
}

// protocolRooms are those below the parts of a replica.
var protocolRooms = []string{
	"pbft/core", "pbft/message", "pbft/session", "pbft/wire", "pbft/verify", "pbft/snapshot", "pbft/transfer", "crypto", "internal/signing", "transport", "storage", "clock",
}

var otherRooms = []string{
	"internal/harness", "internal/harness/network", "internal/largestate", "internal/liveheap", "pbft/internal/memsize",
	"metrics", "internal/measure", "httpgateway", "internal/alarm", "internal/tlsfiles", "internal/longhash",
	"internal/release", "internal/guidetest", "internal/npmtest",
	"internal/bug/mutate", "internal/record", "internal/verdict", "internal/statedb", "internal/storeprobe", "state",
	"admin", "internal/adminserver", "internal/statuspage", "pbft/internal/health",
	"internal/logstore/audit", "internal/inject", "internal/faulty", "internal/forward",
	"internal/refusals", "internal/version", "internal/events", "internal/extension", "internal/readings", "internal/panics",
	"internal/overview", "internal/cli", "internal/interrupt", "internal/durable", "internal/limits",
	"internal/backup", "internal/backup/offline", "internal/backup/online", "internal/logstore/view",
	".", "adversary", "cmd/twothirds", "examples", "benchmarks", "benchmarks/report", "internal/workload", "internal/bug", "internal/chaos", "internal/configfile", "internal/genesis", "internal/loopback", "internal/setup", "internal/lint",
	"internal/confirm", "internal/logstore", "internal/longtest", "internal/plan", "internal/recovery", "internal/replicasim", "internal/replica/statements", "internal/replica/exec", "internal/replica/node",
	"pbft/internal/parttest", "pbft/internal/goroutine", "pbft/internal/sleep", "pbft/internal/life", "pbft/internal/describe", "pbft/internal/fanout", "pbft/internal/local", "pbft/internal/peers", "pbft/internal/statesync", "pbft/internal/apply", "pbft/internal/boot", "pbft/internal/engine",
}

// roomOf returns the room that a folder of ours belongs to, the longest that fits.
func roomOf(dir string) (string, bool) {
	best := ""
	for _, room := range slices.Concat(engineRooms, otherRooms) {
		if inside(dir, room) && len(room) > len(best) {
			best = room
		}
	}
	return best, best != ""
}

// allows tells whether e lets room import target, a room of ours or a foreign path.
func (e edge) allows(room, target string, ours bool) bool {
	if e.from != anywhere && e.from != room {
		return false
	}
	if e.to == engine {
		return ours && slices.Contains(engineRooms, target)
	}
	if e.to == protocol {
		return ours && slices.Contains(protocolRooms, target)
	}
	return e.to == target || !ours && inside(target, e.to)
}

// imported returns the path that spec imports, or "" for the standard library.
func imported(spec *ast.ImportSpec) string {
	target, err := strconv.Unquote(spec.Path.Value)
	if err != nil || !strings.Contains(strings.Split(target, "/")[0], ".") {
		return ""
	}
	return target
}

func forTests(f *file) bool { return f.test || strings.HasSuffix(f.dir(), "test") }

// checkImports returns the imports of f that no edge allows.
func checkImports(f *file) []finding {
	room, known := roomOf(f.dir())
	if !known {
		return []finding{at(f.ast, "%s is in no room: add it to the table in internal/lint, with the reasons of its imports", f.dir())}
	}
	allowed := edges
	if forTests(f) {
		allowed = slices.Concat(edges, testEdges)
	}
	var found []finding
	for _, spec := range f.ast.Imports {
		target := imported(spec)
		if target == "" {
			continue
		}
		dir, ours := strings.CutPrefix(target, module+"/")
		if ours {
			if target, known = roomOf(dir); !known {
				found = append(found, at(spec, "imports %s, which is in no room", dir))
				continue
			}
		}
		if ours && target == room {
			continue
		}
		if !slices.ContainsFunc(allowed, func(e edge) bool { return e.allows(room, target, ours) }) {
			found = append(found, at(spec, "%s imports %s: no such edge in internal/lint", room, target))
		}
	}
	return found
}

func TestImports(t *testing.T) {
	for _, f := range goFiles(t) {
		report(t, checkImports(f))
	}
}

// An edge that nothing uses would allow an import that nobody has thought about.
func TestEdgesAreUsed(t *testing.T) {
	rooms, used := make(map[string]bool), make(map[edge]bool)
	for _, f := range goFiles(t) {
		room, _ := roomOf(f.dir())
		rooms[room] = true
		candidates := edges
		if forTests(f) {
			candidates = testEdges
		}
		for _, spec := range f.ast.Imports {
			target := imported(spec)
			dir, ours := strings.CutPrefix(target, module+"/")
			if ours {
				target, _ = roomOf(dir)
			}
			for _, e := range candidates {
				used[e] = used[e] || e.allows(room, target, ours)
			}
		}
	}
	for _, e := range slices.Concat(edges, testEdges) {
		assert.NotEmpty(t, e.why, "%s to %s", e.from, e.to)
		assert.True(t, used[e], "%s imports nothing of %s: the edge can go", e.from, e.to)
	}
	for _, room := range slices.Concat(engineRooms, otherRooms) {
		assert.True(t, rooms[room], "%s is a room of the table and not of the tree", room)
	}
}

// Who checks proofs trusts that program, so it has little in it: no engine and no state machine.
func TestProofsNeedNoEngine(t *testing.T) {
	needed := []string{"cert"}
	for i := 0; i < len(needed); i++ {
		for _, e := range edges {
			if e.from == needed[i] && !slices.Contains(needed, e.to) {
				needed = append(needed, e.to)
			}
		}
	}
	for _, room := range []string{engine, "pbft", "pbft/core", "pbft/session", "client", "transport", "storage"} {
		assert.NotContains(t, needed, room)
	}
	assert.Contains(t, needed, "pbft/quorum")
}

func TestImportsNotice(t *testing.T) {
	const mod = module + "/"
	for _, c := range []struct {
		path, imports string
		allowed       bool
	}{
		{"pbft/core/a.go", "slices", true},
		{"pbft/core/a.go", mod + "pbft/message", true},
		{"pbft/core/a.go", mod + "transport", false},
		{"pbft/core/a.go", mod + "pbft", false},
		{"pbft/message/a.go", mod + "pbft/core", false},
		{"pbft/a.go", mod + "storage/wal", true},
		{"pbft/internal/engine/a.go", mod + "pbft/internal/apply", true},
		{"pbft/internal/apply/a.go", mod + "pbft/internal/engine", false},
		{"pbft/internal/apply/a.go", mod + "pbft", false},
		{"pbft/a.go", mod + "adversary/sim", false},
		{"pbft/a_test.go", mod + "adversary/sim", false},
		{"pbft/core/a.go", mod + "internal/bug", false},
		{"examples/kv/kv.go", mod + "adversary", false},
		{"examples/kv/kv_test.go", mod + "adversary", true},
		{"cmd/twothirds/main.go", mod + "adversary/explore", true},
		{"pbft/a.go", "github.com/spf13/cobra", false},
		{"cmd/twothirds/main.go", "github.com/spf13/cobra", true},
		{"storage/wal/wal.go", "github.com/cockroachdb/pebble/v2/vfs", false},
		{"storage/wal/wal_test.go", "github.com/cockroachdb/pebble/v2/vfs", false},
		{"storage/wal/wal.go", "golang.org/x/sys/unix", true},
		{"storage/wal/wal.go", "golang.org/x/system", false},
		{"pbft/a.go", "github.com/stretchr/testify/require", false},
		{"storage/storagetest/suite.go", "github.com/stretchr/testify/require", true},
		{"crypto/key.go", "github.com/cometbft/cometbft/crypto/ed25519", true},
		{"crypto/key.go", "github.com/cometbft/cometbft/p2p/conn", false},
		{"elsewhere/a.go", "fmt", false},
		{"pbft/a.go", mod + "elsewhere", false},
	} {
		src := fmt.Sprintf("package a\nimport _ %q\n", c.imports)
		found := checkImports(plant(t, c.path, src))
		require.Equal(t, c.allowed, len(found) == 0, "%s imports %s", c.path, c.imports)
	}
}
