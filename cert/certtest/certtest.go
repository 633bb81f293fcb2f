// Package certtest creates proofs without a cluster, for the tests of programs that verify them. For
// example:
//
//	c := certtest.New("bank", 1, 1, 1, 1)
//	guard := newGuard(c.Members)
//	err := guard.use(c.Prove(7, "lock db", "33"))
package certtest

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Cluster is a set of members that sign any statement.
type Cluster struct {
	Genesis message.Genesis
	Members *cert.Members
	ID      message.Digest       // the cluster id that follows from Genesis
	Epochs  *message.Epochs      // the changes that Replace has made; Members does not know them
	keys    []*crypto.PrivateKey // of the newest members
}

// New returns a cluster whose members have the given voting powers. The same name and powers give the same cluster.
func New(name string, powers ...uint64) *Cluster {
	c := &Cluster{Genesis: message.Genesis{Name: name, Interval: 128}}
	c.Genesis.Members, c.keys = generate(0, powers)
	return c.found()
}

// Restore returns a cluster with the same founders that was restored from a backup of c up to block last.
func (c *Cluster) Restore(last message.Seq) *Cluster {
	next := &Cluster{Genesis: c.Genesis}
	next.Genesis.Origin = &message.Origin{Cluster: c.ID, Block: last, Backup: message.Digest{1}, Founders: c.Genesis.Founders()}
	_, next.keys = generate(0, make([]uint64, len(c.Genesis.Members)))
	return next.found()
}

// found derives the other fields from the genesis.
func (c *Cluster) found() *Cluster {
	var err error
	c.Epochs, err = c.Genesis.Epochs(crypto.Ed25519{}, nil)
	must(err)
	c.ID = c.Epochs.Cluster()
	c.Members, err = cert.NewMembers(c.Genesis)
	must(err)
	return c
}

// generate returns members with consecutive ids, and their keys.
func generate(first message.ReplicaID, powers []uint64) (list []message.Member, keys []*crypto.PrivateKey) {
	for i, power := range powers {
		id := first + message.ReplicaID(i)
		key, err := crypto.Generate(bytes.NewReader(bytes.Repeat([]byte{byte(id + 1)}, 64)))
		must(err)
		list, keys = append(list, message.Member{ID: id, Key: key.Public(), Power: power}), append(keys, key)
	}
	return list, keys
}

// Replace returns the cluster after a change that replaces all members by new ones with the given powers. They sign the
// blocks above last. c itself does not change, so it can play the retired members.
func (c *Cluster) Replace(last message.Seq, powers ...uint64) *Cluster {
	next, old := *c, c.Epochs.Members()
	var end message.EpochCert
	end.Members, next.keys = generate(old.At(old.Len()-1).ID+1, powers)
	members, err := message.NewMembers(old.Epoch()+1, end.Members)
	must(err)
	vote := message.Checkpoint{CheckpointBody: message.CheckpointBody{Epoch: old.Epoch(), Seq: last, Members: members.Digest()}}
	end.Stable.CheckpointBody = vote.CheckpointBody
	for i, key := range c.keys {
		if m := old.At(i); m.Power > 0 {
			sig, err := key.Sign(vote.AppendSigned(nil, c.ID))
			must(err)
			end.Stable.Votes = append(end.Stable.Votes, message.CertVote{Signer: m.ID, Seq: last, Sig: sig})
		}
	}
	next.Epochs, err = c.Epochs.Extend(crypto.Ed25519{}, end)
	must(err)
	return &next
}

// Request returns the request of an operation, as a client sends it.
func Request(operation string) message.Request {
	return message.Request{
		Client: message.PublicKey{7}, Session: message.SessionID{Seq: 40, Pos: 2}, Number: 17, Awaited: 15, Op: []byte(operation),
	}
}

// Sign returns the signed result of a member that has executed r. member is an index among the newest members.
func (c *Cluster) Sign(member int, r message.Request, block message.Seq, result string) *message.Result {
	m := &message.Result{
		Epoch: c.Epochs.Epoch(), Signer: c.Epochs.Members().At(member).ID,
		Seq: block, Request: r.Digest(c.ID), Value: message.ResultDigest([]byte(result)),
	}
	var err error
	m.Sig, err = c.keys[member].Sign(m.AppendSigned(nil, c.ID))
	must(err)
	return m
}

// Prove returns an encoded proof that the operation was executed in block and returned result.
func (c *Cluster) Prove(block message.Seq, operation, result string) []byte {
	r := Request(operation)
	members := c.Members
	if c.Epochs.Epoch() > 0 {
		var err error
		members, err = members.With(c.Epochs)
		must(err)
	}
	all := cert.NewCollector(members, r, block, []byte(result))
	for i := range c.keys {
		if c.Epochs.Members().At(i).Power > 0 {
			must(all.Add(c.Sign(i, r, block, result)))
		}
	}
	return all.Proof().Bytes()
}

// ProveAnswer returns an encoded proof that the application has given an answer to a query with this challenge.
func (c *Cluster) ProveAnswer(challenge [32]byte, query, answer string) []byte {
	p := readproof.Proof{
		Question: readproof.Question{Challenge: challenge, Query: []byte(query)},
		Cluster:  c.ID, Epoch: c.Epochs.Epoch(), Client: Request("").Client,
		Certs:  message.AppendEpochCerts(nil, c.Epochs.Certs()...),
		Answer: message.AppendAnswer(nil, message.AnswerOK, []byte(answer)),
	}
	for i, key := range c.keys {
		if m := c.Epochs.Members().At(i); m.Power > 0 {
			sig, err := key.Sign(p.Signed())
			must(err)
			p.Votes = append(p.Votes, readproof.Vote{Signer: m.ID, Sig: sig})
		}
	}
	return p.Encode()
}

// must panics on an error, which only a wrong argument of a test can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
