package main

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

// deployed describes the clusters that these rules have run on.
var deployed = statetest.Test{InitialData: "auction.example.com", Level3: true}

func TestReserveBeginsInVersion2(t *testing.T) {
	s := deployed.Open(t, rules)
	for version, want := range []error{nil, nil, errLow} {
		if version > 0 {
			s.NextVersion()
		}
		id, err := s.ApplySigned("alice", fmt.Appendf(nil, `{"title": "vase %d", "reserve": 50}`, version))
		require.NoError(t, err)

		_, err = s.ApplySigned("bob", fmt.Appendf(nil, `{"lot": %s, "amount": 30}`, id))

		require.Equal(t, want, err)
	}
}

func TestAnnouncementsBeginInVersion2(t *testing.T) {
	s := deployed.Open(t, rules)
	for version := range 3 {
		if version > 0 {
			s.NextVersion()
		}
		id, err := s.ApplySigned("alice", fmt.Appendf(nil, `{"title": "vase %d"}`, version))
		require.NoError(t, err)
		_, err = s.ApplySigned("bob", fmt.Appendf(nil, `{"lot": %s, "amount": 30}`, id))
		require.NoError(t, err)
		s.Advance(time.Minute)
	}

	require.Equal(t, []string{"lot 3 is open", "lot 3 has risen to 30"}, s.Events())
}

const lateAmount = 1_000_003 // only late bids have it

func workload(d *statetest.Draw, v *state.View) []byte {
	c := command{Title: fmt.Sprint("title ", d.Int(200))}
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

// A real project keeps a copy of the released code. Here, both releases share their functions.
func TestUpgrade(t *testing.T) {
	longtest.Slow(t)
	released, test := rules, test
	released.NewestVersion, test.Runs = 1, 4
	statetest.Upgrade(t, released, rules, test)
}
