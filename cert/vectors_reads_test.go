package cert_test

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/base/longhash"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// readDraft is a read's proof before it is signed. It follows docs/proofs.md, and shares no encoder with the product.
type readDraft struct {
	*draft
	readproof.Question

	client message.PublicKey
	answer []byte

	forge  func()                    // edits the draft after it is signed
	expect func(*readproof.Question) // makes the verifier's question differ from the proof's
}

func numbers(a, b, c uint64) []byte          { return slices.Concat(u64(a), u64(b), u64(c)) }
func event(block uint64, data string) []byte { return append(u64(block), sized([]byte(data))...) }
func answered(data ...[]byte) []byte         { return append([]byte{0}, slices.Concat(data...)...) }

// newReadDraft returns a valid proof with as few votes as possible.
func newReadDraft(topic message.Topic, epoch int) *readDraft {
	d := &readDraft{draft: newDraft(epoch), client: publicKey(99)}
	d.version, d.Topic = 3, topic
	if topic == message.TopicEvents {
		d.Query, d.answer = numbers(1, 5, 7), answered(event(20, "bid 30"), event(22, "sold"))
		return d
	}
	d.Challenge = digestOf("challenge")
	d.signers = []ids{{0, 1, 2}, {0, 1, 3}, {2, 3, 4, 5}, {4, 6, 7}}[epoch]
	d.Query, d.answer = []byte("balance ann"), answered([]byte("40"))
	if topic == message.TopicPosition {
		d.Query, d.answer = nil, answered(numbers(1, 3, 9))
	}
	return d
}

func (d *readDraft) head(members map[string]*cert.Members) []byte {
	cluster := members[cmp.Or(d.signedFor, d.cluster)].Cluster()
	return slices.Concat(cluster[:], u64(uint64(d.epoch)), []byte{byte(d.Topic)}, d.Challenge[:], d.client[:])
}

func (d *readDraft) encode(members map[string]*cert.Members) []byte {
	query, answer := longhash.Sum(d.Query), longhash.Sum(d.answer)
	votes := d.votes(slices.Concat([]byte("twothirds\x01\x4d"), d.head(members), query[:], answer[:]))
	if d.forge != nil {
		d.forge()
	}
	certs := d.certificates(members[d.cluster].Cluster())
	b := slices.Concat([]byte("twothirds"), []byte{d.version}, d.head(members), sized(certs), sized(d.Query), sized(d.answer))
	for _, v := range votes {
		b = slices.Concat(b, u32(uint32(v.Signer)), v.Sig)
	}
	return d.tamper.apply(b)
}

type readCase struct {
	rule, name string
	topic      message.Topic
	epoch      int
	edit       func(d *readDraft)
}

func expectTopic(topic message.Topic) func(*readDraft) {
	return func(d *readDraft) {
		d.expect = func(q *readproof.Question) { q.Topic, q.Challenge = topic, digestOf("challenge") }
	}
}

func otherChallenge(d *readDraft) { d.expect = func(q *readproof.Question) { q.Challenge[31] ^= 1 } }

func zeroChallenge(d *readDraft) { d.Challenge = [32]byte{} }

var readCases = []readCase{
	{valid, "an answer", 0, 0, func(*readDraft) {}},
	{valid, "an answer in epoch 1", 0, 1, func(*readDraft) {}},
	{valid, "an answer with power 5 of 6", 0, 2, func(*readDraft) {}},
	{valid, "the newest known epoch", 0, 2, func(d *readDraft) { d.cluster = "known history" }},
	{valid, "beyond the known history", 0, 3, func(d *readDraft) { d.cluster = "known history" }},
	{valid, "more votes than needed", 0, 0, func(d *readDraft) { d.signers = ids{0, 1, 2, 3} }},
	{valid, "an empty query and answer", 0, 0, func(d *readDraft) { d.Query, d.answer = nil, answered() }},
	{valid, "a binary query and answer", 0, 0, func(d *readDraft) { d.Query, d.answer = []byte("\x00\xff\n"), []byte("\x00\x1b[2J\x80") }},
	{valid, "a long answer", 0, 0, func(d *readDraft) { d.answer = answered(bytes.Repeat([]byte("r"), 4096)) }},
	{valid, "a refusal", 0, 0, func(d *readDraft) { d.answer = []byte("\x01no such account") }},
	{valid, "no queries", 0, 0, func(d *readDraft) { d.answer = []byte{2} }},
	{valid, "an answer that is too long", 0, 0, func(d *readDraft) { d.answer = []byte{3} }},
	{valid, "clients do not sign", 0, 0, func(d *readDraft) { d.cluster = "unsigned" }},
	{valid, "R of order 8", 0, 0, func(d *readDraft) { d.signLast = signWithR(orderEight, publicKey(2)) }},
	{valid, "a position", 1, 0, func(*readDraft) {}},
	{valid, "a position before the first event", 1, 1, func(d *readDraft) { d.answer = answered(numbers(0, 0, 0)) }},
	{valid, "a denied watch", 1, 0, func(d *readDraft) { d.answer = []byte("\x01unknown key") }},
	{valid, "no events", 1, 0, func(d *readDraft) { d.answer = []byte{2} }},
	{valid, "a range", 2, 0, func(*readDraft) {}},
	{valid, "a range with power 2 of 6", 2, 2, func(*readDraft) {}},
	{valid, "a challenge with one bit", 0, 0, func(d *readDraft) { d.Challenge = [32]byte{31: 1} }},
	{valid, "a range with a challenge", 2, 0, func(d *readDraft) { d.Challenge[0] = 1 }},
	{valid, "an empty event with the largest numbers", 2, 0, func(d *readDraft) {
		d.Query, d.answer = numbers(math.MaxUint64, math.MaxUint64-1, math.MaxUint64), answered(event(1<<62-1, ""))
	}},

	{"header", "no bytes", 0, 0, func(d *readDraft) { d.tamper = func([]byte) []byte { return nil } }},
	{"header", "another first byte", 0, 0, func(d *readDraft) { d.tamper = flip(0) }},
	{"header", "version 4", 0, 0, func(d *readDraft) { d.version = 4 }},
	{"header", "the proof of a result", 0, 0, func(d *readDraft) {
		d.tamper = func(b []byte) []byte { return newDraft(0).encode(message.Digest(b[10:])) }
	}},
	{"length", "a truncated key", 0, 0, func(d *readDraft) { d.tamper = func(b []byte) []byte { return b[:114] } }},
	{"length", "a query of 4 GiB", 0, 0, func(d *readDraft) {
		d.tamper = func(b []byte) []byte { return slices.Replace(b, 119, 123, u32(math.MaxUint32)...) }
	}},
	{"length", "a truncated answer", 0, 0, func(d *readDraft) { d.signers, d.tamper = nil, shorten }},
	{"length", "a truncated vote", 0, 0, func(d *readDraft) { d.signers, d.tamper = ids{0, 1, 2, 3}, shorten }},
	{"length", "a byte after the last vote", 0, 0, func(d *readDraft) { d.tamper = lengthen }},
	{"answer-form", "no code", 0, 0, func(d *readDraft) { d.answer = nil }},
	{"answer-form", "code 4", 0, 0, func(d *readDraft) { d.answer[0] = 4 }},
	{"vote-order", "a signer twice", 0, 0, func(d *readDraft) { d.signers = ids{0, 2, 2} }},
	{"vote-order", "descending signers", 2, 0, func(d *readDraft) { d.signers = ids{2, 0} }},
	{"cluster", "another cluster with the same keys", 0, 0, func(d *readDraft) { d.signedFor = "level" }},
	{"topic", "a position for an answer", 1, 0, expectTopic(0)},
	{"topic", "a range for an answer", 2, 0, func(d *readDraft) {
		d.Challenge = digestOf("challenge")
		expectTopic(0)(d)
	}},
	{"topic", "an answer for a position", 1, 0, func(d *readDraft) {
		d.Topic = 0
		expectTopic(1)(d)
	}},
	{"topic", "an answer for a range", 2, 0, func(d *readDraft) {
		d.Topic, d.signers = 0, ids{0, 1, 2}
		expectTopic(2)(d)
	}},
	{"topic", "topic 3", 3, 0, expectTopic(0)},
	{"history-epoch", "an answer of retired keys", 0, 1, func(d *readDraft) { d.cluster = "known history" }},
	{"history-epoch", "a position of retired keys", 1, 0, func(d *readDraft) { d.cluster = "known history" }},
	{"history-epoch", "a range of retired keys", 2, 1, func(d *readDraft) { d.cluster = "known history" }},
	{"history-fork", "another chain than the known one", 0, 3, func(d *readDraft) { d.cluster, d.ends[1].Chain = "known history", digestOf("fork") }},
	{"history-fork", "other members than the known ones", 2, 2, func(d *readDraft) { d.cluster, d.ends[1].next = "known history", listOf(4, 1) }},
	{"power", "no votes", 0, 0, func(d *readDraft) { d.signers = nil }},
	{"power", "an answer of f+1", 0, 0, func(d *readDraft) { d.signers = ids{0, 2} }},
	{"power", "a refusal of f+1", 0, 0, func(d *readDraft) { d.signers, d.answer[0] = ids{0, 2}, 1 }},
	{"power", "an answer of exactly two thirds", 0, 2, func(d *readDraft) { d.signers = ids{1, 2, 3, 5} }},
	{"power", "former members", 0, 3, func(d *readDraft) { d.signers = ids{0, 1, 2, 3} }},
	{"power", "a position of f+1", 1, 0, func(d *readDraft) { d.signers = ids{0, 2} }},
	{"power", "a range of f signers and an observer", 2, 1, func(d *readDraft) { d.signers = ids{3, 4} }},
	{"signature", "a changed cluster", 0, 0, func(d *readDraft) { d.forge = func() { d.cluster = "level" } }},
	{"signature", "a changed epoch", 0, 0, func(d *readDraft) { d.forge = func() { d.epoch, d.certs = 1, []int{0} } }},
	{"signature", "a changed topic", 1, 0, func(d *readDraft) { d.forge = func() { d.Topic = 0 } }},
	{"signature", "a changed challenge", 0, 0, func(d *readDraft) { d.forge = func() { d.Challenge[0]++ } }},
	{"signature", "a changed client", 0, 0, func(d *readDraft) { d.forge = func() { d.client[0]++ } }},
	{"signature", "a changed query", 0, 0, func(d *readDraft) { d.forge = func() { d.Query[0]++ } }},
	{"signature", "a changed code", 0, 0, func(d *readDraft) { d.forge = func() { d.answer[0]++ } }},
	{"signature", "a changed answer", 0, 0, func(d *readDraft) { d.forge = func() { d.answer[1]++ } }},
	{"signature", "a changed position", 1, 0, func(d *readDraft) { d.forge = func() { d.answer[24]++ } }},
	{"signature", "a changed generation", 2, 0, func(d *readDraft) { d.forge = func() { d.Query = numbers(2, 5, 7) } }},
	{"signature", "renumbered events", 2, 0, func(d *readDraft) { d.forge = func() { d.Query = numbers(1, 6, 8) } }},
	{"signature", "a quorum and an invalid signature", 0, 0, func(d *readDraft) { d.ballot = ballot{ids{0, 1, 2, 3}, signOther} }},
	{"signature", "a quorum and an observer", 0, 1, func(d *readDraft) { d.signers = ids{0, 1, 3, 4} }},
	{"signature", "a quorum and a stranger", 0, 0, func(d *readDraft) { d.signers = ids{0, 1, 2, 9} }},
	{"signature", "S above L", 0, 0, func(d *readDraft) { d.signLast = signUnreduced }},
	{"signature", "a challenge that was changed to zeros", 0, 0, func(d *readDraft) { d.forge = func() { zeroChallenge(d) } }},
	{"challenge", "a replayed answer", 0, 0, otherChallenge},
	{"challenge", "a replayed position", 1, 0, otherChallenge},
	{"challenge", "an answer for a challenge of zeros", 0, 0, zeroChallenge},
	{"challenge", "a position for a challenge of zeros", 1, 0, zeroChallenge},
	{"query", "the answer to another query", 0, 0, func(d *readDraft) { d.expect = func(q *readproof.Question) { q.Query = shorten(q.Query) } }},
	{"query", "an empty query is expected", 0, 0, func(d *readDraft) { d.expect = func(q *readproof.Question) { q.Query = nil } }},
	{"query", "a position with a query", 1, 0, func(d *readDraft) {
		d.Query, d.expect = []byte{0}, func(q *readproof.Question) { q.Query = nil }
	}},
	{"position-form", "a truncated position", 1, 0, func(d *readDraft) { d.answer = shorten(d.answer) }},
	{"position-form", "a byte after the position", 1, 0, func(d *readDraft) { d.answer = lengthen(d.answer) }},
	{"range-form", "a truncated range", 2, 0, func(d *readDraft) { d.Query = shorten(d.Query) }},
	{"range-form", "a byte after the range", 2, 0, func(d *readDraft) { d.Query = lengthen(d.Query) }},
	{"range-form", "an empty range", 2, 0, func(d *readDraft) { d.Query, d.answer = numbers(1, 5, 5), answered() }},
	{"range-form", "a range that wraps around", 2, 0, func(d *readDraft) { d.Query = numbers(1, math.MaxUint64, 1) }},
	{"range-events", "a refusal that looks like events", 2, 0, func(d *readDraft) { d.answer[0] = 1 }},
	{"range-events", "too few events", 2, 0, func(d *readDraft) { d.Query = numbers(1, 5, 1<<32+7) }},
	{"range-events", "too many events", 2, 0, func(d *readDraft) { d.Query = numbers(1, 5, 6) }},
	{"range-events", "a truncated event", 2, 0, func(d *readDraft) { d.answer = shorten(d.answer) }},
	{"range-events", "a byte after the events", 2, 0, func(d *readDraft) { d.answer = lengthen(d.answer) }},
	{"range-events", "a range above 128 KiB", 2, 0, func(d *readDraft) {
		d.answer = answered(event(20, strings.Repeat("a", 65536)), event(22, strings.Repeat("a", 65536-23)))
	}},
}

// certificateCases takes one case for each rule about certificates from those of results.
func certificateCases() (list []readCase) {
	for _, c := range firstCertificateCases() {
		list = append(list, readCase{c.rule, c.name, 0, c.epoch, func(d *readDraft) { c.edit(d.draft) }})
	}
	return append(list,
		readCase{"cert-count", "no certificate in epoch 1", 0, 1, func(d *readDraft) { d.certs = nil }},
		readCase{"cert-count", "a certificate in epoch 0", 0, 1, func(d *readDraft) { d.epoch = 0 }},
	)
}

func provedRead(epoch message.Epoch, client message.PublicKey, code message.AnswerCode, data []byte) vector {
	return vector{"epoch": fmt.Sprint(epoch), "client": hex.EncodeToString(client[:]), "code": fmt.Sprint(code), "data": hex.EncodeToString(data)}
}

// verdicts verify a proof of each topic. No Go program reads proved events, so their last rules are only here.
var verdicts = [...]func(*cert.Members, []byte, readproof.Question) (vector, error){answerVerdict, positionVerdict, rangeVerdict}

func answerVerdict(m *cert.Members, proof []byte, q readproof.Question) (vector, error) {
	a, err := cert.VerifyAnswer(m, proof, q.Challenge, q.Query)
	if err != nil {
		return nil, err
	}
	data, err := a.Data()
	if refusal, ok := errors.AsType[*cert.RefusalError](err); ok && data == nil {
		return provedRead(a.Epoch(), a.Client(), refusal.Code, []byte(refusal.Reason)), nil
	}
	return provedRead(a.Epoch(), a.Client(), message.AnswerOK, data), err
}

func positionVerdict(m *cert.Members, proof []byte, q readproof.Question) (vector, error) {
	p, err := cert.VerifyRead(m, proof, q.Topic)
	if err != nil {
		return nil, err
	}
	if p.Challenge != q.Challenge || q.Challenge == [32]byte{} || len(p.Query) > 0 {
		return nil, cert.ErrMismatch
	}
	code, data := p.Outcome()
	v := provedRead(p.Epoch, p.Client, code, data)
	if code != message.AnswerOK {
		return v, nil
	}
	at, ok := reads.ParsePosition(data)
	if !ok {
		return nil, cert.ErrMalformed
	}
	return v.with(vector{"generation": fmt.Sprint(at.Generation), "removed": fmt.Sprint(at.Removed), "last": fmt.Sprint(at.Last)}), nil
}

func rangeVerdict(m *cert.Members, proof []byte, q readproof.Question) (vector, error) {
	p, err := cert.VerifyRead(m, proof, q.Topic)
	if err != nil {
		return nil, err
	}
	r, ok := reads.ParseRange(p.Query)
	code, data := p.Outcome()
	count := uint64(0)
	for rest := data; ok && len(rest) > 0; count++ {
		_, rest, ok = readproof.CutSized(rest[min(8, len(rest)):])
	}
	if !ok || code != message.AnswerOK || len(data) > message.EventsMax || count != r.Last-r.After {
		return nil, cert.ErrMalformed
	}
	v := provedRead(p.Epoch, p.Client, code, data)
	return v.with(vector{"generation": fmt.Sprint(r.Generation), "after": fmt.Sprint(r.After), "last": fmt.Sprint(r.Last)}), nil
}

func (v *vectors) addRead(t *testing.T, c readCase) {
	d := newReadDraft(c.topic, c.epoch)
	c.edit(d)
	proof := d.encode(v.members)
	q := d.Question
	if d.expect != nil {
		d.expect(&q)
	}
	about := withoutEmpty(vector{"name": c.name, "rule": c.rule, "cluster": d.cluster, "topic": fmt.Sprint(q.Topic)})
	about["proof"] = hex.EncodeToString(proof)
	if q.Topic != message.TopicEvents {
		about["challenge"], about["query"] = hex.EncodeToString(q.Challenge[:]), hex.EncodeToString(q.Query)
	}
	proved, err := verdicts[q.Topic](v.members[d.cluster], proof, q)
	if err != nil {
		proved = vector{"error": errorName(t, err)}
	}
	v.Proofs = append(v.Proofs, about.with(proved))
}

// Every rule that docs/proofs.md has for reads has a vector (spec Q7, W9).
func TestReadVectors(t *testing.T) {
	all := generateClusters(t, "plain", "known history", "unsigned", "level")
	for _, c := range slices.Concat(readCases, certificateCases()) {
		all.addRead(t, c)
	}
	rules := documentedRules(t, "Proofs of reads")
	for rule, name := range documentedRules(t, ofResults...) {
		if strings.HasPrefix(rule, "cert-") {
			rules[rule] = name
		}
	}
	checkVectors(t, all, rules, "testdata/reads.json")
}

func TestEncodeIsTheDocumentedFormat(t *testing.T) {
	proof := newReadDraft(message.TopicEvents, 2).encode(generateClusters(t, "plain").members)
	p, err := readproof.Parse(proof)
	require.NoError(t, err)
	require.Equal(t, proof, p.Encode())
}
