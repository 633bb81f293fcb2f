package logstore

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
)

// The decided chain is found by the heads of entries, and payloads are read one by one. So a read costs what is asked
// for, and not what else is in the log.

// headBytes is how much is read of each entry to find the chain: the header of a block, and all of a short one, which
// is not read a second time.
const headBytes = 1 << 10

// blocks returns the blocks logged from first to last, which may lie on several chains. Their payloads are not parsed
// yet, or nil: see LoadPayload.
func (s *Store) blocks(first, last message.Seq) (list []core.RestoredBlock, err error) {
	heads, err := s.log.Heads(uint64(first), uint64(last), headBytes)
	if err != nil {
		return nil, readError(first, err)
	}
	for _, e := range heads {
		if len(e.Data) == 0 || e.Data[0] != entryBlock {
			continue
		}
		b, err := parseHead(e.Data[1:], len(e.Data) < headBytes)
		if err != nil {
			return nil, readError(message.Seq(e.Index), err)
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

// readError says which block could not be read.
func readError(seq message.Seq, err error) error {
	if errors.Is(err, storage.ErrTruncated) {
		err = fmt.Errorf("%w: %w", ErrTruncated, err)
	}
	return fmt.Errorf("pbft: block %d in the log: %w", seq, err)
}

// raw returns the payload of a block, which it reads unless the block was short.
func (s *Store) raw(parent message.Digest, b *message.Block) ([]byte, error) {
	if b.Payload != nil {
		return b.Payload.Raw, nil
	}
	head := wire.AppendBlockHead([]byte{entryBlock}, parent, &b.Header)
	entries, err := s.log.Entries(uint64(b.Header.Seq), head...)
	if err == nil && len(entries) == 0 {
		err = errMissing
	}
	if err != nil {
		return nil, readError(b.Header.Seq, err)
	}
	_, _, raw, err := wire.DecodeBlock(entries[0][1:])
	if err != nil {
		return nil, readError(b.Header.Seq, err)
	}
	return raw, nil
}

// LoadPayload reads and parses the payload of a block that was found.
func (s *Store) LoadPayload(parent message.Digest, b *message.Block) error {
	raw, err := s.raw(parent, b)
	if err != nil {
		return err
	}
	if b.Payload, err = parsePayload(&b.Header, raw); err != nil {
		return readError(b.Header.Seq, err)
	}
	return nil
}

// toCheckpoint returns the decided blocks after from up to the next stable checkpoint in the log, without their
// payloads, and its certificate.
func (s *Store) toCheckpoint(from message.Point) ([]core.RestoredBlock, *message.CheckpointCert, error) {
	if err := s.follows(from.Seq); err != nil {
		return nil, nil, err
	}
	var found []core.RestoredBlock
	for at := from.Seq; ; {
		end := at - at%s.interval + s.interval
		if uint64(end) > s.log.Last() {
			return nil, nil, fmt.Errorf("%w: no stable checkpoint after %d", ErrTruncated, from.Seq)
		}
		blocks, err := s.blocks(at+1, end)
		if err != nil {
			return nil, nil, err
		}
		found, at = append(found, blocks...), end
		stable, err := s.stable(end)
		if errors.Is(err, errMissing) {
			continue
		}
		if err != nil {
			return nil, nil, readError(end, err)
		}
		list, err := IndexOf(found).Between(from, stable.Point())
		return list, stable, err
	}
}

// stable reads the checkpoint certificate of seq. The newest is written to its slot and then as an entry, and a crash
// may have come between the two.
func (s *Store) stable(seq message.Seq) (*message.CheckpointCert, error) {
	encoded := s.log.State(slotStable)
	entries, err := s.log.Entries(uint64(seq), entryStable)
	if err != nil && !IsLost(err) {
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

// Certificate returns the checkpoint certificate of seq, or nil if the log cannot show one.
func (s *Store) Certificate(seq message.Seq) *message.CheckpointCert {
	cert, _ := s.stable(seq)
	return cert
}

// Decided calls f for each decided block above from up to the seq end, as far as the stable checkpoint and the commit
// certificate of res prove them.
func (s *Store) Decided(from message.Point, res *core.Restored, end message.Seq, f func(*core.Decided) error) error {
	for from.Seq < end {
		var (
			blocks []core.RestoredBlock
			err    error
		)
		switch {
		case from.Seq < res.State.Low.Seq:
			blocks, _, err = s.toCheckpoint(from)
		case res.Commit != nil && res.Commit.Seq > from.Seq:
			blocks, err = s.Tail(from, res.Commit)
		default:
			return nil
		}
		if err != nil {
			return err
		}
		for i := range blocks {
			b := decided(&blocks[i]) // a copy, so that its payload is freed when f is done with it
			if b.Block.Header.Seq > end {
				return nil
			}
			if err := s.LoadPayload(b.Parent, &b.Block); err != nil {
				return err
			}
			from = b.Point
			if err := f(&b); err != nil {
				return err
			}
		}
	}
	return nil
}

// Tail returns the decided blocks after from up to what cert decides, without their payloads.
func (s *Store) Tail(from message.Point, cert *message.CommitCert) ([]core.RestoredBlock, error) {
	blocks, err := s.blocks(from.Seq+1, cert.Seq)
	if err != nil {
		return nil, err
	}
	return IndexOf(blocks).Between(from, cert.Point())
}

// Answer answers a FETCH with blocks that are no longer in memory (spec N9, C4). The receiver checks the payloads.
func (s *Store) Answer(q core.Serve, bytesMax int) (*message.Blocks, error) {
	blocks, stable, err := s.toCheckpoint(message.Point{Seq: q.From})
	if err != nil {
		return nil, s.checkLost(q.From, err)
	}
	m := core.Answer(q, blocks, stable, bytesMax)
	for i := 0; q.Bodies && i < len(m.Blocks); i++ {
		if m.Blocks[i].Raw, err = s.raw(blocks[i].Parent, &blocks[i].Block); err != nil {
			return nil, s.checkLost(blocks[i].Block.Header.Seq-1, err)
		}
	}
	return m, nil
}

// Provable returns decided blocks after from, without their payloads, and the checkpoint certificate that proves them.
// If that is nil, commit proves them. low is the stable checkpoint. There are no blocks while the log cannot prove any.
func (s *Store) Provable(from message.Point, low message.Seq, commit *message.CommitCert) ([]core.RestoredBlock, *message.CheckpointCert, error) {
	if err := s.follows(from.Seq); err != nil {
		return nil, nil, err
	}
	if low > from.Seq {
		blocks, stable, err := s.toCheckpoint(from)
		if err == nil || IsLost(err) || !errors.Is(err, ErrTruncated) {
			return blocks, stable, s.checkLost(from.Seq, err)
		}
	}
	if commit == nil || commit.Seq <= from.Seq {
		return nil, nil, nil
	}
	blocks, err := s.Tail(from, commit)
	if errors.Is(err, errMissing) { // the bodies have not arrived yet
		err = nil
	}
	return blocks, nil, err
}

// Proved returns the next decided blocks after from with a certificate, for a backup (spec K3). low and commit are as
// for Provable. It returns nil if they prove no later block.
func (s *Store) Proved(from, low message.Seq, commit *message.CommitCert, bytesMax int) (*message.Blocks, error) {
	if from >= message.Seq(s.log.Last()) {
		return nil, nil
	}
	blocks, stable, err := s.Provable(message.Point{Seq: from}, low, commit)
	if err != nil || len(blocks) == 0 {
		return nil, err
	}
	m := core.Answer(core.Serve{From: from, Bodies: true}, blocks, stable, bytesMax)
	if stable == nil {
		m.Commit = commit
	}
	for i := 0; i < len(m.Blocks) && err == nil; i++ {
		m.Blocks[i].Raw, err = s.raw(blocks[i].Parent, &blocks[i].Block)
	}
	return m, err
}

// Part returns a part of a snapshot beside the log, as recovery.ReadPart does.
func (s *Store) Part(q *message.FetchState) []byte {
	if files, ok := s.log.(storage.Files); ok {
		return recovery.ReadPart(files, q)
	}
	return nil
}
