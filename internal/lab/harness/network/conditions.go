// Package network emulates a wide-area network between real processes.
//
// Conditions describe the network, and two carriers apply them. A Switch joins network namespaces and forwards packets
// under the kernel's TCP; it needs Linux and root. A Relay forwards TCP connections and needs no privileges, but it
// cannot lose packets.
//
// The ends of a network are numbered. With n hosts, these are 0 to n-1, and n is the clients' machine.
package network

import (
	"fmt"
	"slices"
	"time"
)

// Link describes one direction of the path between two ends. The zero value is a perfect link.
type Link struct {
	Delay time.Duration
	Loss  float64 // the probability, from 0 to 1, that a packet of up to 1,500 bytes is lost
	Cut   bool    // nothing passes
}

// Conditions describe a network. A link without an entry is perfect, and an end without one has unlimited bandwidth.
type Conditions struct {
	Links [][]Link // by sender, then by receiver

	// Bandwidth is the bits per second of each end, in each direction. All its connections share it. Zero is unlimited.
	Bandwidth []float64
}

// Link returns the link from one end to another.
func (c Conditions) Link(from, to int) Link {
	if from != Outside && to != Outside && from < len(c.Links) && to < len(c.Links[from]) {
		return c.Links[from][to]
	}
	return Link{}
}

// Outside stands for a sender whose conditions another Relay applies. It has perfect links and no limit.
const Outside = -1

func (c Conditions) bandwidth(end int) float64 {
	if end != Outside && end < len(c.Bandwidth) {
		return c.Bandwidth[end]
	}
	return 0
}

// At returns the conditions for a Relay that serves only one end: all links, and that end's bandwidth.
func (c Conditions) At(end int) Conditions {
	c.Bandwidth = append(make([]float64, end, end+1), c.bandwidth(end))
	return c
}

func (c Conditions) clone() Conditions {
	c.Links, c.Bandwidth = slices.Clone(c.Links), slices.Clone(c.Bandwidth)
	for from := range c.Links {
		c.Links[from] = slices.Clone(c.Links[from])
	}
	return c
}

// These limits keep the arithmetic on durations from overflowing.
const (
	delayMax     = time.Minute
	bandwidthMin = 1e3
)

// Validate reports the first value that is out of range.
func (c Conditions) Validate() error {
	for from, links := range c.Links {
		for to, l := range links {
			if l.Delay < 0 || l.Delay > delayMax {
				return fmt.Errorf("delay %v from host %d to host %d; want 0 to %v", l.Delay, from, to, delayMax)
			}
			if !(l.Loss >= 0 && l.Loss <= 1) {
				return fmt.Errorf("loss %v from host %d to host %d; want 0 to 1", l.Loss, from, to)
			}
		}
	}
	for end, b := range c.Bandwidth {
		if !(b == 0 || b >= bandwidthMin) {
			return fmt.Errorf("bandwidth %v bit/s of host %d; want at least %v, or 0 for no limit", b, end, bandwidthMin)
		}
	}
	return nil
}
