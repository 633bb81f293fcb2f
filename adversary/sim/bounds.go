package sim

import (
	"math"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Bounds on the operation bytes in a request. Every operation of a simulated client fits, and a block full of such
// requests is still quick to simulate.
const (
	opBytesLeast = 128
	opBytesMost  = 256 << 10
)

// blockBytesMost is the largest block that a genesis permits. Runs with operations above opBytesMost have it.
const blockBytesMost = 2 << 20

// blocksMost bounds the number of blocks that a run must decide. No run reaches it within eventsMax events.
const blocksMost = 1_000_000

// Bounds on times. Scenarios use very large values to mean "never", so these bounds only keep sums from overflowing.
const (
	worldMost  = 10 * 365 * 24 * time.Hour
	momentMost = 24 * time.Hour
)

// aheadMost leaves space for late replies in the window of a session.
const aheadMost = session.DefaultWindow / 2

// rateMost is the maximum error of a clock's rate, in parts per million. It keeps the timeouts of two replicas within a
// factor of three.
const rateMost = 500_000

var (
	count   = configfile.Bounds[int64](0, math.MaxInt64) // a threshold, which a run need not reach
	instant = configfile.Bounds(0, worldMost)
	moment  = configfile.Bounds(0, momentMost)
	percent = configfile.Bounds(0, 100)
	volume  = configfile.Bounds[int64](0, 1<<40)
	tick    = configfile.Bounds(0, clock.Second)
)

// bounds lists the permitted values of each scenario key. They apply to files, to a Scenario built in code, and to the
// published schema.
var bounds = configfile.Rules{
	"replicas": configfile.Bounds(0, 100), "decisions": configfile.Bounds(0, blocksMost), "until": count, "interval": configfile.Bounds(0, message.IntervalMax),
	"window": configfile.Bounds(0, message.IntervalMax), "clients": configfile.Bounds(0, 1000), "ahead": configfile.Bounds(0, aheadMost), "ops_block": count,
	"sessions": configfile.Bounds(0, session.SessionsMax), "reopen": count, "bundle": configfile.Bounds(0, message.BundleMax),
	"op_bytes": configfile.Bounds(0, opBytesMost), "op_size": configfile.Bounds(0, opBytesMost), "answer": count, "keep": configfile.Bounds(0, blocksMost),
	"heal": instant, "turn_max": moment, "beat": configfile.Bounds(0, floor/4), "sync_max": moment, "exec_max": moment,
	"load": instant, "limit": instant, "cap": instant, "term": instant, "watch": count, "reply_bytes": configfile.Bounds(0, 1<<30),
	"charge_factor": configfile.Bounds(0, sharedBytes), "padding": configfile.Bounds(0, paddingMost), "trickle": instant, "query_views": count,
	"session_window": configfile.Bounds(0, session.WindowMax), "client_window": configfile.Bounds(0, session.WindowMax), "calls": percent, "quiet": moment,

	"links.delay_min": moment, "links.delay_max": moment,
	"links.slow_percent": percent, "links.loss_percent": percent, "links.duplicate_percent": percent,
	"pipes.rate": configfile.Bounds[int64](1, 1<<40).And(configfile.Need), "pipes.queue": volume, "pipes.begin": instant, "pipes.end": instant,
	"byzantine.replica": configfile.Need, "byzantine.behaviour": configfile.Need,
	"rules.do": configfile.Need, "rules.begin": instant, "rules.end": instant, "rules.nth": count, "rules.percent": configfile.Bounds(1, 100), "rules.by": instant,
	"cuts.from": instant, "cuts.to": instant, "cuts.flap": instant,
	"crashes.replica": {Needed: true, Unless: "all"}, "crashes.at": instant, "crashes.effect": count, "crashes.step": count, "crashes.down": instant,
	"pauses.replica": configfile.Need, "pauses.from": instant, "pauses.to": instant,
	"disks.replica": configfile.Need, "disks.fault": configfile.Need, "disks.from": instant, "disks.to": instant, "disks.by": moment,
	"levels.period": configfile.Bounds(0, time.Minute), "levels.first": configfile.Bounds(0, message.FoundingLevel),
	"floods.keys": configfile.Bounds(1, 100_000).And(configfile.Need), "floods.every": configfile.Bounds(clock.Microsecond, time.Minute).And(configfile.Need),
	"floods.from": instant, "floods.to": instant, "floods.bytes": count, "pool": configfile.Bounds(0, 1<<30),
	"joiners": configfile.Bounds(0, 100), "changes.voters": configfile.Need, "changes.at": instant, "changes.late": instant, "crashes.epoch": count,
	"avoid.replica": configfile.Need, "avoid.by": configfile.Need,
	"flips.replica": configfile.Need, "flips.at": instant,
	"mistakes.replicas": configfile.Need, "mistakes.block": configfile.Bounds(1, blocksMost).And(configfile.Need),
	"clocks.replica": configfile.Need, "clocks.skew": configfile.Bounds(-rateMost, rateMost), "clocks.drift": configfile.Bounds(0, rateMost),
	"clocks.period": configfile.Bounds(0, time.Minute), "clocks.grain": tick, "clocks.late": tick,
	"clocks.wall.at": instant, "clocks.wall.over": instant,

	// Saved scenarios may have these keys, which made replicas run an older release or hold a level back.
	"older_reads": configfile.Ignore[bool](), "crashes.upgrade": configfile.Ignore[bool](), "levels.older": configfile.Ignore[[]int](),
	"levels.newest": configfile.Ignore[int](), "levels.alone": configfile.Ignore[bool](),
}
