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
	{"pbft/message", "internal/base/longhash", "long payloads (spec B3)"},
	{"internal/base/longhash", "lukechampine.com/blake3", "long payloads (spec B3)"},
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
	{"pbft/internal/engine", "internal/base/ration", "how long the links of clients pause (spec D5)"},
	{"pbft/verify", "internal/base/ration", "which requests wait or are dropped before they are verified (spec D2)"},
	{"pbft/verify", "clock", "rations are rates"},
	{"internal/protocol/preference", "pbft/message", "requests and PREFER"},
	{"internal/protocol/preference", "pbft/session", "the outcomes whose replies may be left out (spec H2)"},
	{"internal/lab/harness/network", "internal/lab/events", "packets in flight"},
	{"internal/lab/harness/network", "clock", "the times of those events"},
	{"internal/lab/harness/network", "golang.org/x/sys", "namespaces and TUN devices"},
	{"benchmarks", "internal/lab/harness/network", "delays and bandwidth between regions"},
	{"internal/lab/events", "clock", "events have a virtual time"},
	{"adversary", "internal/lab/events", "the simulator's virtual time"},
	{"internal/base/forward", "transport", "the endpoints that it wraps"},
	{"internal/server/setup", "internal/base/forward", "closing the links closes the admin server"},
	{"internal/lab/inject", "internal/base/forward", "faulty links keep their optional methods"},
	{"internal/lab/inject", engine, "it wraps a replica's links, files, clock and key"},
	{"internal/lab/inject", "adversary", "Byzantine behaviours"},
	{"internal/lab/inject", "benchmarks", "the names of failures, and the counters"},
	{"internal/lab/inject", "internal/base/measure", "executed operations"},
	{"internal/lab/inject", "internal/server/setup", "it attaches itself to a replica that starts from files"},
	{"internal/lab/inject", "github.com/spf13/cobra", "the flag --liar"},
	{".", "internal/lab/inject", "Main, only with the build tag twothirds_adversary"},
	{"cmd/twothirds", "internal/lab/inject", "node always accepts injected faults"},
	{"benchmarks", module, "clients of a cluster that runs from files"},
	{"benchmarks", "internal/server/setup", "the files of such a cluster"},
	{"benchmarks", "internal/server/record", "a user's replicas record what they execute"},
	{"benchmarks", "internal/lab/verdict", "the checks of a user's application"},
	{"benchmarks", "internal/lab/harness", "replica processes"},
	{"cmd/twothirds", "internal/lab/harness", "clusters of processes"},
	{"internal/lab/faulty", engine, "the messages that a faulty member delays or makes up"},
	{"internal/lab/faulty", "adversary", "Byzantine behaviours"},
	{"internal/lab/inject", "internal/lab/faulty", "a real replica as a faulty member"},
	{"benchmarks", "internal/lab/faulty", "faulty members, and the search for the worst"},
	{"benchmarks", "adversary", "a simulated machine runs a faulty member's behaviour"},
	{"cmd/twothirds", "internal/lab/faulty", "the help of bench lists the parameters"},
	{"benchmarks", "internal/lab/inject", "faults and counters inside a replica"},
	{"benchmarks", "internal/lab/events", "the simulated benchmark's virtual time"},
	{anywhere, "internal/base/durable", "files that survive a power failure"},
	{anywhere, "internal/base/limits", "budgets of descriptors and memory"},
	{"internal/store/statedb", "storage", "the error for a lock that is held"},
	{"internal/store/statedb", "pbft/message", "blocks and digests"},
	{"internal/store/statedb", "github.com/cockroachdb/pebble/v2", "the database"},
	{"internal/store/statedb", "github.com/tidwall/btree", "writes that are not committed, in order"},
	{"internal/store/statedb", "lukechampine.com/blake3", "the lattice hash"},
	{"state", engine, "a Store is an application"},
	{"state", "internal/server/cli", "it adds a subcommand to Main"},
	{"state", "internal/server/setup", "that subcommand takes a node.toml"},
	{"state", "github.com/spf13/cobra", "that subcommand"},
	{"state", "internal/base/extension", "methods that are no part of its API"},
	{"state", "internal/store/statedb", "its entries"},
	{"state", "internal/server/storeprobe", "what the test tools ask of a store"},
	{"adversary", "internal/server/storeprobe", "stores, without Pebble"},
	{"adversary", "internal/lab/refusals", "the share of refusals"},
	{"internal/server/storeprobe", engine, "a store is an application"},
	{"internal/server/storeprobe", "internal/base/extension", "a store's methods that are no part of its API"},
	{"state", "internal/protocol/exec", "a failed database stops the replica outside Execute too"},
	{"internal/base/ration", "pbft/message", "requests and members"},
	{"internal/base/ration", "clock", "Instant, the only time that it is told"},
	{"pbft/snapshot", "pbft/message", "a snapshot is of the state after a block"},
	{"pbft/snapshot", "storage", "its files stand beside the log"},
	{"crypto", "github.com/cometbft/cometbft/crypto", "Ed25519 signing (spec D3)"},
	{"crypto", "github.com/oasisprotocol/curve25519-voi", "the curve under it, for verification under ZIP-215"},
	{"internal/base/signing", "crypto", "the signers that it calls"},
	{"internal/base/signing", "clock", "a throttled lane pauses for as long as a call took"},
	{"transport", "crypto", "the adapter that verifies an external signer's signatures"},
	{"transport", "internal/base/signing", "an external signer may hang, and strangers must not monopolize it (spec D4)"},
	{"transport", "golang.org/x/sys", "socket options that the standard library lacks"},
	{"storage", "golang.org/x/sys", "preallocation and fdatasync"},

	{"adversary", "internal/store/logstore", "a simulated disk follows chains of blocks in the same way"},
	{"internal/store/recovery", "pbft/message", "block numbers and certificates"},
	{"internal/store/recovery", "pbft/snapshot", "the snapshot files that it describes"},
	{"internal/store/recovery", "pbft/wire", "the encoding of their certificates"},
	{"internal/store/recovery", "storage", "the files beside the log"},

	{"internal/protocol/statements", "pbft/message", "statements are requests of members"},
	{"internal/protocol/statements", "pbft/session", "the table says which level and period have begun"},
	{"internal/protocol/statements", "clock", "Instant, the only time that it is told"},

	{"internal/base/addrbook", "pbft/message", "the addresses that changes of members record"},
	{"internal/base/addrbook", "transport", "the addresses that an endpoint has"},
	{"client", "internal/base/addrbook", "where the members of an epoch are (spec G11)"},
	{"pbft/internal/peers", "internal/base/addrbook", "where the members of an epoch are (spec G11)"},
	{"internal/store/backup/online", "internal/base/addrbook", "where the members of an epoch are (spec G11)"},

	{"internal/protocol/confirm", "pbft/message", "steps of plans, and their confirmations"},
	{"internal/protocol/node", "internal/protocol/confirm", "whether the member is ready for a step (spec G14)"},
	{"pbft/internal/engine", "internal/protocol/confirm", "the answer to FETCH-CONFIRMATION"},
	{"adversary", "internal/protocol/confirm", "simulated members and operators decide like real ones"},
	{"client", "internal/protocol/confirm", "the confirmations with which a step is submitted"},

	{"internal/protocol/exec", "pbft/core", "decided blocks come in, and executed ones go back"},
	{"internal/protocol/exec", "pbft/message", "requests and replies"},
	{"internal/protocol/exec", "pbft/session", "the table that it owns"},
	{"internal/protocol/exec", "internal/protocol/reads", "the answers to queries"},
	{"internal/protocol/exec", "internal/protocol/preference", "which replies may be left out (spec H2)"},

	{"internal/protocol/node", "pbft/core", "the state machine that it owns"},
	{"internal/protocol/node", "pbft/message", "verified messages, and the validator"},
	{"internal/protocol/node", "pbft/transfer", "the request of a filler block"},
	{"internal/protocol/node", "internal/protocol/statements", "members' statements"},
	{"internal/protocol/node", "clock", "Instant, the only time that it is told"},

	{"internal/store/logstore", "pbft/core", "the records that it stores"},
	{"internal/store/logstore", "pbft/message", "blocks and certificates"},
	{"internal/store/logstore", "pbft/session", "session tables are stored beside the blocks"},
	{"internal/store/logstore", "pbft/wire", "the encoding of messages"},
	{"internal/store/logstore", "internal/store/recovery", "gaps in the log, as the recovery plan takes them"},
	{"internal/store/logstore", "storage", "the log underneath"},

	// A replica. Each part imports only parts that are listed before it.
	{"pbft/internal/goroutine", "github.com/petermattis/goid", "the identity of a goroutine"},
	{"pbft/internal/life", protocol, "what it is built from"},
	{"pbft/internal/life", "pbft/internal/goroutine", "calls from within are recognized"},
	{"pbft/internal/life", "internal/protocol/exec", "the error of a failed application"},
	{"pbft/internal/fanout", "pbft/internal/life", "a reader ends when the replica stops"},
	{"pbft/internal/local", protocol, "what it is built from"},
	{"pbft/internal/local", "internal/protocol/caller", "requests are numbered as by a client"},
	{"pbft/internal/local", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/peers", "internal/protocol/preference", "which clients want replies (spec H1)"},
	{"pbft/internal/apply", "internal/protocol/preference", "which replies may be left out (spec H2)"},
	{"pbft/internal/peers", protocol, "what it is built from"},
	{"pbft/internal/peers", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/statesync", protocol, "what it is built from"},
	{"pbft/internal/statesync", "internal/protocol/exec", "the sections of a snapshot"},
	{"pbft/internal/statesync", "internal/store/logstore", "the log"},
	{"pbft/internal/statesync", "internal/store/recovery", "the recovery plan and the snapshot files"},
	{"pbft/internal/statesync", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/apply", protocol, "what it is built from"},
	{"pbft/internal/apply", "internal/store/logstore", "the log"},
	{"pbft/internal/apply", "internal/protocol/exec", "the shell around it"},
	{"pbft/internal/apply", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/apply", "pbft/internal/statesync", "snapshots"},
	{"pbft/internal/boot", protocol, "what it is built from"},
	{"pbft/internal/boot", "internal/base/extension", "package state rebuilds itself"},
	{"pbft/internal/boot", "internal/store/backup", "the backup on which a cluster was founded"},
	{"pbft/internal/boot", "internal/protocol/exec", "it restores, resumes and replays through the executor"},
	{"pbft/internal/boot", "internal/store/logstore", "the log"},
	{"pbft/internal/boot", "internal/store/recovery", "the recovery plan and the snapshot files"},
	{"pbft/internal/boot", "pbft/internal/apply", "the executor"},
	{"pbft/internal/boot", "pbft/internal/describe", "operations and results in words"},
	{"pbft/internal/boot", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/boot", "pbft/internal/statesync", "snapshots"},
	{"pbft/internal/health", protocol, "what it is built from"},
	{"pbft/internal/engine", "pbft/internal/health", "the health checks"},
	{"pbft/internal/engine", protocol, "what it is built from"},
	{"pbft/internal/engine", "internal/protocol/exec", "replies to refused requests"},
	{"pbft/internal/engine", "internal/store/logstore", "the log"},
	{"pbft/internal/engine", "internal/version", "HEALTH names the release (spec S4)"},
	{"pbft/internal/engine", "internal/protocol/node", "the shell around it"},
	{"pbft/internal/engine", "pbft/internal/apply", "the executor"},
	{"pbft/internal/engine", "pbft/internal/boot", "the start from the disk"},
	{"pbft/internal/engine", "pbft/internal/life", "the clock, the logger and the decision to stop"},
	{"pbft/internal/engine", "pbft/internal/local", "the replica's own session"},
	{"pbft/internal/engine", "pbft/internal/peers", "connections"},
	{"pbft/internal/engine", "pbft/internal/statesync", "snapshots"},
	{"pbft", protocol, "what it is built from"},
	{"pbft", "internal/protocol/exec", "it binds an Application to the executor"},
	{"pbft", "internal/store/logstore", "the log"},
	{"pbft", "internal/store/recovery", "the recovery plan and the snapshot files"},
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
	{"internal/base/measure", "pbft/message", "blocks and members are what is measured"},
	{"internal/base/measure", "clock", "Instant, the only time that it is told"},
	{"pbft/internal/life", "internal/base/measure", "all parts share the measurements"},
	{"pbft/internal/apply", "internal/base/measure", "it counts operations, reads and rejections"},
	{"pbft/internal/engine", "internal/base/measure", "it times blocks, and counts view changes and evidence"},
	{"pbft", "internal/base/measure", "it lets package metrics read the measurements"},
	{"client", "internal/base/measure", "it times operations and reads"},
	{"metrics", engine, "what it describes"},
	{"metrics", "internal/base/measure", "the counters and histograms that it exports"},
	{"metrics", "internal/version", "build information"},
	{"metrics", "github.com/prometheus/client_golang", "collectors and the exposition format"},

	// The public faces.
	{"adversary", "internal/protocol/watch", "simulated clients watch in the same way"},
	{"adversary", "internal/protocol/reads", "simulated replicas and clients read in the same way"},
	{"adversary", "internal/store/recovery", "a simulated replica follows the same recovery plan"},
	{"internal/server/audit", "internal/store/recovery", "an audit reports the recovery plan"},
	{"internal/server/audit", "internal/store/logstore/view", "the snapshots are only read"},
	{"internal/server/audit", engine, "the records, signatures and snapshots that it checks"},
	{"internal/server/audit", "internal/server/setup", "the configuration beside the log"},
	{"internal/store/logstore/view", "storage", "the files beside a log"},
	{"internal/store/backup", "pbft/message", "blocks and certificates"},
	{"internal/store/backup", "pbft/wire", "their bytes"},
	{"internal/store/backup", "pbft/snapshot", "chunks are checked against their manifest"},
	{"internal/store/backup", "internal/store/recovery", "a restored replica keeps the backup in a file"},
	{"internal/store/backup", "storage", "that file is beside the log"},
	{"internal/store/backup", "crypto", "certificates are verified"},
	{"internal/store/backup/offline", "internal/store/logstore", "the records of a log"},
	{"internal/store/backup/offline", "internal/store/recovery", "the certificates of snapshots"},
	{"internal/store/backup/offline", "storage", "logs are read without opening them"},
	{"internal/store/backup/offline", protocol, "blocks, certificates and snapshots"},
	{"internal/store/backup/offline", "internal/store/backup", "the file that it fills"},
	{"internal/store/backup/offline", "internal/store/logstore/view", "the snapshots are only read"},
	{"cmd/twothirds", "internal/store/backup/offline", "backup save"},
	{"internal/store/backup/online", protocol, "the messages that it exchanges with replicas"},
	{"internal/store/backup/online", "internal/store/backup", "the file that it fills"},
	{"cmd/twothirds", "internal/store/backup/online", "backup save from a running cluster"},
	{"cmd/twothirds", "internal/store/backup", "backup"},
	{"cmd/twothirds", "internal/server/audit", "evidence export"},
	{"client", "pbft/message", "requests and replies"},
	{"client", "pbft/wire", "their bytes"},
	{"client", "crypto", "requests are signed"},
	{"client", "internal/base/signing", "an external signer may hang or panic (spec D4)"},
	{"client", "transport", "links to the replicas"},
	{"client", "clock", "retransmission"},
	{"client", "internal/protocol/caller", "the shell around it"},
	{"client", "cert", "it makes proofs of what members sign"},
	{"client", "internal/protocol/reads", "the shell around it"},
	{"pbft/internal/apply", "internal/protocol/reads", "reads wait for the executor"},
	{"client", "internal/protocol/watch", "the shell around it"},
	{"internal/protocol/watch", "pbft/message", "WATCH and EVENTS"},
	{"internal/protocol/watch", "internal/protocol/reads", "the generation in an answer"},
	{"internal/protocol/watch", "clock", "Instant, the only time that it is told"},
	{"internal/protocol/dispersal", "pbft/message", "pieces and members"},
	{"internal/protocol/dispersal", "pbft/wire", "pieces encode a BODY frame"},
	{"internal/protocol/dispersal", "github.com/klauspost/reedsolomon", "the erasure code (spec P1)"},
	{"pbft/core", "internal/protocol/dispersal", "whether dispersal saves anything (spec P2)"},
	{"internal/protocol/node", "internal/protocol/dispersal", "it collects pieces"},
	{"pbft/internal/engine", "internal/protocol/dispersal", "it runs the decoder"},
	{"pbft/internal/peers", "internal/protocol/dispersal", "it splits bodies and sends pieces"},
	{"adversary", "internal/protocol/dispersal", "simulated and Byzantine replicas disperse in the same way"},
	{"internal/protocol/reads", "pbft/core", "the read point (spec Q1)"},
	{"internal/protocol/reads", "pbft/message", "queries and answers"},
	{"internal/protocol/reads", "clock", "Instant, the only time that it is told"},
	{"internal/protocol/caller", "pbft/message", "requests and replies"},
	{"internal/protocol/caller", "pbft/quorum", "f+1 matching replies (spec X2)"},
	{"internal/protocol/caller", "clock", "Instant, the only time that it is told"},

	{"clock", "golang.org/x/sys", "the kernel says how far the wall clock may be off"},
	{"agreed", "pbft", "readings are operations, and a replica orders them"},
	{"agreed", "pbft/message", "whose readings count"},
	{"agreed", "pbft/quorum", "what weak power says of the time (spec T7)"},
	{"agreed", "internal/base/readings", "it submits the readings"},
	{"state", "internal/base/panics", "a migration may panic"},
	{"pbft/internal/apply", "internal/base/panics", "the application may panic"},
	{"pbft/internal/statesync", "internal/base/panics", "the same"},
	{"state", "internal/base/readings", "it stores the agreed time"},
	{"pbft", "internal/base/readings", "a replica submits readings for package state"},
	{"pbft/internal/apply", "internal/base/readings", "what a store waits for"},
	{"pbft/internal/apply", "internal/base/extension", "the agenda and the failures of a store"},
	{"internal/protocol/exec", "internal/base/extension", "a store tries its migrations"},
	{"internal/base/readings", "pbft/message", "whose readings count"},
	{"internal/base/readings", "pbft/quorum", "what quorums say of the time (spec X16)"},
	{"internal/base/readings", "clock", "the wall clock and its error"},
	{"agreed", "clock", "the wall clock and its error"},

	{"cert", "pbft/message", "what members sign, and their keys"},
	{"cert", "crypto", "signatures are checked"},
	{"cert", "internal/base/genesis", "who the members are"},
	{"fence", "cert", "a token is a proof"},
	{"fence", "storage", "the newest token is durable"},
	{"internal/base/genesis", "pbft/message", "the genesis of a cluster"},
	{"internal/base/genesis", "pbft/quorum", "how much power a member may have"},
	{"internal/base/genesis", "crypto", "keys as people write them"},
	{"internal/base/genesis", "internal/base/configfile", "configurations as people write them"},

	{"internal/server/statuspage", engine, "the status that it reports"},
	{"internal/server/adminserver", "internal/base/configfile", "its settings"},
	{"internal/server/adminserver", "clock", "rates of requests"},
	{"cmd/twothirds", "admin", "the routes of a gateway"},
	{"cmd/twothirds", "metrics", "the metrics of a gateway"},
	{"cmd/twothirds", "internal/server/adminserver", "the admin settings of a gateway"},
	{"internal/base/alarm", "clock", "when to repeat a line"},
	{"internal/server/tlsfiles", "internal/base/alarm", "failed renewals"},
	{"internal/server/tlsfiles", "metrics", "the metrics of certificates"},
	{"internal/server/adminserver", "internal/server/tlsfiles", "its certificates"},
	{"cmd/twothirds", "internal/server/tlsfiles", "the HTTP gateway's certificate"},
	{"httpgateway", "internal/base/alarm", "problems of the key store"},
	{"httpgateway", "github.com/prometheus/client_golang/prometheus", "Config.Collectors"},
	{"httpgateway", engine, "it is a client"},
	{"httpgateway", "admin", "health checks"},
	{"httpgateway", "metrics", "/metrics"},
	{"httpgateway", "internal/server/adminserver", "the checks that gateways share"},
	{"httpgateway", "internal/base/configfile", "which addresses are on loopback"},
	{"httpgateway", "go.etcd.io/bbolt", "idempotency keys"},
	{"cmd/twothirds", "httpgateway", "http-gateway"},
	{"admin", "metrics", "/metrics"},
	{"admin", "pbft", "the replica that it reports on"},
	{"admin", "internal/server/statuspage", "/status"},
	{"admin", "internal/server/adminserver", "rates of requests"},
	{"internal/server/setup", "admin", "the routes at the admin address"},
	{"internal/server/setup", "metrics", "/metrics"},
	{"internal/server/setup", "github.com/prometheus/client_golang", "an application may be a collector"},
	{"internal/server/setup", "internal/server/adminserver", "the server at the admin address"},
	{"internal/server/setup", "internal/server/statuspage", "/status"},

	{"internal/server/cli", engine, "it runs a replica"},
	{"internal/server/cli", "internal/server/setup", "from its files"},
	{"internal/server/cli", "internal/base/configfile", "mistakes in those files have an exit status"},
	{"internal/server/cli", "internal/base/genesis", "--check"},
	{"internal/server/cli", "internal/server/adminserver", "--check"},
	{"internal/server/cli", "internal/server/audit", "log info, verify and dump"},
	{"internal/server/cli", "internal/base/loopback", "the ports of --dev"},
	{"internal/server/cli", "internal/version", "version"},
	{"internal/server/cli", "internal/server/interrupt", "the signals that stop a command"},
	{"cmd/twothirds", "internal/server/interrupt", "some commands end at the first signal"},
	{"internal/bug", "internal/server/interrupt", "the overlay removes its files"},
	{"internal/bug/mutate", "internal/server/interrupt", "it stops its checks"},
	{"internal/server/interrupt", "golang.org/x/sys", "poll tells whether an output has a reader"},
	{"internal/lab/harness", "internal/server/interrupt", "an agent cleans up however it is stopped"},
	{"internal/server/cli", "github.com/spf13/cobra", "subcommands"},
	{"cmd/twothirds", "internal/server/cli", "the commands that it shares with Main"},
	{".", "internal/server/cli", "Main"},
	{".", "internal/base/configfile", "the addresses of a testnet"},
	{".", engine, "it starts replicas and clients"},
	{".", "internal/server/setup", "from the files that the command writes"},
	{"internal/server/setup", engine, "what these files are about"},
	{"internal/server/setup", "internal/store/backup", "a restore writes the files of a new cluster"},
	{"internal/server/setup", "internal/base/configfile", "configurations as people write them"},
	{"internal/server/setup", "internal/base/genesis", "genesis.toml"},
	{"internal/server/setup", "internal/store/logstore", "the changes of members that a log holds"},
	{"internal/server/setup", "internal/protocol/plan", "plan files"},
	{"cmd/twothirds", "internal/protocol/plan", "member"},
	{"cmd/twothirds", "internal/server/overview", "status"},
	{"internal/server/overview", engine, "what replicas say about themselves (spec S4)"},
	{"internal/server/overview", "internal/base/measure", "when a loop counts as stuck"},
	{"internal/server/overview", "internal/server/setup", "the members, and links to them"},
	{"cmd/twothirds", "internal/base/genesis", "two members cannot have one address"},
	{"internal/protocol/plan", "pbft/message", "members and their changes"},
	{"internal/server/setup", "github.com/BurntSushi/toml", "to write them"},

	// What drives, tests and shows the engine.
	{"adversary", engine, "it puts every room into one world"},
	{"adversary", "internal/protocol/node", "a simulated replica takes the real one's turns"},
	{"adversary", "internal/protocol/exec", "a simulated replica executes blocks as the real one does"},
	{"adversary", "internal/bug", "it names the seeded bug that a run is built with"},
	{"adversary", "github.com/anishathalye/porcupine", "linearizability of histories"},
	{"adversary", "internal/base/configfile", "scenario files as people write them"},
	{"adversary", "github.com/BurntSushi/toml", "scenario files"},
	{"adversary", "lukechampine.com/blake3", "its checker knows nothing of the engine's"},
	{"internal/base/configfile", "github.com/BurntSushi/toml", "the format"},
	{"cmd/twothirds", engine, "the command runs all of it"},
	{"cmd/twothirds", "adversary", "hunt, replay, shrink"},
	{"cmd/twothirds", "examples", "demo and gateway run the key-value store"},
	{"cmd/twothirds", "benchmarks", "bench"},
	{"cmd/twothirds", "internal/bug", "hunt says which seeded bug it was built with"},
	{"cmd/twothirds", "internal/base/configfile", "configurations as people write them"},
	{"cmd/twothirds", "github.com/spf13/cobra", "subcommands"},
	{"cmd/twothirds", "internal/server/setup", "node, gateway and testnet have the same files"},
	{"cmd/twothirds", "internal/base/loopback", "demo runs a cluster of processes"},
	{"cmd/twothirds", module, "a gateway is a client like any other"},
	{"cmd/twothirds", "benchmarks/report", "report"},
	{"internal/lab/workload", "golang.org/x/text", "it decodes a stream of UTF-16"},
	{"cmd/twothirds", "internal/lab/workload", "the operations of bench and chaos"},
	{"cmd/twothirds", "internal/lab/harness", "replicas as real processes"},
	{"internal/lab/harness", engine, "a client replaces members"},
	{"internal/lab/harness", module, "that client is dialled like any other"},
	{"internal/lab/harness", "internal/protocol/plan", "the steps of a replacement"},
	{"internal/lab/harness", "internal/lab/harness/network", "faults of links"},
	{"internal/lab/harness", "golang.org/x/sys", "it shuts down and unmounts file systems"},
	{"internal/lab/harness", "internal/server/setup", "the files and status pages of a cluster"},
	{"internal/lab/harness", "internal/base/configfile", "the addresses in those files"},
	{"internal/lab/harness", "internal/base/loopback", "replicas are killed and come back"},
	{"internal/bug/mutate", "adversary", "the catalogue of attacks"},
	{"internal/bug/mutate", "internal/dev/lint", "the rules that a function cites"},
	{"internal/server/setup", "internal/server/record", "a replica under test records its executions"},
	{"internal/server/record", "internal/protocol/exec", "the blocks that it records"},
	{"internal/server/record", "internal/base/extension", "whether the application is on package state"},
	{"internal/server/record", "pbft/message", "block numbers and digests"},
	{"internal/lab/verdict", "internal/lab/refusals", "whether the load has done any work"},
	{"internal/lab/verdict", "internal/server/record", "what the replicas executed"},
	{"internal/lab/verdict", engine, "what the clients were told"},
	{"internal/lab/chaos", engine, "its load comes from real clients"},
	{"internal/lab/chaos", module, "Dial"},
	{"internal/lab/chaos", "adversary", "scenario files"},
	{"internal/lab/chaos", "internal/lab/harness", "the processes and their faults"},
	{"internal/lab/chaos", "internal/lab/harness/network", "the faults of links"},
	{"internal/lab/chaos", "internal/lab/inject", "whether a Byzantine member had an effect"},
	{"internal/lab/chaos", "internal/server/record", "it has the replicas record their executions"},
	{"internal/lab/chaos", "internal/lab/verdict", "it judges those records"},
	{"internal/lab/chaos", "internal/server/setup", "the settings of its cluster"},
	{"internal/lab/chaos", "internal/server/statuspage", "it watches the replicas"},
	{"cmd/twothirds", "internal/lab/chaos", "chaos"},
	{"examples", engine, "they show its use"},
	{"examples", module, "as a program begins"},
	{"examples", "state", "the state of most applications"},
	{"examples", "github.com/tidwall/redcon", "the key-value store's Redis port"},
	{"benchmarks", engine, "what is measured"},
	{"benchmarks", "internal/protocol/node", "a simulated machine takes the real replica's turns"},
	{"benchmarks", "internal/protocol/exec", "a simulated machine executes blocks as the real replica does"},
	{"benchmarks", "internal/store/logstore", "a simulated disk reads the decided chain back"},
	{"benchmarks", "internal/base/loopback", "replicas are killed and come back"},
	{"benchmarks", "internal/protocol/plan", "a member is replaced while the cluster is measured"},
	{"benchmarks", "github.com/HdrHistogram/hdrhistogram-go", "latencies"},
	{"benchmarks/report", "benchmarks", "the results that it shows"},
	{"benchmarks/report", "internal/base/configfile", "results as other systems save them"},
	{"benchmarks/report", "gonum.org/v1/plot", "figures, here alone: what measures does not draw"},
}

// testEdges hold for files that end in _test.go and for packages whose name does. A program that imports a package
// downloads its test dependencies too, so a test that needs a large module belongs in internal/dev/heavytests.
var testEdges = []edge{
	{"state", "github.com/cockroachdb/pebble/v2", "a file system in memory, and the peer of its benchmark"},
	{"state", "benchmarks", "processor time"},
	{"state", "adversary", "the search and the reduction, for statetest"},
	{"state", "internal/lab/refusals", "the share of refusals, for statetest"},
	{"state", module, "the replicas and clients of a benchmark"},
	{"internal/store/statedb", "github.com/zeebo/blake3", "the hash of release 0.4"},
	{"examples", "benchmarks", "processor time"},
	{"internal/base/longhash", "github.com/zeebo/blake3", "the hash of release 0.4"},
	{"state", "github.com/zeebo/blake3", "the digest as the manual defines it"},
	{"internal/lab/chaos", "state", "the application in onstate"},
	{"internal/lab/chaos", "benchmarks", "onstate measures that application too"},
	{"internal/lab/chaos", "examples", "the replicas run the key-value store"},
	{anywhere, engine, "a test may put its room among others, but never into the simulator: that one tests itself"},
	{anywhere, "internal/bug", "a test may say which seeded bug it was built with"},
	{anywhere, "github.com/stretchr/testify", "assertions"},
	{anywhere, "pgregory.net/rapid", "properties"},
	{anywhere, "github.com/cockroachdb/datadriven", "golden traces"},
	{anywhere, "go.uber.org/goleak", "goroutines that stay behind"},
	{anywhere, "internal/server/setup", "the files of a cluster on loopback"},
	{anywhere, "internal/lab/harness", "replica processes"},
	{anywhere, "internal/dev/longtest", "long campaigns run on request"},
	{anywhere, "internal/dev/guidetest", "the commands of a guide"},
	{anywhere, "internal/dev/npmtest", "JavaScript packages"},
	{anywhere, "internal/base/loopback", "servers that listen later, or again"},
	{anywhere, "pbft/internal/parttest", "a node for the tests of a replica's parts"},
	{"internal/store/logstore/view", "internal/store/recovery", "a test verifies a snapshot through the view"},
	{"agreed", "internal/store/backup", "a test restores a whole cluster"},
	{"agreed", "internal/store/backup/offline", "that test saves the backup from logs"},
	{"pbft/internal/parttest", "pbft/internal/life", "the node's life"},
	{"pbft/internal/parttest", "internal/protocol/exec", "the node's executor"},
	{"pbft/internal/parttest", "internal/store/logstore", "the node's log"},
	{"internal/base/signing", "github.com/oasisprotocol/curve25519-voi", "its test device makes randomized signatures"},
	{".", module, "its tests are importers"},
	{"cmd/twothirds", "go.yaml.in/yaml/v3", "the manifests and the compose file in deploy/"},
	{"clock", "github.com/BurntSushi/toml", "an Instant must not be marshalled, by any encoder"},
	{"client", "examples", "a cluster for its examples to run on"},
	{"adversary", "examples", "an application to show with"},
	{"internal/dev/replicasim", "internal/store/logstore", "the operator reads a replica's stable checkpoint"},
	{"internal/dev/replicasim", "internal/store/backup/offline", "the operator saves backups from disks"},
	{"internal/dev/replicasim", "internal/store/recovery", "the file in which a restored replica keeps its backup"},
	{"internal/dev/replicasim", "internal/store/backup", "the operator saves and restores backups"},
	{"internal/dev/replicasim", "internal/server/audit", "the operator verifies a log"},
	{"internal/dev/replicasim", "httpgateway", "operations with idempotency keys"},
	{"internal/dev/replicasim", "internal/protocol/exec", "the size of a block's budget"},
	{"internal/dev/replicasim", "internal/base/readings", "the model skips clock readings"},
	{"internal/dev/replicasim", "state", "one of the applications"},
	{"internal/dev/replicasim", "internal/base/extension", "its store is rebuilt although it is embedded"},
	{"internal/dev/replicasim", "internal/store/statedb", "its files are in memory"},
	{"internal/dev/replicasim", "github.com/cockroachdb/pebble/v2", "a file system that loses what was not synced"},
	{"internal/dev/replicasim", "adversary", "faulty disks and Byzantine replicas"},
	{"internal/dev/replicasim", "internal/store/backup/online", "the operator saves backups of the running cluster"},
	{"internal/dev/replicasim", "internal/base/measure", "the counters of replicas are checked"},
	{"internal/dev/replicasim", "internal/server/overview", "the operator asks for the status"},
	{"cmd/twothirds", "internal/store/recovery", "snapshot files for log verify to check"},
	{"httpgateway", module, "a cluster to serve"},
	{"httpgateway", "github.com/santhosh-tekuri/jsonschema/v6", "responses must match the OpenAPI description"},
	{"metrics", module, "a cluster to describe"},
	{"metrics", "internal/base/configfile", "the addresses of that cluster"},
	{"internal/lab/harness", "examples", "an application for its replicas"},
	{"internal/dev/liveheap", engine, "its tests run replicas and clients"},
	{"internal/dev/liveheap", "state", "the application of greedy clients"},
	{"internal/dev/liveheap", "adversary", "Byzantine replicas"},
	{"internal/dev/largestate", module, "its test is a replica and a client"},
	{"internal/dev/largestate", engine, "the same"},
	{"internal/dev/largestate", "state", "the application"},
	{"internal/dev/largestate", "internal/server/setup", "the files and status pages of its cluster"},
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
	"client", "internal/base/addrbook", "internal/protocol/caller", "internal/protocol/dispersal", "internal/protocol/reads", "internal/protocol/watch", "internal/protocol/preference", "internal/base/ration", "internal/base/signing", "cert", "fence", "agreed", "crypto", "transport", "storage", "clock",
}

// protocolRooms are those below the parts of a replica.
var protocolRooms = []string{
	"pbft/core", "pbft/message", "pbft/session", "pbft/wire", "pbft/verify", "pbft/snapshot", "pbft/transfer", "crypto", "internal/base/signing", "transport", "storage", "clock",
}

var otherRooms = []string{
	"internal/lab/harness", "internal/lab/harness/network", "internal/dev/largestate", "internal/dev/liveheap", "pbft/internal/memsize",
	"metrics", "internal/base/measure", "httpgateway", "internal/base/alarm", "internal/server/tlsfiles", "internal/base/longhash",
	"internal/dev/release", "internal/dev/guidetest", "internal/dev/npmtest",
	"internal/bug/mutate", "internal/server/record", "internal/lab/verdict", "internal/store/statedb", "internal/server/storeprobe", "state",
	"admin", "internal/server/adminserver", "internal/server/statuspage", "pbft/internal/health",
	"internal/server/audit", "internal/lab/inject", "internal/lab/faulty", "internal/base/forward",
	"internal/lab/refusals", "internal/version", "internal/lab/events", "internal/base/extension", "internal/base/readings", "internal/base/panics",
	"internal/server/overview", "internal/server/cli", "internal/server/interrupt", "internal/base/durable", "internal/base/limits",
	"internal/store/backup", "internal/store/backup/offline", "internal/store/backup/online", "internal/store/logstore/view",
	".", "adversary", "cmd/twothirds", "examples", "benchmarks", "benchmarks/report", "internal/lab/workload", "internal/bug", "internal/lab/chaos", "internal/base/configfile", "internal/base/genesis", "internal/base/loopback", "internal/server/setup", "internal/dev/lint",
	"internal/protocol/confirm", "internal/store/logstore", "internal/dev/longtest", "internal/protocol/plan", "internal/store/recovery", "internal/dev/replicasim", "internal/protocol/statements", "internal/protocol/exec", "internal/protocol/node",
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
		return []finding{at(f.ast, "%s is in no room: add it to the table in internal/dev/lint, with the reasons of its imports", f.dir())}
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
			found = append(found, at(spec, "%s imports %s: no such edge in internal/dev/lint", room, target))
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
