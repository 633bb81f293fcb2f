package benchmarks

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"
	"time"
)

// Text writes a summary as text.
func (r *Result) Text(w io.Writer) {
	l := &r.Load
	loop := "closed loop"
	if l.Rate > 0 {
		loop = fmt.Sprintf("open loop at %.0f/s, seed %d", l.Rate, l.Seed)
	}
	if r.Batch > 1 {
		loop += fmt.Sprintf(" in batches of %d", r.Batch)
	}
	if l.Reads > 0 {
		loop += fmt.Sprintf(", %s reads", percent(l.Reads))
		if l.Payload > 0 {
			loop += fmt.Sprintf(", key space of %d", l.keys())
		}
	}
	fmt.Fprintf(w, "%s, %s: %s, %d clients x %d outstanding, %d B, %v after %v of warm-up\n",
		r.System, ClassName(r.Class), loop, l.Clients, l.Outstanding, cmp.Or(r.OpBytes, l.Payload), r.Window.Round(time.Millisecond), l.Warm)
	for _, a := range r.About {
		fmt.Fprintf(w, "  %s\n", a)
	}
	fmt.Fprintf(w, "  %s\n\n", r.Machine)
	if strings.Contains(r.System, "/signed=off") {
		fmt.Fprintln(w, "UNSIGNED REQUESTS: this cluster tolerates crashes only, and is faster than one that tolerates Byzantine faults.")
	}
	fmt.Fprintf(w, "%12.0f requests/s   (whole run: %d acknowledged, %d failed, %d unanswered)\n",
		r.PerSec, r.Acknowledged, r.Failed, r.Submitted-r.Acknowledged-r.Failed)
	if r.FirstError != "" {
		fmt.Fprintf(w, "  first error: %s\n", r.FirstError)
	}
	fmt.Fprintf(w, "  latency      p50 %v  p90 %v  p99 %v  p99.9 %v  max %v\n",
		short(r.Latency.P50), short(r.Latency.P90), short(r.Latency.P99), short(r.Latency.P999), short(r.Latency.Max))
	r.readsText(w)
	if l.Rate > 0 {
		fmt.Fprintf(w, "  send delay   p50 %v  p99 %v  max %v (included in the latency)\n", short(r.Late.P50), short(r.Late.P99), short(r.Late.Max))
	}
	fmt.Fprintf(w, "  longest gap  %v\n", short(r.Gap))
	if s := &r.Cost.System; s.Sent > 0 {
		fmt.Fprintf(w, "  resent       %s (%d retransmissions of %d client messages)\n", percent(r.repeated()), s.Repeated, s.Sent)
	}
	r.viewsText(w)
	r.costText(w)
	r.faultText(w)
	r.membersText(w)
	if r.Interrupted {
		fmt.Fprintf(w, "  interrupted: the measurement is shorter than requested\n")
	}
	r.workText(w)
	switch {
	case r.Unsafe != "":
		fmt.Fprintf(w, "UNSAFE: %s\n", r.Unsafe)
	case r.Behind != "":
		fmt.Fprintf(w, "BEHIND: %s\n  no safety violation was found; %s\n", r.Behind, r.orderText())
	case r.Unchecked != "":
		fmt.Fprintf(w, "  not checked: %s; %s\n", r.Unchecked, r.orderText())
	default:
		fmt.Fprintf(w, "  safe: the replicas agree and no acknowledged operation is missing; %s\n", r.orderText())
	}
}

func (r *Result) workText(w io.Writer) {
	if r.Work == nil {
		return
	}
	fmt.Fprintf(w, "  refusals (whole run): %s\n", r.Work.Summary)
	if r.Work.Warning != "" {
		fmt.Fprintln(w, r.Work.Warning)
	}
}

func (r *Result) viewsText(w io.Writer) {
	if r.Views > 0 {
		fmt.Fprintf(w, "  view changes %d (whole run)\n", r.Views)
	}
	if r.Handovers > 0 {
		fmt.Fprintf(w, "  hand-overs   %d (whole run; planned, at the end of a term)\n", r.Handovers)
	}
}

func (r *Result) readsText(w io.Writer) {
	if p := r.Reads; p != nil {
		fmt.Fprintf(w, "  reads        %.0f/s  p50 %v  p99 %v  %s ordered\n", p.PerSec, short(p.Latency.P50), short(p.Latency.P99), percent(r.ReadsOrdered))
	}
	if p := r.Writes; p != nil && p.Done > 0 {
		fmt.Fprintf(w, "  writes       %.0f/s  p50 %v  p99 %v\n", p.PerSec, short(p.Latency.P50), short(p.Latency.P99))
	}
}

func (r *Result) orderText() string {
	if r.Ordered == 0 {
		return "linearizability was not checked"
	}
	return fmt.Sprintf("%d operations were checked for linearizability", r.Ordered)
}

func (r *Result) costText(w io.Writer) {
	if r.Done == 0 {
		return
	}
	c, s := &r.Cost, &r.Cost.System
	cores := r.known(c.CPU().Seconds()/r.Window.Seconds(), "cpu_ns", "own_cpu_ns")
	switch r.Class {
	case "A":
		figures(w, "  CPU          %.1f us/request in replicas, %.1f in generator and clients; %.2f cores together\n",
			r.PerOp(s.CPU.Seconds()*1e6, "cpu_ns"), r.PerOp(c.OwnCPU.Seconds()*1e6, "own_cpu_ns"), cores)
		if c.BusiestCPU > 0 {
			figures(w, "               %.1f us/request in the busiest replica\n", r.PerOp(c.BusiestCPU.Seconds()*1e6))
		}
	case "B":
		figures(w, "  CPU          %.1f us/request, generator and clients included; %.2f cores\n",
			r.PerOp(c.OwnCPU.Seconds()*1e6, "own_cpu_ns"), cores)
	default:
		figures(w, "  CPU          %.1f us/request in replicas (simulated)\n", r.PerOp(s.CPU.Seconds()*1e6, "cpu_ns"))
	}
	figures(w, "  per request  %.0f B between replicas, %.0f B with clients, %.0f B in logs\n",
		r.PerOp(float64(s.WireBytes), "wire_bytes"), r.PerOp(float64(s.ClientBytes), "client_bytes"), r.PerOp(float64(s.LogBytes), "log_bytes"))
	figures(w, "               %.4f signatures made, %.4f checked, %.4f syncs, %.1f allocations\n",
		r.PerOp(float64(s.Signed), "signed"), r.PerOp(float64(s.Verified), "verified"), r.PerOp(float64(s.Syncs), "syncs"), r.PerOp(float64(c.OwnMallocs+s.Mallocs), "mallocs"))
	if len(r.Memory) > 0 {
		r.memoryText(w)
	}
	if len(r.Stored) > 0 {
		r.storedText(w)
	}
	if s.Blocks > 0 {
		figures(w, "  per block    %.1f requests\n", float64(s.Executed)/float64(s.Blocks))
	}
}

func (r *Result) memoryText(w io.Writer) {
	first, last, most := trend(r.Memory)
	resident := func(m Memory) float64 { return r.known(float64(m.Resident)/1e6, "resident_bytes") }
	live := func(m Memory) float64 { return r.known(float64(m.Live)/1e6, "live_bytes") }
	figures(w, "  memory       %.0f MB at the start, %.0f at the end, %.0f at peak; live heap %.0f, %.0f, %.0f\n",
		resident(first), resident(last), resident(most), live(first), live(last), live(most))
}

func (r *Result) faultText(w io.Writer) {
	f := r.Fault
	if f == nil {
		return
	}
	event := "began"
	if len(f.Replicas) > 0 {
		event = fmt.Sprintf("hit replicas %v", f.Replicas)
	}
	fmt.Fprintf(w, "  fault        %s %s at %v: longest gap %v, view changes %d\n",
		f.Name, event, short(f.Begin), short(f.Gap), f.Views)
	fmt.Fprintf(w, "    throughput %.0f/s before", f.Before)
	if f.End > f.Begin {
		fmt.Fprintf(w, ", %.0f/s (%s) until the fault ended at %v", f.Between, percent(f.Kept()), short(f.End))
	}
	if f.End <= r.Load.total() {
		fmt.Fprintf(w, ", %.0f/s (%s) for the rest of the run", f.After, percent(f.KeptSince()))
	}
	fmt.Fprintf(w, "; %v of service lost\n", short(f.Lost))
	fmt.Fprintf(w, "    p99        %s\n", describeRecovery(f))
	if f.End > f.Begin && f.Gap >= f.End-f.Begin && f.Name != outage {
		fmt.Fprintln(w, "    service stalled for the whole fault; increase --for or --fault-for to measure a failover")
	}
	if f.End > r.Load.total() {
		fmt.Fprintln(w, "    the fault outlasted the load; increase --for to measure all of it")
	}
	if f.Replaced > 0 {
		fmt.Fprintf(w, "    replacing  took %v; service paused for at most %v\n", short(f.Replaced), short(f.Gap))
		if f.Begin+f.Replaced > r.Load.total() {
			fmt.Fprintln(w, "    the replacement outlasted the load; increase --for to measure all of it")
		}
	}
	if f.Start > 0 {
		fmt.Fprintf(w, "    restart    took %v", short(f.Start))
		if f.Tip != 0 {
			fmt.Fprintf(w, "; time to catch up: %s", orNever(f.Tip))
		}
		if f.Tip > 0 {
			fmt.Fprintf(w, ", with %.0f/s meanwhile", f.UntilTip)
		}
		fmt.Fprintln(w)
	}
}

// repeated returns how often clients sent a request again, on average.
func (r *Result) repeated() float64 {
	return r.known(float64(r.Cost.System.Repeated), "repeated") / float64(max(r.Cost.System.Sent, 1))
}

func short(d time.Duration) time.Duration {
	for unit := time.Microsecond; ; unit *= 10 {
		if d < 1000*unit {
			return d.Round(unit)
		}
	}
}

// describeRecovery describes the p99 latency before a fault, and when it recovered.
func describeRecovery(f *FaultFigures) string {
	if f.P99Before == 0 {
		return "unknown, because no operation completed before the fault"
	}
	text := fmt.Sprintf("%v before; %s the start of the fault", short(f.P99Before), recovered(f.Recovery))
	if f.End > f.Begin {
		text += fmt.Sprintf(", %s its end", recovered(f.RecoveryAfterEnd))
	}
	return text
}

// recovered describes a recovery time, which is negative if there was no recovery.
func recovered(d time.Duration) string {
	if d < 0 {
		return "not recovered since"
	}
	return fmt.Sprintf("recovered %v after", short(d))
}

func orNever(d time.Duration) string {
	if d < 0 {
		return "not within this run"
	}
	return short(d).String()
}

// metric is one value of a Go benchmark.
type metric struct {
	value float64
	unit  string
}

// GoBench writes the result in the format of Go benchmarks, for benchstat. It leaves out unknown costs.
func (r *Result) GoBench(w io.Writer) {
	l := &r.Load
	fmt.Fprintf(w, "goos: %s\ngoarch: %s\ncpu: %s\ncommit: %s\n", r.Machine.OS, r.Machine.Arch, r.Machine.CPU, r.Machine.Commit)
	fault := l.Fault
	if fault == "" {
		fault = "none"
	}
	batch := ""
	if r.Batch > 1 {
		batch = fmt.Sprintf("/batch=%d", r.Batch)
	}
	payload := fmt.Sprint(l.Payload)
	if r.OpBytes > 0 {
		payload = "supplied"
	}
	fmt.Fprintf(w, "Benchmark%s%s/class=%s/clients=%d/outstanding=%d%s/payload=%s/rate=%g%s/fault=%s", strings.ToUpper(r.System[:1]), r.System[1:],
		r.Class, l.Clients, l.Outstanding, batch, payload, l.Rate, l.ReadsName(), fault)
	fmt.Fprintf(w, "\t%d\t%.1f ns/op", r.Done, float64(r.Window)/float64(max(r.Done, 1)))
	s := &r.Cost.System
	metrics := []metric{
		{r.PerSec, "req/s"},
		{float64(r.Latency.P50), "p50-ns"},
		{float64(r.Latency.P99), "p99-ns"},
		{r.cpuPerOp(), "cpu-ns/op"},
		{r.PerOp(float64(s.WireBytes), "wire_bytes"), "wire-B/op"},
		{r.PerOp(float64(s.ClientBytes), "client_bytes"), "client-B/op"},
		{r.PerOp(float64(s.LogBytes), "log_bytes"), "log-B/op"},
		{r.PerOp(float64(s.Signed), "signed"), "signed/op"},
		{r.PerOp(float64(s.Verified), "verified"), "verified/op"},
		{r.PerOp(float64(s.Syncs), "syncs"), "syncs/op"},
		{r.PerOp(float64(r.Cost.OwnMallocs+s.Mallocs), "mallocs"), "allocs/op"},
	}
	if r.Cost.BusiestCPU > 0 {
		metrics = append(metrics, metric{r.PerOp(float64(r.Cost.BusiestCPU)), "busiest-cpu-ns/op"})
	}
	if r.Reads != nil && r.Writes != nil {
		metrics = append(metrics, metric{r.Reads.PerSec, "reads/s"}, metric{float64(r.Reads.Latency.P50), "read-p50-ns"},
			metric{r.Writes.PerSec, "writes/s"}, metric{float64(r.Writes.Latency.P50), "write-p50-ns"}, metric{100 * r.ReadsOrdered, "ordered-%"})
	}
	if f := r.Fault; f != nil {
		metrics = append(metrics, metric{float64(f.Gap), "gap-ns"}, metric{100 * f.Kept(), "kept-%"}, metric{float64(f.Lost), "lost-ns"})
		if f.Recovery >= 0 {
			metrics = append(metrics, metric{float64(f.Recovery), "p99-again-ns"})
		}
	}
	for _, m := range metrics {
		if !math.IsNaN(m.value) {
			fmt.Fprintf(w, "\t%.6g %s", m.value, m.unit)
		}
	}
	fmt.Fprintln(w)
}
