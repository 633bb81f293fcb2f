package pbft

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
)

// history reads the decided chain back from the log. It is safe for concurrent use. It finds the chain by the heads of
// entries and reads payloads one by one, so that it holds and costs what is asked for, not what else stands in the log.
type history struct {
	log   storage.Log
	every message.Seq   // blocks between checkpoints
	first atomic.Uint64 // the log has all decided blocks from here on

	// refetching is not 0 while the replica fetches blocks that are missing below first. The log has all blocks from
	// there up to the last executed one.
	refetching atomic.Uint64
	onLost     func(first message.Seq, why error) // is told when blocks turn out to be lost
}

// headBytes is how much is read of each entry to find the chain: the header of a block, and all of a short one, which
// is not read a second time.
const headBytes = 1 << 10

// blocks returns the blocks logged from first to last, which may lie on several chains. Their payloads are not parsed
// yet, or nil: see load.
func (h *history) blocks(first, last message.Seq) (list []core.RestoredBlock, err error) {
	heads, err := h.log.Heads(uint64(first), uint64(last), headBytes)
	if err != nil {
		return nil, unread(first, err)
	}
	for _, e := range heads {
		if len(e.Data) == 0 || e.Data[0] != entryBlock {
			continue
		}
		b, err := parseHead(e.Data[1:], len(e.Data) < headBytes)
		if err != nil {
			return nil, unread(message.Seq(e.Index), err)
		}
		list = append(list, b)
	}
	return list, nil
}

func parseHead(b []byte, whole bool) (r core.RestoredBlock, err error) {
	if whole {
		r.Block.Payload = new(message.Payload)
		r.Parent, r.Block.Header, r.Block.Payload.Raw, err = wire.DecodeBlock(b)
	} else {
		r.Parent, r.Block.Header, err = wire.DecodeBlockHead(b)
	}
	return r, err
}

// unread says what of the log could not be read.
func unread(seq message.Seq, err error) error {
	if errors.Is(err, storage.ErrTruncated) {
		err = fmt.Errorf("%w: %w", ErrTruncated, err)
	}
	return fmt.Errorf("pbft: block %d in the log: %w", seq, err)
}

// raw returns the payload of a block, which it reads unless the block was short.
func (h *history) raw(parent message.Digest, b *message.Block) ([]byte, error) {
	if b.Payload != nil {
		return b.Payload.Raw, nil
	}
	head := wire.AppendBlockHead([]byte{entryBlock}, parent, &b.Header)
	entries, err := h.log.Entries(uint64(b.Header.Seq), head...)
	if err == nil && len(entries) == 0 {
		err = errMissing
	}
	if err != nil {
		return nil, unread(b.Header.Seq, err)
	}
	_, _, raw, err := wire.DecodeBlock(entries[0][1:])
	if err != nil {
		return nil, unread(b.Header.Seq, err)
	}
	return raw, nil
}

// load reads and parses the payload of a block that was found.
func (h *history) load(parent message.Digest, b *message.Block) error {
	raw, err := h.raw(parent, b)
	if err != nil {
		return err
	}
	if b.Payload, err = parsePayload(&b.Header, raw); err != nil {
		return unread(b.Header.Seq, err)
	}
	return nil
}

// interval returns the decided blocks after from up to the next stable checkpoint in the log, to be loaded, and its
// certificate.
func (h *history) interval(from message.Point) ([]core.RestoredBlock, *message.CheckpointCert, error) {
	if err := h.follows(from.Seq); err != nil {
		return nil, nil, err
	}
	var found []core.RestoredBlock
	for at := from.Seq; ; {
		end := at - at%h.every + h.every
		if uint64(end) > h.log.Last() {
			return nil, nil, fmt.Errorf("%w: no stable checkpoint after %d", ErrTruncated, from.Seq)
		}
		blocks, err := h.blocks(at+1, end)
		if err != nil {
			return nil, nil, err
		}
		found, at = append(found, blocks...), end
		stable, err := h.stable(end)
		if errors.Is(err, errMissing) {
			continue
		}
		if err != nil {
			return nil, nil, unread(end, err)
		}
		list, err := trace(found, stable.Point(), from)
		return list, stable, err
	}
}

// stable reads the checkpoint certificate of seq. The newest is in the log as a state and then as an entry: a crash may
// have come between the two.
func (h *history) stable(seq message.Seq) (*message.CheckpointCert, error) {
	encoded := h.log.State(slotStable)
	entries, err := h.log.Entries(uint64(seq), entryStable)
	if err != nil && !isLost(err) {
		return nil, err
	}
	if n := len(entries); n > 0 {
		encoded = entries[n-1][1:]
	}
	if encoded == nil {
		return nil, errMissing
	}
	m, err := wire.Decode(encoded)
	if err != nil {
		return nil, err
	}
	if cert, ok := m.(*message.CheckpointCert); ok && cert.Seq == seq {
		return cert, nil
	}
	return nil, errMissing
}

// certificate returns the checkpoint certificate of seq, or nil if the log cannot show one.
func (h *history) certificate(seq message.Seq) *message.CheckpointCert {
	cert, _ := h.stable(seq)
	return cert
}

// errMissing says that a certificate stands in the log and a block below it does not: what is decided here may not be
// held here yet (spec M5).
var errMissing = errors.New("pbft: the log lacks a block of the decided chain")

// indexByChain returns blocks by their chain digests.
func indexByChain(blocks []core.RestoredBlock) map[message.Digest]*core.RestoredBlock {
	byChain := make(map[message.Digest]*core.RestoredBlock, len(blocks))
	for i := range blocks {
		byChain[blocks[i].Parent.Extend(blocks[i].Block.Header.Digest())] = &blocks[i]
	}
	return byChain
}

// trace follows a chain through blocks from its end down to from.
func trace(blocks []core.RestoredBlock, end, from message.Point) ([]core.RestoredBlock, error) {
	byChain := indexByChain(blocks)
	list := make([]core.RestoredBlock, end.Seq-from.Seq)
	at := end.Chain
	for i := len(list) - 1; i >= 0; i-- {
		b, ok := byChain[at]
		if !ok {
			return nil, fmt.Errorf("%w: block %d", errMissing, from.Seq+message.Seq(i)+1)
		}
		list[i], at = *b, b.Parent
	}
	if (from.Chain != message.Digest{}) && at != from.Chain {
		return nil, fmt.Errorf("pbft: the log's chain does not lead back to %v", from)
	}
	return list, nil
}

// decided calls f for each decided block above from up to the seq end, as far as the stable checkpoint and the commit
// certificate of res prove them.
func (h *history) decided(from message.Point, res *core.Restored, end message.Seq, f func(message.Point, *core.RestoredBlock) error) error {
	for from.Seq < end {
		var (
			blocks []core.RestoredBlock
			err    error
		)
		switch {
		case from.Seq < res.State.Low.Seq:
			blocks, _, err = h.interval(from)
		case res.Commit != nil && res.Commit.Seq > from.Seq:
			blocks, err = h.tail(from, res.Commit)
		default:
			return nil
		}
		if err != nil {
			return err
		}
		for i := range blocks {
			b := blocks[i] // a copy, so that its payload goes when f is done with it
			if b.Block.Header.Seq > end {
				return nil
			}
			if err := h.load(b.Parent, &b.Block); err != nil {
				return err
			}
			from = message.Point{Seq: b.Block.Header.Seq, Chain: b.Parent.Extend(b.Block.Header.Digest())}
			if err := f(from, &b); err != nil {
				return err
			}
		}
	}
	return nil
}

// tail returns the decided blocks after from up to what cert decides, to be loaded.
func (h *history) tail(from message.Point, cert *message.CommitCert) ([]core.RestoredBlock, error) {
	blocks, err := h.blocks(from.Seq+1, cert.Seq)
	if err != nil {
		return nil, err
	}
	return trace(blocks, cert.Point(), from)
}

// serve answers a pull with blocks that are no longer in memory (spec N9, C4). Whoever asked checks the payloads.
func (h *history) serve(s core.Serve, bytesMax int) (*message.Blocks, error) {
	blocks, stable, err := h.interval(message.Point{Seq: s.From})
	if err != nil {
		return nil, h.checkLost(s.From, err)
	}
	m := core.Answer(s, blocks, stable, bytesMax)
	for i := 0; s.Bodies && i < len(m.Blocks); i++ {
		if m.Blocks[i].Raw, err = h.raw(blocks[i].Parent, &blocks[i].Block); err != nil {
			return nil, h.checkLost(blocks[i].Block.Header.Seq-1, err)
		}
	}
	return m, nil
}
