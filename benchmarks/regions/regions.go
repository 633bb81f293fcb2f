// Package regions emulates wide-area latency for benchmarks. Places assigns replicas and clients to regions and holds
// the delays between them, and a Relay applies these delays to TCP connections on loopback.
//
// A map is a file with one line for each region: its name, and its one-way delay to each region listed earlier. A
// number without a unit is in milliseconds.
//
//	virginia
//	oregon   44
//	ireland  40  69
//	tokyo    73  45  106
//
// A line may also give the delay within its region. Or it may give the delays to all regions, which then need not be
// symmetric. Commas and semicolons separate fields as spaces do, and # begins a comment.
package regions

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// Config places replicas and clients in regions. The zero value puts them all in one place.
type Config struct {
	// Map is "world" for five AWS regions, the name of a file as described in the package comment, or a one-way delay
	// such as "50ms", which gives each replica its own region. Replica i is in region i modulo the number of regions.
	Map string `json:"map,omitempty"`
	// Clients is the region of all clients, or the number of a replica whose region they share. If it is empty, client
	// i shares the region of replica i modulo the number of replicas.
	Clients string `json:"clients,omitempty"`
	// Loss is the percentage of packets lost between regions. The data of a lost packet, and all later data on its
	// connection, arrives one round trip later. The sender does not slow down, as with TCP under BBR.
	Loss float64 `json:"loss,omitempty"`
	// Bandwidth limits each replica to this many Mbit/s of TCP payload in each direction. Its connections to replicas
	// and clients share the limit. Only a Relay applies it. Zero means no limit.
	Bandwidth float64 `json:"bandwidth_mbit,omitempty"`
}

// ErrConfig is wrapped by every error about a Config.
var ErrConfig = errors.New("regions: invalid configuration")

// DelayMax is the longest one-way delay, about three times that between opposite points on earth. LossMax is the
// highest Config.Loss.
const (
	DelayMax = 300 * time.Millisecond
	LossMax  = 20
)

// World is the map named "world": Virginia, Oregon, Ireland, Tokyo and Sydney. The delays are half of the round-trip
// times at https://acomputerscientistlearnsaws.blogspot.com/2017/04/aws-regions.html, rounded.
const World = `virginia
oregon   44
ireland  40  69
tokyo    73  45  106
sydney  115  81  155  52`

// Places assigns the replicas and clients of one cluster to regions.
type Places struct {
	Config
	// Home says that each client trusts its Nearest replica, which lowers the minimum latency.
	Home bool
	// Namespaces has a Relay carry its connections between network namespaces, which needs Linux and root. Bandwidth
	// then includes the headers of packets. It is meant for a Config that sets only Bandwidth.
	Namespaces bool

	label    string // the map's name
	names    []string
	delays   [][]time.Duration // one way, from each region to each
	replicas int
	clients  []int // regions assigned to clients, round-robin
}

// Places returns the placement for a cluster of this size, or nil if c is the zero value.
func (c Config) Places(replicas int) (*Places, error) {
	switch {
	case c.Loss < 0 || c.Loss > LossMax || math.IsNaN(c.Loss):
		return nil, fmt.Errorf("%w: packet loss of %v%%; want 0 to %d", ErrConfig, c.Loss, LossMax)
	case c.Bandwidth != 0 && !(c.Bandwidth >= 0.1 && c.Bandwidth <= 10_000):
		return nil, fmt.Errorf("%w: bandwidth of %v Mbit/s; want 0.1 to 10000, or 0 for no limit", ErrConfig, c.Bandwidth)
	case c == Config{}:
		return nil, nil
	case c == Config{Bandwidth: c.Bandwidth}:
		c.Map = "0s"
	case c.Map == "":
		return nil, fmt.Errorf("%w: --clients-at and --loss require --regions", ErrConfig)
	}
	if replicas < 1 {
		return nil, fmt.Errorf("%w: %d replicas; want at least 1", ErrConfig, replicas)
	}
	p := &Places{Config: c, replicas: replicas}
	if err := p.draw(); err != nil {
		return nil, err
	}
	return p, p.settle()
}

// draw builds the map.
func (p *Places) draw() (err error) {
	if d, bad := parseDelay(p.Map); bad == nil {
		p.label = d.String()
		for i := range p.replicas {
			row := slices.Repeat([]time.Duration{d}, p.replicas)
			row[i] = 0
			p.names, p.delays = append(p.names, soleRegion(i)), append(p.delays, row)
		}
		return within(d)
	}
	p.label = strings.TrimSuffix(filepath.Base(p.Map), filepath.Ext(p.Map))
	text := []byte(World)
	if p.Map != "world" {
		if text, err = os.ReadFile(p.Map); err != nil {
			return fmt.Errorf("%w: regions must be a delay such as 50ms, the word world, or a readable file: %w", ErrConfig, err)
		}
	}
	if p.names, p.delays, err = parse(string(text)); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrConfig, p.Map, err)
	}
	return nil
}

// soleRegion names the region of one replica when the map is a single delay.
func soleRegion(replica int) string { return "the region of replica " + strconv.Itoa(replica) }

// settle assigns regions to the clients.
func (p *Places) settle() error {
	if p.Clients == "" {
		for i := range p.replicas {
			p.clients = append(p.clients, p.Replica(i))
		}
		return nil
	}
	at := slices.Index(p.names, strings.ToLower(p.Clients))
	if i, err := strconv.Atoi(p.Clients); err == nil && i >= 0 && i < p.replicas {
		at = p.Replica(i)
	}
	if at < 0 {
		return fmt.Errorf("%w: cannot place clients at %q; want a region (%s) or a replica number below %d",
			ErrConfig, p.Clients, strings.Join(p.names, ", "), p.replicas)
	}
	p.clients = []int{at}
	return nil
}

// Replica returns the region of a replica.
func (p *Places) Replica(i int) int { return i % len(p.names) }

// Client returns the region of a client.
func (p *Places) Client(i int) int { return p.clients[i%len(p.clients)] }

// Nearest returns the replica that is closest to a client, or the first of several. If p is nil, that is replica 0.
func (p *Places) Nearest(client int) int {
	if p == nil {
		return 0
	}
	return p.nearestTo(p.Client(client))
}

func (p *Places) nearestTo(region int) (best int) {
	for i := range p.replicas {
		if p.Delay(region, p.Replica(i)) < p.Delay(region, p.Replica(best)) {
			best = i
		}
	}
	return best
}

// Farthest returns the longest one-way delay.
func (p *Places) Farthest() (d time.Duration) {
	for _, row := range p.delays {
		d = max(d, slices.Max(row))
	}
	return d
}

// Delay returns the one-way delay from one region to another.
func (p *Places) Delay(from, to int) time.Duration { return p.delays[from][to] }

// packetBytes is the payload of a TCP packet.
const packetBytes = 1448

// Late returns the time until this many bytes arrive over a path with the given one-way delay. Each packet loss adds a
// round trip. chance returns a random number between 0 and 1.
func (p *Places) Late(distance time.Duration, bytes int, chance func() float64) time.Duration {
	late := distance
	if p.Loss == 0 || distance == 0 {
		return late
	}
	kept := math.Pow(1-p.Loss/100, math.Ceil(float64(bytes)/packetBytes))
	for chance() >= kept {
		late += 2 * distance
		kept = 1 - p.Loss/100 // the retransmitted packet may be lost too
	}
	return late
}

// Least returns the minimum latency for a client in the given region while replica 0 is primary. It adds up the delays
// of the request, the proposal, PREPARE, COMMIT and the reply.
func (p *Places) Least(client int) time.Duration {
	system, err := quorum.New(slices.Repeat([]uint64{1}, p.replicas))
	if err != nil {
		return 0
	}
	proposed := make([]time.Duration, p.replicas)
	for i := range proposed {
		proposed[i] = p.Delay(client, p.Replica(0)) + p.Delay(p.Replica(0), p.Replica(i))
	}
	decided := p.round(p.round(proposed, system.Quorum()), system.Quorum())
	for i := range decided {
		decided[i] += p.Delay(p.Replica(i), client)
	}
	least := nth(decided, system.Weak())
	if p.Home {
		return min(least, decided[p.nearestTo(client)])
	}
	return least
}

// round returns when each replica has received want messages, if each replica broadcasts one at its time in at.
func (p *Places) round(at []time.Duration, want uint64) []time.Duration {
	heard := make([]time.Duration, len(at))
	for i := range heard {
		all := slices.Clone(at)
		for j := range all {
			all[j] += p.between(j, i)
		}
		heard[i] = nth(all, want)
	}
	return heard
}

// between returns the one-way delay between two replicas, or 0 from a replica to itself.
func (p *Places) between(from, to int) time.Duration {
	if from == to {
		return 0
	}
	return p.Delay(p.Replica(from), p.Replica(to))
}

// nth returns the nth smallest value, counting from 1.
func nth(list []time.Duration, n uint64) time.Duration {
	return slices.Sorted(slices.Values(list))[n-1]
}

// Name returns the placement as part of a benchmark's name.
func (p *Places) Name() string {
	name := "/regions=" + p.label
	if p.Namespaces {
		name = "/place=namespaces" + name
	}
	if p.Clients != "" {
		name += "/clients-at=" + p.Clients
	}
	if p.Loss > 0 {
		name += fmt.Sprintf("/loss=%g%%", p.Loss)
	}
	if p.Bandwidth > 0 {
		name += fmt.Sprintf("/bandwidth=%g", p.Bandwidth)
	}
	return strings.ReplaceAll(name, " ", "_")
}

// About describes the placement and the minimum latency that follows from it.
func (p *Places) About() []string {
	replicas, clients := "each in its own region", "the same regions, round-robin"
	if len(p.names) != p.replicas || p.names[0] != soleRegion(0) {
		var where []string
		for i := range p.replicas {
			where = append(where, p.names[p.Replica(i)])
		}
		replicas = "in " + strings.Join(where, ", ")
	}
	if p.Clients != "" {
		clients = p.names[p.clients[0]]
	}
	var apart, least []time.Duration
	for from, row := range p.delays {
		apart = append(apart, slices.Delete(slices.Clone(row), from, from+1)...)
	}
	for _, at := range p.clients {
		least = append(least, p.Least(at))
	}
	lines := []string{
		fmt.Sprintf("regions: replicas %s, clients in %s; %s one way between regions", replicas, clients, span(apart)),
		fmt.Sprintf("regions: the minimum latency of an operation is %s while replica 0 is primary", span(least)),
	}
	if p.Loss > 0 {
		lines = append(lines, fmt.Sprintf("regions: %g%% of the packets between regions are lost and arrive one round trip later", p.Loss))
	}
	if p.Bandwidth > 0 {
		lines = append(lines, fmt.Sprintf("regions: each replica has %g Mbit/s in each direction, shared by all its connections", p.Bandwidth))
	}
	return lines
}

// span formats the range of a list.
func span(list []time.Duration) string {
	if len(list) == 0 {
		return "0s"
	}
	if least, most := slices.Min(list), slices.Max(list); least != most {
		return fmt.Sprintf("%v to %v", least, most)
	}
	return list[0].String()
}
