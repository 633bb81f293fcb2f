package cert_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"math/big"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file signs and encodes proofs for the test vectors. Unlike a Collector, it also makes those that break a rule.

type ids = []message.ReplicaID

func digestOf(values ...any) message.Digest { return sha256.Sum256(fmt.Append(nil, values...)) }

func privateKey(id message.ReplicaID) ed25519.PrivateKey {
	seed := digestOf("key", id)
	return ed25519.NewKeyFromSeed(seed[:])
}

func publicKey(id message.ReplicaID) message.PublicKey { return message.PublicKey(privateKey(id)[32:]) }

// listOf returns members with consecutive ids.
func listOf(first message.ReplicaID, powers ...uint64) (list []message.Member) {
	for i, power := range powers {
		id := first + message.ReplicaID(i)
		list = append(list, message.Member{ID: id, Key: publicKey(id), Power: power, Address: fmt.Sprintf("host%d:7600", id)})
	}
	return list
}

func u32(n uint32) []byte   { return binary.BigEndian.AppendUint32(nil, n) }
func u64(n uint64) []byte   { return binary.BigEndian.AppendUint64(nil, n) }
func sized(b []byte) []byte { return append(u32(uint32(len(b))), b...) }

// listDigest is Members.Digest for a list that may be invalid, beyond epoch 0.
func listDigest(epoch int, list []message.Member) message.Digest {
	b := slices.Concat([]byte("twothirds\x01\x43"), u64(uint64(epoch)), u64(uint64(len(list))))
	for _, m := range list {
		b = append(b, slices.Concat(u64(uint64(m.ID)), u64(m.Power), m.Key[:], []byte{byte(len(m.Address))}, []byte(m.Address))...)
	}
	return sha256.Sum256(b)
}

// A tamper changes bytes after they were signed. nil changes nothing.
type tamper func([]byte) []byte

func (f tamper) apply(b []byte) []byte {
	if f == nil {
		return b
	}
	return f(b)
}

// flip changes the lowest bit of a byte. A negative index counts from the end.
func flip(i int) tamper {
	return func(b []byte) []byte { b[(i+len(b))%len(b)] ^= 1; return b }
}

func shorten(b []byte) []byte  { return b[:len(b)-1] }
func lengthen(b []byte) []byte { return append(b, 0) }

type signFunc func(id message.ReplicaID, msg []byte) []byte

func signPlainly(id message.ReplicaID, msg []byte) []byte { return ed25519.Sign(privateKey(id), msg) }
func signOther(id message.ReplicaID, _ []byte) []byte     { return signPlainly(id, nil) }

// ballot says who signs a message, and how the last signer does it.
type ballot struct {
	signers  ids
	signLast signFunc
}

func (b ballot) votes(msg []byte) (votes []message.CertVote) {
	for i, id := range b.signers {
		sign := signPlainly
		if i == len(b.signers)-1 && b.signLast != nil {
			sign = b.signLast
		}
		votes = append(votes, message.CertVote{Signer: id, Sig: sign(id, msg)})
	}
	return votes
}

// draftCert is an epoch certificate before it is signed. If Members is zero, it becomes the digest of next.
type draftCert struct {
	message.CheckpointBody
	ballot

	next   []message.Member
	tamper tamper
}

func (c draftCert) encode(cluster message.Digest, index int) []byte {
	if c.Members.IsZero() {
		c.Members = listDigest(index+1, c.next)
	}
	signed := (&message.Checkpoint{CheckpointBody: c.CheckpointBody}).AppendSigned(nil, cluster)
	stable := message.CheckpointCert{CheckpointBody: c.CheckpointBody, Votes: c.votes(signed)}
	return c.tamper.apply(message.AppendEpochCerts(nil, message.EpochCert{Stable: stable, Members: c.next}))
}

// draft is a proof before it is signed.
type draft struct {
	ballot

	cluster   string // the name of the cluster that verifies it
	signedFor string // the name of the cluster that makes it, if that is another
	version   byte
	epoch     message.Epoch
	block     message.Seq
	ends      [3]draftCert // of the epochs 0 to 2
	certs     []int        // the indexes of the ends that the proof contains
	request   message.Request
	result    []byte

	tamper, tamperRequest tamper
}

// newDraft returns a valid proof with as few votes as possible. Epoch e ends with block 256(e+1). Member 4 joins as an
// observer in epoch 1, epoch 2 has unequal powers, and epoch 3 has no founder.
func newDraft(epoch int) *draft {
	d := &draft{
		cluster: "plain", version: byte(min(epoch, 1) + 1), epoch: message.Epoch(epoch), block: message.Seq(256*epoch + 200),
		certs: []int{0, 1, 2}[:epoch], result: []byte("33"),
		request: message.Request{Client: publicKey(99), Session: message.SessionID{Seq: 40, Pos: 2}, Number: 17, Awaited: 15, Op: []byte("lock db")},
	}
	d.signers = []ids{{0, 2}, {1, 3}, {4}, {6, 7}}[epoch]
	quorums := []ids{{0, 1, 3}, {1, 2, 3}, {2, 3, 4, 5}}
	for i, next := range [][]message.Member{listOf(0, 1, 1, 1, 1, 0), listOf(1, 1, 1, 1, 2, 1), listOf(4, 1, 1, 1, 1)} {
		last := message.Seq(256 * (i + 1))
		d.ends[i] = draftCert{ballot: ballot{signers: quorums[i]}, next: next, CheckpointBody: message.CheckpointBody{
			Epoch: message.Epoch(i), Seq: last, Chain: digestOf("chain", i), State: digestOf("state", i), Clients: digestOf("sessions", i),
			Reputation: digestOf("reputation", i), SnapshotSeq: last - 128, SnapshotRoot: digestOf("snapshot", i),
		}}
	}
	return d
}

func (d *draft) certificates(cluster message.Digest) (b []byte) {
	for _, i := range d.certs {
		b = append(b, d.ends[i].encode(cluster, i)...)
	}
	return b
}

func (d *draft) encode(cluster message.Digest) []byte {
	b := slices.Concat([]byte("twothirds"), []byte{d.version}, cluster[:], u64(uint64(d.epoch)), u64(uint64(d.block)))
	if d.version > 1 {
		b = append(b, sized(d.certificates(cluster))...)
	}
	b = slices.Concat(b, sized(d.tamperRequest.apply(d.request.AppendFlat(nil))), sized(d.result))
	signed := message.Result{Epoch: d.epoch, Seq: d.block, Request: d.request.Digest(cluster), Value: sha256.Sum256(d.result)}
	for _, v := range d.votes(signed.AppendSigned(nil, cluster)) {
		b = slices.Concat(b, u32(uint32(v.Signer)), v.Sig)
	}
	return d.tamper.apply(b)
}

// The numbers p and L of Ed25519, and the encodings of special points.
var (
	prime, _ = new(big.Int).SetString("7fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffed", 16)
	order, _ = new(big.Int).SetString("1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed", 16)

	neutral          = [32]byte{1}
	neutralSigned    = [32]byte{0: 1, 31: 0x80}
	neutralUnreduced = toLittle(new(big.Int).Add(prime, big.NewInt(1)))
	orderEight       = [32]byte(unhex("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05"))
	noPoint          = [32]byte{2}
)

func fromLittle(b []byte) *big.Int {
	b = slices.Clone(b)
	slices.Reverse(b)
	return new(big.Int).SetBytes(b)
}

func toLittle(n *big.Int) (b [32]byte) {
	slices.Reverse(n.FillBytes(b[:]))
	return b
}

// mixedOrder adds the point of order 2 to a key, which negates both coordinates.
func mixedOrder(key message.PublicKey) message.PublicKey {
	sign := key[31] & 0x80
	key[31] ^= sign
	key = toLittle(new(big.Int).Sub(prime, fromLittle(key[:])))
	key[31] |= sign ^ 0x80
	return key
}

// signWithR makes signatures whose first half is r, for a member that is listed with key. They are valid if r has small
// order, because S is h times the secret scalar.
func signWithR(r [32]byte, key message.PublicKey) signFunc {
	return func(id message.ReplicaID, msg []byte) []byte {
		secret := sha512.Sum512(privateKey(id).Seed())
		secret[0], secret[31] = secret[0]&248, secret[31]&127|64
		h := sha512.Sum512(slices.Concat(r[:], key[:], msg))
		product := new(big.Int).Mul(fromLittle(h[:]), fromLittle(secret[:32]))
		s := toLittle(product.Mod(product, order))
		return slices.Concat(r[:], s[:])
	}
}

// signUnreduced adds L to S.
func signUnreduced(id message.ReplicaID, msg []byte) []byte {
	sig := signPlainly(id, msg)
	s := toLittle(new(big.Int).Add(fromLittle(sig[32:]), order))
	return append(sig[:32], s[:]...)
}

// signTrivially returns a signature that is valid for every message under every weak key.
func signTrivially(message.ReplicaID, []byte) []byte { return []byte{0: 1, 63: 0} }
