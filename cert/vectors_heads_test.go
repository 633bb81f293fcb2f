package cert_test

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// headDraft is a head before it is signed. Its encoding follows docs/proofs.md, and shares no code with the product.
type headDraft struct {
	*draft

	body       message.CheckpointBody
	forge      func() // edits the draft after it is signed
	tamperBody tamper
	tamperVote tamper // of the last vote
}

// newHeadDraft returns a valid head from the middle of an epoch, with as few votes as possible.
func newHeadDraft(epoch int) *headDraft {
	d := &headDraft{draft: newDraft(epoch)}
	d.signers = []ids{{0, 1, 2}, {0, 1, 3}, {2, 3, 4, 5}, {4, 6, 7}}[epoch]
	d.body = message.CheckpointBody{
		Epoch: message.Epoch(epoch), Seq: message.Seq(256*epoch + 128),
		Chain: digestOf("chain"), State: digestOf("state"), Clients: digestOf("sessions"), Members: digestOf("members"),
		Reputation: digestOf("reputation"),
	}
	clear(d.body.Reputation[24:])
	return d
}

// endEpoch makes the head the last one of its epoch.
func (d *headDraft) endEpoch() {
	epoch := int(d.body.Epoch)
	d.body = d.ends[epoch].CheckpointBody
	d.body.Members = listDigest(epoch+1, d.ends[epoch].next)
}

// forgedEnd returns the edit for a head that differs from the known end of its epoch.
func forgedEnd(change func(*message.CheckpointBody)) func(*headDraft) {
	return func(d *headDraft) {
		d.cluster = "known history"
		d.endEpoch()
		change(&d.body)
	}
}

func numberField(n byte, value uint64) []byte {
	if value == 0 {
		return nil
	}
	return binary.AppendUvarint([]byte{8 * n}, value)
}

func bytesField(n byte, value []byte) []byte {
	return append(binary.AppendUvarint([]byte{8*n + 2}, uint64(len(value))), value...)
}

func (d *headDraft) encode(cluster message.Digest) []byte {
	c := &d.body
	votes := d.votes(slices.Concat([]byte("twothirds\x01\x09"), cluster[:], u64(uint64(c.Epoch)), u64(uint64(c.Seq)),
		c.Chain[:], c.State[:], c.Clients[:], c.Members[:], c.Reputation[:], u64(uint64(c.SnapshotSeq)), c.SnapshotRoot[:]))
	if d.forge != nil {
		d.forge()
	}
	body := slices.Concat(numberField(1, uint64(c.Epoch)), numberField(2, uint64(c.Seq)),
		bytesField(3, c.Chain[:]), bytesField(4, c.State[:]), bytesField(5, c.Clients[:]), bytesField(6, c.Members[:]),
		bytesField(7, c.Reputation[:]), numberField(8, uint64(c.SnapshotSeq)), bytesField(9, c.SnapshotRoot[:]))
	b := append([]byte{12}, bytesField(1, d.tamperBody.apply(body))...)
	for i, v := range votes {
		vote := slices.Concat(numberField(1, uint64(v.Signer)), numberField(2, uint64(c.Seq)), bytesField(3, v.Sig))
		if i == len(votes)-1 {
			vote = d.tamperVote.apply(vote)
		}
		b = append(b, bytesField(2, vote)...)
	}
	return d.tamper.apply(b)
}

// splice replaces the bytes from i up to j.
func splice(i, j int, with ...byte) tamper {
	return func(b []byte) []byte { return slices.Replace(b, i, j, with...) }
}

type headCase struct {
	rule, name string
	epoch      int
	edit       func(d *headDraft)
}

// The cluster "known history" knows the ends of the epochs 0 and 1.
var headCases = []headCase{
	{valid, "epoch 0", 0, func(*headDraft) {}},
	{valid, "epoch 1", 1, func(*headDraft) {}},
	{valid, "epoch 2, with power 5 of 6", 2, func(*headDraft) {}},
	{valid, "epoch 3", 3, func(*headDraft) {}},
	{valid, "more votes than needed", 0, func(d *headDraft) { d.signers = ids{0, 1, 2, 3} }},
	{valid, "the largest block", 0, func(d *headDraft) { d.body.Seq = 1<<62 - 1 }},
	{valid, "the first block of an epoch", 1, func(d *headDraft) { d.body.Seq = 257 }},
	{valid, "a snapshot of its block", 0, func(d *headDraft) { d.body.SnapshotSeq, d.body.SnapshotRoot = 128, digestOf("snapshot") }},
	{valid, "after two fixes", 0, func(d *headDraft) { d.body.Reputation[31] = 2 }},
	{valid, "a restored cluster", 0, func(d *headDraft) { d.cluster, d.body.Seq = "restored", 256 }},
	{valid, "the root block of a restored cluster", 0, func(d *headDraft) { d.cluster = "restored" }},
	{valid, "R of order 8", 0, func(d *headDraft) { d.signLast = signWithR(orderEight, publicKey(2)) }},
	{valid, "certificates of later blocks", 1, func(d *headDraft) { d.certs = []int{0, 1, 2} }},
	{valid, "a forged certificate of a later block", 1, func(d *headDraft) { d.certs, d.ends[1].signers = []int{0, 1}, nil }},
	{valid, "a forged certificate after one of a later block", 0, func(d *headDraft) { d.certs, d.ends[1].Seq = []int{0, 1}, 128 }},
	{valid, "a known certificate with another state", 2, func(d *headDraft) { d.cluster, d.ends[1].State = "known history", digestOf("fixed") }},
	{valid, "a certificate twice", 2, func(d *headDraft) { d.certs = []int{0, 0, 1} }},
	{valid, "the last head of an epoch", 0, func(d *headDraft) { d.endEpoch() }},
	{valid, "the last head of an epoch, with its certificate", 0, func(d *headDraft) {
		d.endEpoch()
		d.certs = []int{0}
	}},
	{valid, "the last head of a known epoch", 0, func(d *headDraft) {
		d.endEpoch()
		d.cluster = "known history"
	}},
	{valid, "the newest known epoch, without certificates", 2, func(d *headDraft) { d.cluster, d.certs = "known history", nil }},
	{valid, "only the certificate that is not known", 3, func(d *headDraft) { d.cluster, d.certs = "known history", []int{2} }},
	{valid, "a known certificate without votes", 2, func(d *headDraft) { d.cluster, d.ends[1].signers = "known history", nil }},

	{"head-form", "no bytes", 0, func(d *headDraft) { d.tamper = func([]byte) []byte { return nil } }},
	{"head-form", "another first byte", 0, func(d *headDraft) { d.tamper = flip(0) }},
	{"head-form", "a truncated vote", 0, func(d *headDraft) { d.tamper = shorten }},
	{"head-form", "a byte after the last vote", 0, func(d *headDraft) { d.tamper = lengthen }},
	{"head-form", "a field for epoch 0", 0, func(d *headDraft) { d.tamperBody = splice(0, 0, 8, 0) }},
	{"head-form", "a varint that is too long", 1, func(d *headDraft) { d.tamperBody = splice(1, 2, 0x81, 0) }},
	{"head-form", "a field twice", 1, func(d *headDraft) { d.tamperBody = splice(0, 0, 8, 1) }},
	{"head-form", "the block before the epoch", 1, func(d *headDraft) { d.tamperBody = splice(0, 5, 16, 0x80, 3, 8, 1) }},
	{"head-form", "an unknown field", 0, func(d *headDraft) { d.tamperBody = func(b []byte) []byte { return append(b, 80, 1) } }},
	{"head-form", "no snapshot digest", 0, func(d *headDraft) { d.tamperBody = func(b []byte) []byte { return b[:len(b)-34] } }},
	{"head-form", "a digest of 31 bytes", 0, func(d *headDraft) { d.tamperBody = splice(4, 6, 31) }},
	{"head-form", "a state digest of 31 bytes", 0, func(d *headDraft) { d.tamperBody = splice(38, 40, 31) }},
	{"head-form", "an epoch of 2^64", 1, func(d *headDraft) { d.tamperBody = splice(1, 2, unhex("80808080808080808002")...) }},
	{"head-form", "a byte after a signature", 0, func(d *headDraft) { d.tamperVote = lengthen }},
	{"head-form", "a signature of 63 bytes", 0, func(d *headDraft) { d.tamperVote = splice(6, 8, 63) }},
	{"head-form", "a signer above 2^32", 0, func(d *headDraft) { d.tamperVote = splice(0, 2, numberField(1, 1<<32+2)...) }},
	{"head-form", "1,025 votes", 0, func(d *headDraft) { d.signers = make(ids, 1025) }},

	{"head-history", "another end of a known epoch", 2, func(d *headDraft) { d.cluster, d.ends[1].Chain = "known history", digestOf("fork") }},
	{"head-history", "another last block of a known epoch", 2, func(d *headDraft) { d.cluster, d.ends[1].Seq = "known history", 513 }},
	{"head-history", "other members after a known epoch", 2, func(d *headDraft) { d.cluster, d.ends[1].next = "known history", listOf(2, 1, 1, 1, 1) }},
	{"cert-epoch", "a gap between the certificates", 3, func(d *headDraft) { d.certs = []int{0, 2} }},
	{"head-epoch", "no certificate in epoch 1", 1, func(d *headDraft) { d.certs = nil }},
	{"head-epoch", "the largest epoch", 1, func(d *headDraft) { d.body.Epoch = math.MaxUint64 }},
	{"head-epoch", "a block before the certificate of its epoch", 1, func(d *headDraft) { d.body.Seq = 128 }},
	{"head-ended", "an earlier head of a known epoch", 1, func(d *headDraft) { d.cluster = "known history" }},
	{"head-ended", "retired keys sign a later block", 0, func(d *headDraft) { d.body.Seq, d.certs = 384, []int{0} }},
	{"head-ended", "retired keys sign another last block", 0, forgedEnd(func(c *message.CheckpointBody) { c.Seq++ })},
	{"head-ended", "retired keys sign another chain", 0, forgedEnd(func(c *message.CheckpointBody) { c.Chain[0] ^= 1 })},
	{"head-ended", "retired keys sign another state", 0, forgedEnd(func(c *message.CheckpointBody) { c.State[0] ^= 1 })},
	{"head-ended", "retired keys sign other sessions", 0, forgedEnd(func(c *message.CheckpointBody) { c.Clients[0] ^= 1 })},
	{"head-ended", "retired keys sign other members", 0, forgedEnd(func(c *message.CheckpointBody) { c.Members[0] ^= 1 })},
	{"head-ended", "retired keys sign another generation", 0, forgedEnd(func(c *message.CheckpointBody) { c.Reputation[31] ^= 1 })},
	{"head-ended", "retired keys sign another snapshot", 0, forgedEnd(func(c *message.CheckpointBody) { c.SnapshotRoot[0] ^= 1 })},
	{"head-ended", "retired keys sign another snapshot block", 0, forgedEnd(func(c *message.CheckpointBody) { c.SnapshotSeq++ })},
	{"head-ended", "retired keys send their own certificate too", 0, func(d *headDraft) {
		d.cluster, d.certs, d.ends[0].State = "known history", []int{0}, digestOf("invented")
		d.endEpoch()
	}},
	{"head-block", "block 0", 0, func(d *headDraft) { d.body.Seq = 0 }},
	{"head-block", "block 2^62", 0, func(d *headDraft) { d.body.Seq = 1 << 62 }},
	{"head-block", "the last block of the epoch before", 1, func(d *headDraft) { d.body.Seq = 256 }},
	{"head-snapshot", "a snapshot after its block", 0, func(d *headDraft) { d.body.SnapshotSeq = 129 }},
	{"head-vote-order", "a signer twice", 0, func(d *headDraft) { d.signers = ids{0, 2, 2} }},
	{"head-vote-order", "descending signers", 0, func(d *headDraft) { d.signers = ids{2, 1, 0} }},
	{"head-vote-block", "a vote that names another block", 0, func(d *headDraft) { d.tamperVote = flip(3) }},
	{"head-power", "no votes", 0, func(d *headDraft) { d.signers = nil }},
	{"head-power", "f+1 votes", 0, func(d *headDraft) { d.signers = ids{0, 1} }},
	{"head-power", "exactly two thirds", 2, func(d *headDraft) { d.signers = ids{1, 2, 3, 5} }},
	{"head-power", "the members of the epoch before", 3, func(d *headDraft) { d.signers = ids{2, 3, 4, 5} }},
	{"head-signature", "another cluster with the same keys", 0, func(d *headDraft) { d.signedFor = "restored" }},
	{"head-signature", "a changed state digest", 0, func(d *headDraft) { d.forge = func() { d.body.State[0] ^= 1 } }},
	{"head-signature", "a changed generation", 0, func(d *headDraft) { d.forge = func() { d.body.Reputation[31] = 1 } }},
	{"head-signature", "a changed block", 0, func(d *headDraft) { d.forge = func() { d.body.Seq++ } }},
	{"head-signature", "a quorum and an invalid signature", 0, func(d *headDraft) { d.ballot = ballot{ids{0, 1, 2, 3}, signOther} }},
	{"head-signature", "a quorum and an observer", 1, func(d *headDraft) { d.signers = ids{1, 2, 3, 4} }},
	{"head-signature", "a quorum and a stranger", 0, func(d *headDraft) { d.signers = ids{1, 2, 3, 9} }},
	{"head-signature", "S above L", 0, func(d *headDraft) { d.signLast = signUnreduced }},
}

// appliesToHeads reports whether a rule of the proofs of results is also one for the certificates beside a head.
func appliesToHeads(rule string) bool {
	return strings.HasPrefix(rule, "cert-") && rule != "cert-count" && rule != "cert-repeat"
}

// headVerdict verifies a head as docs/embedding.md does.
func headVerdict(t *testing.T, members *cert.Members, frame, certificates []byte) vector {
	m, errHead := wire.Decode(frame)
	epochs, errEpochs := message.ParseEpochCerts(certificates)
	if errors.Join(errHead, errEpochs) != nil {
		return vector{"error": "malformed"}
	}
	head, _ := m.(*message.CheckpointCert)
	next, err := members.VerifyHead(head, epochs)
	if err != nil {
		return vector{"error": errorName(t, err)}
	}

	encoded, err := wire.Append(nil, head)
	require.NoError(t, err)
	require.Equal(t, frame, encoded)
	return vector{
		"epoch": fmt.Sprint(head.Epoch), "block": fmt.Sprint(uint64(head.Seq)), "state": head.State.Hex(),
		"generation": fmt.Sprint(head.Again()), "known_epoch": fmt.Sprint(next.Epoch()),
	}
}

func (v *vectors) addHead(t *testing.T, c headCase) {
	d := newHeadDraft(c.epoch)
	c.edit(d)
	cluster := v.members[cmp.Or(d.signedFor, d.cluster)].Cluster()
	head, certificates := d.encode(cluster), d.certificates(cluster)
	about := withoutEmpty(vector{"name": c.name, "rule": c.rule, "cluster": d.cluster})
	about["head"], about["certificates"] = hex.EncodeToString(head), hex.EncodeToString(certificates)
	v.Proofs = append(v.Proofs, about.with(headVerdict(t, v.members[d.cluster], head, certificates)))
}

// Every rule that docs/proofs.md has for heads has a vector (spec C1).
func TestHeadVectors(t *testing.T) {
	all := generateClusters(t, "plain", "known history", "restored")
	for _, c := range headCases {
		all.addHead(t, c)
	}
	for _, c := range firstCertificateCases() {
		if appliesToHeads(c.rule) {
			all.addHead(t, headCase{c.rule, c.name, c.epoch, func(d *headDraft) { c.edit(d.draft) }})
		}
	}

	rules := documentedRules(t, "Heads")
	for rule, name := range documentedRules(t, ofResults...) {
		if appliesToHeads(rule) {
			rules[rule] = name
		}
	}
	checkVectors(t, all, rules, "testdata/heads.json")
}
