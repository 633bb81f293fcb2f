package statetest

import (
	"bytes"
	"cmp"
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// The hooks of state.Config decide no result, so the test only looks for their panics. AdmitWatcher depends on the state,
// and is called within the steps, which can be reduced. The others are called between the runs, outside the bubble of
// testing/synctest, because AdmitClient and Metrics may use the clock and the goroutines of their program.

// admitWatchers calls AdmitWatcher for a stranger, and for the client of the last operation.
func (m *machine) admitWatchers() {
	if m.rules.AdmitWatcher == nil || m.main.released {
		return
	}
	m.main.admitWatcher(Key(stranger).Public())
	if len(m.sent) > 0 {
		m.main.admitWatcher(m.sent[len(m.sent)-1].client)
	}
}

// admitWatcher leaves its call in the log only if that fails the test.
func (r *replica) admitWatcher(client message.PublicKey) {
	log, running := r.log, r.running
	c := r.note("AdmitWatcher", fmt.Sprintf("client %x asks to watch the events", client[:]))
	c.result = encode(nil, r.store.AdmitWatcher(client))
	checkReads(c)
	r.log, r.running = log, running
}

// callHooks passes operations that have been executed to AdmitClient and Expect.
func (c *checker) callHooks(sent []*submission) {
	for _, s := range sent {
		c.offerToHooks(s.input, s.call)
	}
}

// checkHooks passes malformed copies of each kind of operation to AdmitClient and Expect. It returns the report of the
// first panic in AdmitClient or Metrics, including those after the runs.
func (c *checker) checkHooks() (report string) {
	for _, s := range c.collection.specimens {
		if s.call.function != "Apply" || c.rules.AdmitClient == nil && c.rules.Expect == nil {
			continue
		}
		for _, data := range malformed(s) {
			c.offerToHooks(&input{data: data, client: s.client}, s.call)
			c.offerToHooks(&input{data: data, client: Key(stranger).Public()}, s.call)
		}
	}
	return c.hookReport
}

// malformed returns fragments of an operation. For an envelope, it adds envelopes with fragments of the payload, each with
// a valid and a wrong signature.
func malformed(s *specimen) [][]byte {
	copies := fragments(s.data)
	e, err := signed.Parse(s.data)
	if err != nil {
		return copies
	}
	forging := &Draw{step: step{kind: forged}, out: new(input)}
	for _, payload := range fragments(e.Payload) {
		valid, err := signed.Sign(Key(s.user), e.Deployment, e.Nonce, payload)
		must(err)
		wrong, err := signed.Sign(forger{Key(stranger), forging}, e.Deployment, e.Nonce, payload)
		must(err)
		copies = append(copies, valid, wrong)
	}
	return copies
}

// fragments returns prefixes of data from the empty one on, and some texts that parse but lack everything.
func fragments(data []byte) (list [][]byte) {
	for n := 0; n < len(data); n += 1 + n/4 {
		list = append(list, data[:n])
	}
	return append(list, []byte(" "), []byte("null"), []byte("{}"), []byte("[]"))
}

// offerToHooks calls AdmitClient, and calls Expect with the state before a call.
func (c *checker) offerToHooks(in *input, at *call) {
	if c.rules.AdmitClient != nil {
		c.callHook("AdmitClient", in, func() {
			op := bytes.Clone(in.data)
			encode(nil, c.rules.AdmitClient(in.client, op[:len(op):len(op)])) // the error's method may panic too
		})
	}
	if c.rules.Expect != nil && at.version >= c.rules.OldestVersion {
		c.predictor.Database().Load(at.before, 0)
		c.predictor.Expect(pbft.Op{Client: in.client, Number: at.number, Data: in.data, Members: members()})
	}
}

// expect calls Expect, and notes the first panic, which the store would hide.
func (c *checker) expect(v *state.View, op pbft.Op) *state.Signature {
	defer func() {
		if p := recover(); p != nil && c.expectPanic == "" {
			c.expectPanic = fmt.Sprintf("for the operation %s: %v\n%s", abbreviate(quote(op.Data)), p, panicSite())
		}
	}()
	c.calls["Expect"]++
	return c.rules.Expect(v, op)
}

// collectMetrics collects Metrics and discards them.
func (c *checker) collectMetrics() {
	if c.rules.Metrics == nil {
		return
	}
	c.callHook("Metrics", nil, func() {
		for _, m := range collect(c.rules.Metrics) {
			_ = m.Write(new(dto.Metric)) // only this calls the function of a prometheus.GaugeFunc
		}
	})
}

// collect calls a collector in the caller's goroutine, which therefore gets its panic.
func collect(collector prometheus.Collector) (all []prometheus.Metric) {
	metrics := make(chan prometheus.Metric)
	var drained sync.WaitGroup
	drained.Go(func() {
		for m := range metrics {
			all = append(all, m)
		}
	})
	func() {
		defer close(metrics)
		collector.Collect(metrics)
	}()
	drained.Wait()
	return all
}

// callHook keeps the report of the first panic. The input may be nil.
func (c *checker) callHook(name string, in *input, hook func()) {
	defer func() {
		p := recover()
		if p == nil || c.hookReport != "" {
			return
		}
		c.hookReport = fmt.Sprintf("%s panics: %v\n\nwhere to look\n%s%s", name, p, c.locate(name), panicSite())
		if in != nil {
			c.hookReport += "\nthe operation\n" + indent + abbreviate(quote(in.data)) + "\n"
		}
		c.hookReport += "\nwhat to do\n" + storeprobe.Paragraph(indent, panicAdvice(name))
	}()
	hook()
}

// panicAdvice returns the advice for a panic in a field of state.Config.
func panicAdvice(function string) string {
	forHooks := map[string]string{"AdmitClient": admissionPanics, "AdmitWatcher": watcherPanics, "Metrics": metricsPanic}
	return cmp.Or(forHooks[function], rulesPanic)
}
