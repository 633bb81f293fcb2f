package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"log"
	"os"
	"time"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// repeat gets a proof of each kind of reply to a repeat, and checks that this release takes none for a success or a
// refusal. It saves the envelopes and proofs as STATUS.op and STATUS.proof.
func repeat(c *client.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	key := must(crypto.Generate(rand.Reader))
	members := must(cert.ReadMembers("net/genesis.toml"))
	sign := func(nonce uint64, payload string) []byte {
		return must(signed.Sign(key, "auction.example.com", nonce, []byte(payload)))
	}
	check := func(status string, op []byte) {
		receipt := must(c.DoCertified(ctx, op)).Bytes()
		reply := must(cert.Verify(members, receipt)).Result()
		_, err := result.Decode(reply, nil)
		if err == nil || errors.As(err, new(result.Error)) || !bytes.Contains(reply, []byte(status)) {
			log.Fatalf("the reply %q should have the status %s, and is decoded with the error %v", reply, status, err)
		}
		must(0, os.WriteFile(status+".op", op, 0o600))
		must(0, os.WriteFile(status+".proof", receipt, 0o600))
	}

	offer := sign(0, `{"title": "repeated"}`)
	must(result.Decode(c.Do(ctx, offer)))
	check("succeeded", offer)
	check("taken", sign(0, `{"title": "another"}`))
	for nonce := range uint64(256) {
		must(c.Do(ctx, sign(nonce+1, "{}")))
	}
	check("refused", sign(1, "{}"))
	check("too-old", offer)
}
