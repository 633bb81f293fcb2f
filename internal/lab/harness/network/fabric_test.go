package network

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const segment = mtu - 40

// frameOf returns a frame of full packets. Each packet's payload begins with its index.
func frameOf(packets int) frame {
	f := make(frame, atTCP+20+packets*segment)
	f[atIP], f[atProtocol], f[atDataOffset], f[atFlags] = 0x45, 6, 5<<4, 0x10
	binary.NativeEndian.PutUint16(f[atSegmentSize:], segment)
	for i := range packets {
		f[f.payload()+i*segment] = byte(i)
	}
	return f
}

func newFabric(t *testing.T, c Conditions, deliver func(int, frame)) *fabric {
	t.Helper()
	s := &fabric{chance: rand.New(rand.NewPCG(1, 2)).Float64, deliver: deliver}
	require.NoError(t, s.Set(c))
	return s
}

func TestFabricDelaysAndCuts(t *testing.T) {
	var got []int
	c := Conditions{Links: [][]Link{{1: {Delay: 30 * ms}}, {{Cut: true}}}, Bandwidth: []float64{12e6, 6e6}}
	s := newFabric(t, c, func(to int, _ frame) { got = append(got, to) })
	s.send(0, path{0, 1}, frameOf(1))
	s.send(0, path{1, 0}, frameOf(3))
	require.Equal(t, 33*ms, s.advance(33*ms-1), "1 ms on the sender's wire, and 2 ms on the receiver's")
	require.Empty(t, got)
	s.advance(time.Hour)
	require.Equal(t, []int{1}, got)
	require.Equal(t, Counts{Sent: 1, Delayed: 1, Throttled: 1}, s.Counts(0, 1))
	require.Equal(t, 3, s.Counts(1, 0).Cut)
	require.Zero(t, s.bytes)
}

func TestFabricLetsAcknowledgementsPass(t *testing.T) {
	var got []frame
	s := newFabric(t, uniform(2, Link{}, 1e6), func(_ int, f frame) { got = append(got, f) })
	data, ack := frameOf(40), frameOf(0)
	ack[atSegmentSize], ack[atSegmentSize+1] = 0, 0
	s.send(0, path{0, 1}, data)
	require.Positive(t, s.Counts(0, 1).Overflow)
	s.send(0, path{0, 1}, ack)
	s.advance(0)
	require.Equal(t, []frame{ack}, got)
}

// Each packet of a large frame is lost separately, and the others keep their places in the stream.
func TestFabricLosesPackets(t *testing.T) {
	arrived := 0
	s := newFabric(t, uniform(2, Link{Loss: 0.1}, 0), func(_ int, f frame) {
		packets, _ := f.onWire()
		arrived += packets
		require.Equal(t, uint32(f[f.payload()])*segment, binary.BigEndian.Uint32(f[atSequence:]))
	})
	for range 250 {
		s.send(0, path{0, 1}, frameOf(40))
		s.advance(0)
	}
	require.InDelta(t, 9000, arrived, 100)
	require.Equal(t, Counts{Sent: 10_000, Lost: 10_000 - arrived}, s.Counts(0, 1))
}

// Under a sixfold overload, a host's wires carry their bandwidth and keep their queues short.
func TestFabricSharesBandwidth(t *testing.T) {
	for _, pattern := range patterns[:3] {
		var m meter
		const atSender = atDestination - 1
		s := newFabric(t, uniform(hosts, Link{Delay: 25 * ms}, 12e6), func(to int, f frame) {
			_, bytes := f.onWire()
			require.LessOrEqual(t, bytes, 2*mtu, "a burst")
			m.add(path{int(f[atSender]), to}, bytes)
		})
		f := frameOf(10)
		for now := time.Duration(0); now <= time.Second; now += 10 * ms {
			for _, p := range pattern.paths() {
				f[atSender] = byte(p.from)
				s.send(now, p, f)
			}
			s.advance(now)
			if now == 500*ms {
				m.reset()
			}
		}
		require.Less(t, m.deviation(pattern, 12e6, 500*ms), 0.01, pattern.name)
		s.advance(time.Second + queueTime + 50*ms)
		require.Zero(t, s.bytes, pattern.name)
	}
}

// A host can send any bytes.
func FuzzFrame(f *testing.F) {
	for size := range atTCP + 22 {
		f.Add([]byte(frameOf(1)[:size]))
	}
	f.Add([]byte(frameOf(5)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if frame(b).valid() {
			s := newFabric(t, uniform(2, Link{Loss: 0.3}, 1e6), func(_ int, f frame) { require.True(t, f.valid()) })
			s.send(0, path{0, 1}, b)
			s.advance(time.Hour)
		}
	})
}
