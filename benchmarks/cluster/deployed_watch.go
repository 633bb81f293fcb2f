package cluster

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

const (
	recordFile  = "{out}/record"
	recordEvery = 100 * time.Millisecond // often, so that the work does not come in bursts
	settleEvery = 5 * time.Second        // how soon Check notices a violation while it waits
)

// statuses returns the status pages of the replicas that answer.
func (d *deployed) statuses() (all []*setup.Report) {
	for _, i := range d.up() {
		if s, err := d.hosts.Status(context.Background(), i); err == nil {
			all = append(all, s)
		}
	}
	return all
}

func (d *deployed) Primary() int {
	newest := new(setup.Report)
	for _, s := range d.statuses() {
		if s.View > newest.View {
			newest = s
		}
	}
	return int(newest.Primary)
}

// View sums the views of all epochs, because each begins in view 0.
func (d *deployed) View() (sum uint64) {
	for _, s := range d.statuses() {
		d.views[s.Epoch] = max(d.views[s.Epoch], s.View)
	}
	for _, v := range d.views {
		sum += v
	}
	return sum
}

// Handovers is like that of a Cluster.
func (d *deployed) Handovers() (count, views uint64) {
	for _, s := range d.statuses() {
		count = max(count, s.Handovers)
	}
	return count, count
}

func (d *deployed) AtTip(i int) (bool, error) {
	var tip uint64
	for _, s := range d.statuses() {
		tip = max(tip, s.Executed)
	}
	s, err := d.hosts.Status(context.Background(), i)
	return err == nil && tip > 0 && s.Executed >= tip, d.stopped()
}

// count updates the counters of a replica. A program without the adversary has none. The caller holds d.mu.
func (d *deployed) count(i int) {
	if !d.seats[i].up {
		return
	}
	c, err := d.remote.Counters(context.Background(), i)
	d.seats[i].last, d.missed = c, d.missed || err != nil
}

func (d *deployed) Counters() benchmarks.Counters {
	sum := d.dialer.Counters()
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.seats {
		d.count(i)
		sum = sum.Plus(d.seats[i].past).Plus(d.seats[i].last)
	}
	if d.missed {
		return d.dialer.Counters()
	}
	return sum
}

func (d *deployed) ReplicaCPU() (used []time.Duration) {
	for i := range d.ends() {
		cpu, _, ok := d.hosts.Usage(i)
		if !ok && i < d.cfg.Replicas {
			return nil
		}
		used = append(used, cpu)
	}
	return used
}

func (d *deployed) Memory() (sum benchmarks.Memory) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.seats {
		s := &d.seats[i]
		if s.up {
			m, _ := d.remote.Memory(context.Background(), i) // zero without the adversary
			s.live = cmp.Or(m.Live, s.live)
		}
		if _, resident, _ := d.hosts.Usage(i); s.up || resident > 0 {
			sum.Resident += resident
			sum.Live += s.live
		}
	}
	return sum
}

// Stored counts the log and the snapshots, and not the application's own files.
func (d *deployed) Stored() (most benchmarks.Stored) {
	if d.cfg.Keep+d.cfg.State > 0 {
		for _, s := range d.statuses() {
			most.Disk = max(most.Disk, s.Room.Log+s.Room.Snapshots)
		}
	}
	return most
}

// followRecords keeps the judge's memory small until ctx ends. It leaves errors to Check, which gets them again.
func (d *deployed) followRecords(ctx context.Context) {
	for ctx.Err() == nil {
		_ = d.readRecords()
		time.Sleep(recordEvery)
	}
}

// readRecords includes Byzantine replicas, which send false messages but execute only what was decided.
func (d *deployed) readRecords() (err error) {
	for i := 0; d.judge != nil && i < d.ends() && err == nil; i++ {
		err = d.judge.Read(i, func(offset int64) ([]byte, error) {
			data, err := d.hosts.ReadFile(i, recordFile, offset)
			if errors.Is(err, fs.ErrNotExist) {
				return nil, nil
			}
			return data, err
		})
	}
	return err
}

func (d *deployed) Check(ctx context.Context, acknowledged, submitted uint64) error {
	if d.judge == nil {
		return d.settle(ctx, acknowledged, submitted)
	}
	behind := d.settle(ctx, 0, 0)
	if behind != nil && !errors.Is(behind, benchmarks.ErrBehind) {
		return behind
	}
	if err := d.readRecords(); err != nil {
		return err
	}
	summary, err := d.judge.Check()
	d.unchecked = summary.Unchecked
	d.work = workOf(summary.Work)
	return cmp.Or(err, behind)
}

func (d *deployed) Work() *benchmarks.Work { return d.work }

func (d *deployed) Unchecked() string { return strings.Join(d.unchecked, "; ") }

// settle waits until the replicas have the same state. Only the built-in application counts operations in its digest.
func (d *deployed) settle(ctx context.Context, acknowledged, submitted uint64) error {
	reports := make(map[int]report)
	err := until(ctx, func() (bool, error) {
		if err := cmp.Or(d.stopped(), d.readRecords()); err != nil {
			return false, err
		}
		attempt, cancel := context.WithTimeout(ctx, settleEvery)
		defer cancel()
		all, apart := d.hosts.Settle(attempt, d.up())
		current := apart == nil // the digests are those of the last block
		for _, s := range all {
			if s == nil || s.State == "" {
				current = false
				continue
			}
			current = current && s.StateSeq >= s.Executed
			r := report{Seq: s.StateSeq, State: s.State}
			if digest, _ := hex.DecodeString(s.State); d.judge == nil && len(digest) == len(pbft.Digest{}) {
				r.Ops = opsOf(pbft.Digest(digest))
			}
			reports[int(s.Replica)] = r
		}
		same, err := agreed(reports, acknowledged, submitted)
		if apart != nil && ctx.Err() != nil && err == nil && d.judge != nil {
			return false, fmt.Errorf("%w: %s", benchmarks.ErrBehind, apart.Error())
		}
		return same && current, err
	})
	if err != nil && errors.Is(err, ctx.Err()) {
		return unsettled(reports, acknowledged)
	}
	return err
}
