package wire_test

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
	"github.com/twothirds-bft/twothirds/pbft/wire/wiretest"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

// evidenceKinds are all kinds of evidence (spec E1).
var evidenceKinds = []message.EvidenceKind{1, 2, 3, 4, 5, 6, 7}

// TestGolden pins the encoding of each kind. If it fails, replicas of two releases can no longer communicate: that
// requires a new protocol version, not -rewrite.
func TestGolden(t *testing.T) {
	var got strings.Builder
	line := func(name string, b []byte, err error) {
		require.NoError(t, err, name)
		fmt.Fprintf(&got, "%s %x\n", name, b)
	}
	for _, k := range wiretest.Kinds() {
		b, err := wire.Append(nil, wiretest.Sample(k))
		line(k.String(), b, err)
	}
	for _, k := range evidenceKinds {
		b, err := wire.AppendEvidence(nil, wiretest.SampleEvidence(k))
		line(fmt.Sprintf("EVIDENCE-%d", k), b, err)
	}
	block := wiretest.Sample(message.KindBody).(*message.Body)
	b, err := wire.AppendBlock(nil, block.Parent, &block.Header, block.Raw)
	line("BLOCK", b, err)
	b, err = wire.AppendSnapshotCert(nil, &wiretest.Sample(message.KindHolds).(*message.Holds).Snapshots[0])
	line("CERT-OF-SNAPSHOT", b, err)

	const file = "testdata/golden.txt"
	if *rewrite {
		require.NoError(t, os.WriteFile(file, []byte(got.String()), 0o644))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(want), got.String())
}

// golden returns the encodings in the golden file by name.
func golden(t testing.TB) map[string][]byte {
	f, err := os.Open("testdata/golden.txt")
	require.NoError(t, err)
	defer f.Close()
	out := make(map[string][]byte)
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		name, digits, _ := strings.Cut(lines.Text(), " ")
		out[name], err = hex.DecodeString(digits)
		require.NoError(t, err)
	}
	require.NoError(t, lines.Err())
	return out
}

func TestGoldenDecodes(t *testing.T) {
	frames := golden(t)
	for _, k := range wiretest.Kinds() {
		m, err := wire.Decode(frames[k.String()])
		require.NoError(t, err, k)
		require.Equal(t, wiretest.Sample(k), m)
	}
	for _, k := range evidenceKinds {
		e, err := wire.DecodeEvidence(frames[fmt.Sprintf("EVIDENCE-%d", k)])
		require.NoError(t, err)
		require.Equal(t, wiretest.SampleEvidence(k), e)
	}
}

// TestSchemaKinds checks that the kinds in the published schema have the same numbers as in package message.
func TestSchemaKinds(t *testing.T) {
	title := func(s string) string { return strings.ToUpper(strings.ReplaceAll(s, "-", "_")) }
	names := map[string]string{"PC": "PREPARE_CERT", "CC": "COMMIT_CERT", "STABLE": "CHECKPOINT_CERT"}
	require.Len(t, wirepb.Kind_name, int(message.KindCount))
	for _, k := range wiretest.Kinds() {
		name := title(k.String())
		if other, ok := names[name]; ok {
			name = other
		}
		require.Equal(t, "KIND_"+name, wirepb.Kind_name[int32(k)])
	}
	require.Equal(t, quorum.MembersMax, wire.MembersMax)
}

// TestRoundTrip checks that encoding and decoding preserve any message of any kind, and that Append leaves existing
// bytes unchanged.
func TestRoundTrip(t *testing.T) {
	for _, k := range wiretest.Kinds() {
		t.Run(k.String(), func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				m := wiretest.Of(k).Draw(t, "message")
				b, err := wire.Append([]byte("before"), m)
				require.NoError(t, err)
				frame, ok := bytes.CutPrefix(b, []byte("before"))
				require.True(t, ok)
				got, err := wire.Decode(frame)
				require.NoError(t, err)
				require.Equal(t, m, got)
			})
		})
	}
}

// TestOneReply checks that a single reply is encoded as a list of one.
func TestOneReply(t *testing.T) {
	r := wiretest.Sample(message.KindReply).(*message.Replies).List[1]
	frame, err := wire.Append(nil, &r)
	require.NoError(t, err)
	got, err := wire.Decode(frame)
	require.NoError(t, err)
	require.Equal(t, &message.Replies{List: []message.Reply{r}}, got)
}

func TestRoundTripEvidence(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := wiretest.Evidence().Draw(t, "evidence")
		b, err := wire.AppendEvidence(nil, e)
		require.NoError(t, err)
		got, err := wire.DecodeEvidence(b)
		require.NoError(t, err)
		require.Equal(t, e, got)
	})
}

// TestRoundTripSnapshotCert also checks that a stored certificate has the bytes that it has within a HOLDS.
func TestRoundTripSnapshotCert(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := wiretest.SnapshotCert().Draw(t, "certificate")
		b, err := wire.AppendSnapshotCert([]byte("before"), &c)
		require.NoError(t, err)
		b, ok := bytes.CutPrefix(b, []byte("before"))
		require.True(t, ok)
		got, err := wire.DecodeSnapshotCert(b)
		require.NoError(t, err)
		require.Equal(t, &c, got)
		frame, err := wire.Append(nil, &message.Holds{Snapshots: []message.SnapshotCert{c}})
		require.NoError(t, err)
		require.True(t, bytes.HasSuffix(frame, b))
	})
}

// TestRoundTripBlock also checks that a record is a BODY frame without its kind byte.
func TestRoundTripBlock(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := wiretest.Of(message.KindBody).Draw(t, "body").(*message.Body)
		b, err := wire.AppendBlock(nil, m.Parent, &m.Header, m.Raw)
		require.NoError(t, err)
		parent, h, raw, err := wire.DecodeBlock(b)
		require.NoError(t, err)
		got := &message.Body{Parent: parent, Header: h, Raw: raw}
		require.Equal(t, m, got)
		frame, err := wire.Append(nil, m)
		require.NoError(t, err)
		require.Equal(t, frame[1:], b)
	})
}

// TestBlockHead checks that the head of a record can be decoded from any prefix that contains it.
func TestBlockHead(t *testing.T) {
	full := ^uint64(0)
	longest := message.Header{Epoch: message.Epoch(full), View: message.View(full), Seq: message.Seq(full), PayloadKind: 255, PayloadHash: 255, PayloadSize: 1<<32 - 1}
	require.LessOrEqual(t, len(wire.AppendBlockHead(nil, message.Digest{}, &longest)), wire.BlockHeadMax)
	rapid.Check(t, func(t *rapid.T) {
		m := wiretest.Of(message.KindBody).Draw(t, "body").(*message.Body)
		b, err := wire.AppendBlock(nil, m.Parent, &m.Header, m.Raw)
		require.NoError(t, err)
		head := wire.AppendBlockHead(nil, m.Parent, &m.Header)
		require.True(t, bytes.HasPrefix(b, head))
		n := rapid.IntRange(0, len(b)).Draw(t, "bytes")
		parent, h, err := wire.DecodeBlockHead(b[:n])
		if n < len(head) {
			require.ErrorIs(t, err, wire.ErrMalformed)
			return
		}
		require.NoError(t, err)
		require.Equal(t, m.Parent, parent)
		require.Equal(t, m.Header, h)
	})
}

// TestRetains checks which messages refer to the frame, and that everything else is copied: read buffers of other
// frames are reused, and a mistake would change messages after they were verified.
func TestRetains(t *testing.T) {
	frames := golden(t)
	within := func(frame, part []byte) bool {
		start, at := uintptr(unsafe.Pointer(unsafe.SliceData(frame))), uintptr(unsafe.Pointer(unsafe.SliceData(part)))
		return at >= start && at+uintptr(len(part)) <= start+uintptr(len(frame)) && cap(part) == len(part)
	}
	for _, k := range wiretest.Kinds() {
		frame := frames[k.String()]
		m, err := wire.Decode(frame)
		require.NoError(t, err)
		switch m := m.(type) {
		case *message.Body:
			require.True(t, within(frame, m.Raw))
		case *message.Blocks, *message.Requests: // see TestPartsKeepNoFrame
		case *message.Replies:
			require.True(t, within(frame, m.List[1].Result))
		case *message.State:
			require.True(t, within(frame, m.Data))
		case *message.Read:
			require.True(t, within(frame, m.Queries[0]))
		case *message.Piece:
			require.True(t, within(frame, m.Data))
		case *message.Events:
			require.True(t, within(frame, m.List[0].Data))
		case *message.Answers:
			require.True(t, within(frame, m.List[0]))
		default:
			require.False(t, wire.Retains(frame), k)
			clear(frame)
			require.Equal(t, wiretest.Sample(k), m)
			continue
		}
		require.True(t, wire.Retains(frame), k)
	}
	require.False(t, wire.Retains(nil))
}

// TestRetainsBlock checks that the payload of a log's record refers to the record.
func TestRetainsBlock(t *testing.T) {
	b := golden(t)["BLOCK"]
	_, _, raw, err := wire.DecodeBlock(b)
	require.NoError(t, err)
	require.Same(t, &b[len(b)-1], &raw[len(raw)-1])
}

// unknownKind is a message of a kind that has no format.
type unknownKind message.Kind

func (k unknownKind) Kind() message.Kind { return message.Kind(k) }

// TestUnencodable checks that Append refuses messages without an encoding, and then leaves dst unchanged.
func TestUnencodable(t *testing.T) {
	vote := func(n int) *message.Prepare { return &message.Prepare{Sig: make([]byte, n)} }
	votes := func(n int) []message.CertVote {
		list := make([]message.CertVote, n)
		for i := range list {
			list[i].Sig = make([]byte, message.SignatureSize)
		}
		return list
	}
	request := message.Request{Number: 1, Session: message.SessionID{Seq: 1}}
	long := request
	long.Sig = make([]byte, 256)
	for name, m := range map[string]message.Message{
		"nothing":              nil,
		"unsigned vote":        vote(0),
		"short signature":      vote(63),
		"long signature":       vote(65),
		"bad vote within":      &message.PrepareCert{Votes: []message.CertVote{{}}},
		"bad summary within":   &message.NewView{Changes: []message.ViewChange{{}}, Sig: make([]byte, 64)},
		"bad suspicion within": &message.Leave{Suspects: []message.Suspect{{}}},
		"bad certificate":      &message.Blocks{Commit: &message.CommitCert{Votes: []message.CertVote{{}}}},
		"bad proof":            &message.Leave{Proof: &message.Evidence{First: vote(1)}},
		"suspicion as proof":   &message.Leave{Proof: &message.Evidence{First: &message.Suspect{Sig: make([]byte, 64)}}},
		"too many votes":       &message.CommitCert{Votes: votes(wire.MembersMax + 1)},
		"too many links":       &message.Blocks{Links: make([]message.Digest, wire.LinksMax+1)},
		"too many blocks":      &message.Blocks{Blocks: make([]message.BlockData, wire.BlocksMax+1)},
		"too long":             &message.Body{Raw: make([]byte, wire.FrameMax)},
		"too many snapshots":   &message.Holds{Snapshots: make([]message.SnapshotCert, message.HoldsMax+1)},
		"bad vote in a HOLDS":  &message.Holds{Snapshots: []message.SnapshotCert{{Votes: []message.CertVote{{}}}}},
		"state that is longer": &message.State{Data: make([]byte, wire.FrameMax)},
		"no requests":          &message.Requests{},
		"signature of request": &message.Requests{List: []message.Request{long}},
		"kind 0":               unknownKind(0),
		"kind after the last":  unknownKind(message.KindCount),
		"no queries":           &message.Read{},
		"too many queries":     &message.Read{Queries: make([][]byte, message.BundleMax+1)},
		"no step":              &message.FetchConfirmation{},
	} {
		b, err := wire.Append([]byte("before"), m)
		require.ErrorIs(t, err, wire.ErrMalformed, name)
		require.Equal(t, "before", string(b), name)
	}
	_, err := wire.Append(nil, &message.Requests{List: []message.Request{request}})
	require.NoError(t, err)
	_, err = wire.AppendEvidence(nil, &message.Evidence{Raw: make([]byte, wire.FrameMax+1)})
	require.ErrorIs(t, err, wire.ErrMalformed)
	_, err = wire.AppendEvidence(nil, &message.Evidence{First: vote(0)})
	require.ErrorIs(t, err, wire.ErrMalformed)
	_, err = wire.AppendBlock(nil, message.Digest{}, &message.Header{}, make([]byte, wire.FrameMax))
	require.ErrorIs(t, err, wire.ErrMalformed)
	b, err := wire.AppendSnapshotCert([]byte("before"), &message.SnapshotCert{Votes: votes(wire.MembersMax + 1)})
	require.ErrorIs(t, err, wire.ErrMalformed)
	require.Equal(t, "before", string(b))
}

// TestFullFrame checks that Decode accepts the longest frame and the longest lists that Append can write.
func TestFullFrame(t *testing.T) {
	m := &message.Body{Raw: make([]byte, wire.FrameMax)}
	for ; ; m.Raw = m.Raw[1:] {
		if b, err := wire.Append(nil, m); err == nil {
			require.Len(t, b, wire.FrameMax)
			_, err = wire.Decode(b)
			require.NoError(t, err)
			_, err = wire.Decode(append(b, 0))
			require.ErrorIs(t, err, wire.ErrMalformed)
			break
		}
	}
	lists := &message.Blocks{Blocks: make([]message.BlockData, wire.BlocksMax), Links: make([]message.Digest, wire.LinksMax)}
	b, err := wire.Append(nil, lists)
	require.NoError(t, err)
	_, err = wire.Decode(b)
	require.NoError(t, err)
}
