package cert

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Collector assembles a proof from the members' signatures. Package client does this for you, so you need a Collector
// only to implement another client. It is not safe for concurrent use.
type Collector struct {
	members *Members
	about   statement
	signed  message.Result
	votes   []vote
	power   uint64
}

// NewCollector begins a proof that request, exactly as it was ordered, was executed in block and returned result. The
// request need not carry the client's signature. The caller must not modify the operation or the result while the
// Collector is in use. The voters of the block's epoch sign, so m must know that epoch (see Members.With).
func NewCollector(m *Members, request message.Request, block message.Seq, result []byte) *Collector {
	request.Sig, request.ByDigest = nil, false
	history := m.door.Epochs()
	history = history.Through(history.Of(block))
	s := statement{history.Cluster(), history.Epoch(), block, request, result, message.AppendEpochCerts(nil, history.Certs()...)}
	return &Collector{members: m.in(history), about: s, signed: s.signed()}
}

// Request returns the digest by which members identify the request.
func (c *Collector) Request() message.Digest { return c.signed.Request }

// Add adds a member's signature. It returns ErrForged if the signature is invalid or covers another result. It ignores
// a signer that was already added, and any signature once the proof is complete.
func (c *Collector) Add(r *message.Result) error {
	at, known := slices.BinarySearchFunc(c.votes, r.Signer, func(v vote, id message.ReplicaID) int { return cmp.Compare(v.Signer, id) })
	if known || c.done() {
		return nil
	}
	v := vote{Signer: r.Signer, Sig: bytes.Clone(r.Sig)}
	if err := c.members.check(c.signed, v); err != nil {
		return err
	}
	all := c.members.door.Members()
	c.votes = slices.Insert(c.votes, at, v)
	c.power += all.At(all.Index(r.Signer)).Power
	return nil
}

func (c *Collector) done() bool { return c.power >= c.members.needed() }

// Proof returns the proof once enough members have signed, and nil until then.
func (c *Collector) Proof() *Proof {
	if !c.done() {
		return nil
	}
	p := &Proof{history: c.members.door.Epochs(), power: c.power, unsigned: c.members.unsigned, encoded: c.about.encode(c.votes)}
	p.statement, _, _ = parse(p.encoded) // so that the proof shares no memory with the caller
	return p
}
