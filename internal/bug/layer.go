package bug

// Layer is a part of the engine, or a package around it.
type Layer string

// The layers.
const (
	Core    Layer = "core"    // pbft/core
	Message Layer = "message" // pbft/message
	Quorum  Layer = "quorum"  // pbft/quorum
	Session Layer = "session" // pbft/session
	Verify  Layer = "verify"  // pbft/verify and internal/base/ration
	Shell   Layer = "shell"   // pbft
	Log     Layer = "log"     // storage/wal
	Client  Layer = "client"  // internal/protocol/caller
	Clock   Layer = "clock"   // the part of clock that the engine's timers use

	Node       Layer = "node"       // internal/protocol/node
	Exec       Layer = "exec"       // internal/protocol/exec
	Transfer   Layer = "transfer"   // pbft/transfer
	Statements Layer = "statements" // internal/protocol/statements
	Reads      Layer = "reads"      // internal/protocol/reads
	Watch      Layer = "watch"      // internal/protocol/watch
	Dispersal  Layer = "dispersal"  // internal/protocol/dispersal
	Waste      Layer = "waste"      // internal/protocol/waste
)

// The layers around the engine.
const (
	Agreed Layer = "agreed" // agreed
	Wall   Layer = "wall"   // the rest of clock
	TCP    Layer = "tcp"    // transport/tcp
	Queue  Layer = "queue"  // transport/internal/links
	Fence  Layer = "fence"  // fence
	Solo   Layer = "solo"   // adversary/solo, which tests applications

	Admission Layer = "admission" // client, and admission control in pbft
	Boot      Layer = "boot"      // pbft/internal/boot
	Backup    Layer = "backup"    // internal/store/backup/online
)

// Surrounds reports whether a layer is outside the engine. Simulation runs of the engine do not include such a layer,
// so only its own tests can find its bugs.
func (l Layer) Surrounds() bool {
	return l == Agreed || l == Wall || l == TCP || l == Queue || l == Fence || l == Solo || l == Admission || l == Boot || l == Backup
}
