package benchmarks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"
)

// checkLimit is the longest time that replicas may take to reach equal states after the load.
const checkLimit = time.Minute

// Run applies a load to a system, and then checks the system. If ctx ends, the run ends early with a partial result.
// The system stays open. Run returns an error if nothing could be measured; a system that failed the check is reported
// in Result.Unsafe or Result.Behind.
//
// If the fault could not be injected or ended, or had no effect in a complete run, Run returns an error. It then returns
// a result only if that is Unsafe or Behind. No result names a fault that did not happen.
func Run(ctx context.Context, s System, load Load) (*Result, error) {
	if err := load.Validate(); err != nil {
		return nil, err
	}
	if _, ok := s.(readable); load.Reads > 0 && !ok {
		return nil, fmt.Errorf("%w: %s does not support reads", ErrLoad, s.Name())
	}
	if load.Operation != nil {
		load.Payload, load.Keys = 0, 0
	}
	r := &run{load: &load, system: s, rec: newRecorder(&load), changes: changesOf(s)}
	if err := r.planFaults(); err != nil {
		return nil, err
	}
	if err := r.launch(ctx); err != nil {
		return nil, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	calls, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	r.gen = &generator{load: &load, rec: r.rec, order: newOrder(), mix: newMix(&load), calls: calls, late: newHistogram(windowDigits)}
	r.gen.supply.fail = fail
	defer r.gen.close()
	if err := r.gen.connect(ctx, s); err != nil {
		return nil, cmp.Or(supplyError(ctx), fmt.Errorf("benchmarks: connect: %w", err))
	}
	faultErr := r.drive(ctx, cancel)
	if faultErr == nil && r.inject != nil {
		faultErr = r.inject.confirm()
		if ctx.Err() != nil { // the partial result names the fault only if it has happened
			faultErr = nil
		}
	}
	res := r.result(ctx)
	res.Batch = r.gen.batchMax()
	checking, done := context.WithTimeout(context.WithoutCancel(ctx), checkLimit)
	defer done()
	r.check(checking, res)
	if faultErr != nil && res.Unsafe == "" && res.Behind == "" {
		res = nil
	}
	return res, cmp.Or(supplyError(ctx), faultErr)
}

// launch starts a system that has waited to learn which failure it must produce.
func (r *run) launch(ctx context.Context) error {
	s, ok := r.system.(launching)
	if !ok {
		return nil
	}
	var how Failure
	if r.inject != nil && r.inject.fault.how != burst {
		how = r.inject.fault.how
	}
	err := s.Launch(ctx, how)
	if err == nil {
		r.changes = changesOf(r.system)
	}
	return err
}

// check adds the verdicts on the system and on the clients' history to a result.
func (r *run) check(ctx context.Context, res *Result) {
	ordered, wrong := r.gen.order.verdict()
	reads := uint64(0)
	if m := r.gen.mix; m != nil {
		reads = m.reads.acknowledged.Load()
	}
	if r.gen.keyed() {
		wrong = errors.Join(wrong, r.gen.mix.registers.verdict())
	}
	if r.load.Operation == nil {
		res.Ordered = ordered + reads
	}
	res.judge(r.system.Check(ctx, r.rec.acknowledged.Load()-reads, r.rec.submitted.Load()), wrong)
	if s, ok := r.system.(partlyChecked); ok {
		res.Unchecked = s.Unchecked()
	}
	if s, ok := r.system.(refusing); ok {
		res.Work = s.Work()
	}
}

// run is the state of one measurement.
type run struct {
	load   *Load
	system System
	rec    *recorder
	gen    *generator
	inject *injector // nil without faults

	changes       changes // of the system before the run
	started       time.Time
	window        []Interval // intervals since the end of the warm-up
	before, after sample
	gap           time.Duration
	memory        []Memory
	stored        []Stored
}

// drive sends operations, injects faults and takes samples until the time is over and all operations have returned.
func (r *run) drive(ctx context.Context, cancel context.CancelFunc) error {
	r.started = time.Now()
	r.rec.start = r.started
	sending, stop := context.WithTimeout(ctx, r.load.total())
	defer stop()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		if r.load.Rate > 0 {
			r.gen.openLoop(sending)
		} else {
			r.gen.closed(sending)
		}
	}()
	failed := make(chan error, 1)
	go func() {
		if r.inject == nil {
			failed <- nil
			return
		}
		err := r.inject.play(sending, r.load, r.rec)
		if err != nil {
			stop()
		}
		failed <- err
	}()
	var watching sync.WaitGroup
	watching.Go(func() { r.memory = r.watchMemory(sending) })
	watching.Go(func() { r.stored = r.watchStored(sending) })
	r.sample(sending)
	watching.Wait()
	timer := time.AfterFunc(r.load.drain(), cancel)
	defer timer.Stop()
	<-sent
	return <-failed
}

// sample records intervals until ctx ends. The measurement begins with the first interval after the warm-up.
func (r *run) sample(ctx context.Context) {
	spare := newHistogram(intervalDigits)
	last := time.Duration(0)
	cut := func(end time.Duration) Interval {
		sleep(ctx, end-r.rec.now())
		at := r.rec.now()
		i := r.rec.cut(last, at, spare)
		last = at
		return i
	}
	for last < r.load.Warm && ctx.Err() == nil {
		r.report(cut(min(last+intervalLength, r.load.Warm)))
	}
	r.rec.markGap(last)
	running := ctx.Err() == nil // on an overloaded machine, the sample may outlast the load
	r.before = r.takeSample()
	for ; running && last < r.load.total(); running = ctx.Err() == nil {
		i := cut(min(last+intervalLength, r.load.total()))
		r.window = append(r.window, i)
		r.report(i)
	}
	r.gap = r.rec.markGap(last)
	r.after = r.takeSample()
}

func (r *run) report(i Interval) {
	if r.load.Progress != nil {
		r.load.Progress(i)
	}
}

// sample holds the resources used up to one time.
type sample struct {
	system        Counters
	own           time.Duration
	mallocs       uint64
	replicas      []time.Duration // CPU time of each
	reads, writes uint64          // completed in a load with reads
}

func (r *run) takeSample() (x sample) {
	if m := r.gen.mix; m != nil {
		x.reads, x.writes = m.reads.acknowledged.Load(), m.writes.acknowledged.Load()
	}
	if c, ok := r.system.(interface{ ReplicaCPU() []time.Duration }); ok {
		x.replicas = c.ReplicaCPU()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	x.own, x.mallocs = ProcessCPU(), m.Mallocs
	if c, ok := r.system.(Counted); ok {
		x.system = c.Counters()
	}
	if x.replicas != nil { // Counters can be late under load, which would understate the cost of an operation
		x.system.CPU = 0
		for _, used := range x.replicas {
			x.system.CPU += used
		}
	}
	return x
}

// busiest returns the highest CPU time that one replica has used since an earlier sample.
func (x *sample) busiest(since *sample) (most time.Duration) {
	if since.replicas == nil {
		return 0
	}
	for i, used := range x.replicas {
		if i < len(since.replicas) {
			used -= since.replicas[i]
		}
		most = max(most, used)
	}
	return most
}
