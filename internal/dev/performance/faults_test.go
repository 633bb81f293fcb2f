package performance

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/dev/doctable"
)

const (
	// limited is a cluster in which a member that stops leaves no more processor time to the others. Its logs keep a
	// whole run, because a flooding member falls behind, and a state transfer would interrupt its flood.
	limited = "twothirds bench --class A --keep 4GiB --quota 0.25 --clients 4 --outstanding 1024"
	saving  = ` --out "$OUT"`

	gradual  = "ramp=50,forwarded=700ms,overdue=450ms,filler=5,overstay"
	flooding = "--faulty replicas=1," + gradual + ",invented=400,size=60000,pulls"
	slowing  = "--for 20s --faulty replicas=0," + gradual
)

// threats measures faults and attacks, and returns the table of the threat model.
func (m *manual) threats() doctable.Table {
	table := doctable.Table{{"Attacker", "Throughput that remains", "Longest wait", "Remedy"}}
	return slices.Concat(table, m.faultyMembers(), m.floodingValidators(), m.greedyClients())
}

func (m *manual) faultyMembers() (threats doctable.Table) {
	const saturated = limited + " --rate 100000 --for 20s"
	capacity := m.run("capacity", saturated+saving).results()[0].PerSec
	rate := 1000 * math.Round(capacity*2/3/1000)
	loaded := fmt.Sprintf("%s --rate %.0f --for 120s", limited, rate)

	flood := m.run("flooding-member", loaded+" "+flooding+saving)
	slow := m.run("slowing-primary", loaded+" "+slowing+saving)
	addThreat := func(attacker string, o output, remedy string) {
		r := o.results()[0]
		threats.Add(attacker, percent(100*r.PerSec/rate), seconds(r.Faulty.Wait.Seconds()), remedy)
	}
	addThreat("A replica that floods its peers for two minutes", flood, "[Replace the replica.](members.md)")
	addThreat("A primary that slows down gradually, in its first 20 s", slow, "[Stop it from leading.](operations.md#avoid-a-member)")

	drawn := []output{flood}
	table := doctable.Table{{"One member", "Throughput", "Longest wait", "`FLAGS`"}}
	for _, f := range []struct{ what, name, more string }{
		{"falls silent as a backup", "silent-backup", ""},
		{"is killed as the primary", "primary-down", ""},
		{"equivocates as the primary", "equivocating-primary", " --fault-for 100s"},
	} {
		flags := "--fault-at 15s --fault " + f.name + f.more
		o := m.run(f.name, loaded+" "+flags+saving)
		r := o.results()[0]
		table.Add(f.what, percent(100*r.PerSec/rate), seconds(r.Latency.Max.Seconds()), "`"+flags+"`")
		drawn = append(drawn, o)
	}

	m.draw("docs/faults.svg", "faults-1.svg", drawn...)
	m.put(performancePage, "faults", shell(saturated+" # completes "+amount(capacity)+" operations/s", loaded+" FLAGS"), table)
	m.put(performancePage, "faulty members", "```text\n"+flooding+"\n"+slowing+"\n```")
	return threats
}

func (m *manual) floodingValidators() (threats doctable.Table) {
	o := m.run("flooding-validator", "go test -C abci ./internal/flood -run '^$' -bench Floods -benchtime 1x")
	for _, v := range []struct{ role, attacker, remedy string }{
		{"backup", "A CometBFT validator that floods as a backup", "Replace the validator."},
		{"primary", "The same, during its term as the primary", "Stop it from leading."},
	} {
		remains := o.numbers(`^BenchmarkFloods/` + v.role + `/\S+ .*?([\d.]+) %-left`)
		threats.Add(v.attacker, percent(slices.Min(remains)), "not measured", v.remedy)
	}
	m.put(performancePage, "flooding validators", shell(o.command))
	return threats
}

func (m *manual) greedyClients() (threats doctable.Table) {
	const command = `make bench-floods ARGS="-floods offers,bait,keys,pages -calls %d"`
	busy, light := m.run("floods-busy", fmt.Sprintf(command, 8)), m.run("floods-light", fmt.Sprintf(command, 1))
	for _, f := range []struct{ name, attacker, remedy string }{
		{"offers", "A client with expensive operations", "Remove its key from `client_keys`."},
		{"bait", "A client that alternates cheap and expensive operations", "Remove its key from `client_keys`."},
		{"keys", "A reader with 32 client keys", "Set `client_keys`."},
		{"pages", "A reader at the HTTP gateway", "Limit rates in the proxy."},
	} {
		var remains, waits []string
		for _, o := range []output{busy, light} {
			n := o.row(`^` + f.name + ` \d+ [\d.]+ s ([\d.]+) % ([\d.]+) s`)
			remains, waits = append(remains, percent(n[0])), append(waits, seconds(n[1]))
		}
		threats.Add(f.attacker, strings.Join(remains, ", "), strings.Join(waits, ", "), f.remedy)
	}
	m.put(performancePage, "greedy clients", shell(busy.command, light.command))
	return threats
}
