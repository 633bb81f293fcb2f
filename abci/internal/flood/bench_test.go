package flood

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

var (
	quota = flag.Float64("quota", 0.4, "the cores of each validator")

	// The benchmark passes these to its processes.
	childID        = flag.Int("validator", -1, "run only this validator")
	childFlood     = flag.Int("flood", 0, "the index of the flood")
	childAddresses = flag.String("addresses", "", "the addresses of all validators")
)

var reports = message.Request{
	Type: message.RequestBundle,
	Op:   message.AppendBundle(nil, slices.Repeat([][]byte{turns.Report{Clock: 1}.Encode()}, message.BundleMax)),
}

var floods = []struct {
	name     string
	attacker int
	begin    func(*cluster)
}{
	{"none", backup, func(*cluster) {}},
	{"backup/small-1000", backup, submitting(1000, 2)},
	{"backup/small-36", backup, pacing(36)}, // just within the limit, so that it never stalls
	{"backup/large-36", backup, submitting(36, 250_000)},
	{"backup/pushing-small", backup, pushing(small, (*cluster).broadcast)},
	{"backup/pushing-bundles", backup, pushing(reports, (*cluster).broadcast)},
	{"backup/forging", backup, forging},
	{"primary/small-1000", primary, submitting(1000, 2)},
	{"primary/pushing-bundles", primary, pushing(reports, (*cluster).inject)},
}

// BenchmarkFloods keeps 1,023 transactions of 250 bytes in flight, first without a flood and then with it.
func BenchmarkFloods(b *testing.B) {
	if *childID >= 0 {
		runValidator(b)
		return
	}
	for i, flood := range floods {
		b.Run(flood.name, func(b *testing.B) {
			children := startVoters(b, i)

			calm, _ := rates(b, children, false)
			flooded, junk := rates(b, children, true)

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(calm, "calm-tx/s")
			b.ReportMetric(100*flooded/calm, "%-left")
			b.ReportMetric(junk, "attacker-ops/s")
			b.ReportMetric(float64(ask(b, children, true).View), "view-changes")
		})
	}
}

// counts is what validators have seen since their start.
type counts struct {
	Transactions int64 // of the load that are executed
	Junk         int64 // operations of the attacker
	View         message.View
	Mute         bool // a validator sends no PREPAREs in its view
}

// child is the process of a validator. It answers each line with its counts. The line says whether the flood is on.
type child struct {
	process *harness.Process
	in      io.Writer
	out     *json.Decoder
}

// startVoters returns validators that all vote. One that joins after the others have decided a block is mute in view 0
// (spec R6). The others would then need the attacker's votes, so a run would measure two faults instead of one.
func startVoters(b *testing.B, flood int) []child {
	const attempts = 30
	for range attempts {
		children := startProcesses(b, flood)
		if !ask(b, children, false).Mute {
			return children
		}
		for _, c := range children {
			require.NoError(b, c.process.Kill())
		}
	}
	b.Fatalf("a validator joined too late to vote in each of %d starts; use a quieter machine or a higher -quota", attempts)
	return nil
}

func startProcesses(b *testing.B, flood int) (children []child) {
	ports, err := loopback.Listen(validators)
	require.NoError(b, err)
	ports.Close()
	var addresses []string
	for _, port := range ports {
		addresses = append(addresses, port.Addr().String())
	}
	for id := range validators {
		cmd := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=Floods", "-test.benchtime=1x",
			fmt.Sprint("-validator=", id), fmt.Sprint("-flood=", flood), "-addresses="+strings.Join(addresses, ","))
		in, err := cmd.StdinPipe()
		require.NoError(b, err)
		out, err := cmd.StderrPipe() // package testing writes to the standard output
		require.NoError(b, err)
		p, err := harness.StartProcess(cmd, harness.ProcessOptions{Quota: *quota})
		require.NoError(b, err)
		b.Cleanup(func() { require.NoError(b, p.Kill()) })
		children = append(children, child{process: p, in: in, out: json.NewDecoder(out)})
	}
	return children
}

// ask returns the counts of all validators together.
func ask(b *testing.B, children []child, flooding bool) (sum counts) {
	for _, c := range children {
		require.NoError(b, json.NewEncoder(c.in).Encode(flooding))
	}
	for _, c := range children {
		var one counts
		require.NoError(b, c.out.Decode(&one))
		sum.Transactions += one.Transactions
		sum.Junk += one.Junk
		sum.View = max(sum.View, one.View)
		sum.Mute = sum.Mute || one.Mute
	}
	return sum
}

// rates returns the transactions and the attacker's operations that are executed in a second, after a warm-up.
func rates(b *testing.B, children []child, flooding bool) (txs, junk float64) {
	ask(b, children, flooding)
	time.Sleep(2 * time.Second)
	before := ask(b, children, flooding)
	began := time.Now()
	time.Sleep(5 * time.Second)
	after := ask(b, children, flooding)
	seconds := time.Since(began).Seconds()
	return float64(after.Transactions-before.Transactions) / seconds, float64(after.Junk-before.Junk) / seconds
}

// runValidator is the other end of a child. It runs until its process is killed.
func runValidator(b *testing.B) {
	flood := floods[*childFlood]
	addresses := strings.Split(*childAddresses, ",")
	c := newCluster(b, flood.attacker, 255<<10)
	v := c.all[*childID]
	listener, err := net.Listen("tcp", addresses[v.id])
	require.NoError(b, err)
	c.serve(b, v, tcp.Connect(v.key.TLSKey(), c.peers(addresses), listener))
	c.awaitHeight(b, v)

	var executed atomic.Int64
	if v != c.attacker {
		c.load(v, &executed)
	}
	in := json.NewDecoder(os.Stdin)
	for begun := false; ; {
		var flooding bool
		require.NoError(b, in.Decode(&flooding))
		if flooding && !begun && v == c.attacker {
			flood.begin(c)
		}
		begun = flooding
		status := v.replica.Status()
		now := counts{Transactions: executed.Load(), Junk: c.ordered.Load(), View: status.View, Mute: status.Mute}
		require.NoError(b, json.NewEncoder(os.Stderr).Encode(now))
	}
}

// load sends transactions to a validator, and counts those that are executed.
func (c *cluster) load(v *validator, executed *atomic.Int64) {
	var sent atomic.Int64
	c.repeat(341, func() error {
		n := sent.Add(1)*validators + int64(v.id)
		err := v.execute(c.ctx, fmt.Appendf(nil, "%04d=%0245d", n%1000, n))
		if err == nil {
			executed.Add(1)
		}
		return err
	})
}
