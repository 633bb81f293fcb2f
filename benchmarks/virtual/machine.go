package virtual

import "time"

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
