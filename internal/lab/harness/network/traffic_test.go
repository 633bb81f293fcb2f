package network

import (
	"math"
	"net"
	"sync/atomic"
	"time"
)

const hosts = 7

// pattern is traffic that saturates the wires of the first so many senders and receivers.
type pattern struct {
	name               string
	senders, receivers int
}

var (
	allToAll = pattern{"all-to-all", hosts, hosts}
	patterns = []pattern{{"one-to-all", 1, 0}, {"all-to-one", 0, 1}, {"both", 1, 1}, allToAll}
)

func (p pattern) paths() (list []path) {
	for from := range hosts {
		for to := range hosts {
			if from != to && (from < p.senders || to < p.receivers) {
				list = append(list, path{from, to})
			}
		}
	}
	return list
}

// meter counts delivered bytes by sender and by receiver.
type meter struct{ from, to [hosts]atomic.Int64 }

func (m *meter) add(p path, bytes int) {
	m.from[p.from].Add(int64(bytes))
	m.to[p.to].Add(int64(bytes))
}

func (m *meter) reset() {
	for i := range hosts {
		m.from[i].Store(0)
		m.to[i].Store(0)
	}
}

// deviation returns the largest relative error in the bandwidth of a saturated wire.
func (m *meter) deviation(p pattern, want float64, took time.Duration) (worst float64) {
	for _, wires := range [][]atomic.Int64{m.from[:p.senders], m.to[:p.receivers]} {
		for i := range wires {
			worst = max(worst, math.Abs(float64(wires[i].Load())*8/took.Seconds()/want-1))
		}
	}
	return worst
}

// connector opens a connection through a carrier, and returns both its sides.
type connector func(p path) (near, far net.Conn)

// saturate sends on each path of a pattern until its connection is closed.
func saturate(connect connector, pattern pattern) *meter {
	m, connected := new(meter), make(chan struct{})
	defer close(connected)
	repeat := func(op func([]byte) (int, error), done func(int)) {
		<-connected
		b := make([]byte, 64<<10)
		for n, err := op(b); err == nil; n, err = op(b) {
			done(n)
		}
	}
	for _, p := range pattern.paths() {
		near, far := connect(p)
		go repeat(near.Write, func(int) {})
		go repeat(far.Read, func(n int) { m.add(p, n) })
	}
	return m
}
