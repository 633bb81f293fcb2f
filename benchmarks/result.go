package benchmarks

import (
	"context"
	"errors"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Result is the outcome of a run, as plain data.
type Result struct {
	System  string    `json:"system"`
	Class   string    `json:"class"`
	About   []string  `json:"about"`
	Load    Load      `json:"load"`
	Machine Machine   `json:"machine"`
	Started time.Time `json:"started"`

	Batch   int           `json:"batch"`     // highest number of operations that a client submits together
	Window  time.Duration `json:"window_ns"` // length of the measurement, without the warm-up
	Done    int64         `json:"done"`      // operations completed in it
	PerSec  float64       `json:"per_s"`     // the same per second
	Latency Latency       `json:"latency"`
	Late    Latency       `json:"late"`   // delay of the open loop's sending
	Gap     time.Duration `json:"gap_ns"` // longest time without a completed operation
	Cost    Cost          `json:"cost"`
	Memory  []Memory      `json:"memory"` // of the replicas' processes, or of the generator's if the replicas share it
	Stored  []Stored      `json:"stored,omitempty"`

	// Unknown lists the JSON keys of the figures that could not be measured, such as "syncs". Their fields hold 0,
	// which is not a measurement.
	Unknown []string `json:"unknown,omitempty"`
	// OpBytes is the mean size of what Load.Operation and Load.Query supplied. Load.Payload is then 0.
	OpBytes int `json:"op_bytes,omitempty"`

	// A load with reads also has separate figures for them and for its writes. The figures above cover both.
	Reads        *Part   `json:"reads,omitempty"`
	Writes       *Part   `json:"writes,omitempty"`
	ReadsOrdered float64 `json:"reads_ordered,omitempty"` // share of the reads that were ordered, from 0 to 1

	// These cover the whole run, including connecting and warm-up.
	Submitted    uint64 `json:"submitted"`
	Acknowledged uint64 `json:"acknowledged"`
	Failed       uint64 `json:"failed"` // returned an error; the remaining operations did not return
	FirstError   string `json:"first_error,omitempty"`
	Ordered      uint64 `json:"ordered"` // operations checked for linearizability; 0 if the system does not return positions
	Views        uint64 `json:"views"`   // unplanned changes of the primary; 0 if the system is not Faulty

	// Handovers counts the planned changes of the primary at the end of a term, in the whole run.
	Handovers uint64 `json:"handovers,omitempty"`

	Fault       *FaultFigures  `json:"fault,omitempty"`
	Faulty      *FaultyFigures `json:"faulty,omitempty"`
	Intervals   []Interval     `json:"intervals"`           // of the measurement
	Unsafe      string         `json:"unsafe,omitempty"`    // the safety violation that the checks found
	Behind      string         `json:"behind,omitempty"`    // which replicas had not caught up; see ErrBehind
	Unchecked   string         `json:"unchecked,omitempty"` // what System.Check promises but could not check
	Interrupted bool           `json:"interrupted,omitempty"`

	// Work is nil unless the benchmark has started replicas of an application on package state, or has sent
	// signed envelopes to a running cluster.
	Work *Work `json:"work,omitempty"`
}

// Work counts the results of an application on package state in the whole run, including the warm-up. A refused
// operation is acknowledged like any other, so it is part of the throughput and the latencies.
type Work struct {
	Succeeded       int64  `json:"succeeded"`
	Refused         int64  `json:"refused"`
	DigestUnchanged bool   `json:"digest_unchanged,omitempty"`
	Summary         string `json:"summary"`           // a sentence with the share of refusals and the most frequent ones
	Warning         string `json:"warning,omitempty"` // set if nothing succeeded, or if the digest never changed
}

// judge records the outcomes of System.Check and of the linearizability check.
func (r *Result) judge(check, order error) {
	if errors.Is(check, ErrBehind) {
		r.Behind, check = check.Error(), nil
	}
	if err := errors.Join(check, order); err != nil {
		r.Unsafe = err.Error()
	}
}

// Latency summarizes a histogram with three significant digits.
type Latency struct {
	Count int64         `json:"count"`
	Mean  time.Duration `json:"mean_ns"`
	P50   time.Duration `json:"p50_ns"`
	P90   time.Duration `json:"p90_ns"`
	P99   time.Duration `json:"p99_ns"`
	P999  time.Duration `json:"p999_ns"`
	Max   time.Duration `json:"max_ns"`
}

func summarise(h *hdrhistogram.Histogram) Latency {
	return Latency{
		Count: h.TotalCount(), Mean: time.Duration(h.Mean()), P50: quantile(h, 50), P90: quantile(h, 90), P99: quantile(h, 99),
		P999: quantile(h, 99.9), Max: time.Duration(h.Max()),
	}
}

// Cost is the resource use during the measurement. In a single-process run, OwnCPU and OwnMallocs include the system.
// In a multi-process run they cover only the generator and its clients.
type Cost struct {
	OwnCPU     time.Duration `json:"own_cpu_ns"`
	OwnMallocs uint64        `json:"own_mallocs"`
	System     Counters      `json:"system"`
	// BusiestCPU is the CPU time of the replica that used the most, which limits a cluster on separate machines. It is
	// 0 unless the run is multi-process, on Linux.
	BusiestCPU time.Duration `json:"busiest_cpu_ns,omitempty"`
}

// CPU returns the total time of the system and the generator.
func (c *Cost) CPU() time.Duration { return c.OwnCPU + c.System.CPU }

func (r *run) result(ctx context.Context) *Result {
	res := &Result{
		System: r.system.Name(), Class: r.system.Class(), About: r.system.About(), Load: *r.load, Machine: ThisMachine(),
		Started: r.started, Intervals: r.window, PerSec: throughput(r.window),
		Latency: summarise(r.rec.latencies()), Late: summarise(r.gen.late), Gap: r.gap,
		Cost: Cost{
			OwnCPU: r.after.own - r.before.own, OwnMallocs: r.after.mallocs - r.before.mallocs,
			System: r.after.system.Minus(r.before.system), BusiestCPU: r.after.busiest(&r.before),
		},
		Submitted: r.rec.submitted.Load(), Acknowledged: r.rec.acknowledged.Load(), Failed: r.rec.failed.Load(),
		Unknown: r.unknown(), OpBytes: int(r.gen.supply.bytes / max(r.gen.supply.count, 1)),
		Interrupted: ctx.Err() != nil, Memory: r.memory, Stored: r.stored, Batch: 1,
	}
	res.Views, res.Handovers = changesOf(r.system).since(r.changes)
	for _, i := range r.window {
		res.Done += i.Done
		res.Window += i.To - i.From
	}
	if r.gen.mix != nil {
		r.addReads(res)
	}
	if err := r.rec.firstErr.Load(); err != nil {
		res.FirstError = (*err).Error()
	}
	switch {
	case r.inject == nil:
	case !r.inject.began:
		res.Load.Fault = ""
	case r.inject.rounds != nil:
		res.Faulty = r.inject.memberFigures(r.rec)
	default:
		res.Fault = r.inject.evaluate(r.window, r.gap)
		res.Gap = max(r.gap, r.inject.gapBefore)
	}
	return res
}
