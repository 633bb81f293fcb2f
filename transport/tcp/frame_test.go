package tcp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

func header(bulk bool, left int) []byte {
	h := uint32(left)
	if bulk {
		h |= bulkBit
	}
	return binary.BigEndian.AppendUint32(nil, h)
}

func readerOf(chunks ...[]byte) *frameReader {
	return &frameReader{r: bytes.NewReader(bytes.Join(chunks, nil)), meter: new(links.Meter), max: 1 << 20, allocMax: 1 << 10}
}

// Frames survive queue, framing and reader unchanged, in order within each class.
func TestFramesSurviveTheWire(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := links.NewQueue(1<<30, 1<<20)
		var sent, got [3][]int
		for i, size := range rapid.SliceOfN(rapid.SampledFrom([]int{1, 3, 500, 65_535, 65_536, 65_537, 200_000}), 1, longtest.Pick(4, 20)).Draw(t, "sizes") {
			class := transport.Class(rapid.IntRange(0, 2).Draw(t, "class"))
			q.Put(transport.Frame{Class: min(class, transport.Bulk), Urgent: class == links.Urgent, Data: bytes.Repeat([]byte{byte(class)<<6 | byte(i)}, size)})
			sent[class] = append(sent[class], i, size)
		}
		var wire []byte
		for batch := q.Take(nil); len(batch) > 0; batch = q.Take(batch[:0]) {
			pieces, _ := encodeSlices(nil, nil, batch)
			wire = append(wire, bytes.Join(pieces, nil)...)
			wire = append(wire, ping...)
		}
		for f := readerOf(wire); ; {
			data, err := f.next()
			if errors.Is(err, io.EOF) {
				require.EqualValues(t, len(wire), f.consumed)
				break
			}
			require.NoError(t, err)
			if data != nil {
				require.Equal(t, bytes.Repeat(data[:1], len(data)), data)
				got[data[0]>>6] = append(got[data[0]>>6], int(data[0]&0x3f), len(data))
			}
		}
		require.Equal(t, sent, got)
	})
}

func TestFramingErrors(t *testing.T) {
	part := make([]byte, links.SliceBytes)
	for _, c := range []struct {
		name string
		wire []byte
		want error
	}{
		{"oversize control", header(false, 1<<20+1), transport.ReasonOversize},
		{"oversize bulk", header(true, 1<<20+1), transport.ReasonOversize},
		{"largest that can be said", header(true, 1<<31-1), transport.ReasonOversize},
		{"rest repeats the whole", bytes.Join([][]byte{header(true, 100_000), part, header(true, 100_000)}, nil), transport.ReasonMalformed},
		{"rest too short", bytes.Join([][]byte{header(true, 100_000), part, header(true, 1)}, nil), transport.ReasonMalformed},
		{"rest beyond the limit", bytes.Join([][]byte{header(true, 100_000), part, header(true, 1<<20+1)}, nil), transport.ReasonMalformed},
		{"ends within a header", header(false, 5)[:3], io.ErrUnexpectedEOF},
		{"ends within a frame", append(header(false, 5), 1, 2), io.ErrUnexpectedEOF},
		{"ends between slices", append(header(true, 100_000), part...), io.EOF},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := readerOf(c.wire)
			for {
				data, err := f.next()
				require.Nil(t, data)
				if err != nil {
					require.ErrorIs(t, err, c.want)
					return
				}
			}
		})
	}
}

// A large frame that was only announced costs no more memory than allocMax.
func TestAnnouncementCostsLittle(t *testing.T) {
	f := readerOf(header(true, 1<<20), []byte{1})
	_, err := f.next()
	require.Error(t, err)
	require.LessOrEqual(t, cap(f.partial[1].data), f.allocMax)
}

// The buffer of an unfinished frame has at most four times the bytes received (spec D1).
func TestBufferGrowsWithTheBytesReceived(t *testing.T) {
	const size, count = 1 << 20, 4
	var wire [][]byte
	for i := range count {
		wire = append(wire, header(true, size-i*links.SliceBytes), make([]byte, links.SliceBytes))
	}
	f := readerOf(wire...)

	for range count {
		_, err := f.next()

		require.NoError(t, err)
		require.LessOrEqual(t, cap(f.partial[1].data), 4*int(f.consumed))
	}
}

// The memory of a client whose link has ended is outside the budget, so nothing more is allocated for it (spec D2).
func TestEndedLinkAllocatesNothing(t *testing.T) {
	l, err := arrive(plainVictim(t), scripted(helloOf(attacker)))
	require.NoError(t, err)
	f := readerOf(whole)
	f.intake = links.NewIntake(l.queue, l.done, timeTurn)
	l.end(transport.ReasonCut)

	_, err = f.next()

	require.ErrorIs(t, err, net.ErrClosed)
	require.Zero(t, cap(f.partial[1].data))
}

// The buffer for a large frame is allocated in one step if recent frames were as large, even if small frames came in
// between.
func TestAllocationFollowsRecentFrames(t *testing.T) {
	var wire [][]byte
	for range 12 {
		wire = append(wire, header(true, 5), make([]byte, 5), header(true, links.SliceBytes), make([]byte, links.SliceBytes))
	}
	f := readerOf(wire...)
	two := func() {
		for range 2 {
			if data, err := f.next(); data == nil || err != nil {
				t.Fatal(err)
			}
		}
	}
	two()
	require.LessOrEqual(t, testing.AllocsPerRun(10, two), 2.0)
}

func TestLargestFrameIsAccepted(t *testing.T) {
	f := readerOf(header(false, 1<<20), make([]byte, links.SliceBytes))
	data, err := f.next()
	require.NoError(t, err)
	require.Nil(t, data, "not complete")
}

func FuzzFrameReader(f *testing.F) {
	f.Add(append(header(false, 3), "abc"...))
	f.Add(append(header(true, 100_000), 1, 2, 3))
	f.Add(bytes.Join([][]byte{ping, header(true, 5), {1, 2, 3, 4, 5}, header(false, 1<<20+1)}, nil))
	f.Fuzz(func(t *testing.T, wire []byte) {
		r := readerOf(wire)
		for {
			data, err := r.next()
			held := cap(data)
			for _, p := range r.partial {
				held += cap(p.data)
			}
			if held > 2*r.allocMax+4*int(r.consumed) || len(data) > r.max { // memory is proportional to the bytes received
				t.Fatalf("%d bytes held after %d, frame of %d", held, r.consumed, len(data))
			}
			if err != nil {
				break
			}
		}
		require.LessOrEqual(t, r.consumed, uint64(len(wire)))
	})
}
