package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/registry/deed"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// pageLines bounds an answer, because execution waits for queries.
const pageLines = 100

// ownedKey is an asset's entry in the index by owner.
func ownedKey(d deed.Deed) string { return "owned/" + crypto.FormatPublic(d.Owner) + "/" + d.Asset }

// apply records a deed, and returns the number of its event.
func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	d, signature, err := deed.ParseOp(string(op.Data))
	if err != nil {
		return nil, err
	}
	signer, revision, total := d.Owner, uint64(0), "total/assets"
	if stored := tx.Get("asset/" + d.Asset); stored != nil {
		old, _ := deed.Parse(string(stored)) // only valid deeds are stored
		signer, revision, total = old.Owner, old.Revision+1, "total/transfers"
		tx.Delete(ownedKey(old)) // an error below undoes this
	}
	if d.Revision != revision { // prevents a replay, even after the asset has returned to the signer
		return nil, deed.ErrRevision
	}
	if !tx.Verify(signer, d.SignedText(), signature) {
		return nil, deed.ErrSignature
	}
	text := []byte(d.String())
	tx.Set("asset/"+d.Asset, text)
	tx.Set(ownedKey(d), nil)
	tx.Set(total, fmt.Append(nil, number(tx.Get(total))+1))
	return fmt.Append(nil, tx.Emit(text)), nil
}

// expect predicts the signature that apply will verify, so that the store can verify many together.
func expect(v *state.View, op pbft.Op) *state.Signature {
	d, signature, err := deed.ParseOp(string(op.Data))
	if err != nil {
		return nil
	}
	signer := d.Owner
	if d.Revision > 0 {
		old, err := deed.Parse(string(v.Get("asset/" + d.Asset)))
		if err != nil || old.Revision+1 != d.Revision { // the owner may still change in this block
			return nil
		}
		signer = old.Owner
	}
	return &state.Signature{Key: signer, Message: d.SignedText(), Bytes: signature}
}

// number decodes a total, which is 0 while its key is absent.
func number(stored []byte) uint64 {
	n, _ := strconv.ParseUint(string(stored), 10, 64)
	return n
}

// admitWatcher admits every client, because queries show the same deeds to everyone.
func admitWatcher(*state.View, crypto.PublicKey) error { return nil }

var errQuery = errors.New("the query is none of: asset NAME, owned OWNER [AFTER], events FROM, totals")

func query(v *state.View, q pbft.Query) ([]byte, error) {
	switch verb, argument, _ := strings.Cut(string(q.Data), " "); verb {
	case "asset": // the answer is empty if the asset is not registered
		return v.Get("asset/" + argument), nil
	case "owned":
		owner, after, _ := strings.Cut(argument, " ")
		return owned(v, owner, after), nil
	case "events":
		if from, err := strconv.ParseUint(argument, 10, 64); err == nil {
			return events(v, from), nil
		}
	case "totals":
		return fmt.Appendf(nil, "%d assets, %d transfers", number(v.Get("total/assets")), number(v.Get("total/transfers"))), nil
	}
	return nil, errQuery
}

// owned returns a page of an owner's assets whose names follow after.
func owned(v *state.View, owner, after string) []byte {
	var lines []string
	prefix := "owned/" + owner + "/"
	for key := range v.Range(prefix+after+"\x00", prefix+"\xff") {
		if lines = append(lines, key[len(prefix):]); len(lines) == pageLines {
			break
		}
	}
	return []byte(strings.Join(lines, "\n"))
}

// events returns a page of the recorded deeds, each after its number.
func events(v *state.View, from uint64) []byte {
	var lines []string
	for n, event := range v.Events(from) {
		if lines = append(lines, fmt.Sprintf("%d %s", n, event)); len(lines) == pageLines {
			break
		}
	}
	return []byte(strings.Join(lines, "\n"))
}
