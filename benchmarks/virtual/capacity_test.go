package virtual

import (
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// shape is what determines the capacity of a cluster. Nothing in this file depends on a run.
type shape struct {
	replicas, megabits int
	delay              time.Duration // one way, between any two regions
	clients, payload   int
}

// What a request and each of its operations add to a block and to a reply, beside the payload.
var (
	requestHead = float64(4 + (&message.Request{Sig: make([]byte, message.SignatureSize)}).Size())
	replyHead   = float64(message.RepliesSize(make([]message.Reply, 1)))
)

const operationHead, resultBytes = 4, 12

func (s *shape) bandwidth() float64 { return float64(s.megabits) * megabit }

// expansion returns how many times longer all pieces of a block are than the block (spec P1).
func (s *shape) expansion() float64 {
	faulty := (s.replicas - 1) / 3
	quorum := (s.replicas+faulty)/2 + 1
	return float64(s.replicas-1) / float64(quorum-1)
}

// bundle returns the number of operations in a request: a client's share of what the links carry in a tenth of a
// second.
func (s *shape) bundle() float64 {
	share := s.bandwidth() / s.expansion() / 10 / float64(s.clients)
	operations := min(share, 64<<10) / float64(s.payload+operationHead)
	return min(max(operations, 1), message.BundleMax)
}

// operationBytes returns what an operation adds to a block.
func (s *shape) operationBytes() float64 {
	return float64(s.payload+operationHead) + requestHead/s.bundle()
}

// capacity returns the operations per second that the primary's outgoing link and its two cores allow. It grants
// nothing for votes, statuses, or the headers of blocks and pieces.
func (s *shape) capacity() float64 {
	bytes := s.operationBytes()
	sent := bytes*s.expansion() + resultBytes + replyHead/s.bundle()

	c := DefaultCosts("tls")
	eachRequest := c.Verify + c.Request + c.Step + 2*(c.Frame+c.Wake)
	eachMB := perByte(c.Hash+c.Wire, int((1+s.expansion())*1e6)) + perByte(c.Log, 1e6) + coding(s.replicas, 1e6)
	work := c.Operation.Seconds() + eachRequest.Seconds()/s.bundle() + eachMB.Seconds()*bytes/1e6

	return min(s.bandwidth()/sent, 2/work)
}

// fairRound returns the time in which a cluster at its capacity serves each client once: one operation, or the
// scheduler's quantum of 1 KiB (spec T10). It is at least the second that a client's window allows (spec X2), and
// includes the six message delays of a dispersed operation.
func (s *shape) fairRound() time.Duration {
	turn := max(1, 1024/s.operationBytes())
	return seconds(max(float64(s.clients)*turn/s.capacity(), 1)) + 6*s.delay
}

// slowdown estimates the processor time of simulating one second at a rate, in seconds. The factors were measured once,
// and only choose which loads are drawn and how long they run.
func (s *shape) slowdown(rate float64) float64 {
	const voteBytes = 300 // to each peer for a block
	n := float64(s.replicas)
	done := min(rate, s.capacity())
	spare := s.bandwidth() * max(1-done/s.capacity(), 0.05)
	blocks := min(done, spare/(n*voteBytes), 64/(3*s.delay.Seconds()+0.06))
	return blocks*n*n*12e-6 + done*s.operationBytes()*(n+4)*0.8e-9 + done*(n+4)*1e-6 + rate*0.4e-6
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
