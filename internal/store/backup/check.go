package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// Summary describes a backup, as far as it has been written or read.
type Summary struct {
	Genesis message.Genesis
	Cluster message.Digest
	Epochs  *message.Epochs

	Snapshot *snapshot.Manifest  // nil if the blocks begin at the genesis
	Signers  []message.ReplicaID // of the snapshot
	// Inherited says that the stream of Snapshot is no snapshot, but the backup on which the cluster was founded. The
	// blocks then begin at the cluster's root (spec K8).
	Inherited bool
	Last      message.Point // the last block, which is the snapshot's if none follows it
	// Decided is the last block that a certificate proves to be decided. The blocks from there to Last are prepared,
	// and may have been acknowledged (spec K2).
	Decided    message.Seq
	Blocks     uint64 // the number of blocks after the snapshot
	Operations uint64 // in those blocks
	Again      uint64 // the highest recovery generation among the snapshot and the checkpoint certificates (spec C6)

	Bytes  int64
	Digest message.Digest // the SHA-256 of the file without its last record; zero before the end

	snapshotEpoch message.Epoch          // of the snapshot's certificate
	lastEpoch     message.Epoch          // of the last block's certificate
	stableAgain   uint64                 // like Again, but without the snapshot
	claimed       message.CheckpointBody // the state that the snapshot's manifest names
	newest        message.CheckpointBody // the last state that the snapshot or a checkpoint certifies; zero if there is none
}

// Block is a verified block of a backup.
type Block struct {
	message.Block

	Parent message.Digest
	Point  message.Point
	Stable *message.CheckpointBody // the state after it, if the backup has that checkpoint
}

// Bounds of the records that stay in memory. Epoch certificates never exceed 3 MiB (spec G6).
const (
	genesisBytesMax = 512<<10 + 6*message.InitialDataMax
	epochBytesMax   = 4 << 20
)

// checker holds the rules of a valid backup (spec K1). It is a value: a caller that may have to undo a step takes the
// step on a copy.
type checker struct {
	Summary

	door       *message.Door
	previous   recordType
	epochBytes int
	certified  *message.SnapshotCert
	chunks     int             // of the snapshot, that are still to come
	proof      message.Message // of the next blocks
	proved     message.Point   // the point that it certifies
}

// take checks the next record and returns its blocks, if it has any.
func (c *checker) take(t recordType, data []byte) (blocks []Block, err error) {
	if !c.allows(t) {
		return nil, fmt.Errorf("a record of type %d cannot follow one of type %d here", t, c.previous)
	}
	c.previous = t
	switch t {
	case recordGenesis:
		err = c.takeGenesis(data)
	case recordEpochs:
		err = c.takeEpochs(data)
	case recordSnapshot:
		err = c.takeSnapshot(data)
	case recordManifest:
		err = c.takeManifest(data)
	case recordOrigin:
		err = c.takeOrigin(data)
	case recordChunk:
		err = c.Snapshot.CheckChunk(len(c.Snapshot.Chunks)-c.chunks, data)
		c.chunks--
	case recordProof:
		err = c.takeProof(data)
	case recordBlocks:
		return c.takeBlocks(data)
	case recordEnd:
	}
	return nil, err
}

// allows reports whether a record may come next.
func (c *checker) allows(t recordType) bool {
	switch {
	case c.previous == 0:
		return t == recordGenesis
	case c.previous == recordSnapshot:
		return t == recordManifest
	case c.chunks > 0:
		return t == recordChunk
	case c.previous == recordProof:
		return t == recordBlocks
	case c.previous == recordEnd:
		return false
	case c.Decided < c.Last.Seq: // prepared blocks come last, and have one certificate
		return t == recordBlocks || t == recordEnd
	case c.Genesis.Origin != nil && c.Snapshot == nil: // a restored cluster does not begin with the empty state
		return t == recordEpochs || t == recordSnapshot || t == recordOrigin
	case t == recordSnapshot:
		return c.Snapshot == nil && c.Blocks == 0
	}
	return t == recordEpochs || t == recordProof || t == recordEnd || t == recordBlocks && c.proof != nil
}

func (c *checker) takeGenesis(data []byte) (err error) {
	if len(data) > genesisBytesMax {
		return fmt.Errorf("the genesis has %d bytes", len(data))
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&c.Genesis); err != nil || d.InputOffset() != int64(len(data)) {
		return errors.New("the genesis cannot be decoded; it is damaged, or needs a newer release")
	}
	g := &c.Genesis
	if c.Epochs, err = g.Epochs(crypto.Ed25519{}, nil); err != nil {
		return fmt.Errorf("the genesis: %w", err)
	}
	c.Cluster, c.Last = c.Epochs.Cluster(), c.Epochs.Root()
	c.Decided = c.Last.Seq
	c.door = Validator(g, c.Epochs)
	return nil
}

// Validator returns the validator for the certificates of a cluster with the given history.
func Validator(g *message.Genesis, history *message.Epochs) *message.Door {
	return message.NewDoor(history.Cluster(), history.Members(), crypto.Ed25519{}, !g.Unsigned, g.Limits()).For(history)
}

func (c *checker) takeEpochs(data []byte) error {
	certs, err := message.ParseEpochCerts(data)
	c.epochBytes += len(data)
	if err != nil || len(certs) == 0 || c.epochBytes > epochBytesMax {
		return errors.New("the epoch certificates cannot be decoded")
	}
	for i := range certs {
		if certs[i].Stable.Epoch != c.Epochs.Epoch() { // Extend would skip a repeated one without checking it
			return fmt.Errorf("the certificate of epoch %d is out of order", certs[i].Stable.Epoch)
		}
		if c.Epochs, err = c.Epochs.Extend(crypto.Ed25519{}, certs[i]); err != nil {
			return err
		}
	}
	c.door = c.door.For(c.Epochs)
	return nil
}

func (c *checker) takeSnapshot(data []byte) (err error) {
	if c.certified, err = wire.DecodeSnapshotCert(data); err == nil {
		err = c.door.SnapshotCert(c.certified)
	}
	if err != nil {
		return fmt.Errorf("the certificate of the snapshot: %w", err)
	}
	return nil
}

func (c *checker) takeManifest(data []byte) error {
	m, err := snapshot.ParseManifest(data)
	if err != nil || m.Root() != c.certified.Root || m.Point.Seq != c.certified.Seq {
		return fmt.Errorf("the manifest of the snapshot of block %d is not the certified one", c.certified.Seq)
	}
	if replacesEnd(c.Epochs, m.Point) {
		return fmt.Errorf("the snapshot of block %d is not of the block that ends its epoch", m.Point.Seq)
	}
	c.claimed = message.CheckpointBody{Seq: m.Point.Seq, Chain: m.Point.Chain, State: m.State, Clients: m.Clients}
	c.snapshotEpoch, c.newest, c.Signers = c.certified.Epoch, c.claimed, Signers(c.certified)
	c.Snapshot, c.chunks, c.Last, c.Decided, c.Again = m, len(m.Chunks), m.Point, m.Point.Seq, m.Again
	return nil
}

func (c *checker) takeProof(data []byte) (err error) {
	if c.proof, err = wire.Decode(data); err == nil {
		c.proved, err = CheckProof(c.door, c.proof)
	}
	if err != nil {
		return fmt.Errorf("the certificate of the blocks after %d: %w", c.Last.Seq, err)
	}
	switch p := c.proof.(type) {
	case *message.CheckpointCert:
		c.lastEpoch, c.stableAgain, c.Again = p.Epoch, max(c.stableAgain, p.Again()), max(c.Again, p.Again())
	case *message.CommitCert:
		c.lastEpoch = p.Epoch
	case *message.PrepareCert:
		c.lastEpoch = p.Epoch
	}
	return nil
}

// CheckProof verifies a checkpoint, commit or prepare certificate, and returns the point that it certifies. A prepare
// certificate must be of the validator's epoch, because all blocks of earlier ones are decided.
func CheckProof(door *message.Door, proof message.Message) (message.Point, error) {
	switch p := proof.(type) {
	case *message.CheckpointCert:
		return p.Point(), door.CheckpointCert(p)
	case *message.CommitCert:
		return p.Point(), door.CommitCert(p)
	case *message.PrepareCert:
		return p.Point(), door.PrepareCert(p)
	}
	return message.Point{}, message.ErrCert
}

// takeBlocks checks that blocks continue the chain and that their links lead on to the certified point. The signatures
// of clients are not checked, because the correct members among the certificate's signers have done that.
func (c *checker) takeBlocks(data []byte) ([]Block, error) {
	decoded, _ := wire.Decode(data)
	m, ok := decoded.(*message.Blocks)
	if !ok || len(m.Blocks) == 0 || m.Prepare != nil || m.Commit != nil || m.Stable != nil || m.From != c.Last {
		return nil, fmt.Errorf("the blocks after %d cannot be decoded, or do not follow that block", c.Last.Seq)
	}
	list := make([]Block, len(m.Blocks))
	for i := range m.Blocks {
		h, raw := m.Blocks[i].Header, m.Blocks[i].Raw
		payload, err := message.ParseBatch(raw)
		if err != nil || h.Seq != c.Last.Seq+1 || !h.Names(raw) {
			return nil, fmt.Errorf("block %d does not match its header", c.Last.Seq+1)
		}
		at := message.Point{Seq: h.Seq, Chain: c.Last.Chain.Extend(h.Digest())}
		if replacesEnd(c.Epochs, at) {
			return nil, fmt.Errorf("block %d is not the one that ends its epoch", at.Seq)
		}
		list[i] = Block{Header: h, Payload: payload, Parent: c.Last.Chain, Point: at}
		c.Last, c.Blocks = at, c.Blocks+1
		for k := range payload.Requests {
			c.Operations += uint64(payload.Requests[k].Count())
		}
	}
	if (message.Point{Seq: c.Last.Seq + message.Seq(len(m.Links)), Chain: message.Fold(c.Last.Chain, m.Links)}) != c.proved {
		return nil, fmt.Errorf("blocks %d to %d are not those that their certificate names", m.From.Seq+1, c.Last.Seq)
	}
	if stable, ok := c.proof.(*message.CheckpointCert); ok && len(m.Links) == 0 {
		c.newest = stable.CheckpointBody
		list[len(list)-1].Stable = &stable.CheckpointBody
	}
	if c.proof.Kind() != message.KindPrepareCert {
		c.Decided = c.Last.Seq
	}
	return list, nil
}
