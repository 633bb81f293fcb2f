package solo_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/pbft"
)

// desk is a hall that says who has a seat. It does all that a Query may do: it counts its calls, caches an answer, and
// returns the query's bytes or a buffer that it reuses.
type desk struct {
	hall
	calls        int
	last, buffer []byte
}

func (h *desk) Execute(b *pbft.Block) [][]byte {
	h.last = nil
	return h.hall.Execute(b)
}

func (h *desk) Query(q pbft.Query) ([]byte, error) {
	h.calls++
	switch {
	case len(q.Data) == 0:
		return nil, errors.New("no seat is named")
	case h.Seats[string(q.Data)] == "":
		return q.Data, nil
	case !bytes.Equal(q.Data, h.last):
		h.last, h.buffer = bytes.Clone(q.Data), append(h.buffer[:0], h.Seats[string(q.Data)]...)
	}
	return h.buffer, nil
}

// lottery gives random answers, and says so.
type lottery struct{ hall }

func (*lottery) Query(pbft.Query) ([]byte, error) { return fmt.Append(nil, rand.Uint64()), nil }
func (*lottery) UnorderedQueries()                {}

// Each of the following applications has one bug in its queries.

type selling struct{ hall }

func (h *selling) Query(pbft.Query) ([]byte, error) {
	h.Sales += 1 + rand.IntN(1000) // the bug is in Query, although replicas that get the same queries differ too
	return nil, nil
}

type indexed struct {
	hall
	size int
}

func (h *indexed) Execute(b *pbft.Block) [][]byte {
	defer func() { h.size = len(h.Seats) }()
	return h.hall.Execute(b)
}

func (h *indexed) Query(pbft.Query) ([]byte, error) {
	if h.size == 0 {
		return nil, errors.New("empty")
	}
	return fmt.Append(nil, h.size), nil
}

type lazy struct {
	hall
	flushed int
}

func (h *lazy) Digest() pbft.Digest {
	h.flushed = len(h.Seats)
	return h.hall.Digest()
}

func (h *lazy) Query(pbft.Query) ([]byte, error) { return fmt.Append(nil, h.flushed), nil }

type remembering struct {
	hall
	last, answer []byte
}

func (h *remembering) Execute(b *pbft.Block) [][]byte {
	h.last = nil
	return h.hall.Execute(b)
}

func (h *remembering) Query(q pbft.Query) ([]byte, error) {
	if h.last == nil || !bytes.Equal(q.Data, h.last) {
		h.last, h.answer = q.Data, []byte(h.Seats[string(q.Data)])
	}
	return h.answer, nil
}

type stamping struct{ hall }

func (h *stamping) Query(pbft.Query) ([]byte, error) {
	return time.Now().AppendFormat(bytes.Repeat([]byte("-"), 300), time.DateOnly), nil
}

type peeking struct{ hall }

func (h *peeking) Query(q pbft.Query) ([]byte, error) { return []byte{q.Data[0]}, nil }

func withQueries() (blocks [][]solo.Op) {
	for i := range 6 {
		blocks = append(blocks, []solo.Op{
			{Data: fmt.Appendf(nil, "take %d ann", i)}, {Data: fmt.Append(nil, i), Query: true}, {Data: []byte("9"), Query: true},
		})
	}
	return blocks
}

func TestCorrectQueriesPass(t *testing.T) {
	require.Nil(t, solo.Find(t, func() pbft.Application { return &desk{hall: newHall()} }, withQueries(), time.Minute))
	require.Nil(t, solo.Find(t, func() pbft.Application { return &lottery{newHall()} }, withQueries(), time.Minute))
	require.Nil(t, solo.Find(t, func() pbft.Application { return new(newHall()) }, withQueries(), time.Minute))
}

// A report names the method, the query and both answers (spec Q4).
func TestQueryFaultsAreNamed(t *testing.T) {
	for _, x := range []struct {
		begin      func() pbft.Application
		what, text string
	}{
		{
			func() pbft.Application { return &selling{newHall()} },
			`Query changes the state: replicas have different digests after the query "0"`,
			`Query query_test.go:\d+ .* 1\. query on one replica: "0" "" what differs selling.hall.Sales not queried: 0 queried: \d+ .*pbft.Querier$`,
		}, {
			func() pbft.Application { return &indexed{hall: newHall()} },
			`Restore does not reproduce the state: replicas give different answers to the query "0"`,
			`indexed.size is wrong after Restore.* 2\. query: "0" kept running: "1" restarted: error "empty"`,
		}, {
			func() pbft.Application { return &lazy{hall: newHall()} },
			`Digest changes the state: replicas give different answers to the query "0"`,
			`Query query_test.go:\d+ .* 2\. query: "0" Digest not called: "0" Digest called: "1"`,
		}, {
			func() pbft.Application { return &remembering{hall: newHall()} },
			`Query keeps a query's bytes without copying them: replicas give different answers to the query "9"`,
			`remembering.last points into the bytes of a query.* 3\. query: "9" left intact: "" overwritten: "ann"`,
		}, {
			func() pbft.Application { return &stamping{newHall()} },
			`Query depends on the clock: replicas give different answers to the query "0"`,
			`at once: \S+2000-01-01.* a day later: \S+2000-01-02`,
		}, {
			func() pbft.Application { return &peeking{newHall()} },
			`Query panics on the query "": runtime error: index out of range [0] with length 0`,
			`panic query_test.go:\d+ .* 1\. query: "" \(a malformed copy of`,
		},
	} {
		t.Run(strings.TrimPrefix(fmt.Sprintf("%T", x.begin()), "*solo_test."), func(t *testing.T) {
			f := solo.Find(t, x.begin, withQueries(), time.Minute)
			require.NotNil(t, f)
			t.Logf("%s\n%s", f.What, f.Text)
			require.Equal(t, x.what, f.What)
			require.Regexp(t, x.text, strings.Join(strings.Fields(f.Text), " "))
		})
	}
}
