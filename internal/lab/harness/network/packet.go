package network

import (
	"encoding/binary"
	"slices"
)

// mtu is the size of the largest packet on the emulated wire.
const mtu = 1500

// frame is what a TUN device with segmentation offload reads and writes: a struct virtio_net_hdr and an IPv4 packet. A
// TCP packet may have up to 64 KiB, and then stands for many packets on the wire, at the cost of one system call.
type frame []byte

// Offsets in a frame.
const (
	atSegmentSize = 4 // the payload of each packet on the wire, or 0 if there is only one
	atIP          = 10
	atLength      = atIP + 2
	atProtocol    = atIP + 9
	atChecksum    = atIP + 10
	atDestination = atIP + 16
	atTCP         = atIP + 20
	atSequence    = atTCP + 4
	atDataOffset  = atTCP + 12
	atFlags       = atTCP + 13
)

// valid reports whether the other methods may be called. It rejects IPv6 and IP options.
func (f frame) valid() bool {
	return len(f) >= atTCP && f[atIP] == 0x45 &&
		(f.segmentSize() == 0 || len(f) > atFlags && f.payload() > atFlags && f.payload() < len(f))
}

func (f frame) segmentSize() int { return int(binary.NativeEndian.Uint16(f[atSegmentSize:])) }

// payload returns the offset of TCP's payload.
func (f frame) payload() int { return atTCP + 4*int(f[atDataOffset]>>4) }

// onlyAcknowledges reports whether f is a TCP acknowledgement without data.
func (f frame) onlyAcknowledges() bool {
	const tcp, ack = 6, 0x10
	return f[atProtocol] == tcp && len(f) > atFlags && f[atFlags] == ack && f.payload() == len(f)
}

// onWire returns the number of packets that f stands for, and their total size with IP and TCP headers.
func (f frame) onWire() (packets, bytes int) {
	if f.segmentSize() == 0 {
		return 1, len(f) - atIP
	}
	data := len(f) - f.payload()
	packets = (data + f.segmentSize() - 1) / f.segmentSize()
	return packets, data + packets*(f.payload()-atIP)
}

// slice returns a new frame with the packets from i up to but excluding j. TCP's checksum needs no update, because the
// kernel neither computes nor checks it in an offloaded frame.
func (f frame) slice(i, j int) frame {
	packets, _ := f.onWire()
	if j-i == packets {
		return slices.Clone(f)
	}
	data, size := f[f.payload():], f.segmentSize()
	part := slices.Concat(f[:f.payload()], data[i*size:min(j*size, len(data))])
	be := binary.BigEndian
	be.PutUint32(part[atSequence:], be.Uint32(f[atSequence:])+uint32(i*size))
	if j < packets {
		const fin, psh = 0x01, 0x08
		part[atFlags] &^= fin | psh
	}
	be.PutUint16(part[atLength:], uint16(len(part)-atIP))
	be.PutUint16(part[atChecksum:], 0)
	sum := 0
	for at := atIP; at < atTCP; at += 2 {
		sum += int(be.Uint16(part[at:]))
	}
	be.PutUint16(part[atChecksum:], ^uint16((sum-1)%0xffff+1)) // the one's complement sum
	return part
}
