package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/registry/deed"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var keys = []*crypto.PrivateKey{statetest.Key("acme"), statetest.Key("globex")}

func public(i int) string { return crypto.FormatPublic(keys[i].Public()) }

func signed(asset string, revision, from, to int) []byte {
	return must(deed.Deed{Asset: asset, Revision: uint64(revision), Owner: keys[to].Public()}.Sign(keys[from]))
}

// drawDeed draws a registration or a transfer, which is sometimes not the owner's or has a wrong revision.
func drawDeed(d *statetest.Draw, v *state.View) []byte {
	next := deed.Deed{Asset: d.OneOf("crane", "truck", "barge"), Owner: keys[d.Int(2)].Public()}
	owner := next.Owner
	if old, err := deed.Parse(string(v.Get("asset/" + next.Asset))); err == nil {
		owner, next.Revision = old.Owner, old.Revision+1
	}
	signer := slices.IndexFunc(keys, func(k *crypto.PrivateKey) bool { return k.Public() == owner })
	switch mistake := d.Int(8); {
	case mistake == 0 || signer < 0:
		signer = (signer + 1) % 2
		d.MustFail("the signer does not own the asset")
	case mistake == 1:
		next.Revision++
		d.MustFail("the revision is not the next one")
	}
	text := d.Damage([]byte(next.String()))
	signature := must(keys[signer].Sign(fmt.Appendf(nil, "%s %s", deed.Realm, text)))
	return fmt.Appendf(nil, "%s %x", text, d.Signature(signature))
}

func drawQuery(d *statetest.Draw, _ *state.View) []byte {
	return []byte(d.OneOf("asset crane", "owned "+public(0), "events 2", "totals"))
}

// oneOwner is the invariant that the index lists each asset exactly once, under its owner.
func oneOwner(v *state.View) error {
	var want, listed []string
	for _, stored := range v.Prefix("asset/") {
		fields := strings.Fields(string(stored))
		want = append(want, "owned/"+fields[2]+"/"+fields[0])
	}
	for key := range v.Prefix("owned/") {
		listed = append(listed, key)
	}
	slices.Sort(want)
	if !slices.Equal(want, listed) {
		return fmt.Errorf("the index has %q, and should have %q", listed, want)
	}
	return nil
}

func TestRegistry(t *testing.T) {
	longtest.Slow(t)
	statetest.Check(t, rules, statetest.Test{Workload: drawDeed, Queries: drawQuery, Invariant: oneOwner})
}

func ask(s *statetest.Store, query string) string { return must(s.Query([]byte(query))) }

// open returns an empty registry, and a function that returns the error of an operation.
func open(t *testing.T) (*statetest.Store, func(op []byte) error) {
	s := statetest.Open(t, rules)
	return s, func(op []byte) error {
		_, err := s.Apply(op)
		return err
	}
}

func TestOnlyTheOwnerTransfersAndOnlyOnce(t *testing.T) {
	app, do := open(t)
	sale := signed("crane", 1, 0, 1)
	altered := func(old, new string) []byte { return bytes.Replace(sale, []byte(old), []byte(new), 1) }

	require.ErrorIs(t, do(sale), deed.ErrRevision)
	require.ErrorIs(t, do(signed("crane", 0, 1, 0)), deed.ErrSignature)
	require.NoError(t, do(signed("crane", 0, 0, 0)))
	require.NoError(t, do(signed("truck", 0, 0, 0)))
	require.ErrorIs(t, do(signed("crane", 0, 1, 1)), deed.ErrRevision)
	require.ErrorIs(t, do(signed("crane", 1, 1, 1)), deed.ErrSignature)
	require.ErrorIs(t, do(altered("crane", "truck")), deed.ErrSignature)
	require.ErrorIs(t, do(altered(public(1), public(0))), deed.ErrSignature)
	require.ErrorIs(t, do(sale[:len(sale)-2]), deed.ErrSignature)
	for _, op := range [][]byte{nil, altered("crane", "a/b"), altered(" 1 ", " 01 "), altered(public(1), strings.Repeat("0", 64))} {
		require.ErrorIs(t, do(op), deed.ErrMalformed, "%s", op)
	}
	require.NoError(t, do(sale))
	require.NoError(t, do(signed("crane", 2, 1, 0)))
	require.ErrorIs(t, do(sale), deed.ErrRevision)
	require.ErrorIs(t, do(altered(" 1 ", " 3 ")), deed.ErrSignature)

	require.Equal(t, "crane\ntruck", ask(app, "owned "+public(0)))
	require.Empty(t, ask(app, "owned "+public(1)))
	require.Equal(t, "3 crane 1 "+public(1)+"\n4 crane 2 "+public(0), ask(app, "events 3"))
	require.Equal(t, "2 assets, 2 transfers", ask(app, "totals"))
}

func TestPages(t *testing.T) {
	app, do := open(t)
	for i := range pageLines + 1 {
		require.NoError(t, do(signed(fmt.Sprintf("%03d", i), 0, 0, 0)))
	}
	require.Len(t, strings.Split(ask(app, "events 1"), "\n"), pageLines)
	require.Len(t, strings.Split(ask(app, "owned "+public(0)), "\n"), pageLines)
	require.Equal(t, "100", ask(app, "owned "+public(0)+" 099"))
}

// A wrong prediction changes no result, so no other test would notice one.
func TestExpectPredictsValidSignatures(t *testing.T) {
	s, submit := open(t)
	for _, op := range [][]byte{signed("crane", 0, 0, 0), signed("crane", 1, 0, 1), signed("crane", 2, 1, 0)} {
		s.View(func(v *state.View) {
			predicted := rules.Expect(v, pbft.Op{Data: op})
			require.NotNil(t, predicted)
			require.True(t, crypto.Ed25519{}.Verify(predicted.Key, predicted.Message, predicted.Bytes))
			require.Nil(t, rules.Expect(v, pbft.Op{Data: signed("crane", 3, 0, 1)}), "its signer is not known yet")
		})
		require.NoError(t, submit(op))
	}
}
