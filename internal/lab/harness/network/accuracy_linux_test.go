package network

import (
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// BenchmarkAccuracy reports the largest deviation of any link from the configured delay, and of any saturated host from
// the configured bandwidth, in percent. It counts only payload, so headers cost the switch about 4 %. The processor
// time includes the senders and receivers. Run it as root on an idle machine, with -benchtime 1x.
func BenchmarkAccuracy(b *testing.B) {
	for _, carrier := range []struct {
		name string
		open func(*testing.B, Conditions) connector
	}{{"switch", throughSwitch}, {"relay", throughRelay}} {
		for _, delay := range []time.Duration{2 * ms, 10 * ms, 50 * ms} {
			b.Run(fmt.Sprintf("%s/delay=%v", carrier.name, delay), func(b *testing.B) {
				measureDelay(b, carrier.open(b, uniform(hosts, Link{Delay: delay}, 100e6)), delay)
			})
		}
		for _, bandwidth := range []float64{10e6, 100e6} {
			for _, pattern := range patterns {
				b.Run(fmt.Sprintf("%s/Mbit=%g/%s", carrier.name, bandwidth/1e6, pattern.name), func(b *testing.B) {
					measureBandwidth(b, carrier.open(b, uniform(hosts, Link{Delay: 25 * ms}, bandwidth)), pattern, bandwidth)
				})
			}
		}
	}
}

func throughSwitch(b *testing.B, c Conditions) connector {
	s := newSwitch(b, hosts)
	require.NoError(b, s.Set(c))
	return func(p path) (near, far net.Conn) { return s.connect(b, p.from, p.to, s.Addr(p.to)) }
}

func throughRelay(b *testing.B, c Conditions) connector {
	r := newRelay(b, c)
	return func(p path) (near, far net.Conn) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(b, err)
		addr, err := r.Forward("127.0.0.1:0", p.from, p.to, l.Addr().String())
		require.NoError(b, err)
		near, err = net.Dial("tcp", addr)
		require.NoError(b, err)
		return near, accept(b, l, near)
	}
}

// measureDelay takes the median of five bytes on each link.
func measureDelay(b *testing.B, connect connector, want time.Duration) {
	worst := 0.0
	for _, p := range allToAll.paths() {
		near, far := connect(p)
		var took []time.Duration
		for range 5 {
			start := time.Now()
			_, _ = near.Write([]byte{0})
			_, err := io.ReadFull(far, []byte{0})
			require.NoError(b, err)
			took = append(took, time.Since(start))
		}
		slices.Sort(took)
		worst = max(worst, math.Abs(float64(took[2])/float64(want)-1))
	}
	b.ReportMetric(100*worst, "%error")
	b.ReportMetric(0, "ns/op")
}

func measureBandwidth(b *testing.B, connect connector, pattern pattern, want float64) {
	busy := func() time.Duration {
		var u unix.Rusage
		require.NoError(b, unix.Getrusage(unix.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	m := saturate(connect, pattern)
	<-time.After(3 * time.Second) // congestion control settles
	m.reset()
	start, before := time.Now(), busy()
	<-time.After(8 * time.Second)
	b.ReportMetric(100*m.deviation(pattern, want, time.Since(start)), "%error")
	b.ReportMetric(float64(busy()-before)/float64(time.Since(start)), "cores")
	b.ReportMetric(0, "ns/op")
}
