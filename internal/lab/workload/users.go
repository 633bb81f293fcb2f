package workload

import (
	"bytes"
	"context"
	cryptorand "crypto/rand"
	"math/rand/v2"
	"strconv"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/signed"
)

const adminPrefix = "{admin}"

// Lines returns the next line of an input, as Source.Next does.
type Lines = func(context.Context) ([]byte, error)

// Users turns lines into the signed operations of many users, for an application on package state of any edition. It is
// safe for concurrent use.
//
// An application tends to refuse a payload that it has seen before, so lines may have placeholders: {user} is the number
// of the user, from 1, and {n} is a number that rises with each operation. The keys are new, so {n} is also the nonce.
type Users struct {
	// Verbatim disables the placeholders, which binary data may contain by chance.
	Verbatim bool
	// Admin, if set, signs the lines of a Setup that begin with {admin}. It also enables the placeholders {key} for the user's
	// public key, and {next-key} for that of the next user.
	Admin crypto.Signer
	// AdminNonce is added to the nonces of Admin, whose key may have been used before.
	AdminNonce uint64

	deployment string
	keys       []*crypto.PrivateKey
	last       atomic.Uint64 // the latest {n}
}

// NewUsers makes a key for each of count users, of whom there must be at least one.
func NewUsers(deployment string, count int) (*Users, error) {
	if err := signed.CheckDeployment(deployment); err != nil {
		return nil, err
	}
	u := &Users{deployment: deployment}
	for range count {
		key, err := crypto.Generate(cryptorand.Reader)
		if err != nil {
			return nil, err
		}
		u.keys = append(u.keys, key)
	}
	return u, nil
}

// Operations signs each line for a random user. If the users took turns, each might always get the same line.
func (u *Users) Operations(next Lines) Lines {
	return func(ctx context.Context) ([]byte, error) {
		line, err := next(ctx)
		if err != nil {
			return nil, err
		}
		return u.sign(line, rand.IntN(len(u.keys)))
	}
}

// Queries fills in each line for a random user, with the latest {n}. It does not sign, because edition 0 has no signed
// queries.
func (u *Users) Queries(next Lines) Lines {
	return func(ctx context.Context) ([]byte, error) {
		line, err := next(ctx)
		if err != nil {
			return nil, err
		}
		return u.fill(line, rand.IntN(len(u.keys)), u.last.Load()), nil
	}
}

func (u *Users) sign(line []byte, user int) ([]byte, error) {
	n := u.last.Add(1)
	return signed.Sign(u.keys[user], u.deployment, n, u.fill(line, user, n))
}

func (u *Users) fill(line []byte, user int, n uint64) []byte {
	if u.Verbatim {
		return line
	}
	if u.Admin != nil {
		line = bytes.ReplaceAll(line, []byte("{key}"), u.publicKey(user))
		line = bytes.ReplaceAll(line, []byte("{next-key}"), u.publicKey((user+1)%len(u.keys)))
	}
	line = bytes.ReplaceAll(line, []byte("{user}"), []byte(strconv.Itoa(user+1)))
	return bytes.ReplaceAll(line, []byte("{n}"), []byte(strconv.FormatUint(n, 10)))
}

func (u *Users) publicKey(user int) []byte { return []byte(crypto.FormatPublic(u.keys[user].Public())) }

// byAdmin reports whether the administrator signs a line of a Setup.
func (u *Users) byAdmin(line []byte) bool {
	return u != nil && u.Admin != nil && bytes.HasPrefix(line, []byte(adminPrefix))
}

// signAsAdmin fills in such a line for a user.
func (u *Users) signAsAdmin(line []byte, user int) ([]byte, error) {
	n := u.last.Add(1)
	payload := bytes.TrimLeft(line[len(adminPrefix):], " ")
	return signed.Sign(u.Admin, u.deployment, u.AdminNonce+n, u.fill(payload, user, n))
}
