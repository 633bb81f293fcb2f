package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// moment is what the cluster is doing when a fault hits.
type moment string

const (
	underLoad      moment = "under load"
	duringStartup  moment = "during startup" // of the victims of the previous fault
	duringTransfer moment = "during state transfer"
)

// moments is the sequence of moments that the faults of one kind repeat. State transfer is rare because it takes
// several seconds. The length is not divisible by three, so that each moment meets each number of victims.
var moments = []moment{
	underLoad, duringTransfer, underLoad, duringStartup, underLoad, underLoad, underLoad,
	duringStartup, underLoad, underLoad, underLoad, duringStartup, underLoad,
}

// fault is one crash of some replicas, which are restarted afterwards.
type fault struct {
	power   bool  // a power failure; otherwise kill -9
	victims []int // sorted
	moment  moment
	lagging int           // the victim that downloads a snapshot, if the moment is duringTransfer
	writes  uint64        // how many writes are acknowledged before the fault, if the moment is underLoad
	delay   time.Duration // between the moment and the fault
}

func (f fault) String() string {
	kind := "kill -9"
	if f.power {
		kind = "power failure"
	}
	return fmt.Sprintf("%s of replicas %v %s", kind, f.victims, f.moment)
}

// schedule returns the faults of a seed in random order. The faults of each kind hit one, several and all replicas in
// equal shares, so that even a short run has all three.
func schedule(seed uint64, kills, powerFailures int) []fault {
	random := rand.New(rand.NewPCG(seed, 0))
	var faults []fault
	add := func(count int, power bool) {
		for i := range count {
			size := [...]int{replicas, 1, 2 + random.IntN(replicas-2)}[i%3]
			victims := random.Perm(replicas)[:size]
			f := fault{
				power: power, victims: slices.Sorted(slices.Values(victims)), moment: moments[i%len(moments)], lagging: victims[0],
				writes: 20 + random.Uint64N(100), delay: time.Duration(random.Int64N(int64(10 * time.Millisecond))),
			}
			if f.moment == duringStartup {
				f.delay *= 10
			}
			faults = append(faults, f)
		}
	}
	add(kills, false)
	add(powerFailures, true)
	random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	return faults
}
