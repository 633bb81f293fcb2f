package sim

import "github.com/twothirds-bft/twothirds/clock"

// Links describes how the network treats messages before Heal. Percentages apply to each message.
type Links struct {
	DelayMin         clock.Duration `toml:"delay_min,omitempty,omitzero"`         // minimum delay of a message, also after Heal
	DelayMax         clock.Duration `toml:"delay_max,omitempty,omitzero"`         // maximum delay of a message, also after Heal; by default delays are 1 to 2 ms
	Spread           Spread         `toml:"spread,omitempty,omitzero"`            // distribution of the delays; after Heal no delay exceeds DelayMax
	InOrder          bool           `toml:"in_order,omitempty,omitzero"`          // each link delivers messages in order, like a TCP connection, also after Heal
	SlowPercent      uint64         `toml:"slow_percent,omitempty,omitzero"`      // percentage of messages with an extra delay of up to 20 times DelayMax
	LossPercent      uint64         `toml:"loss_percent,omitempty,omitzero"`      // percentage of messages that are lost
	DuplicatePercent uint64         `toml:"duplicate_percent,omitempty,omitzero"` // percentage of messages that are delivered twice
}

// Spread names the distribution of the delays above DelayMin.
type Spread string

// The delay distributions.
const (
	Uniform     Spread = ""            // uniform between DelayMin and DelayMax
	Exponential Spread = "exponential" // about 10% exceed half of DelayMax - DelayMin, and about 1% exceed all of it
	HeavyTail   Spread = "heavy-tail"  // 10% exceed DelayMax, 1% exceed 10 times DelayMax, and the cap is 100 times
)

// Pipe is a bandwidth limit that all messages from From to To share until Heal. It can cover one link, everything that
// a replica sends, or everything that it receives. Messages pass one at a time, so a large message delays those behind
// it.
type Pipe struct {
	From  []int          `toml:"from,omitempty,omitzero"` // sending processes; empty means all
	To    []int          `toml:"to,omitempty,omitzero"`
	Rate  uint64         `toml:"rate"`  // bytes of encoded messages per second
	Queue uint64         `toml:"queue"` // queue size in bytes; a message that finds more bytes waiting is dropped
	Begin clock.Duration `toml:"begin,omitempty,omitzero"`
	End   clock.Duration `toml:"end,omitempty,omitzero"` // when the limit ends; 0 means at Heal
}

// Liar makes one replica Byzantine.
type Liar struct {
	Replica   int    `toml:"replica"`
	Behaviour string `toml:"behaviour"` // name of the Byzantine behaviour, such as low-vote; see liar.Parse
}

// Crash stops a replica at At and restarts it after Down. Some of its unsynced records are lost.
type Crash struct {
	Replica int `toml:"replica"`
	// All simulates a power failure: all processes stop at the same instant as this one.
	All bool           `toml:"all,omitempty,omitzero"`
	At  clock.Duration `toml:"at,omitempty,omitzero"`
	// If Effect is not 0, the replica crashes right after that many writes, syncs and sends, instead of at a given
	// time.
	Effect int `toml:"effect,omitempty,omitzero"`
	// If Step is not 0, the replica crashes right after it has written that many VIEW-CHANGEs, NEW-VIEWs and stable
	// checkpoints. If Keep is set, snapshot writes and log compactions count too.
	Step int            `toml:"step,omitempty,omitzero"`
	Down clock.Duration `toml:"down"`
	// If Epoch is not 0, Effect counts from the moment at which the replica accepts the last block before that epoch,
	// or learns that the epoch has begun.
	Epoch int `toml:"epoch,omitempty,omitzero"`
	// Swap restarts the replica with the next release of its application. With All, it applies to all replicas.
	Swap bool `toml:"swap,omitempty,omitzero"`
	// Mend restarts the replica with a fixed application that no longer has its Mistake. With All, it applies to all
	// replicas. At then counts from the time when the first Mistake takes effect.
	Mend bool `toml:"mend,omitempty,omitzero"`
	// Amnesia replaces the disk with an empty one. A replica that starts under its old key without its log counts as
	// faulty (spec R4).
	Amnesia bool `toml:"amnesia,omitempty,omitzero"`
	// Orderly stops the replica gracefully: it syncs all its records and logs the shutdown (spec R2).
	Orderly bool `toml:"orderly,omitempty,omitzero"`
	// Handover lets a primary hand over before an Orderly stop, for up to two timeouts (spec V8).
	Handover bool `toml:"handover,omitempty,omitzero"`
}

// Cut is a network partition between Side and Others that lasts from From to To. Several cuts can form any topology.
// For a bridge, leave the bridging replica out of both sides. For a star, put all replicas except the centre in both
// Side and Others.
type Cut struct {
	Side   []int          `toml:"side,omitempty,omitzero"`    // replicas and clients on one side of the partition
	Leader bool           `toml:"leader,omitempty,omitzero"`  // instead of Side, isolate the primary of the highest view that a correct replica has entered
	Others []int          `toml:"others,omitempty,omitzero"`  // the other side; by default all replicas and clients that are not in Side
	OneWay bool           `toml:"one_way,omitempty,omitzero"` // block only messages from Side to Others
	Clog   bool           `toml:"clog,omitempty,omitzero"`    // hold messages until the partition ends instead of dropping them
	Flap   clock.Duration `toml:"flap,omitempty,omitzero"`    // the links alternate between down and up, for this long each; 0 means always down
	From   clock.Duration `toml:"from"`
	To     clock.Duration `toml:"to"`
}

// Pause suspends a replica's process from From to To. Its inbox fills and its timers fire late.
type Pause struct {
	Replica int            `toml:"replica"`
	From    clock.Duration `toml:"from"`
	To      clock.Duration `toml:"to"`
}

// Deed is the action that a Rule applies to a message.
type Deed string

// The actions of a Rule.
const (
	Drop      Deed = "drop"      // the message never arrives
	Delay     Deed = "delay"     // the message is delayed by By
	Duplicate Deed = "duplicate" // a second copy arrives By after the first
	Replay    Deed = "replay"    // a second copy arrives up to By later, perhaps in another view or after a restart
	// Corrupt flips one bit of the encoded message. The receiver must detect that. The frame is dropped, the connection
	// breaks, and all messages in flight on it are lost.
	Corrupt Deed = "corrupt"
)

// Rule applies an action to the messages that meet all of its conditions. A condition with a zero value matches every
// message.
type Rule struct {
	Do      Deed           `toml:"do"`
	From    []int          `toml:"from,omitempty,omitzero"`    // sending processes and clients; empty means all
	To      []int          `toml:"to,omitempty,omitzero"`      // receiving processes and clients; empty means all
	Kinds   []string       `toml:"kinds,omitempty,omitzero"`   // message types, such as PREPARE; empty means all
	Begin   clock.Duration `toml:"begin,omitempty,omitzero"`   // when the rule starts to apply
	End     clock.Duration `toml:"end,omitempty,omitzero"`     // when the rule stops applying; 0 means at Heal
	Nth     int            `toml:"nth,omitempty,omitzero"`     // apply only to the nth matching message, counted from 1
	Percent uint64         `toml:"percent,omitempty,omitzero"` // apply to each matching message with this probability, in percent
	By      clock.Duration `toml:"by,omitempty,omitzero"`
	Always  bool           `toml:"always,omitempty,omitzero"` // keep applying the rule after Heal
}

// Disk is a fault of one replica's disk. A fault that silently removes synced records makes the replica faulty (spec
// M4). A write error or a damaged log stops the replica permanently. See [Scenario.Faulty] and [Scenario.Gone].
type Disk struct {
	Replica int            `toml:"replica"`
	Fault   DiskFault      `toml:"fault"`
	From    clock.Duration `toml:"from,omitempty,omitzero"`
	To      clock.Duration `toml:"to,omitempty,omitzero"` // end of lost-sync and slow (0 means Heal); earliest restore time of old-image (0 means From)
	By      clock.Duration `toml:"by,omitempty,omitzero"` // for slow: the maximum extra latency of a sync
}

// DiskFault names what is wrong with a disk.
type DiskFault string

// The disk faults. In addition, every crash tears the log, so that some of the unsynced records are lost.
const (
	LostSync    DiskFault = "lost-sync"   // syncs between From and To do nothing, so a crash in that period can lose synced records
	StaleRead   DiskFault = "stale-read"  // the first start after From does not see the last records
	OldImage    DiskFault = "old-image"   // the first start after To finds the disk as it was at From
	Rot         DiskFault = "rot"         // at From, a synced record in the middle of the log is damaged
	Misdirected DiskFault = "misdirected" // the first write after From overwrites an older record
	SyncError   DiskFault = "sync-error"  // the first sync after From fails; later syncs would succeed
	Full        DiskFault = "full"        // the first write after From fails
	Slow        DiskFault = "slow"        // syncs take longer between From and To
	BadState    DiskFault = "bad-state"   // the first start after From that finds two certified snapshots cannot read the newer one
	NoStates    DiskFault = "no-states"   // the first start after From finds no snapshots

	LostBlocks  DiskFault = "lost-blocks"  // the first start after From finds a range of blocks missing from the log, but the hard state intact
	RottenState DiskFault = "rotten-state" // after From the running replica finds one of two certified snapshots damaged
	GoneStates  DiskFault = "gone-states"  // after From the running replica finds that all its snapshots were deleted
)

// Clock describes the faults of one replica's clocks, which last for the whole run. Monotonic time restarts with each
// process, so its absolute value has no meaning.
type Clock struct {
	Replica int            `toml:"replica"`
	Skew    int64          `toml:"skew,omitempty,omitzero"`   // parts per million by which the clock runs fast, or slow if negative
	Drift   int64          `toml:"drift,omitempty,omitzero"`  // maximum random deviation from Skew in parts per million, redrawn every Period
	Period  clock.Duration `toml:"period,omitempty,omitzero"` // how often the drift is redrawn; default 100 ms
	Grain   clock.Duration `toml:"grain,omitempty,omitzero"`  // resolution of the clock
	Late    clock.Duration `toml:"late,omitempty,omitzero"`   // maximum delay with which a timer fires
	Wall    []Step         `toml:"wall,omitempty,omitzero"`
}

// Step moves a wall clock forward by By, or back if By is negative. The change is immediate, or spread over the
// duration Over. The engine never reads the wall clock (spec T6), but an application under test can read it with
// [World.Wall].
type Step struct {
	At   clock.Duration `toml:"at"`
	By   clock.Duration `toml:"by"`
	Over clock.Duration `toml:"over,omitempty,omitzero"`
}
