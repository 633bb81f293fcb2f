package solo

import "time"

// A simulated clock does not move the clock that C code or a system call reads. An application that stores whole seconds
// of that clock fails in whichever run a real second happens to end. The trial in this file varies the real second on
// purpose: one run records the first replica, and a run in a later second compares the other replica with that record.

// realNow and realSleep must be called outside the simulated clock. Tests replace them.
var (
	realNow   = time.Now
	realSleep = time.Sleep
)

// coarseLag is how far a coarse clock, such as that of time(2), may lag behind time.Now.
const coarseLag = 20 * time.Millisecond

var secondTrial = trial{cause: second, move: (*play).stay}

// FindLater executes blocks on one instance at once. The function that it returns waits until the real clock shows
// another second, executes them on a new instance, and returns the fault, or nil. Do other work in between to shorten
// the wait. [Tester.Find] never waits for the real clock unless it has found a difference.
func (x *Tester) FindLater(blocks [][]Op) (finish func() *Fault) {
	s := x.prepare(blocks, 0)
	compare := s.record(newScript(s.withReadings(blocks), 0))
	return func() *Fault {
		d := compare()
		if d == nil {
			return nil
		}
		return s.report(s.diagnose(d))
	}
}

// record begins a run of secondTrial, and returns the function that completes it.
func (s *search) record(script []step) (compare func() *difference) {
	later := secondTrial
	d := s.playNow(&trial{cause: second, move: func(p *play) { later.first = p }}, script)
	due := realNow().Truncate(time.Second).Add(time.Second + coarseLag)
	return func() *difference {
		if later.first != nil { // otherwise the first replica has violated its contract
			realSleep(due.Sub(realNow()))
			d = s.playNow(&later, script)
		}
		if d != nil {
			d.trial = &secondTrial
		}
		return d
	}
}

// bySecond returns a difference between executions in different seconds of the real clock, or nil.
func (s *search) bySecond(script []step) *difference {
	d := s.play(&secondTrial, script)
	if d == nil || d.what == nothing {
		return nil
	}
	return d
}

// play runs a script once. While a cause is being determined, it repeats a failed run in which a second has ended.
func (s *search) play(x *trial, script []step) *difference {
	if x.cause == second {
		return s.record(script)()
	}
	d := s.playNow(x, script)
	if d != nil && d.spansSeconds && s.diagnosing {
		return s.playNow(x, script)
	}
	return d
}
