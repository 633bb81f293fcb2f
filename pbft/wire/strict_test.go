package wire_test

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
	"github.com/twothirds-bft/twothirds/pbft/wire/wiretest"
)

// number and octets return one field in protobuf encoding.
func number(field int, v uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(field)<<3), v)
}

func octets(field int, parts ...[]byte) []byte {
	b := bytes.Join(parts, nil)
	return append(binary.AppendUvarint(binary.AppendUvarint(nil, uint64(field)<<3|2), uint64(len(b))), b...)
}

// padded returns v as a varint of n bytes.
func padded(v uint64, n int) []byte {
	b := binary.AppendUvarint(nil, v)
	for len(b) < n {
		b[len(b)-1] |= 0x80
		b = append(b, 0)
	}
	return b
}

// TestAlteredVote checks that a vote has a single encoding (adversary A26). accepted says whether the generated code
// alone would accept an alternative one.
func TestAlteredVote(t *testing.T) {
	v := wiretest.Sample(message.KindPrepare).(*message.Prepare)
	v.Epoch = 300 // two bytes
	frame, err := wire.Append(nil, v)
	require.NoError(t, err)
	epoch, view, base, seq := number(1, 300), number(2, uint64(v.View)), number(3, uint64(v.Base)), number(4, uint64(v.Seq))
	chain, signer, sig := octets(5, v.Chain[:]), number(6, uint64(v.Signer)), octets(7, v.Sig)
	vote := [][]byte{epoch, view, base, seq, chain, signer, sig}
	require.Equal(t, frame[1:], bytes.Join(vote, nil), "the test's own encoder")
	other := bytes.Repeat([]byte{9}, 64)

	with := func(i int, field ...[]byte) [][]byte { return slices.Concat(vote[:i], field, vote[i+1:]) }
	for _, row := range []struct {
		name     string
		fields   [][]byte
		accepted bool
	}{
		{"unknown field behind", slices.Concat(vote, [][]byte{number(8, 1)}), true},
		{"unknown field before", slices.Concat([][]byte{number(8, 1)}, vote), true},
		{"unknown field of a large number", slices.Concat(vote, [][]byte{octets(1<<28, nil)}), true},
		{"unknown group", slices.Concat(vote, [][]byte{{8<<3 | 3, 8<<3 | 4}}), true},
		{"field twice, same value", with(1, view, view), true},
		{"field twice, last wins", with(1, number(2, 77), view), true},
		{"digest twice, last wins", with(4, octets(5, other[:32]), chain), true},
		{"signature twice at the end", slices.Concat(vote, [][]byte{sig}), true},
		{"two fields swapped", with(0, view, epoch, base, seq, chain, signer, sig)[:7], true},
		{"signature first", slices.Concat([][]byte{sig}, vote[:6]), true},
		{"padded varint", with(0, slices.Concat([]byte{1 << 3}, padded(300, 3))), true},
		{"padded varint of ten bytes", with(0, slices.Concat([]byte{1 << 3}, padded(300, 10))), true},
		{"padded tag", with(0, slices.Concat(padded(1<<3, 2), padded(300, 2))), true},
		{"padded length", with(4, slices.Concat([]byte{5<<3 | 2}, padded(32, 2), v.Chain[:])), true},
		{"tag beyond 32 bits", with(0, slices.Concat(binary.AppendUvarint(nil, 1<<35|1<<3), padded(300, 2))), true},
		{"varint beyond 64 bits", with(0, slices.Concat([]byte{1 << 3}, bytes.Repeat([]byte{0xff}, 9), []byte{0x7f})), true},
		{"varint of eleven bytes", with(0, slices.Concat([]byte{1 << 3}, bytes.Repeat([]byte{0x80}, 10), []byte{1})), false},
		{"32-bit field beyond 32 bits", with(5, number(6, 1<<32|uint64(v.Signer))), true},
		{"default that is there", with(0, number(1, 0)), true},
		{"default behind the value", with(0, epoch, number(1, 0)), true},
		{"digest of 31 bytes", with(4, octets(5, v.Chain[:31])), false},
		{"digest of 33 bytes", with(4, octets(5, v.Chain[:], []byte{0})), false},
		{"digest of no bytes", with(4, octets(5)), false},
		{"no digest", with(4), true},
		{"signature of 63 bytes", with(6, octets(7, v.Sig[:63])), false},
		{"signature of 65 bytes", with(6, octets(7, v.Sig, []byte{0})), false},
		{"no signature", with(6), true},
		{"length beyond the end", with(6, slices.Concat([]byte{7<<3 | 2, 65}, v.Sig)), false},
		{"length beyond 63 bits", with(4, slices.Concat([]byte{5<<3 | 2}, binary.AppendUvarint(nil, 1<<63), v.Chain[:])), false},
		{"number as bytes", with(1, octets(2, []byte{1})), false},
		{"number as fixed 64 bits", with(1, slices.Concat([]byte{2<<3 | 1}, make([]byte, 8))), false},
		{"field number 0", slices.Concat(vote, [][]byte{{0, 0}}), false},
		{"end of no group", slices.Concat(vote, [][]byte{{1<<3 | 4}}), false},
		{"cut off", with(6, sig[:65]), false},
		{"a byte too much", slices.Concat(vote, [][]byte{{0}}), false},
		{"nothing", nil, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			altered := bytes.Join(row.fields, nil)
			require.NotEqual(t, frame[1:], altered)
			err := new(wirepb.Prepare).Unmarshal(altered)
			require.Equal(t, row.accepted, err == nil, "generated code: %v", err)
			m, err := wire.Decode(append([]byte{byte(message.KindPrepare)}, altered...))
			require.ErrorIs(t, err, wire.ErrMalformed)
			require.Nil(t, m)
		})
	}
}

// TestAlteredFrame checks the same for the kind byte and for fields of other kinds. Each row must fail for its own
// reason.
func TestAlteredFrame(t *testing.T) {
	d, sig := make([]byte, 32), make([]byte, 64)
	headerOf := func(fields ...[]byte) []byte { return slices.Concat(append(fields, octets(7, d))...) }
	header, point := headerOf(), octets(2, d)
	vote, ok := bytes.CutPrefix(golden(t)["PREPARE"], []byte{3})
	require.True(t, ok)
	evidence := func(fields ...[]byte) []byte { // in a LEAVE
		return octets(5, slices.Concat(fields...))
	}
	fork := octets(5, d)
	one := message.AppendReplies(nil, make([]message.Reply, 1))
	epochCert := message.AppendEpochCerts(nil, message.EpochCert{})
	for _, row := range []struct {
		name, reason string
		kind         message.Kind
		fields       [][]byte
	}{
		{"kind 0", "unknown kind", 0, [][]byte{vote}},
		{"kind after the last", "unknown kind", message.KindCount, [][]byte{vote}},
		{"kind 255", "unknown kind", 255, [][]byte{vote}},
		{"vote of another kind", "wireType", message.KindCommit, [][]byte{vote}},
		{"payload before the header", "not canonical", message.KindBody, [][]byte{octets(1, d), octets(3, []byte("x")), octets(2, header)}},
		{"payload twice", "not canonical", message.KindBody, [][]byte{octets(1, d), octets(2, header), octets(3, []byte("x")), octets(3, []byte("x"))}},
		{"payload's length padded", "value", message.KindBody, [][]byte{octets(1, d), octets(2, header), {3<<3 | 2, 0x81, 0}, []byte("x")}},
		{"no payload", "not canonical", message.KindBody, [][]byte{octets(1, d), octets(2, header)}},
		{"something behind the payload", "not canonical", message.KindBody, [][]byte{octets(1, d), octets(2, header), octets(3, []byte("x")), number(4, 1)}},
		{"kind of payload beyond 255", "not canonical", message.KindPrePrepare, [][]byte{octets(1, d), octets(2, headerOf(number(4, 257)))}},
		{"kind of hash beyond 255", "not canonical", message.KindPrePrepare, [][]byte{octets(1, d), octets(2, headerOf(number(5, 257)))}},
		{"header in two parts", "not canonical", message.KindPrePrepare, [][]byte{octets(1, d), octets(2, headerOf(number(1, 1))), octets(2, headerOf(number(2, 1)))}},
		{"bool of 2", "not canonical", message.KindFetch, [][]byte{octets(1, point), octets(2, point), number(3, 2)}},
		{"payloads longer than said", "not canonical", message.KindBlocks, [][]byte{octets(1, point), octets(2, octets(1, header), number(2, 3)), octets(7, []byte("four"))}},
		{"payloads shorter than said", "payloads cut off", message.KindBlocks, [][]byte{octets(1, point), octets(2, octets(1, header), number(2, 5)), octets(7, []byte("four"))}},
		{"size of payload beyond 32 bits", "not canonical", message.KindBlocks, [][]byte{octets(1, point), octets(2, octets(1, header), number(2, 1<<32|4)), octets(7, []byte("four"))}},
		{"block without a header", "too short", message.KindBlocks, [][]byte{octets(1, point), octets(2), octets(7)}},
		{"vote without a signature", "too short", message.KindCommitCert, [][]byte{octets(4, d), octets(6)}},
		{"links of no bytes", "wrong length", message.KindCommitCert, [][]byte{octets(4, d), octets(5)}},
		{"no list of replies", "replies", message.KindReply, [][]byte{octets(2)}},
		{"list of no replies", "replies", message.KindReply, [][]byte{octets(2, make([]byte, 4))}},
		{"more replies than said", "replies", message.KindReply, [][]byte{octets(2, slices.Concat(one, []byte{0}))}},
		{"fewer replies than said", "replies", message.KindReply, [][]byte{octets(2, one[:len(one)-1])}},
		{"no batch", "batch", message.KindRequests, [][]byte{octets(3)}},
		{"batch of no requests", "batch", message.KindRequests, [][]byte{octets(3, make([]byte, 4))}},
		{"results from an operation beyond 255", "from", message.KindRequests, [][]byte{number(2, 256), octets(3, batch())}},
		{"proof with an empty header", "not canonical", message.KindLeave, [][]byte{evidence(fork, octets(7, header))}},
		{"proof with an empty message", "not canonical", message.KindLeave, [][]byte{evidence(octets(3), fork)}},
		{"proof with two messages for one", "not canonical", message.KindLeave, [][]byte{evidence(octets(3, octets(3, vote), octets(3, vote)), fork)}},
		{"proof of a kind beyond 255", "not canonical", message.KindLeave, [][]byte{evidence(number(1, 256), fork)}},
		{"four snapshots", "too many", message.KindHolds, [][]byte{bytes.Repeat(octets(2, octets(3, d)), 4)}},
		{"snapshot without a root", "too short", message.KindHolds, [][]byte{octets(2)}},
		{"part beyond 32 bits", "not canonical", message.KindFetchState, [][]byte{octets(2, d), number(3, 1<<32|1)}},
		{"state without data", "not canonical", message.KindState, [][]byte{octets(2, d)}},
		{"something behind the state", "not canonical", message.KindState, [][]byte{octets(2, d), octets(4, d), number(5, 1)}},
		{"certificate twice", "not canonical", message.KindNewView, [][]byte{octets(4, octets(5, d)), octets(4, octets(5, d)), octets(6, sig)}},
		{"field number 0", "malformed: tag", message.KindStatus, [][]byte{number(0, 1)}},
		{"unknown field beside requests", "malformed: tag", message.KindRequests, [][]byte{octets(3, batch()), number(12, 1)}},
		{"unknown field beside replies", "malformed: tag", message.KindReply, [][]byte{octets(2, one), number(12, 1)}},
		{"number as requests", "wireType", message.KindRequests, [][]byte{number(3, 1)}},
		{"number as replies", "wireType", message.KindReply, [][]byte{number(2, 1)}},
		{"epoch certificate cut off", "epoch certificate", message.KindEpoch, [][]byte{octets(2, epochCert[1:])}},
		{"two epoch certificates", "epoch certificate", message.KindEpoch, [][]byte{octets(2, epochCert, epochCert)}},
		{"step cut off", "malformed: step", message.KindFetchConfirmation, [][]byte{octets(1, d)}},
		{"obstacle beyond 255", "obstacle", message.KindConfirmation, [][]byte{octets(1, d), number(2, 256)}},
		{"confirmation with a long signature", "too many", message.KindConfirmation, [][]byte{octets(1, d), octets(6, sig, []byte{0})}},
		{"refusal beyond 255", "refusal", message.KindCertify, [][]byte{octets(4, d), number(5, 256)}},
		{"list of no queries", "malformed: queries", message.KindRead, [][]byte{octets(5, d), octets(6, make([]byte, 4))}},
		{"list of no answers", "malformed: answers", message.KindAnswers, [][]byte{octets(4, make([]byte, 4))}},
		{"long query for a backup", "too many", message.KindFetchBackup, [][]byte{octets(3, make([]byte, message.BackupQueryMax+1))}},
	} {
		t.Run(row.name, func(t *testing.T) {
			m, err := wire.Decode(append([]byte{byte(row.kind)}, bytes.Join(row.fields, nil)...))
			require.ErrorIs(t, err, wire.ErrMalformed)
			require.ErrorContains(t, err, row.reason)
			require.Nil(t, m)
		})
	}
	_, err := wire.Decode(nil)
	require.ErrorIs(t, err, wire.ErrMalformed)
}

// TestAlteredRecord checks the same for the encodings that are stored. Each row adds fields to a valid record, and must
// fail for its own reason.
func TestAlteredRecord(t *testing.T) {
	d := make([]byte, 32)
	block := func(fields []byte) []byte {
		return slices.Concat(octets(1, d), octets(2, fields, octets(7, d)), octets(3))
	}
	for name, decode := range map[string]func(fields []byte) error{
		"block": func(fields []byte) error {
			_, _, _, err := wire.DecodeBlock(block(fields))
			return err
		},
		"head of a block": func(fields []byte) error {
			_, _, err := wire.DecodeBlockHead(block(fields))
			return err
		},
		"evidence": func(fields []byte) error {
			_, err := wire.DecodeEvidence(slices.Concat(fields, octets(5, d)))
			return err
		},
		"certificate of a snapshot": func(fields []byte) error {
			_, err := wire.DecodeSnapshotCert(slices.Concat(fields, octets(3, d)))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, decode(nil))
			require.ErrorContains(t, decode(number(12, 1)), "malformed: tag")
			require.ErrorContains(t, decode(octets(1)), "wireType")
			require.ErrorContains(t, decode(number(1, 0)), "not canonical")
		})
	}
}

// Protobuf merges a message that occurs twice, which must not lift the limit on its votes.
func TestMergedCertificatesInEvidence(t *testing.T) {
	d, sig := make([]byte, 32), make([]byte, 64)
	half := octets(4, octets(5, d), bytes.Repeat(octets(7, octets(3, sig)), wire.MembersMax/2+1))
	newView := octets(8, half, half, octets(6, sig))

	_, err := wire.DecodeEvidence(slices.Concat(octets(3, newView), octets(5, d)))

	require.ErrorContains(t, err, "too many")
}

// TestLengthLimits checks that each decoder accepts the longest encoding, and refuses a canonical one that has one byte
// more (spec D1).
func TestLengthLimits(t *testing.T) {
	d, zeros := make([]byte, 32), make([]byte, wire.FrameMax)
	filled := func(head []byte, field, size int) []byte {
		const tagAndLength = 1 + 4
		return append(head, octets(field, zeros[:size-len(head)-tagAndLength])...)
	}
	for name, decode := range map[string]func(excess int) error{
		"frame": func(excess int) error {
			_, err := wire.Decode(filled([]byte{byte(message.KindBackup)}, 8, wire.FrameMax+excess))
			return err
		},
		"block": func(excess int) error {
			_, _, _, err := wire.DecodeBlock(filled(slices.Concat(octets(1, d), octets(2, octets(7, d))), 3, wire.FrameMax-1+excess))
			return err
		},
		"evidence": func(excess int) error {
			_, err := wire.DecodeEvidence(filled(octets(5, d), 8, wire.FrameMax+excess))
			return err
		},
	} {
		require.NoError(t, decode(0), name)
		require.ErrorIs(t, decode(1), wire.ErrMalformed, name)
	}

	frame, err := wire.Append(nil, &message.Backup{Data: zeros[:wire.FrameMax-6]})
	require.NoError(t, err)
	require.Len(t, frame, wire.FrameMax)
}

// TestEveryByteCounts checks that flipping a bit, or removing or adding bytes, never leaves a frame that decodes to the
// same message.
func TestEveryByteCounts(t *testing.T) {
	for name, b := range golden(t) {
		decode := func(b []byte) (any, error) { return wire.Decode(b) }
		switch {
		case name == "BLOCK":
			decode = func(b []byte) (any, error) {
				parent, h, raw, err := wire.DecodeBlock(b)
				return message.Body{Parent: parent, Header: h, Raw: raw}, err
			}
		case name == "CERT-OF-SNAPSHOT":
			decode = func(b []byte) (any, error) { return wire.DecodeSnapshotCert(b) }
		case strings.HasPrefix(name, "EVIDENCE"):
			decode = func(b []byte) (any, error) { return wire.DecodeEvidence(b) }
		}
		want, err := decode(bytes.Clone(b))
		require.NoError(t, err)
		differs := func(altered []byte, what string, i int) {
			if m, err := decode(altered); err == nil && reflect.DeepEqual(want, m) {
				t.Errorf("%s: %s %d does not count", name, what, i)
			}
		}
		for i := range b {
			for bit := range longtest.Pick(1, 8) {
				altered := bytes.Clone(b)
				altered[i] ^= 1 << ((i + bit) % 8)
				differs(altered, "byte", i)
			}
			differs(bytes.Clone(b[:i]), "what stands behind byte", i)
		}
		_, err = decode(append(bytes.Clone(b), 0))
		require.ErrorIs(t, err, wire.ErrMalformed)
	}
}

// Spec S7.
func TestSlowPrimariesAreLimited(t *testing.T) {
	naming := func(n int) []byte {
		return slices.Concat([]byte{byte(message.KindHealth)}, octets(2, octets(9, bytes.Repeat(octets(2), n))), octets(3))
	}

	_, err := wire.Decode(naming(message.SlowPrimariesMax))
	require.NoError(t, err)
	_, err = wire.Decode(naming(message.SlowPrimariesMax + 1))
	require.ErrorContains(t, err, "too many elements")
	_, err = wire.Append(nil, &message.Health{Waits: &message.Waits{Slow: make([]message.SlowPrimary, message.SlowPrimariesMax+1)}})
	require.ErrorContains(t, err, "too many elements")
}
