package statetest

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"iter"
	"math"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// Draw makes the random choices for one operation or query, and records what the workload says about it. It is valid
// only until the workload returns.
type Draw struct {
	step    step
	choices sim.Source
	view    *state.View
	now     time.Time
	out     *input

	substitute any // unless it is nil, Damage puts it in place of the payload's JSON
}

// input is an operation or a query that a workload has drawn.
type input struct {
	data     []byte
	client   message.PublicKey
	payload  []byte // as Damage has returned it
	original []byte // the data before the test altered it, or nil

	signed, forged, damaged bool

	mustFail string
	expected []func(*state.View, string, error) error
}

// intact reports whether the input is as the workload has meant it.
func (in *input) intact() bool { return !in.forged && !in.damaged && in.original == nil }

// Int returns a number from 0 to n-1. It panics unless n is positive.
func (d *Draw) Int(n int) int {
	if n <= 0 {
		panic(fmt.Sprintf("statetest: Draw.Int(%d) has no number to choose", n))
	}
	return int(d.choices.Draw("", uint64(n)))
}

// OneOf returns one of its arguments, of which there must be at least one.
func (d *Draw) OneOf(options ...string) string { return options[d.Int(len(options))] }

// Pick chooses one of the state's keys that begin with prefix, and returns the rest of that key and its value. If there
// is none, it returns "" and nil.
func (d *Draw) Pick(prefix string) (rest string, value []byte) {
	seed := d.choices.Draw("", math.MaxUint64)
	var best uint64
	for key, stored := range d.view.Prefix(prefix) {
		if r := rank(seed, uint64(crc32.ChecksumIEEE([]byte(key)))); r >= best {
			best, rest, value = r, key[len(prefix):], stored
		}
	}
	return rest, value
}

// Choose returns one of the values, such as the records that a table's All yields, and whether there is any.
func Choose[T any](d *Draw, values iter.Seq[T]) (value T, ok bool) {
	seed := d.choices.Draw("", math.MaxUint64)
	var best, position uint64
	for candidate := range values {
		if r := rank(seed, position); r >= best {
			best, value = r, candidate
		}
		position++
	}
	return value, position > 0
}

// rank orders candidates at random. The highest one stays the same when reduction removes others.
func rank(seed, candidate uint64) uint64 { return sim.Seed(seed^candidate).Draw("", math.MaxUint64) }

// Now returns the time on the clocks of the members and users. Call it in place of time.Now.
func (d *Draw) Now() time.Time { return d.now }

// From sets the client that sends the operation or query. The default is Key("client").
func (d *Draw) From(client message.PublicKey) { d.out.client = client }

// Sign returns the envelope of a payload that Key(user) has signed with a new nonce, for rules that have called
// Tx.RequireSignatures. It includes [Draw.Damage] and [Draw.Signature], so the test also damages, forges and replays it.
func (d *Draw) Sign(user string, payload []byte) []byte {
	return envelope(d.view, forger{Key(user), d}, d.Damage(payload))
}

// SignQuery returns a query that Key(user) has signed, for Test.Queries. It includes [Draw.Damage]. In a version without
// edition 1, Config.Query gets all of those bytes, and no user.
func (d *Draw) SignQuery(user string, payload []byte) []byte {
	return signedQuery(d.view, Key(user), d.now, d.Damage(payload))
}

// signedQuery signs a payload for the deployment of a state.
func signedQuery(v *state.View, key crypto.Signer, now time.Time, payload []byte) []byte {
	query, err := signed.SignQuery(key, cmp.Or(access.Of(v).Deployment(), "none"), now.Add(5*time.Minute), payload)
	must(err)
	return query
}

// forger passes its signatures through Draw.Signature.
type forger struct {
	crypto.Signer

	draw *Draw
}

// Sign implements crypto.Signer.
func (f forger) Sign(text []byte) ([]byte, error) {
	signature, err := f.Signer.Sign(text)
	return f.draw.Signature(signature), err
}

// envelope signs a payload for the deployment of a state, with the user's next nonce.
func envelope(v *state.View, key crypto.Signer, payload []byte) []byte {
	users := access.Of(v)
	op, err := signed.Sign(key, cmp.Or(users.Deployment(), "none"), users.HighestNonce(crypto.FormatPublic(key.Public()))+1, payload)
	must(err)
	return op
}

// Damage usually returns the payload, and sometimes a copy with an extreme number, a missing field or arbitrary bytes.
// Call it before you sign, so that bad input reaches the code behind the signature check.
func (d *Draw) Damage(payload []byte) []byte {
	if d.step.kind == damaged {
		payload = d.step.damage(payload)
		d.out.damaged = true
	}
	if d.substitute != nil {
		payload = parseDocument(payload).with(d.substitute)
	}
	d.out.payload = bytes.Clone(payload)
	return payload
}

// Signature usually returns its argument, and sometimes a wrong or empty signature. Pass it the raw signature, before
// any encoding. It declares that an end user has signed the operation, and the test then fails if
//
//   - the operation succeeds or has an effect with a wrong signature,
//   - a copy that was altered after signing has another effect,
//   - the same bytes have an effect twice, or
//   - the operation is refused after its signature was accepted, and succeeds later (see Test.RefusalsNotFinal).
func (d *Draw) Signature(signature []byte) []byte {
	d.out.signed = true
	if d.step.kind != forged || len(signature) == 0 {
		return signature
	}
	d.out.forged = true
	if d.step.has(emptySignature) {
		return []byte{}
	}
	wrong := bytes.Clone(signature)
	wrong[len(wrong)/2] ^= 1
	return wrong
}

// MustFail makes the test fail if the operation or query succeeds. why completes the report, as in "bob does not own
// the hold". It does not apply to a damaged copy or a replay.
func (d *Draw) MustFail(why string) {
	d.out.mustFail = cmp.Or(why, "the workload says that it must fail")
}

// Expect has check called with the state after the operation or query, and with its result. An error fails the test.
// check is not called for a damaged or forged copy, or for a replay.
func (d *Draw) Expect(check func(after *state.View, result string, err error) error) {
	d.out.expected = append(d.out.expected, check)
}
