package ration

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The work of answering a pull is counted in bytes. Reading a block costs about as much as sending blockWork bytes,
// however small it is. A short answer still needs the headers up to the next checkpoint, so it costs at least as much as
// the first headersCharged blocks that it contains or links.
const (
	blockWork      = 16 << 10
	headersCharged = 8
)

// A ration for pulls holds pullBurst more than two whole logs. It grows with the log, and at pullRate.
const (
	pullBurst = 32 << 20
	pullRate  = 1 // bytes per microsecond
)

// Log describes the log from which a replica answers pulls.
type Log struct {
	First, Last message.Seq // of the blocks that it holds
	Size        uint64      // in bytes
	Written     uint64      // bytes that were appended since the replica started
}

// Pulls is one member's ration for pulling blocks (spec N9). A lagging member needs each block once, so the ration never
// slows it down. A faulty one that keeps pulling the same blocks soon gets only as much as the log grows. The zero value
// is a full ration.
type Pulls struct {
	left    int64
	earned  int64 // by the growth of the log up to the last call
	updated clock.Instant
}

// Allows refills the ration, and reports whether the member may have another answer.
func (p *Pulls) Allows(now clock.Instant, log Log) bool {
	whole := work(log.Size, log.Last-min(log.Last, log.First))
	capacity := pullBurst + 2*whole
	earned := work(log.Written, log.Last)
	if p.updated.IsZero() {
		p.left = capacity
	} else {
		waited := int64(now.Sub(p.updated)/clock.Microsecond) * pullRate
		p.left = min(p.left+earned-p.earned+waited, capacity)
	}
	p.earned, p.updated = earned, now
	return p.left > 0
}

// Charge takes an answer from the ration, given its size and the numbers of its blocks and links.
func (p *Pulls) Charge(bytes, blocks, links int) {
	least := int64(min(blocks+links, headersCharged)) * blockWork
	p.left -= max(work(uint64(bytes), message.Seq(blocks)), least)
}

func work(bytes uint64, blocks message.Seq) int64 { return int64(bytes) + int64(blocks)*blockWork }
