package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

func sign(key *crypto.PrivateKey, nonce uint64, command string) []byte {
	text := fmt.Sprint(nonce, " ", command)
	signature, _ := key.Sign([]byte(realm + text)) // only an empty key fails
	return fmt.Appendf(nil, "%x %x %s", key.Public(), signature, text)
}

var admin, alice = statetest.Key("admin"), statetest.Key("alice")

func TestHoldLastsTenMinutes(t *testing.T) {
	s := statetest.Open(t, rules, crypto.FormatPublic(admin.Public())) // the initial data
	_, err := s.Apply(sign(admin, 0, "add 12A"))
	require.NoError(t, err)
	s.Idle(time.Hour) // like Advance, but tx.Now stays old
	_, err = s.Apply(sign(alice, 0, "hold 12A"))
	require.NoError(t, err)

	s.Advance(10*time.Minute - time.Second)
	require.Empty(t, s.Events())
	s.Advance(time.Second)

	require.Equal(t, []string{"expired seat/12A"}, s.Events())
	status, _ := s.Query([]byte("seat 12A"))
	require.Equal(t, "free", status)
}

func workload(d *statetest.Draw, v *state.View) []byte {
	name, verb, seat := d.OneOf("admin", "alice", "bob"), d.OneOf("add", "hold", "buy"), d.OneOf("1", "2", "3")
	key := statetest.Key(name)
	user := crypto.FormatPublic(key.Public())
	if verb == "add" && name != "admin" || verb == "buy" && string(v.Get("seat/"+seat)) != "held by "+user {
		d.MustFail(name + " has no permission")
	}
	text := d.Damage(fmt.Appendf(nil, "%d %s %s", nextNonce(v, user), verb, seat)) // bad input with a valid signature
	signature, _ := key.Sign([]byte(realm + string(text)))
	return fmt.Appendf(nil, "%s %x %s", user, d.Signature(signature), text) // forgeries and replays
}

func queries(d *statetest.Draw, _ *state.View) []byte {
	user := crypto.FormatPublic(alice.Public())
	if d.Int(2) == 0 {
		return []byte(d.OneOf("seat 1", "nonce "+user))
	}
	d.Expect(func(v *state.View, answer string, _ error) error { // also between the steps of the migration
		for key, status := range v.Prefix("seat/") {
			if answer == "no" && string(status) == "sold to "+user {
				return fmt.Errorf("alice has bought %s", key)
			}
		}
		return nil
	})
	return []byte("customer " + user)
}

func invariant(v *state.View) error {
	_, continues := v.Deadline("index")
	if v.Version() >= 1 && !indexed(v) && !continues {
		return errors.New("the migration has stopped before its end")
	}
	for key, status := range v.Prefix("seat/") {
		_, expires := v.Deadline(key)
		if expires != strings.HasPrefix(string(status), "held") {
			return fmt.Errorf("%s is %s, and has a deadline: %v", key, status, expires)
		}
		user, sold := strings.CutPrefix(string(status), "sold to ")
		if sold && indexed(v) && v.Get("sold/"+user+"/"+key) == nil {
			return fmt.Errorf("%s is missing from the index", key)
		}
	}
	return nil
}

var test = statetest.Test{Workload: workload, Queries: queries, Invariant: invariant, InitialData: crypto.FormatPublic(admin.Public())}

func init() { seatsPerStep = 1 } // so that operations run between the steps of the migration

func TestRules(t *testing.T) { statetest.Check(t, rules, test) }

func TestUpgrade(t *testing.T) {
	released := rules
	released.NewestVersion = 0
	deployed := test
	deployed.Level3 = true // TestRules has a new cluster
	statetest.Upgrade(t, released, rules, deployed)
}
