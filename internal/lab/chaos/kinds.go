package chaos

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

// Kind is a kind of fault. Each has the name of the same fault in the simulator.
type Kind string

// The kinds of faults. Help describes them.
const (
	Crash     Kind = "crash"
	Power     Kind = "power"
	Break     Kind = "break"
	Stop      Kind = "stop"
	Pause     Kind = "pause"
	Partition Kind = "partition"
	OneWay    Kind = "one-way"
	Bridge    Kind = "bridge"
	Leader    Kind = "leader"
	SlowLinks Kind = "slow-links"
	Bandwidth Kind = "bandwidth"
	Loss      Kind = "loss"
	Full      Kind = "full"
	Amnesia   Kind = "amnesia"
	Members   Kind = "members"
	Liar      Kind = "liar"
)

type kindInfo struct {
	Kind
	weight int // its cards in the deck
	needs  harness.Capability
	about  string
}

var kinds = []kindInfo{
	{Crash, 6, 0, "kill -9 of one, several or all replicas, sometimes again during their startup"},
	{Power, 4, harness.DiskFaults, "the same, and their disks lose what was not synced"},
	{Break, 1, 0, "a crash or a power failure during or just after a state transfer"},
	{Stop, 1, 0, "a rolling restart with SIGTERM"},
	{Pause, 1, 0, "processes are paused"},
	{Partition, 1, harness.LinkFaults, "the network is split into two sides"},
	{OneWay, 1, harness.LinkFaults, "a partition blocks one direction only"},
	{Bridge, 1, harness.LinkFaults, "both sides of a partition reach one replica"},
	{Leader, 1, harness.LinkFaults, "the current primary is partitioned from the others"},
	{SlowLinks, 1, harness.LinkFaults, "links are delayed"},
	{Bandwidth, 1, harness.LinkFaults, "hosts have little bandwidth"},
	{Loss, 1, harness.PacketLoss, "packets are lost"},
	{Full, 1, harness.DiskFaults, "a disk is full"},
	{Amnesia, 1, 0, "a disk is wiped; the member runs as a learner until a spare replaces it"},
	{Members, 1, 0, "a spare replaces a running member"},
	{Liar, 2, harness.Adversary, "a member is Byzantine until it is restarted or replaced"},
}

// stops reports whether the kind may stop any number of processes.
func (k Kind) stops() bool { return k == Crash || k == Power || k == Pause }

// Help returns a line about each kind.
func Help() string {
	var b strings.Builder
	for _, k := range kinds {
		fmt.Fprintf(&b, "  %-11s %s\n", k.Kind, k.about)
	}
	return b.String()
}

// Join returns kinds as the flag --faults takes them.
func Join(list []Kind) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(list), "[]"), " ", ",")
}

// choose returns the named kinds, or else all that are possible with a line about each of the others. obstacle says why
// a kind is impossible, or returns "".
func choose(named []Kind, obstacle func(kindInfo) string) (chosen []Kind, leftOut []string, err error) {
	for _, name := range named {
		if !slices.ContainsFunc(kinds, func(k kindInfo) bool { return k.Kind == name }) {
			return nil, nil, fmt.Errorf("unknown fault %q; the faults are:\n%s", name, strings.TrimRight(Help(), "\n"))
		}
	}
	for _, k := range kinds {
		switch why := obstacle(k); {
		case len(named) > 0 && !slices.Contains(named, k.Kind):
		case why == "":
			chosen = append(chosen, k.Kind)
		case len(named) > 0:
			return nil, nil, fmt.Errorf("the fault %s is impossible: %s", k.Kind, why)
		default:
			leftOut = append(leftOut, fmt.Sprintf("%s: %s", k.Kind, why))
		}
	}
	return chosen, leftOut, nil
}
