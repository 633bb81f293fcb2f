package main

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

func TestAuctionLastsAnHour(t *testing.T) {
	s := statetest.Open(t, rules, "auction.example.com") // the initial data
	_, err := s.ApplySigned("alice", []byte(`{"title": "vase"}`))
	require.NoError(t, err)

	s.Advance(time.Hour - time.Second)
	_, err = s.ApplySigned("bob", []byte(`{"lot": 1, "amount": 30}`))
	require.NoError(t, err)
	require.Equal(t, []string{"lot 1 is open", "lot 1 has risen to 30"}, s.Events())
	s.Advance(time.Second)

	require.Equal(t, []string{"lot 1 has closed at 30"}, s.Events())
}

func TestOfferIsDatedAfterAnIdleHour(t *testing.T) {
	s := statetest.Open(t, rules, "auction.example.com")
	s.Idle(time.Hour)

	_, err := s.ApplySigned("alice", []byte(`{"title": "vase"}`))

	require.NoError(t, err)
	s.View(func(v *state.View) {
		l, _ := lots.Get(v, 1)
		require.Equal(t, s.Now(), l.Opened)
	})
}

func TestBidMustExceedTheReserve(t *testing.T) {
	s := statetest.Open(t, rules, "auction.example.com")
	_, err := s.ApplySigned("alice", []byte(`{"title": "vase", "reserve": 50}`))
	require.NoError(t, err)

	_, err = s.ApplySigned("bob", []byte(`{"lot": 1, "amount": 50}`))

	require.Equal(t, errLow, err)
}

func TestOwnLotsNeedASignature(t *testing.T) {
	s := statetest.Open(t, rules, "auction.example.com")

	_, err := s.Query([]byte(`{"mine": true}`))

	require.ErrorContains(t, err, string(errAnonymous))
}

// Whichever deadline of a lot is set aside, the lot ends as it would have without that.
func TestDeadlineThatIsSetAside(t *testing.T) {
	for _, failing := range []string{"none", "settle 1 1", "settle 1 2", "close 1"} {
		faulty := rules
		faulty.NewestVersion++
		faulty.Expire = func(tx *state.Tx, name string) error {
			if name == failing && tx.Version() < faulty.NewestVersion {
				return state.ErrSetAside
			}
			return rules.Expire(tx, name)
		}
		s := statetest.Open(t, faulty, "auction.example.com")
		for range rules.NewestVersion {
			s.NextVersion()
		}
		send := func(user, payload string) { _, _ = s.ApplySigned(user, []byte(payload)) } // some are refused
		send("alice", `{"title": "vase"}`)
		send("alice", `{"title": "lamp"}`)
		send("bob", `{"lot": 1, "amount": 20}`)
		send("carol", `{"lot": 1, "amount": 30}`)
		send("dave", `{"lot": 1, "amount": 30}`)
		s.Advance(2 * time.Hour)
		send("erin", `{"lot": 1, "amount": 40}`)
		s.Advance(time.Minute)
		require.Contains(t, s.Events(), "lot 2 has closed at 0", failing)

		s.NextVersion()

		s.View(func(v *state.View) {
			l, _ := lots.Get(v, 1)
			require.Equal(t, []any{true, uint64(30), statetest.User("carol"), 2}, []any{l.Closed, l.Price, l.Leader, l.Raises}, failing)
		})
	}
}

const lateAmount = 1_000_003 // only late bids have it

func workload(d *statetest.Draw, v *state.View) []byte {
	c := command{Title: fmt.Sprint("title ", d.Int(200)), Reserve: uint64(d.Int(5))}
	if l, ok := statetest.Choose(d, openTitles.All(v)); ok && d.Int(4) > 0 {
		c = command{Lot: l.ID, Amount: l.Price + uint64(d.Int(20))}
		if end, _ := v.Deadline(fmt.Sprint("close ", l.ID)); !end.IsZero() && d.Now().After(end) {
			c.Amount = lateAmount
		}
		if c.Amount <= l.Price {
			d.MustFail("the amount is too low")
		}
	}
	payload, _ := json.Marshal(c)
	return d.Sign(d.OneOf("alice", "bob", "carol"), payload)
}

func queries(d *statetest.Draw, _ *state.View) []byte {
	ask := question{Cursor: table.Cursor{Descending: d.Int(2) == 0}, Lot: uint64(d.Int(3)), Leader: d.OneOf("", statetest.User("bob"))}
	q, _ := json.Marshal(ask)
	return q
}

func invariant(v *state.View) error {
	for l := range lots.All(v) {
		var highest uint64
		for b := range bids.All(v, l.ID) {
			if b.Status == "accepted" {
				highest = max(highest, b.Amount)
			}
		}
		if l.Price != highest || l.Price == lateAmount {
			return fmt.Errorf("lot %d has the price %d, which is late or not its highest bid", l.ID, l.Price)
		}
	}
	return nil
}

var test = statetest.Test{Workload: workload, Queries: queries, Invariant: invariant, InitialData: "auction.example.com", LateOperations: true}

func TestRules(t *testing.T) {
	statetest.Check(t, rules, test)
}

func TestCluster(t *testing.T) {
	statetest.CheckCluster(t, rules, test)
}
