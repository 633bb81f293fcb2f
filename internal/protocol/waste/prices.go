package waste

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	frameWork share.Work = 5
	// voteWork is the price of a frame with one signature.
	voteWork = frameWork + 2*share.Signature

	// One unit of work reads plainBytes. It also parses parsedBytes of requests, and finds them in the signature cache.
	plainBytes  = 1024
	parsedBytes = 256

	requestBytesMin = 128 // no signed request is shorter
)

// These mirror the limits of a correct sender.
const (
	repeatsPerFloor = 8    // retransmissions (spec S3)
	repeatedMax     = 1024 // requests that are forwarded again in half a timeout (spec T9)
	cacheTurnover   = 16   // the signature cache holds that many times repeatedMax
)

// Frame describes a member's frame after its validation.
type Frame struct {
	Kind       message.Kind
	Bytes      int
	Signatures int              // that were verified, and not found in a cache
	Stale      bool             // the filter dropped it (spec N8)
	Verified   message.Verified // zero if it was stale or refused
}

// forged reports whether signatures were verified for a frame that was then refused. A correct member's frame is refused
// only for its epoch or its release, which is checked first.
func (f *Frame) forged() bool { return f.Verified.Message() == nil && f.Signatures > 0 }

func (f *Frame) work() share.Work {
	unit := plainBytes
	if !f.Stale && carriesRequests(f.Kind) {
		unit = parsedBytes
	}
	return frameWork + share.Work(f.Bytes/unit) + batchWork(f.Signatures)
}

func carriesRequests(k message.Kind) bool {
	return k == message.KindRequests || k == message.KindBody || k == message.KindBlocks || k == message.KindLeave
}

// batchWork prices signatures. A batch costs one more than it has.
func batchWork(signatures int) share.Work {
	if signatures == 0 {
		return 0
	}
	return share.Work(signatures+1) * share.Signature
}

// fullWork prices bytes as if they were full of signed requests.
func fullWork(bytes int) share.Work { return batchWork(bytes / requestBytesMin) }

// refusedWork prices a client's refused frame. Its signatures are not counted, because clients share batches (spec D2).
func refusedWork(kind message.Kind, bytes int) share.Work {
	if kind == message.KindRequests || kind == message.KindEpoch || kind == message.KindFetchConfirmation {
		return frameWork + fullWork(bytes)
	}
	return frameWork + share.Work(bytes/plainBytes)
}

// unusedWork prices a number of the requests in a valid list, for which some signatures were verified.
func unusedWork(list []message.Request, unused, signatures int) share.Work {
	var bytes, enclosed share.Work
	for i := range list {
		bytes += share.Work(list[i].Size())
		if list[i].EpochBound() { // it carries members' signatures, which are verified each time
			enclosed += share.Work(len(list[i].Op) / message.SignatureSize)
		}
	}
	all := share.Work(len(list)) + bytes/plainBytes + enclosed*share.Signature
	return frameWork + all*share.Work(unused)/share.Work(len(list)) + batchWork(min(signatures, unused))
}

// copyWork prices a request that has come in a frame of its own, in vain.
func copyWork(bytes int) share.Work { return voteWork + 1 + share.Work(bytes/plainBytes) }

// forwardedWork prices the most requests that one of n members forwards for a charge (spec T9).
func forwardedWork(charge, n int) share.Work {
	return share.Work(charge) * copyWork(0) / share.Work(flow.CopyGain*max(n-1, 1)*requestBytesMin)
}

// blockCredit is what a decided block explains: three votes, pieces of twice its size, a copy of each request, and the
// requests that its bytes let a member forward (spec P4, T9).
func blockCredit(b *message.Block, n int) share.Work {
	bytes := int(b.Header.PayloadSize)
	copies := share.Work(len(b.Payload.Requests)) * copyWork(0)
	return 3*voteWork + share.Work(bytes/parsedBytes) + copies + forwardedWork(bytes, n)
}

// creditRate is what each second explains: retransmissions, including a NEW-VIEW, and forwarding (spec S3, T9).
func creditRate(floor clock.Duration, n int) share.Work {
	perFloor := repeatsPerFloor*batchWork(2*n+4) + forwardedWork(2*flow.ColdBytes, n) + 2*repeatedMax
	return perFloor * share.Work(clock.Second) / share.Work(max(floor, clock.Millisecond))
}
