package boot

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// postponing is a durable application that returns each operation of block 6, or postpones it.
type postponing struct {
	*durable

	letters string // the operations that it postpones
}

func (a postponing) execute(b exec.Batch) (results [][]byte) {
	if b.Point.Seq != 6 {
		return a.durable.execute(b)
	}
	var postponed []bool
	for op := range b.Offered {
		results = append(results, op)
		postponed = append(postponed, strings.Contains(a.letters, string(op)))
	}
	a.applied = 6
	a.metas[6] = exec.Meta(b.Point, b.Before, results, postponed)
	return b.Postpone(results, postponed)
}

// siteThatPostponed returns a site that has executed block 6, which has the operation f, a bundle of x and y, a
// duplicate of that, and z.
func siteThatPostponed(t *testing.T, letters string) *site {
	bundle := message.Request{Type: message.RequestBundle, Number: 20, Op: message.AppendBundle(nil, [][]byte{{'x'}, {'y'}})}
	d := newSite(t, bundle, bundle, message.Request{Number: 21, Op: []byte{'z'}})
	d.blocks(1, 6)
	d.decided(6)
	for range 2 { // the same program finds no difference
		_, err := d.start(postponing{d.durable(0), letters})
		require.NoError(t, err)
		require.NoError(t, d.Store.Flush())
	}
	return d
}

// A start names exactly the operations that only one of two executions has postponed (spec X9, C6).
func TestChangedPostponements(t *testing.T) {
	const (
		lostF     = `block 6, operation 1 ("f"): clients were told "f", this program says that it is now postponed`
		lostY     = `block 6, operation 3 ("y"): clients were told "y", this program says that it is now postponed`
		repeatedF = `block 6, operation 1 ("f"): clients were told that it was postponed, this program says "f"`
		repeatedZ = `block 6, operation 4 ("z"): clients were told that it was postponed, this program says "z"`
	)
	for name, tc := range map[string]struct {
		before, now string
		lines       []string
	}{
		"the end of a bundle":        {"", "y", []string{lostY}},
		"the same number of results": {"f", "y", []string{repeatedF, lostY}},
		"nothing was executed":       {"fxyz", "fxy", []string{repeatedZ}},
		"nothing is executed":        {"xyz", "fxyz", []string{lostF}},
	} {
		t.Run(name, func(t *testing.T) {
			d := siteThatPostponed(t, tc.before)
			app := postponing{d.durable(0), tc.now}
			for range 2 { // the second start has the outcomes from the meta
				_, err := d.start(app)
				require.ErrorAs(t, err, new(*RewrittenError))
				require.ErrorContains(t, err, tc.lines[0])
			}

			d.again = 1
			_, err := d.start(postponing{d.durable(0), tc.now})
			require.ErrorContains(t, err, tc.lines[0]+". So the fix changes")

			d.results = 6
			_, err = d.start(postponing{d.durable(0), tc.now})
			require.NoError(t, err)
			require.Equal(t, strings.Join(tc.lines, "\n")+"\n", d.corrections.String())
		})
	}
}
