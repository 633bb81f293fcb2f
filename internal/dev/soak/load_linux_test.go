package soak

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/userclient"
)

const (
	users           = 32
	accountsPerUser = 300
	noteBytes       = 256
	// Each user submits an operation this often. Two cores must keep up easily, or the latency only measures a queue.
	operationPeriod = 400 * time.Millisecond
	// A client lives for up to this many operations. So many clients fill the session table in the hour's first third.
	visitMax = 8
)

func dial(genesis string) (*client.Client, error) {
	return twothirds.Dial(genesis, client.Config{Logger: slog.New(slog.DiscardHandler)})
}

// A user updates its own accounts in turn, through one short-lived client after another. Nobody else writes these
// accounts, so it knows each result in advance.
type user struct {
	id           int
	random       *rand.ChaCha8
	due          time.Time // of the next operation
	acknowledged int
	envelope     []byte // of the last operation
	observe      func(latency, call time.Duration)
}

// through returns a client that signs with the user's key.
func (u *user) through(c *client.Client) *userclient.Client {
	return userclient.New(c, deployment, statetest.Key(fmt.Sprint("user ", u.id)))
}

func (u *user) account(i int) string { return fmt.Sprintf("account/%d/%d", u.id, i%accountsPerUser) }

// count returns how many of the acknowledged operations have updated an account.
func (u *user) count(i int) int {
	return (u.acknowledged + accountsPerUser - 1 - i%accountsPerUser) / accountsPerUser
}

// run submits operations until a time.
func (u *user) run(ctx context.Context, genesis string, until time.Time) error {
	for u.due.Before(until) {
		if err := u.visit(ctx, genesis); err != nil {
			return fmt.Errorf("user %d after %d operations: %w", u.id, u.acknowledged, err)
		}
	}
	return nil
}

// visit connects a client with a new key. It repeats the last envelope, submits some operations, and reads the last account
// back with a signed query and with a certified read.
func (u *user) visit(ctx context.Context, genesis string) error {
	c, err := dial(genesis)
	if err != nil {
		return err
	}
	defer c.Close()
	signing := u.through(c)
	if err := u.repeat(ctx, signing); err != nil {
		return err
	}
	for range 1 + u.random.Uint64()%visitMax {
		if err := u.update(ctx, signing); err != nil {
			return err
		}
	}
	if err := u.check(ctx, signing, u.acknowledged-1); err != nil {
		return err
	}
	return u.checkProof(ctx, c, genesis, u.acknowledged-1)
}

// repeat submits the last envelope again, as after a lost reply. It must get the first result, and have no effect.
func (u *user) repeat(ctx context.Context, c *userclient.Client) error {
	if u.envelope == nil {
		return nil
	}
	count, err := c.Resolve(ctx, u.envelope)
	if err != nil {
		return err
	}
	return u.compare(u.acknowledged-1, count)
}

// update submits the next operation when it is due. Its latency counts from then, so a pause is not hidden.
func (u *user) update(ctx context.Context, c *userclient.Client) error {
	i, note := u.acknowledged, make([]byte, noteBytes)
	_, _ = u.random.Read(note)
	payload, err := json.Marshal(update{Account: u.account(i), Note: note})
	if err != nil {
		return err
	}
	<-time.After(time.Until(u.due))
	sent := time.Now()
	count, err := c.SaveAndDo(ctx, payload, func(envelope []byte) error {
		u.envelope = envelope
		return nil
	})
	if err != nil {
		return err
	}
	u.observe(time.Since(u.due), time.Since(sent))
	u.due = u.due.Add(operationPeriod)
	u.acknowledged++
	return u.compare(i, count)
}

func (u *user) check(ctx context.Context, c *userclient.Client, i int) error {
	count, err := c.Query(ctx, []byte(u.account(i)))
	if err != nil {
		return err
	}
	return u.compare(i, count)
}

// checkProof takes an account's count only from the proof of a certified read.
func (u *user) checkProof(ctx context.Context, c *client.Client, genesis string, i int) error {
	members, err := cert.ReadMembers(genesis)
	if err != nil {
		return err
	}
	var challenge [32]byte
	_, _ = u.random.Read(challenge[:])
	query := []byte(u.account(i))
	_, proof, err := c.ReadCertified(ctx, query, challenge)
	if err != nil {
		return err
	}
	answer, err := cert.VerifyAnswer(members, proof, challenge, query)
	if err != nil {
		return err
	}
	count, err := answer.Data()
	if err != nil {
		return err
	}
	return u.compare(i, count)
}

func (u *user) compare(i int, count []byte) error {
	if decimal(count) != u.count(i) {
		return fmt.Errorf("%s has the count %q after %d acknowledged updates", u.account(i), count, u.count(i))
	}
	return nil
}
