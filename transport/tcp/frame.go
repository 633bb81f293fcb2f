package tcp

import (
	"encoding/binary"
	"io"
	"net"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// On the wire, a frame consists of one or more slices, each after a big-endian header of four bytes. The header's top
// bit is the class. The other bits give the number of bytes of the frame that remain, and the slice holds up to
// SliceBytes of them. So the first header of a frame announces its size, and each later header must match the
// remainder. A header with zero remaining bytes is a ping.
//
// If both ends support it, the slices of urgent frames form a third class, whose headers lie between urgentBit and
// bulkBit. Slices of different classes may alternate.
const (
	headerBytes = 4
	bulkBit     = 1 << 31
	urgentBit   = 1 << 30
)

// closeFrame returns the header that an end sends before it closes a connection for a known reason. No frame can have
// this header, and its last byte is the Reason. It may be sent instead of the welcome.
func closeFrame(why transport.Reason) []byte {
	return binary.BigEndian.AppendUint32(nil, closeBits|uint32(why))
}

const closeBits = 0xffffff00

// parseClose returns the error that a closeFrame carries, or nil if the header is of another kind.
func parseClose(header uint32) error {
	switch why := transport.Reason(header); why {
	case transport.ReasonIdentity, transport.ReasonDirection, transport.ReasonNotAdmitted, transport.ReasonClientsFull,
		transport.ReasonReplaced, transport.ReasonEvicted:
		if header >= closeBits {
			return &transport.RefusedError{Reason: why}
		}
	}
	return nil
}

// encodeSlices appends the wire form of a batch to pieces. Headers and short slices are copied to buf; slices of
// recordBytes or more stay where they are, since copying a block costs more than another write.
func encodeSlices(pieces [][]byte, buf []byte, batch []links.Slice) ([][]byte, []byte) {
	from := len(buf)
	for _, s := range batch {
		header := uint32(len(s.Frame) - s.From)
		switch s.Class {
		case transport.Bulk:
			header |= bulkBit
		case links.Urgent:
			header |= urgentBit
		}
		buf = binary.BigEndian.AppendUint32(buf, header)
		data := s.Frame[s.From:s.To]
		if len(data) < recordBytes {
			buf = append(buf, data...)
			continue
		}
		pieces = append(pieces, buf[from:], data)
		from = len(buf)
	}
	if from < len(buf) {
		pieces = append(pieces, buf[from:])
	}
	return pieces, buf
}

// frameReader reassembles the frames of one link.
type frameReader struct {
	r        io.Reader
	max      int // size of the largest frame accepted
	allocMax int // allocated when a frame is announced, unless recent ones of its class were larger
	intake   links.Intake
	meter    *links.Meter
	partial  [3]partial
	consumed uint64
	header   [headerBytes]byte
}

// partial is a frame that has not arrived completely. Its buffer never exceeds the largest of allocMax, twice recentMax
// and four times the bytes received, so a peer cannot make this end allocate much memory just by announcing a large
// frame.
type partial struct {
	data      []byte
	left      int
	counted   bool // the frame counts towards the budget for clients
	recentMax int  // size of the largest frame of this class, reduced by an eighth for each later frame
}

// atRelaxedPing reports whether next has just read a relaxedPing.
func (f *frameReader) atRelaxedPing() bool { return binary.BigEndian.Uint32(f.header[:]) == bulkBit }

// next reads one slice or ping. It returns the frame that the slice completes, in newly allocated memory, or nil.
// After a frame, the caller must call handled.
func (f *frameReader) next() ([]byte, error) {
	if _, err := io.ReadFull(f.r, f.header[:]); err != nil {
		return nil, err
	}
	f.consumed += headerBytes
	header := binary.BigEndian.Uint32(f.header[:])
	if err := parseClose(header); err != nil {
		return nil, err
	}
	class, left := transport.Class(header>>31), int(header&^bulkBit)
	if header > urgentBit && header < bulkBit {
		class, left = links.Urgent, left-urgentBit
	}
	p := &f.partial[class]
	switch {
	case left == 0:
		return nil, nil
	case p.left == 0 && left > f.max:
		return nil, transport.ReasonOversize
	case p.left == 0:
		p.left, p.counted = left, f.intake.Counts(left)
		f.reportArriving()
	case p.left != left:
		return nil, transport.ReasonMalformed
	}
	if p.counted {
		f.intake.Advance(class)
	}
	if err := f.fill(class, min(left, links.SliceBytes)); err != nil || p.left > 0 {
		return nil, err
	}
	data := p.data
	*p = partial{recentMax: max(len(data), p.recentMax-p.recentMax/8)}
	f.intake.Complete(class)
	return data, nil
}

// handled records that the Handler has returned.
func (f *frameReader) handled() {
	f.intake.Handled()
	f.reportArriving()
}

func (f *frameReader) reportArriving() { f.meter.Arriving.Store(f.partial[transport.Bulk].left > 0) }

// fill reads n more bytes of a frame.
func (f *frameReader) fill(class transport.Class, n int) error {
	p := &f.partial[class]
	for n > 0 {
		if len(p.data) == cap(p.data) {
			if err := f.grow(class); err != nil {
				return err
			}
		}
		chunk := p.data[len(p.data):min(len(p.data)+n, cap(p.data))]
		if _, err := io.ReadFull(f.r, chunk); err != nil {
			return err
		}
		p.data = p.data[:len(p.data)+len(chunk)]
		p.left -= len(chunk)
		n -= len(chunk)
		f.consumed += uint64(len(chunk))
	}
	return nil
}

// grow allocates a frame's first buffer, or replaces a full one.
func (f *frameReader) grow(class transport.Class) error {
	p := &f.partial[class]
	size := max(f.allocMax, 4*cap(p.data))
	if !p.counted { // otherwise headers alone could exhaust the budget, and so end the links of other clients
		size = max(size, 2*p.recentMax)
	}
	size = min(size, len(p.data)+p.left)
	if p.counted && !f.intake.Reserve(class, size) {
		return net.ErrClosed
	}
	p.data = append(make([]byte, 0, size), p.data...)
	return nil
}
