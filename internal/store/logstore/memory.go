package logstore

import (
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Memory reads the decided chain back as a Store does, for the simulators, whose records stay in memory. The zero
// Memory is empty.
type Memory struct {
	Blocks Index
	Stable []*message.CheckpointCert // in the order of the log
}

// Add takes the next record of the log.
func (m *Memory) Add(r *core.Record) {
	if cert, ok := r.Message.(*message.CheckpointCert); ok {
		m.Stable = append(m.Stable, cert)
	} else if r.Kind == core.RecordBlock {
		if m.Blocks == nil {
			m.Blocks = Index{}
		}
		m.Blocks.Add(&core.RestoredBlock{Parent: r.Parent, Block: *r.Block})
	}
}

// RemoveBelow removes the blocks below first.
func (m *Memory) RemoveBelow(first message.Seq) {
	maps.DeleteFunc(m.Blocks, func(_ message.Digest, b *core.RestoredBlock) bool { return b.Block.Header.Seq < first })
}

// Certificate returns the newest checkpoint certificate of a block, or nil.
func (m *Memory) Certificate(seq message.Seq) *message.CheckpointCert {
	for _, cert := range slices.Backward(m.Stable) {
		if cert.Seq == seq {
			return cert
		}
	}
	return nil
}

// Decided returns the blocks after from and up to the decided block end, or nil if one of them is missing.
func (m *Memory) Decided(from message.Seq, end message.Point) (list []core.Decided) {
	blocks, _ := m.Blocks.Between(message.Point{Seq: from}, end)
	for i := range blocks {
		list = append(list, decided(&blocks[i]))
	}
	return list
}

// Answer answers a FETCH with the blocks up to the next checkpoint that proves them. It returns nil if there is no such
// checkpoint, or if a block is missing.
func (m *Memory) Answer(q core.Serve, bytesMax int) *message.Blocks {
	var stable *message.CheckpointCert
	for _, cert := range m.Stable {
		if cert.Seq >= q.Last && (stable == nil || cert.Seq < stable.Seq) {
			stable = cert
		}
	}
	if stable == nil {
		return nil
	}
	blocks, err := m.Blocks.Between(message.Point{Seq: q.From}, stable.Point())
	if err != nil {
		return nil
	}
	return core.Answer(q, blocks, stable, bytesMax)
}
