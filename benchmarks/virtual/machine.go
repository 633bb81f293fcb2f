package virtual

import (
	"slices"
	"time"
)

// job does some work. It returns the CPU time that the work takes, and a function to call after that time.
type job func() (cost time.Duration, then func())

// processor runs jobs on its cores, first come first served.
type processor struct {
	w      *world
	times  int64 // factor by which all work is slowed down
	idle   int   // number of idle cores
	jobs   []job
	head   int // index of the first job that has not started
	halted bool
	life   int // incremented by each reset, which cancels running jobs
	spent  time.Duration
}

func (p *processor) put(j job) {
	p.jobs = append(p.jobs, j)
	p.begin()
}

// waits reports whether the processor is idle, so that an incoming frame must wake its reader.
func (p *processor) waits() bool { return p.head == len(p.jobs) && p.idle > 0 }

func (p *processor) begin() {
	for p.idle > 0 && p.head < len(p.jobs) && !p.halted {
		j := p.jobs[p.head]
		p.jobs[p.head] = nil
		p.head++
		if 2*p.head >= len(p.jobs) {
			p.jobs, p.head = append(p.jobs[:0], p.jobs[p.head:]...), 0
		}
		p.idle--
		life := p.life
		cost, then := j()
		cost = time.Duration(int64(cost) * p.times)
		p.spent += cost
		p.w.after(cost, func() {
			if p.life != life {
				return
			}
			p.idle++
			if then != nil {
				then()
			}
			p.begin()
		})
	}
}

// reset discards all queued and running jobs, as a crash does.
func (p *processor) reset(cores int) {
	p.life++
	p.idle, p.jobs, p.head, p.halted = cores, nil, 0, false
}

// thread runs jobs on a processor one at a time, as a goroutine does.
type thread struct {
	jobs []job // the first is with the processor
	life int   // of the processor when they were queued

	pause func() time.Duration // how long the next job must wait at least; may be nil
}

func (t *thread) put(p *processor, j job) {
	if t.life != p.life {
		*t = thread{life: p.life, pause: t.pause}
	}
	t.jobs = append(t.jobs, j)
	if len(t.jobs) == 1 {
		t.begin(p)
	}
}

// sleeps reports whether the next job must wait, and then plans another attempt.
func (t *thread) sleeps(p *processor) bool {
	if t.pause == nil {
		return false
	}
	wait, life := t.pause(), p.life
	if wait == 0 {
		return false
	}
	p.w.after(wait, func() {
		if p.life == life {
			t.begin(p)
		}
	})
	return true
}

func (t *thread) begin(p *processor) {
	if t.sleeps(p) {
		return
	}
	p.put(func() (time.Duration, func()) {
		cost, then := t.jobs[0]()
		return cost, func() {
			if then != nil {
				then()
			}
			t.jobs = slices.Delete(t.jobs, 0, 1)
			if len(t.jobs) > 0 {
				t.begin(p)
			}
		}
	})
}
