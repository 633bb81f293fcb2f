package index

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/libs/pubsub/query"
	"github.com/cometbft/cometbft/libs/pubsub/query/syntax"
	"github.com/cometbft/cometbft/state/txindex/kv"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// addResults appends a height with a transaction for each list of events.
func (r *rig) addResults(lists ...[]abci.Event) {
	h := r.next(make([]string, len(lists))...)
	for i, events := range lists {
		h.Response.TxResults[i].Events = events
	}
	require.NoError(r.t, r.journal.Append(h))
}

func payments(to string, count int) (lists [][]abci.Event) {
	for i := range count {
		lists = append(lists, []abci.Event{{Type: "pay", Attributes: []abci.EventAttribute{
			{Key: "to", Value: to, Index: true},
			{Key: "action", Value: "send", Index: true},
			{Key: "amount", Value: strconv.Itoa(i), Index: true},
		}}})
	}
	return lists
}

// countingDB counts the records that were read, and the iterators that are open.
type countingDB struct {
	dbm.DB

	reads, open int
}

func (db *countingDB) Get(k []byte) ([]byte, error) {
	db.reads++
	return db.DB.Get(k)
}

func (db *countingDB) Iterator(from, to []byte) (dbm.Iterator, error) {
	db.reads++
	db.open++
	records, err := db.DB.Iterator(from, to)
	return countingIterator{records, db}, err
}

type countingIterator struct {
	dbm.Iterator

	db *countingDB
}

func (i countingIterator) Next() {
	i.db.reads++
	i.Iterator.Next()
}

func (i countingIterator) Close() error {
	i.db.open--
	return i.Iterator.Close()
}

const smallBudget = 200

// count makes a search with the small budget.
func (r *rig) count(text string, first, last int64) (matches, reads int, err error) {
	terms, err := termsOf(query.MustCompile(text).Syntax())
	require.NoError(r.t, err)
	db := &countingDB{DB: r.db}
	s := search{db: db, terms: terms, first: first, last: last, budget: smallBudget}
	places, err := s.run(r.t.Context())
	require.Zero(r.t, db.open, "open iterators")
	return len(places), db.reads, err
}

func TestSearchCostsItsNarrowestPart(t *testing.T) {
	r := newRig(t)
	r.addResults(payments("bob", 500)...)
	r.addResults(payments("ada", 3)...)
	r.addResults(payments("bob", 500)...)
	r.restart(3)

	for _, c := range []struct {
		query             string
		first, last       int64
		matches, readsMax int
	}{
		{toAda, 1, 3, 3, 4},
		{"pay.to='ada' AND pay.action='send'", 1, 3, 3, 50},
		{"pay.action='send' AND pay.to='ada'", 1, 3, 3, 50},
		{"pay.amount>0 AND pay.action EXISTS AND pay.to='ada'", 1, 3, 2, 90},
		{"pay.action='send' AND pay.fee>0", 1, 3, 0, 2},
		{"pay.amount>0", 2, 2, 2, 25},
		{"pay.action CONTAINS 'en'", 2, 2, 3, 25},
	} {
		matches, reads, err := r.count(c.query, c.first, c.last)
		require.NoError(t, err, c.query)
		require.Equal(t, c.matches, matches, c.query)
		require.LessOrEqual(t, reads, c.readsMax, c.query)
	}
}

func TestSearchIsCompleteOrFails(t *testing.T) {
	r := newRig(t)
	r.addResults(payments("ada", 500)...)
	r.add(strings.Repeat("x", smallBudget*entryBytes))
	r.restart(2)

	for _, conditions := range []int{1, 2, 30} {
		matches, reads, err := r.count(toAda+strings.Repeat(" AND pay.to EXISTS", conditions-1), 1, 1)
		require.ErrorIs(t, err, errBudget)
		require.Zero(t, matches)
		require.LessOrEqual(t, reads, smallBudget+1, "the conditions share the budget")
	}
	_, _, err := r.count("pay.to EXISTS", 2, 2)
	require.ErrorIs(t, err, errBudget, "bytes count too")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = r.Search(ctx, query.MustCompile(toAda).Syntax(), 0, 2)
	require.ErrorIs(t, err, context.Canceled)

	place := placeOf(1, 7)
	require.NoError(t, r.db.Delete(key(kindResult, place[:])))
	require.Contains(t, r.find(toAda+" AND pay.amount=7", 0, 2), "is missing")

	require.NoError(t, r.db.Set(key(kindEvent, []byte("pay.fee/")), []byte{1}))
	require.Contains(t, r.find("pay.fee EXISTS", 0, 2), "malformed entry")

	require.NoError(t, r.db.Close())
	require.Contains(t, r.find(toAda, 0, 2), "read the index")
}

func TestHugeValueHidesNoOthers(t *testing.T) {
	r := newRig(t)
	digits := strings.Repeat("7", 400_000)
	r.add(digits+" 0."+digits+" "+digits+"x", "6 ada")
	r.restart(2)

	require.Equal(t, "2.1", r.find("pay.to CONTAINS 'da'", 0, 2))
	require.Equal(t, "1.2", r.find("pay.to CONTAINS '7x'", 0, 2))
	require.Equal(t, "1.0 2.0", r.find("pay.to>5", 0, 2))
	require.Equal(t, "1.1", r.find("pay.to<0.8", 0, 2))
}

func TestZerosDoNotChangeANumber(t *testing.T) {
	for _, pattern := range []string{
		"0.1~", "-~5.5~", "+~9007199254740993", "~" + strings.Repeat("7", 100), "~", "5.~E-~400", ".5~e+400",
		"0x~9p0", "--~5", "~5e", "1.~.1", "e~", "~_1",
	} {
		want, valid := parseNumber(strings.ReplaceAll(pattern, "~", "0"))

		got, ok := parseNumber(strings.ReplaceAll(pattern, "~", strings.Repeat("0", 2*digitsMax)))

		require.Equal(t, valid, ok, pattern)
		require.True(t, !valid || want.Cmp(got) == 0, pattern)
	}
}

func TestEveryBoundApplies(t *testing.T) {
	r := newRig(t)
	r.add("5 6 70 71", "100000000000000000000 100000000000000000001")
	r.restart(2)

	require.Equal(t, "1.3", r.find("pay.to>70 AND pay.to>5", 1, 1))
	require.Equal(t, "1.3", r.find("pay.to>=5 AND pay.to>70", 1, 1))
	require.Equal(t, "1.0", r.find("pay.to<6 AND pay.to<=70", 1, 1))
	require.Equal(t, "2.1", r.find("pay.to>100000000000000000000", 1, 2))
}

func pick(rng *rand.Rand, from ...string) string { return from[rng.IntN(len(from))] }

func drawValue(rng *rand.Rand) string {
	return pick(rng, "5", "5", "5", "70", "71", "-3", "5.5", "1e2", " 70 ", "05", "5x", "", "x/5", "5/1000000000000000002", "$es$1")
}

func drawEvents(rng *rand.Rand) []abci.Event {
	events := make([]abci.Event, rng.IntN(4))
	for i := range events {
		events[i].Type = pick(rng, "e", "e", "e", "e", "f", "", "e.a/x")
		for range rng.IntN(6) {
			a := abci.EventAttribute{Key: pick(rng, "a", "a", "a", "b", "b", "a0", "", "a/x"), Value: drawValue(rng), Index: rng.IntN(8) > 0}
			events[i].Attributes = append(events[i].Attributes, a)
		}
	}
	return events
}

func drawQuery(rng *rand.Rand) syntax.Query {
	conditions := make([]string, 1+rng.IntN(4))
	for i := range conditions {
		comparison := pick(rng, "<", "<=", ">", ">=", "=") + pick(rng, "5", "5.5", "70")
		contains := " CONTAINS '" + pick(rng, "5", "/", " ", "") + "'"
		conditions[i] = pick(rng, "e.a", "e.a", "e.a", "e.b", "e.b", "e.a0", "f.a") + pick(rng, comparison, comparison, contains, " EXISTS", "='"+drawValue(rng)+"'")
	}
	return query.MustCompile(strings.Join(conditions, " AND ")).Syntax()
}

// naiveMatch evaluates a query on one event, and shares no code with the search.
func naiveMatch(q syntax.Query, e abci.Event) bool {
	for _, c := range q {
		met := slices.ContainsFunc(e.Attributes, func(a abci.EventAttribute) bool {
			value, ok := strings.CutPrefix(e.Type+"."+a.Key+"/"+a.Value, c.Tag+"/")
			return ok && a.Index && a.Key != "" && naiveValue(q, c, value)
		})
		if !met {
			return false
		}
	}
	return true
}

func naiveValue(q syntax.Query, c syntax.Condition, value string) bool {
	switch c.Op {
	case syntax.TExists:
		return true
	case syntax.TEq:
		return value == c.Arg.Value()
	case syntax.TContains:
		return strings.Contains(strings.TrimSpace(value), c.Arg.Value())
	default:
		n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		return err == nil && !slices.ContainsFunc(q, func(b syntax.Condition) bool {
			limit, _ := strconv.ParseFloat(b.Arg.Value(), 64)
			violated := map[syntax.Token]bool{syntax.TLt: n >= limit, syntax.TLeq: n > limit, syntax.TGt: n <= limit, syntax.TGeq: n < limit}
			return b.Tag == c.Tag && violated[b.Op]
		})
	}
}

func TestSearchEqualsNaiveEvaluation(t *testing.T) {
	const heights = 16
	for seed := range longtest.Pick(1, 30) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			r := newRig(t)
			rng := rand.New(rand.NewPCG(uint64(seed), 0))
			var chain [heights + 1][][]abci.Event
			for h := 1; h <= heights; h++ {
				for range rng.IntN(14) {
					chain[h] = append(chain[h], drawEvents(rng))
				}
				r.addResults(chain[h]...)
			}
			r.restart(heights)

			for range 800 {
				q := drawQuery(rng)
				first := 1 + rng.Int64N(heights)
				last := min(first+rng.Int64N(heights), heights)
				want := []Place{}
				for h := first; h <= last; h++ {
					for i, events := range chain[h] {
						if slices.ContainsFunc(events, func(e abci.Event) bool { return naiveMatch(q, e) }) {
							want = append(want, placeOf(h, i))
						}
					}
				}
				got, err := r.Search(t.Context(), q, first, last)
				require.NoError(t, err)
				require.Equal(t, want, got, "%v in the heights %d to %d", q, first, last)
			}
		})
	}
}

// Release 0.7 stored the keys that CometBFT's indexer makes.
func TestKeysAreThoseOfCometBFT(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	ours, theirs := dbm.NewMemDB(), dbm.NewMemDB()
	batch := ours.NewBatch()
	for i := range 100 {
		tx := &abci.TxResult{Height: 7, Index: uint32(i), Result: abci.ExecTxResult{Events: drawEvents(rng)}}
		require.NoError(t, addEvents(batch, placeOf(7, i), tx))
		tx.Height += 1e18
		require.NoError(t, kv.NewTxIndex(dbm.NewPrefixDB(theirs, []byte("e"))).Index(tx))
	}
	require.NoError(t, batch.Write())

	keys := func(db dbm.DB) (all []string) {
		records, err := db.Iterator(nil, []byte("etx.height")) // the indexer's other records sort after the events
		require.NoError(t, err)
		defer records.Close()
		for ; records.Valid(); records.Next() {
			all = append(all, string(records.Key()))
		}
		return all
	}
	require.NotEmpty(t, keys(ours))
	require.Equal(t, keys(theirs), keys(ours))
}

func TestGapsHideNoOtherHeights(t *testing.T) {
	r := newRig(t)
	const history = "-++--+-++" // a minus is a height without results
	for _, height := range history {
		h := r.next("ada")
		if height == '-' {
			h = h.Canonical()
		}
		require.NoError(t, r.journal.Append(h))
	}

	for _, confirmed := range []int64{3, 4, 9, 9} {
		r.restart(confirmed)
		for first := int64(1); first <= confirmed; first++ {
			var want []string
			for last := first; last <= confirmed; last++ {
				want = append(want, fmt.Sprint(last, ".0"))
				if strings.Contains(history[first-1:last], "-") {
					require.Contains(t, r.find(toAda, first, last), "could be incomplete")
				} else {
					require.Equal(t, strings.Join(want, " "), r.find(toAda, first, last))
				}
			}
		}
	}
	require.Contains(t, r.find(toAda, 1, 9), "the heights 2 to 3")
	require.EqualValues(t, 8, r.Span().First, "the current span begins after the last gap")
}
