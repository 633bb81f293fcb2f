package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
)

// For each way in which a view can end, Left reports the cause that the replica observed.
func TestWhyViewsAreLeft(t *testing.T) {
	for _, c := range []struct {
		story string
		told  map[int]string
	}{
		{"new n=4, submit 1 z, run, crash 0, submit 1 a, submit 2 a, run in=1s", map[int]string{
			1: "replica 0 timed out as primary: a request waited for 500ms",
			2: "replica 0 timed out as primary: a request waited for 500ms",
		}},
		{"new n=4, mute *->* COMMIT, submit 0 a, run in=600ms", map[int]string{
			0: "this replica was the primary, and block 1 waited for 500ms because too few others answered",
			2: "replica 0 timed out as primary: block 1 waited for 500ms",
		}},
		{"new n=4, crash 0, submit 1 a, submit 2 a, run in=100ms, mute 1->* NEW-VIEW, run in=2s", map[int]string{
			2: "replica 0 timed out as primary: a request waited for 500ms; replica 1 did not begin view 1 within 500ms",
		}},
		{"new n=4 byz=0, byz 0 propose on=root op=a to=1, byz 0 PREPARE at=a to=1, byz 0 propose on=root op=b to=2, byz 0 PREPARE at=b to=2, run in=1s", map[int]string{
			1: "replica 0 is Byzantine: it signed two PREPAREs of one view on two chains",
		}},
		{"new n=4, submit 0 a, run in=1s, crash 0, restart 0, run in=100ms", map[int]string{
			0: "this replica resigned, as a primary must after a restart",
			1: "replica 0 resigned as primary, which happens when it shuts down, lags or avoids itself, when it has restarted, when its term is shorter than this replica's, or when its view makes no progress",
		}},
		{"new n=4 term=3s, load 0 every=500ms in=3500ms", map[int]string{
			0: "this replica handed over at the end of its term",
			2: "replica 0 handed over at the end of its term",
		}},
		{"new n=4 term=3s overstay=0, load 0 every=500ms in=4500ms", map[int]string{
			1: "replica 0 did not hand over at the end of its term: it is faulty or has a longer term",
		}},
		{"new n=4 term=6s, submit 0 a, run in=3s, crash 2, restart 2, run in=5s", map[int]string{
			0: "this replica handed over at the end of its term",
			2: "replica 0 was replaced as primary so that replica 2, which has crashed or started late, can vote fully",
		}},
		{"new n=4 byz=2,3, run, byz 2 SUSPECT, byz 3 SUSPECT, run", map[int]string{
			0: "replicas 2 and 3 requested the view change; this replica was the primary",
			1: "replicas 2 and 3 requested the view change; this replica did not suspect replica 0",
		}},
		{"new n=4, submit 0 a, run, cut 0,1,2|3, crash 0, submit 1 b, submit 2 b, run in=1s, restart 0, run in=1s, heal, run in=1s", map[int]string{3: "the other replicas were already in this view"}},
		{"new n=4, submit 0 a, run in=1s, crash 0, restart 0, run in=1s, crash 2, restart 2", map[int]string{2: "this replica was already in this view before it restarted"}},
		{"new n=4, submit 0 a, run", map[int]string{1: ""}},
	} {
		s := play(t, strings.Split(c.story, ", ")...)
		for i, want := range c.told {
			require.Equal(t, want, core.Why(s.hosts[i].core.Left()), fmt.Sprint(c.story, "\nreplica ", i))
		}
	}
}
