package backup_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// The beginning of a file and the types of its records, as docs/format.md has them.
const (
	head = "2/3 backup\n\x00\x00\x00\x00\x01"

	genesisRecord  = 1
	epochsRecord   = 2
	snapshotRecord = 3
	manifestRecord = 4
	chunkRecord    = 5
	proofRecord    = 6
	blocksRecord   = 7
	endRecord      = 8
	originRecord   = 9
)

type records = [][]byte

func record(kind byte, data []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(data))), data...)
}

// fileOf returns a file with any records, and the right checksum.
func fileOf(list ...[]byte) []byte {
	file := append([]byte(head), slices.Concat(list...)...)
	sum := sha256.Sum256(file)
	return append(file, record(endRecord, sum[:])...)
}

func genesisOf(c *backuptest.Chain) []byte {
	return record(genesisRecord, backuptest.Must(json.Marshal(c.Genesis)))
}

func epochsOf(certs ...message.EpochCert) []byte {
	return record(epochsRecord, message.AppendEpochCerts(nil, certs...))
}

func certOf(c *message.SnapshotCert) []byte {
	return record(snapshotRecord, backuptest.Must(wire.AppendSnapshotCert(nil, c)))
}

func manifestOf(m *snapshot.Manifest) []byte { return record(manifestRecord, m.Append(nil)) }

// snapshotOf returns the records with which a snapshot begins.
func snapshotOf(c *message.SnapshotCert, m *snapshot.Manifest) []byte {
	return slices.Concat(certOf(c), manifestOf(m))
}

func proofOf(m message.Message) []byte {
	return record(proofRecord, backuptest.Must(wire.Append(nil, m)))
}

// blockOf returns the record of one block, after some changes.
func blockOf(c *backuptest.Chain, seq message.Seq, changes ...func(*message.Blocks)) []byte {
	m := &message.Blocks{From: c.Points[seq-1], Blocks: []message.BlockData{c.Blocks[seq]}}
	for _, change := range changes {
		change(m)
	}
	return record(blocksRecord, backuptest.Must(wire.Append(nil, m)))
}

// linkTo adds the link to the next block.
func linkTo(next message.BlockData) func(*message.Blocks) {
	return func(m *message.Blocks) { m.Links = []message.Digest{next.Header.Digest()} }
}

// decidedAsFirst returns the records with which a quorum certifies any block as the first one.
func decidedAsFirst(c *backuptest.Chain, seq message.Seq, raw []byte) []byte {
	h := message.Header{Seq: seq, PayloadKind: message.PayloadBatch}
	h.SetPayload(raw)
	vote := &message.Commit{Seq: seq, Chain: c.Points[0].Chain.Extend(h.Digest())}
	cert := &message.CommitCert{Seq: seq, Chain: vote.Chain, Votes: c.Votes(seq, vote)}
	return slices.Concat(proofOf(cert), blockOf(c, 1, func(m *message.Blocks) { m.Blocks[0] = message.BlockData{Header: h, Raw: raw} }))
}

// requireVerdict checks that a file is refused for a reason, or accepted if that is empty.
func requireVerdict(t *testing.T, c *backuptest.Chain, file []byte, reason, name string) {
	t.Helper()
	_, err := backup.Verify(bytes.NewReader(file), c.Cluster)
	if reason == "" {
		require.NoError(t, err, name)
		return
	}
	require.ErrorIs(t, err, backup.ErrInvalid, name)
	require.ErrorContains(t, err, reason, name)
}

// Records that are valid by themselves are refused in the wrong place (spec K1).
func TestOrderOfRecords(t *testing.T) {
	c := backuptest.New(6, 1)
	genesis, state := genesisOf(c), snapshotOf(c.Snapshot(4, nil, 0))
	commit, prepare := proofOf(c.Commit(2)), proofOf(c.Prepare(2))
	first, second := blockOf(c, 1, linkTo(c.Blocks[2])), blockOf(c, 2)
	const misplaced = "cannot follow"
	for name, test := range map[string]struct {
		list   records
		reason string
	}{
		"decided blocks":                   {records{genesis, commit, first, second}, ""},
		"prepared blocks":                  {records{genesis, prepare, first, second}, ""},
		"no genesis":                       {records{commit, first}, misplaced},
		"a second genesis":                 {records{genesis, commit, first, genesis}, misplaced},
		"an unknown type":                  {records{genesis, commit, first, record(99, nil)}, misplaced},
		"a second snapshot":                {records{genesis, state, state}, misplaced},
		"a snapshot after blocks":          {records{genesis, commit, first, state}, misplaced},
		"a chunk without a snapshot":       {records{genesis, record(chunkRecord, nil)}, misplaced},
		"blocks without a proof":           {records{genesis, first}, misplaced},
		"a proof without blocks":           {records{genesis, commit}, misplaced},
		"a proof after prepared blocks":    {records{genesis, prepare, first, commit, second}, misplaced},
		"an origin that the genesis lacks": {records{genesis, record(originRecord, nil)}, misplaced},
	} {
		requireVerdict(t, c, fileOf(test.list...), test.reason, name)
	}
}

func TestForgedGenesisAndEpochs(t *testing.T) {
	c := backuptest.New(4, 1)
	genesis, text := genesisOf(c), backuptest.Must(json.Marshal(c.Genesis))
	end := c.Replace(4).Epochs.Certs()[0]
	weak := end
	weak.Stable.Votes = end.Stable.Votes[:2]
	fullRecord := slices.Repeat([]message.EpochCert{end}, wire.FrameMax/len(message.AppendEpochCerts(nil, end)))
	const undecodable = "cannot be decoded"
	for name, test := range map[string]struct {
		list   records
		reason string
	}{
		"unchanged":        {records{genesis, epochsOf(end)}, ""},
		"a huge genesis":   {records{record(genesisRecord, append(bytes.Repeat([]byte(" "), 1<<20), text...))}, "the genesis has"},
		"an unknown field": {records{record(genesisRecord, append([]byte(`{"New":1,`), text[1:]...))}, undecodable},
		"trailing text":    {records{record(genesisRecord, slices.Concat(text, text))}, undecodable},
		"no members":       {records{record(genesisRecord, []byte("{}"))}, "the genesis: "},
		"no certificates":  {records{genesis, epochsOf()}, undecodable},
		"a malformed list": {records{genesis, record(epochsRecord, []byte{1})}, undecodable},
		"too many bytes":   {records{genesis, epochsOf(end), epochsOf(fullRecord...)}, undecodable},
		"a repeated end":   {records{genesis, epochsOf(end, weak)}, "out of order"},
		"too few votes":    {records{genesis, epochsOf(weak)}, "does not prove the end"},
	} {
		requireVerdict(t, c, fileOf(test.list...), test.reason, name)
	}
}

func TestForgedSnapshot(t *testing.T) {
	c := backuptest.New(8, 1)
	genesis, chunk := genesisOf(c), record(chunkRecord, []byte("state"))
	cert, manifest := c.Snapshot(4, []byte("state"), 0)
	_, other := c.Snapshot(4, []byte("state"), 1)
	weak := &message.SnapshotCert{Seq: 4, Root: cert.Root, Votes: cert.Votes[:1]}
	moved := &message.SnapshotCert{Seq: 8, Root: cert.Root, Votes: c.Votes(8, &message.Snapshot{Seq: 8, Root: cert.Root})}
	const uncertified, otherManifest = "the certificate of the snapshot", "is not the certified one"
	for name, test := range map[string]struct {
		list   records
		reason string
	}{
		"unchanged":               {records{genesis, snapshotOf(cert, manifest), chunk}, ""},
		"a malformed certificate": {records{genesis, record(snapshotRecord, nil), manifestOf(manifest), chunk}, uncertified},
		"too few votes":           {records{genesis, snapshotOf(weak, manifest), chunk}, uncertified},
		"a malformed manifest":    {records{genesis, certOf(cert), record(manifestRecord, nil), chunk}, otherManifest},
		"another manifest":        {records{genesis, snapshotOf(cert, other), chunk}, otherManifest},
		"another block":           {records{genesis, snapshotOf(moved, manifest), chunk}, otherManifest},
		"another chunk":           {records{genesis, snapshotOf(cert, manifest), record(chunkRecord, []byte("other"))}, "chunk"},
	} {
		requireVerdict(t, c, fileOf(test.list...), test.reason, name)
	}
}

func TestForgedBlocks(t *testing.T) {
	c := backuptest.New(4, 1)
	proof, block := proofOf(c.Commit(1)), blockOf(c, 1)
	changed := func(change func(*message.Blocks)) records { return records{proof, blockOf(c, 1, change)} }
	weak, vote := c.Commit(1), &message.Prepare{Seq: 1, Sig: make([]byte, message.SignatureSize)}
	weak.Votes = weak.Votes[:2]
	const uncertified, malformed, otherHeader = "the certificate of the blocks", "cannot be decoded", "does not match its header"
	for name, test := range map[string]struct {
		list   records
		reason string
	}{
		"unchanged":            {records{decidedAsFirst(c, 1, c.Blocks[1].Raw)}, ""},
		"a malformed proof":    {records{record(proofRecord, nil), block}, uncertified + " after 0: wire"},
		"a vote as the proof":  {records{proofOf(vote), block}, uncertified},
		"too few votes":        {records{proofOf(weak), block}, uncertified},
		"another chain":        {records{proofOf(c.Fork(1).Commit(1)), block}, "not those that their certificate names"},
		"malformed blocks":     {records{proof, record(blocksRecord, nil)}, malformed},
		"no blocks":            {changed(func(m *message.Blocks) { m.Blocks, m.Links = nil, []message.Digest{c.Blocks[1].Header.Digest()} }), malformed},
		"another parent":       {changed(func(m *message.Blocks) { m.From.Chain[0]++ }), malformed},
		"an extra vote":        {changed(func(m *message.Blocks) { m.Prepare = vote }), malformed},
		"an extra decision":    {changed(func(m *message.Blocks) { m.Commit = weak }), malformed},
		"an extra checkpoint":  {changed(func(m *message.Blocks) { m.Stable = c.Stable(4) }), malformed},
		"another payload":      {changed(func(m *message.Blocks) { m.Blocks[0].Raw = otherPayload(m.Blocks[0].Raw) }), otherHeader},
		"a malformed payload":  {records{decidedAsFirst(c, 1, []byte("no batch"))}, otherHeader},
		"a block out of place": {records{decidedAsFirst(c, 2, c.Blocks[1].Raw)}, otherHeader},
	} {
		requireVerdict(t, c, fileOf(genesisOf(c), slices.Concat(test.list...)), test.reason, name)
	}
}

// otherPayload returns a batch of the same size with another operation.
func otherPayload(raw []byte) []byte {
	request := backuptest.Must(message.ParseBatch(raw)).Requests[0]
	request.Number++
	return backuptest.BlockOf(request).Raw
}

func TestDamagedFraming(t *testing.T) {
	c := backuptest.New(0, 1)
	file := fileOf(genesisOf(c))
	changed := func(i int) []byte {
		b := slices.Clone(file)
		b[i]++
		return b
	}
	for reason, b := range map[string][]byte{
		"does not begin like a backup": changed(0),
		"has format 2":                 changed(len(head) - 1),
		"claims to have":               changed(len(head) + 1),
		"checksum":                     changed(len(file) - 1),
		"other data follows":           slices.Concat(file, []byte{0}),
	} {
		requireVerdict(t, c, b, reason, reason)
	}
}

var errDisk = errors.New("the disk has failed")

// A file that ends early is invalid. A failure to read it is reported as such, and says nothing about the file.
func TestInterruptedReading(t *testing.T) {
	c := backuptest.New(5, 1)
	cert, manifest := c.Snapshot(4, []byte("state"), 0)
	list := records{genesisOf(c), certOf(cert), manifestOf(manifest), record(chunkRecord, []byte("state")), proofOf(c.Commit(5)), blockOf(c, 5)}
	file, cuts := fileOf(list...), []int{0, 1}
	for i := range len(list) + 1 {
		at := len(head) + len(slices.Concat(list[:i]...))
		cuts = append(cuts, at, at+1, at+6)
	}
	for _, cut := range cuts {
		requireVerdict(t, c, file[:cut], "truncated", "a truncated file")

		_, err := backup.Verify(io.MultiReader(bytes.NewReader(file[:cut]), iotest.ErrReader(errDisk)), c.Cluster)
		require.Equal(t, errDisk, err, cut)
	}
}

// NewReader has verified everything that precedes the snapshot's chunks.
func TestNewReaderReadsTheManifest(t *testing.T) {
	c := backuptest.New(8, 1).Replace(4)
	cert, manifest := c.Snapshot(8, nil, 0)
	epochs := epochsOf(c.Epochs.Certs()...)

	r, err := backup.NewReader(bytes.NewReader(fileOf(genesisOf(c), epochs, snapshotOf(cert, manifest))), message.Digest{})
	require.NoError(t, err)
	require.Equal(t, manifest.Root(), r.Summary().Snapshot.Root())

	_, err = backup.NewReader(bytes.NewReader(fileOf(genesisOf(c), snapshotOf(cert, manifest))), c.Cluster)
	require.ErrorIs(t, err, backup.ErrInvalid)
}

// The stream of a snapshot has each byte once, and does not reach into the blocks.
func TestSnapshotStream(t *testing.T) {
	c, state := backuptest.New(5, 1), make([]byte, snapshot.ChunkBytes+1)
	chunks := slices.Concat(record(chunkRecord, state[1:]), record(chunkRecord, state[:1]))
	file := fileOf(genesisOf(c), snapshotOf(c.Snapshot(4, state, 0)), chunks, proofOf(c.Commit(5)), blockOf(c, 5))
	r := backuptest.Must(backup.NewReader(bytes.NewReader(file), c.Cluster))

	for _, want := range []int{len(state), 0, 0, 0} {
		require.EqualValues(t, want, backuptest.Must(io.Copy(io.Discard, r.Snapshot())))
	}

	require.Equal(t, c.Points[5], backuptest.Must(r.Next()).Point)
}

// A true chunk after a false one does not make a Reader forget its error.
func TestReaderErrorsArePermanent(t *testing.T) {
	c := backuptest.New(4, 1)
	file := fileOf(genesisOf(c), snapshotOf(c.Snapshot(4, []byte("state"), 0)), record(chunkRecord, []byte("other")), record(chunkRecord, []byte("state")))
	r := backuptest.Must(backup.NewReader(bytes.NewReader(file), c.Cluster))

	for range 2 {
		state, err := io.ReadAll(r.Snapshot())
		require.ErrorIs(t, err, backup.ErrInvalid)
		require.Empty(t, state)
	}
	_, err := r.Next()
	require.ErrorIs(t, err, backup.ErrInvalid)
}

// A checkpoint belongs only to the block that it names, however the blocks are divided into records.
func TestCheckpointOfABlock(t *testing.T) {
	c := backuptest.New(4, 1)
	var file bytes.Buffer
	w := backuptest.Must(backup.NewWriter(&file, &c.Genesis))
	require.NoError(t, w.Blocks(c.Blocks[1:4], []message.Digest{c.Blocks[4].Header.Digest()}, c.Stable(4)))
	require.NoError(t, w.Blocks(c.Blocks[4:], nil, c.Stable(4)))
	require.NoError(t, w.Close())

	r := backuptest.Must(backup.NewReader(&file, c.Cluster))

	for _, want := range c.Points[1:] {
		b := backuptest.Must(r.Next())
		require.Equal(t, want, b.Point)
		require.Equal(t, want.Seq == 4, b.Stable != nil, want)
	}
}

// A Writer that has refused something accepts the true copy, and its file can be read.
func TestWriterRecoversFromRefusals(t *testing.T) {
	c := backuptest.New(1, 1)
	unsigned := c.Commit(1)
	unsigned.Votes[0].Sig = nil
	var file bytes.Buffer
	w := backuptest.Must(backup.NewWriter(&file, &c.Genesis))

	require.ErrorContains(t, w.Chunk(make([]byte, wire.FrameMax+1)), "a record of 4")
	require.ErrorContains(t, w.Blocks(c.Blocks[1:], nil, unsigned), "the certificate of the blocks after 0")
	require.ErrorContains(t, w.Blocks(c.Blocks[1:], make([]message.Digest, wire.LinksMax+1), c.Commit(1)), "the blocks after 0: wire")
	require.ErrorIs(t, w.Blocks(c.Fork(1).Blocks[1:], nil, c.Commit(1)), backup.ErrInvalid)
	require.NoError(t, w.Blocks(c.Blocks[1:], nil, c.Commit(1)))
	require.NoError(t, w.Close())

	require.Equal(t, c.Points[1], backuptest.Must(backup.Verify(&file, c.Cluster)).Last)
}
