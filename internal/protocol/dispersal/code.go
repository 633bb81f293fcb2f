// Package dispersal erasure-codes blocks, to spread the primary's upload over the links of all members (spec P1, P3,
// P4). The primary encodes the BODY frame into one piece for each backup, and the backups forward their pieces to each
// other. About two thirds of the pieces give the frame back.
//
// The package has no goroutines, locks, clocks or I/O. A driver has three duties:
//
//   - It sends what [Split] returns in place of a BODY that the core has marked for dispersal.
//   - It sends each [Send] of the [Work] that the replica's [Table] returns.
//   - It runs each [Job] outside the protocol loop, and gives the replica the body, or reports [ErrInvalid].
package dispersal

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"

	"github.com/klauspost/reedsolomon"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// Code is the shape of the erasure code in one view (spec P1).
type Code struct {
	Pieces int // one for each member but the primary
	Needed int // so many give the frame back: the fewest backups that form a quorum with the primary

	primary int // its index among the members
}

// CodeOf returns the code that the primary of a view uses.
func CodeOf(members *message.Members, v message.View) Code {
	c, sys := Code{Pieces: members.Len() - 1, primary: members.Index(members.Primary(v))}, members.Quorums()
	if own := sys.Power(c.primary); own < sys.Quorum() {
		backups := make([]int, 0, 32)
		for i := range c.Pieces {
			backups = append(backups, c.member(i))
		}
		c.Needed = sys.Reach(sys.Quorum()-own, backups, func(a, b int) int { return cmp.Compare(sys.Power(b), sys.Power(a)) })
	}
	return c
}

// member returns the index among the members of the backup that gets a piece.
func (c Code) member(piece int) int {
	if piece >= c.primary {
		return piece + 1
	}
	return piece
}

// Usable reports whether blocks can be dispersed: pieces are shorter than the frame, and one of them may be missing.
func (c Code) Usable() bool { return c.Needed >= 2 && c.Needed < c.Pieces }

// Saves reports whether the frame of a piece is at most about three quarters of a body of this size (spec P2).
func (c Code) Saves(size int) bool {
	const head, sibling = 64, 34 // bytes on the wire
	return c.Usable() && 4*(head+sibling*bits.Len(uint(c.Pieces-1))+c.dataBytes(size)) <= 3*size
}

// dataBytes returns the length of each piece's data. The Leopard codes need a multiple of 64.
func (c Code) dataBytes(size int) int { return ((size+c.Needed-1)/c.Needed + 63) &^ 63 }

// encoder returns the coder of a usable code. These choices are part of the wire format. Inverting a matrix takes cubic
// time, so larger clusters use the Leopard codes.
func (c Code) encoder() reedsolomon.Encoder {
	kind := reedsolomon.WithCauchyMatrix()
	if c.Pieces > 128 {
		kind = reedsolomon.WithLeopardGF16(true)
	} else if c.Pieces > 20 {
		kind = reedsolomon.WithLeopardGF(true)
	}
	// The cache of inverses has no bound, and the senders would choose its keys.
	e, err := reedsolomon.New(c.Needed, c.Pieces-c.Needed, kind, reedsolomon.WithInversionCache(false), reedsolomon.WithMaxGoroutines(1))
	must(err)
	return e
}

// must panics if the coder has refused the number or the lengths of pieces, which this package checks before.
func must(err error) {
	if err != nil {
		panic("dispersal: " + err.Error())
	}
}

// Send is a piece and its receivers.
type Send struct {
	Piece *message.Piece
	To    []message.ReplicaID
}

// Split returns the pieces of a body, each with its one receiver. It returns nil if the body must be sent whole,
// because the members are not those of its epoch or have no usable code.
func Split(members *message.Members, body *message.Body) []Send {
	h := &body.Header
	c := CodeOf(members, h.View)
	if h.Epoch != members.Epoch() || !c.Usable() {
		return nil
	}
	const head = 256 // more than the frame needs beside the payload, so that the buffer holds all pieces
	frame, err := wire.Append(make([]byte, 0, c.Pieces*c.dataBytes(head+len(body.Raw))), body)
	if err != nil {
		return nil
	}
	each := c.dataBytes(len(frame))
	shards, pieces, sends := make([][]byte, c.Pieces), make([]*message.Piece, c.Pieces), make([]Send, c.Pieces)
	for i := range pieces {
		shards[i] = frame[i*each : (i+1)*each : (i+1)*each]
		pieces[i] = &message.Piece{Epoch: h.Epoch, View: h.View, Seq: h.Seq, Size: uint32(len(frame)), Data: shards[i]}
		sends[i] = Send{pieces[i], []message.ReplicaID{members.At(c.member(i)).ID}}
	}
	must(c.encoder().Encode(shards))
	message.SealPieces(pieces)
	return sends
}

// ErrInvalid says that pieces which a primary has made do not give one of its bodies, so that primary is faulty.
var ErrInvalid = errors.New("dispersal: the primary's pieces are invalid")

// Job is enough pieces to decode one body. It may be used in any goroutine.
type Job struct {
	message.Rank // the block's epoch, view and seq
	Primary      message.ReplicaID
	Size         int // of the frame, in bytes

	code    Code
	encoder reedsolomon.Encoder
	pieces  []*message.Piece
}

// Run decodes the BODY frame and has it validated as a frame from the primary. It returns [ErrInvalid] if the primary
// is to blame, and otherwise the results of validate (spec P3).
func (j *Job) Run(validate func(from message.ReplicaID, frame []byte) (message.Verified, error)) (message.Verified, error) {
	frame := j.decode()
	m, _ := wire.Decode(frame)
	if b, ok := m.(*message.Body); !ok || j.Rank != (message.Rank{Epoch: b.Header.Epoch, View: b.Header.View, Seq: b.Header.Seq}) {
		return message.Verified{}, fmt.Errorf("%w: they are not a BODY of block %v", ErrInvalid, j.Rank)
	}
	v, err := validate(j.Primary, frame)
	if errors.Is(err, message.ErrForm) {
		err = fmt.Errorf("%w: block %v: %w", ErrInvalid, j.Rank, err)
	}
	return v, err
}

func (j *Job) decode() []byte {
	k, each := j.code.Needed, j.code.dataBytes(j.Size)
	frame, shards := make([]byte, k*each), make([][]byte, j.code.Pieces)
	for i := range k {
		shards[i] = frame[i*each : i*each : (i+1)*each] // a missing shard is decoded in place
	}
	for _, p := range j.pieces {
		shards[p.Index] = p.Data
	}
	must(j.encoder.ReconstructData(shards))
	for i := range k {
		copy(frame[i*each:], shards[i])
	}
	return frame[:j.Size]
}
