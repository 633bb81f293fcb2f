// Package statetest tests the rules of an application on package state. It runs the real transaction code in memory,
// without a cluster, and with a time that the test controls.
//
// [Open] returns a store for unit tests. [Check] draws operations from a workload, and looks for broken invariants,
// nondeterminism and common mistakes with signatures, deadlines and migrations. [Upgrade] also compares two releases,
// and [CheckCluster] runs the same workload in simulated clusters with Byzantine replicas.
// docs/testing.md is the guide.
package statetest

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// Store is one replica's state for a unit test. Each operation has a block of its own. An error of Migrate or Expire
// fails the test. From edition 1 on, so do the mistakes with tables that
// [Check] finds. A panic of Apply or Expire reaches the caller in every edition.
//
// From edition 2 on, a deadline may wait for a scan. It may also be set aside because records block an index, or because
// Expire returns state.ErrSetAside or state.ErrPanic. Any other reason fails the test in the newest version.
// Later deadlines overtake a deadline that is set aside. To test that, let Expire return state.ErrSetAside in one version,
// run the later deadlines, call NextVersion, and check the state.
//
// A Store needs no closing, and is not safe for concurrent use.
type Store struct {
	t         testing.TB
	replica   *replica
	lastEvent uint64 // that Events has returned
}

// expiriesInUnitTest is the number of deadlines at one instant that a Store takes for an endless loop.
const expiriesInUnitTest = 1_000_000

// Open returns a new store at rules.OldestVersion, after Migrate has written the initial state. The optional argument
// is the genesis's initial data. The state begins in edition 3, as in a new cluster; see [Test.Open] for an older one. The
// members' clocks show the beginning of 2030 in UTC.
func Open(t testing.TB, rules state.Config, initialData ...string) *Store {
	t.Helper()
	if len(initialData) > 1 {
		t.Fatalf("statetest.Open got %d strings of initial data; a genesis has only one", len(initialData))
	}
	return Test{InitialData: strings.Join(initialData, "")}.Open(t, rules)
}

// Open is like the function [Open], with the InitialData and Level3 of the test. It ignores the other fields.
func (test Test) Open(t testing.TB, rules state.Config) *Store {
	t.Helper()
	validate(t, rules, test.InitialData)
	s := &Store{t: t, replica: newReplica(rules, test.genesis(), expiriesInUnitTest)}
	s.replica.begin(rules.OldestVersion)
	s.replica.settle()
	s.check()
	return s
}

func validate(t testing.TB, rules state.Config, initialData string) {
	t.Helper()
	_, err := rules.Open(statedb.InMemory)
	if err = errors.Join(err, message.CheckInitialData(initialData)); err != nil {
		t.Fatal(err)
	}
}

func (s *Store) check() {
	s.t.Helper()
	if v := s.replica.failure; v != nil {
		s.t.Fatalf("%s\n%s", v.what, storeprobe.Paragraph("", v.advice))
	}
	switch v := s.replica.takeMistake(); {
	case v == nil:
	case s.replica.edition() == 0: // its tests may cause the mistake on purpose
		s.t.Logf("warning: %s\n%s", v.what, storeprobe.Paragraph("", v.advice))
	default:
		s.t.Fatalf("%s\n%s", v.what, storeprobe.Paragraph("", v.advice))
	}
}

// Key returns the same private key for the same name. Anybody can compute it, so it is only for tests.
func Key(name string) *crypto.PrivateKey {
	if key, ok := keys.Load(name); ok {
		return key.(*crypto.PrivateKey)
	}
	seed := sha256.Sum256([]byte("statetest " + name))
	key, err := crypto.Generate(bytes.NewReader(seed[:]))
	must(err)
	keyNames.Store(crypto.FormatPublic(key.Public()), name)
	keys.Store(name, key)
	return key
}

// User returns what Tx.User returns for the operations that Key(name) has signed.
func User(name string) string { return crypto.FormatPublic(Key(name).Public()) }

// keys has the results of Key, which workloads call for each operation.
var keys sync.Map

// keyNames has the names of those keys, by their public keys in hexadecimal.
var keyNames sync.Map

func defaultClient() message.PublicKey { return Key("client").Public() }

// Apply executes an operation of the client Key("client"), and the deadlines that are due afterwards. It returns what
// that client would get, so an error is a result.Error with the text of the application's error, or a [*RepeatError].
func (s *Store) Apply(op []byte) (string, error) {
	s.t.Helper()
	return s.ApplyAs(defaultClient(), op)
}

// ApplyAs is like Apply for another client.
func (s *Store) ApplyAs(client message.PublicKey, op []byte) (string, error) {
	s.t.Helper()
	s.replica.keepFresh()
	value, err := decode(op, s.replica.apply(client, op, "").result)
	s.replica.settle()
	s.check()
	return string(value), err
}

// ApplySigned is like Apply for an envelope that Key(user) has signed with a new nonce. Use it if the rules have called
// Tx.RequireSignatures.
func (s *Store) ApplySigned(user string, payload []byte) (string, error) {
	s.t.Helper()
	var op []byte
	s.View(func(v *state.View) { op = envelope(v, Key(user), payload) })
	return s.Apply(op)
}

// Query returns the answer to a query of the client Key("client").
func (s *Store) Query(query []byte) (string, error) { return s.QueryAs(defaultClient(), query) }

// QueryAs is like Query for another client.
func (s *Store) QueryAs(client message.PublicKey, query []byte) (string, error) {
	s.t.Helper()
	s.replica.note("Query", "")
	answer, err := s.replica.answer(client, query)
	s.check()
	return string(answer), err
}

// QuerySigned is like Query for a query that Key(user) has signed. It needs Tx.RequireSignatures, and at least
// edition 1.
func (s *Store) QuerySigned(user string, payload []byte) (string, error) {
	s.t.Helper()
	var query []byte
	s.View(func(v *state.View) { query = signedQuery(v, Key(user), s.Now(), payload) })
	return s.Query(query)
}

// Events returns the retained events that were emitted since its last call.
func (s *Store) Events() (events []string) {
	s.View(func(v *state.View) {
		for number, event := range v.Events(s.lastEvent + 1) {
			events = append(events, string(event))
			s.lastEvent = number
		}
	})
	return events
}

// View lends f the state. f must not call the Store.
func (s *Store) View(f func(v *state.View)) { s.replica.Read(f) }

// Now returns the time on the members' clocks. The agreed time may be behind it.
func (s *Store) Now() time.Time { return s.replica.clock }

// Advance lets time pass, and runs each deadline at its time. If the rules have used the agreed time before, that is up
// to date afterwards, as in a busy cluster.
func (s *Store) Advance(d time.Duration) {
	s.t.Helper()
	s.Idle(d)
	s.replica.refresh()
	s.check()
}

// Idle is like Advance, but the agreed time moves only for deadlines, as in a cluster without clients. Before edition
// 3, the next operation therefore sees an old View.Now, unless the rules have called Tx.RequireFreshNow.
func (s *Store) Idle(d time.Duration) {
	s.t.Helper()
	until := s.Now().Add(d)
	if d < 0 || !until.Before(storeprobe.End) {
		s.t.Fatalf("cannot let %v pass at %v: the time must go forward, and stay before %v", d, s.Now(), storeprobe.End)
	}
	s.replica.idle(until, 0, math.MaxInt)
	s.check()
}

// NextVersion begins the next version. It runs Migrate and then the deadlines that are due, so it completes a migration
// in steps. The test fails if Migrate writes the initial state again, because replicas would not offer that version.
func (s *Store) NextVersion() {
	s.t.Helper()
	r := s.replica
	if r.version == r.rules.NewestVersion {
		s.t.Fatalf("there is no next version, because Config.NewestVersion is %d", r.version)
	}
	if v := r.checkReset(r.image(), r.seq, r.version+1); v != nil {
		s.t.Fatalf("%s\n%s", v.what, storeprobe.Paragraph("", v.advice))
	}
	r.begin(r.version + 1)
	r.settle()
	s.check()
}
