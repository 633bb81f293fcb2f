package attack

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// Want states what a run must show in addition to the invariants: that the attack took place, and that its harm was
// limited. The zero value limits only the number of views.
type Want struct {
	// These fields check that the attack took place. A failure is reported with the oracle "bite".
	Views    uint64 // minimum number of views entered, other than by the hand-over of a correct primary
	Evidence int    // minimum number of proofs of misbehaviour found
	Hidden   int    // minimum number of views entered while only one correct replica had the latest decision
	States   uint64 // minimum number of completed state transfers
	Epochs   uint64 // minimum number of changes of members
	// These fields limit the harm. A failure is reported as I13 for Burned, I12 for Traffic and Checks, and I16 for the
	// others.
	Burned  uint64  // maximum number of views after Heal; 0 means f + c, where c is the longest run of consecutive faulty members
	Share   float64 // minimum throughput, as a fraction of that of the same scenario without faults
	Traffic float64 // maximum messages of correct replicas per operation, as a multiple of the same scenario without faults
	Checks  float64 // maximum signature checks per operation, likewise
	Fair    float64 // minimum ratio of the operations of the worst-served client to those of the best-served one

	Latency clock.Duration // maximum time from the submission of an operation to its result, even before Heal
	Transit clock.Duration // maximum time that a message of a correct replica spends on a link, including its queue
}

// none in Want.Burned allows no view change.
const none = ^uint64(0)

// Bite is the oracle name of a failure in which the attack did not take place.
const Bite = "bite"

// judge checks a run that violated no invariant against w, and returns the failure or nil. calm runs the same scenario
// without its faults.
func (w *Want) judge(r *sim.Result, g *gauge, calm func() (*sim.Result, *gauge)) *sim.Failure {
	oracle, what := w.harm(r, g, calm)
	if oracle == "" {
		oracle, what = w.tookPlace(r, g)
	}
	if oracle == "" {
		return nil
	}
	return &sim.Failure{Oracle: oracle, At: r.Elapsed, What: what}
}

// harm returns the limit that the attack exceeded, or "".
func (w *Want) harm(r *sim.Result, g *gauge, calm func() (*sim.Result, *gauge)) (oracle, what string) {
	most := w.Burned
	switch most {
	case 0:
		most = bound(&g.sc)
	case none:
		most = 0
	}
	switch {
	case g.burned() > most:
		return "I13", fmt.Sprintf("%d views passed after the network had healed, want at most %d", g.burned(), most)
	case g.fairness() < w.Fair:
		return "I16", fmt.Sprintf("operations per client are %v, want a ratio of lowest to highest of at least %.2f", g.acked, w.Fair)
	case w.Latency > 0 && g.latency > w.Latency:
		return "I16", fmt.Sprintf("an operation took %v, want at most %v", g.latency, w.Latency)
	case w.Transit > 0 && g.transit > w.Transit:
		return "I16", fmt.Sprintf("a message of a correct replica was in transit for %v, want at most %v", g.transit, w.Transit)
	case w.Share == 0 && w.Traffic == 0 && w.Checks == 0:
		return "", ""
	}
	without, quiet := calm()
	share, traffic := rate(r)/rate(without), g.traffic(r)/quiet.traffic(without)
	checks := float64(r.Checks*without.Requests) / float64(without.Checks*r.Requests)
	switch {
	case share < w.Share:
		return "I16", fmt.Sprintf("throughput is %.3f of that without faults, want at least %.3f", share, w.Share)
	case w.Traffic > 0 && traffic > w.Traffic:
		return "I12", fmt.Sprintf("an operation costs %.2f times as many messages as without faults, want at most %.2f", traffic, w.Traffic)
	case w.Checks > 0 && checks > w.Checks:
		return "I12", fmt.Sprintf("an operation costs %.2f times as many signature checks as without faults, want at most %.2f", checks, w.Checks)
	}
	return "", ""
}

// tookPlace returns the first sign of the attack that is missing, or "".
func (w *Want) tookPlace(r *sim.Result, g *gauge) (oracle, what string) {
	views := unplanned(r.Views, r)
	switch {
	case views < w.Views:
		return Bite, fmt.Sprintf("%d views were entered without a correct primary's hand-over, want at least %d", views, w.Views)
	case r.Evidence < w.Evidence:
		return Bite, fmt.Sprintf("%d proofs of misbehaviour were found, want at least %d", r.Evidence, w.Evidence)
	case r.Marks["state of others installed"] < w.States:
		return Bite, fmt.Sprintf("%d state transfers completed, want at least %d", r.Marks["state of others installed"], w.States)
	case r.Marks["next epoch"] < w.Epochs:
		return Bite, fmt.Sprintf("the members changed %d times, want at least %d", r.Marks["next epoch"], w.Epochs)
	case g.hidden < w.Hidden:
		return Bite, fmt.Sprintf("%d views were entered while only one replica knew the latest decision, want at least %d", g.hidden, w.Hidden)
	}
	return "", ""
}

// unplanned deducts the hand-overs of correct primaries from a number of views.
func unplanned(views uint64, r *sim.Result) uint64 {
	return views - min(views, r.Marks["primary handed over after its term"])
}

// rate returns client operations per virtual second.
func rate(r *sim.Result) float64 { return float64(r.Requests) / r.Elapsed.Seconds() }

// bound returns how many views faulty primaries can cost after the network has healed: f plus the longest run of
// consecutive faulty members (spec, Theorem 3, with sufficient timeouts).
func bound(sc *sim.Scenario) uint64 {
	n := members(sc)
	bad := make([]bool, n)
	for _, r := range append(sc.Faulty(), sc.Gone()...) {
		bad[r] = true
	}
	longest, run := 0, 0
	for i := range 2 * n { // two rounds, because consecutive members may wrap around
		run++
		if !bad[i%n] {
			run = 0
		}
		longest = max(longest, run)
	}
	return uint64((n-1)/3 + longest)
}

func members(sc *sim.Scenario) int { return orDefault(sc.Replicas, 4) }

func orDefault(n, d int) int {
	if n == 0 {
		return d
	}
	return n
}
