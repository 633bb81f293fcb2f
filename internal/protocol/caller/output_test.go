package caller

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Offer reports Nobody exactly if no member can have the parcel, because its operations then count as not executed
// (spec X5).
func TestOfferNamesTheTaker(t *testing.T) {
	for name, tc := range map[string]struct {
		parcel    Parcel
		up, given []int
		taker     int
	}{
		"all, no link":      {Parcel{To: Everyone}, nil, nil, Nobody},
		"all, one link":     {Parcel{To: Everyone}, []int{2}, []int{2}, Everyone},
		"all, one has it":   {Parcel{To: Everyone, spared: []int{1}}, []int{1}, nil, Everyone},
		"one":               {Parcel{To: 1}, []int{0, 1}, []int{1}, 1},
		"one, no link":      {Parcel{To: 1}, []int{0, 2}, nil, Nobody},
		"fallback":          {Parcel{To: 1, fallback: true}, []int{0, 2}, []int{2, 0}, 2},
		"fallback, no link": {Parcel{To: 1, fallback: true}, nil, nil, Nobody},
	} {
		var given []int

		taker := tc.parcel.Offer(4, func(member int) bool {
			if !slices.Contains(tc.up, member) {
				return false
			}
			given = append(given, member)
			return true
		})

		require.Equal(t, tc.taker, taker, name)
		require.Equal(t, tc.given, given, name)
	}
}

// A call that no link has accepted counts as not sent, unless it got an outcome while it was offered (spec X5).
func TestParcelThatNoLinkAccepts(t *testing.T) {
	for name, meanwhile := range map[string]func(*bench, *Call){
		"nothing":  func(*bench, *Call) {},
		"canceled": func(b *bench, x *Call) { _, _ = b.Cancel(x.ops[0], context.Canceled) },
		"answered": func(b *bench, x *Call) { b.agree(done(x, "result")) },
	} {
		b, _ := opened(t, config(1, 1, 1, 1))
		x := b.submitted("op")
		parcels := b.Launch(b.Output(b.now).Sign, []message.Digest{{1}}, []error{nil}, b.now)
		meanwhile(b, x)

		b.Offered(&parcels[0], Nobody, b.now)

		require.Equal(t, name != "nothing", x.sent, name)
	}
}
