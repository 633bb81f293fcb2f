package overview

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// The overview says who avoids whom and whether that takes effect, and stays healthy (spec V10).
func TestAvoided(t *testing.T) {
	type ids = []message.ReplicaID
	for name, tc := range map[string]struct {
		lists map[int]int
		want  []Avoided
		note  string
	}{
		"nobody":        {nil, nil, ""},
		"by one":        {map[int]int{0: 2}, []Avoided{{2, ids{0}, false}}, "still leads"},
		"by f+1":        {map[int]int{0: 2, 3: 2}, []Avoided{{2, ids{0, 3}, true}}, "so it does not lead"},
		"by itself":     {map[int]int{2: 2}, []Avoided{{2, ids{2}, true}}, "so it does not lead"},
		"the primary":   {map[int]int{0: 0}, []Avoided{{0, ids{0}, true}}, "leads this view anyway"},
		"more than f":   {map[int]int{1: 1, 2: 2}, []Avoided{{1, ids{1}, true}, {2, ids{2}, true}}, "more than f = 1"},
		"a false index": {map[int]int{1: 1000}, nil, ""},
	} {
		seen := map[transport.Peer]*Observation{}
		for i := range 4 {
			h := &message.Health{Margin: 1}
			if listed, ok := tc.lists[i]; ok {
				h.Avoided.Add(listed)
			}
			seen[key(i)] = &Observation{Connected: true, KnowsEpochs: true, Health: h}
		}

		got := Judge(newCluster(t, 4), seen)

		require.Equal(t, tc.want, got.Avoided, name)
		require.Contains(t, strings.Join(got.Notes, " "), tc.note, name)
		require.Equal(t, Healthy, got.Verdict, name)
	}
}
