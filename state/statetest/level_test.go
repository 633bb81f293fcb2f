package statetest_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	envelopes "github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// older is the test of a deployed service.
var older = statetest.Test{Level3: true}

// checkingOlder is like checking for a deployed service.
func checkingOlder(rules state.Config) func(testing.TB) {
	test := among("x")
	test.Level3 = true
	return func(t testing.TB) { statetest.Check(t, rules, test) }
}

// inEdition returns rules that panic in any other edition.
func inEdition(want int) state.Config {
	return state.Config{Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
		if got := access.Of(tx).Edition(); got != want {
			panic(fmt.Sprint("edition ", got))
		}
		add(tx, "count", 1)
		return nil, nil
	}}
}

func TestLevelDecidesTheEdition(t *testing.T) {
	_, err := statetest.Open(t, inEdition(3)).Apply(nil)
	require.NoError(t, err)
	_, err = older.Open(t, inEdition(0)).Apply(nil)
	require.NoError(t, err)

	require.NotContains(t, passing(t, checking(inEdition(3))), "AdoptEdition")
	require.Contains(t, passing(t, checkingOlder(inEdition(0))), "warning: the rules adopt no edition")
	passing(t, upgrading(inEdition(3), inEdition(3)))
}

func TestLevelDecidesTheEditionInClusters(t *testing.T) {
	longtest.Slow(t)
	test := among("x")
	statetest.CheckCluster(t, inEdition(3), test, adversary.Worlds(1), adversary.Decisions(20))
	test.Level3 = true
	statetest.CheckCluster(t, inEdition(0), test, adversary.Worlds(1), adversary.Decisions(20))

	adversary.Upgrade(t, inMemory(inEdition(3)), inMemory(inEdition(3)), adversary.Worlds(4))
	adversary.Check(t, adversary.ForApp(inMemory(inEdition(0))), adversary.Worlds(4), adversary.Level3())
	adversary.Run(t, adversary.Scenario{}, adversary.ForApp(inMemory(inEdition(3))))
	adversary.Run(t, adversary.Scenario{Levels: sim.Levels{First: 3}}, adversary.ForApp(inMemory(inEdition(0))))
}

// migrating returns rules with one version and a migration.
func migrating(migrate func(*state.Tx)) state.Config {
	rules := storing(func() any { return 1 })
	rules.Migrate = func(tx *state.Tx) error {
		migrate(tx)
		return nil
	}
	return rules
}

var (
	withoutCalls = migrating(func(*state.Tx) {})
	adopting     = migrating(func(tx *state.Tx) { tx.AdoptEdition(2) })
	freshening   = migrating((*state.Tx).RequireFreshNow)
)

func TestUpgradeFindsAChangedCall(t *testing.T) {
	for _, call := range []state.Config{adopting, freshening} {
		require.Contains(t, failure(t, upgrading(call, withoutCalls)), "the new release changes Migrate in version 0")
		require.Contains(t, failure(t, upgrading(withoutCalls, call)), "the new release changes Migrate in version 0")
		passing(t, upgrading(call, call))
	}
}

func TestStoreRefusesWithdrawalsInANewCluster(t *testing.T) {
	test := votes
	test.Level3 = false

	require.NotContains(t, passing(t, func(t testing.TB) { statetest.Check(t, ballot(1), test) }), "withdrawal")
	_, err := statetest.Open(t, ballot(0)).ApplySigned("alice", []byte(envelopes.Withdrawal))
	require.ErrorContains(t, err, "withdrawn")
}

// stamping returns rules that store the time for one operation in five, and panic if that is from 1970.
func stamping(then func(*state.Tx)) state.Config {
	return state.Config{Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		add(tx, "count", 1)
		if string(op.Data) != "0" {
			return nil, nil
		}
		now := tx.Now()
		if now.Year() < 2030 {
			panic("the time is stale")
		}
		tx.Set("stamp", fmt.Append(nil, now.Unix()))
		then(tx)
		return []byte(now.Format(time.RFC3339)), nil
	}}
}

func TestUnitTestSeesAFreshTime(t *testing.T) {
	s := statetest.Open(t, stamping(func(*state.Tx) {}))
	for _, idle := range []time.Duration{time.Hour, 0, 400 * time.Hour} {
		s.Idle(idle)

		stamp, err := s.Apply([]byte("0"))

		require.NoError(t, err)
		require.Equal(t, s.Now().Format(time.RFC3339), stamp)
	}
	s.View(func(v *state.View) { require.EqualValues(t, "3", v.Get("count")) })
}

// The readings for the first use of the time also expire the lock, which the workload has not expected.
func TestExpectationsSurviveAPostponement(t *testing.T) {
	rules := state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			if string(op.Data) == "lock" {
				tx.Set("lock", nil)
				tx.SetDeadlineAfter("lock", 0)
				return nil, nil
			}
			if tx.Now().Year() < 2030 {
				panic("the time is stale")
			}
			if tx.Get("lock") != nil {
				return nil, errors.New("locked")
			}
			return nil, nil
		},
		Expire: deleting("lock"),
	}
	test := statetest.Test{Runs: 16, Steps: 8, Workload: func(d *statetest.Draw, v *state.View) []byte {
		if v.Get("lock") == nil {
			return []byte("lock")
		}
		d.MustFail("it is locked")
		return []byte("use")
	}}

	logged := passing(t, func(t testing.TB) { statetest.Check(t, rules, test) })

	require.NotContains(t, logged, "postponed")
	require.NotContains(t, logged, "warning")
}

func TestBugBehindTheTimeIsFound(t *testing.T) {
	var calls atomic.Int64
	wrong := stamping(func(tx *state.Tx) { tx.Set("calls", fmt.Append(nil, calls.Add(1))) })
	members, err := message.NewMembers(0, adversary.Scenario{}.Genesis().Members)
	require.NoError(t, err)
	blocks := [][]solo.Op{{{Data: []byte("1"), Members: members}, {Data: []byte("0"), Members: members}}}

	require.Contains(t, failure(t, func(t testing.TB) { statetest.Check(t, wrong, among("0", "1")) }), `key "calls"`)
	require.Nil(t, solo.Find(t, inMemory(stamping(func(*state.Tx) {})), blocks, 0))
	fault := solo.Find(t, inMemory(wrong), blocks, 0)
	require.NotNil(t, fault)
	require.Contains(t, fault.Text, `key "calls"`)
}

func TestFirstUseOfTheTimeInClusters(t *testing.T) {
	longtest.Slow(t)
	var stamps atomic.Int64
	begin := inMemory(stamping(func(*state.Tx) { stamps.Add(1) }))

	for name, sc := range map[string]adversary.Scenario{
		"few sessions": {Sessions: 2},
		"unsigned":     {Unsigned: true, Lost: []int{0}},
		"Byzantine":    {Byzantine: []sim.Liar{{Replica: 0, Behaviour: "censor"}}, Term: 800 * time.Millisecond},
		"new voters": {Replicas: 6, Joiners: 2, Changes: []sim.Change{
			{Voters: []int{0, 1, 2, 3}, Observers: []int{4, 5}}, {Voters: []int{0, 1, 4, 5}, Observers: []int{2, 3}},
		}},
	} {
		stamps.Store(0)
		late := func(src adversary.Source) []byte {
			if w := src.(interface{ World() *sim.World }).World(); int(w.Members().Epoch()) < len(sc.Changes) {
				return []byte("1")
			}
			return []byte("0")
		}
		sc.Trickle = 3 * time.Second

		r := adversary.Run(t, sc, adversary.ForApp(begin), adversary.Workload(late))

		require.Positive(t, r.Marks["request postponed"], name)
		require.Positive(t, stamps.Load(), name)
	}
	adversary.Upgrade(t, begin, begin, verbs, adversary.Worlds(longtest.Pick(4, 100)))
}

// Signatures ask for a fresh time, although these rules never use it.
func TestSignedUsersWorkInANewCluster(t *testing.T) {
	longtest.Slow(t)
	log := &logged{T: t}
	test := payments
	test.Level3 = false

	statetest.CheckCluster(log, till(0), test, adversary.Worlds(2), adversary.Decisions(30))

	require.Regexp(t, `of \d\d+ operations`, log.text)
}
