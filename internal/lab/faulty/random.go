package faulty

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// floodBytesMax bounds the bytes per second of all operations that a random member floods, because a simulated cluster
// keeps its chain in memory. Member.Large adds less than as much again.
const floodBytesMax = 640 << 10

// Random draws f faulty members of a cluster with n replicas.
func Random(rng *rand.Rand, n int) Member {
	var m Member
	for _, p := range m.parameters() {
		if rng.IntN(100) < p.percent {
			p.draw(rng, n)
		}
	}
	if rng.IntN(2) == 0 { // a request takes its quickest route, so independent delays seldom hold it up
		m.Forwarded = m.Direct
		if m.Overdue != 0 {
			m.Overdue = m.Direct
		}
	}
	m.tidy()
	return m
}

// Vary returns a member that has some parameters of another, and a few new ones. It may equal either.
func Vary(rng *rand.Rand, n int, m, other Member) Member {
	table := m.parameters()
	if rng.IntN(2) == 0 {
		for i, p := range other.parameters() {
			if rng.IntN(3) == 0 {
				table[i].take(p)
			}
		}
	}
	zero := (&Member{Replicas: m.Replicas}).parameters()
	for range 1 + rng.IntN(5) {
		i := rng.IntN(len(table))
		switch {
		case table[i].percent == 0:
		case table[i].text() != zero[i].text() && rng.IntN(2) == 0:
			table[i].take(zero[i])
		default:
			table[i].draw(rng, n)
		}
	}
	m.tidy()
	return m
}

// tidy makes a drawn member valid.
func (m *Member) tidy() {
	if m.Direct == Omit {
		m.Ramp = 0
	}
	if m.Own+m.Invented == 0 {
		m.FloodOverdue = false
		m.FloodLeading = false
		m.FloodBefore = false
		m.Bundle = 0
	}
	if !m.clientsSend() {
		m.Large = 0
	}
	rate := (m.Own+m.Invented)*len(m.Replicas) + max(m.Cover+m.Fill, m.Frame+m.Overload)
	if rate > 0 {
		m.Size = min(m.Size, floodBytesMax/rate)
		m.Bundle = min(m.Bundle, floodBytesMax/rate/max(m.Size, len(FloodOp)))
	} else {
		m.Size = 0
	}
	m.FloodReads = m.FloodReads && m.Bundle > 0
}

func (p *parameter) take(from parameter) {
	switch f := p.field.(type) {
	case *time.Duration:
		*f = *from.field.(*time.Duration)
	case *[]int:
		*f = *from.field.(*[]int)
	case number:
		*f.value = *from.field.(number).value
	case *bool:
		*f = *from.field.(*bool)
	}
}

func (p *parameter) draw(rng *rand.Rand, n int) {
	switch f := p.field.(type) {
	case *time.Duration:
		*f = drawDelay(rng, *f)
	case *[]int:
		*f = drawReplicas(rng, n)
	case number:
		*f.value = f.tried[rng.IntN(len(f.tried))]
	case *bool:
		*f = !*f
	}
}

// drawReplicas returns f replicas. Half of the time they lead in a row, which chance alone would seldom bring about in a
// large cluster.
func drawReplicas(rng *rand.Rand, n int) []int {
	list := rng.Perm(n)[:tolerated(n)]
	if rng.IntN(2) == 0 {
		for i := range list {
			list[i] = (list[0] + i) % n
		}
	}
	slices.Sort(list)
	return list
}

// drawDelay returns a delay near the old one, Omit, or one between 1 ms and 2 s. The worst delays are often just below
// a threshold of the protocol.
func drawDelay(rng *rand.Rand, old time.Duration) time.Duration {
	switch {
	case old > 0 && rng.IntN(2) == 0:
		near := old * time.Duration(60+rng.IntN(100)) / 100
		return min(near.Round(time.Millisecond), delayMax)
	case rng.IntN(2) == 0:
		return Omit
	}
	return time.Duration(math.Pow(2000, rng.Float64())) * time.Millisecond
}
