package table_test

import (
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/table"
)

// store executes functions as operations and queries, each in its own block.
type store struct {
	*state.Store

	block   pbft.Block
	next    func(*state.Tx) error
	query   func(*state.View)
	charged int
}

func open(t testing.TB, dir string, rules state.Config) *store {
	s := new(store)
	rules.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) { return nil, s.next(tx) }
	rules.Query = func(v *state.View, _ pbft.Query) ([]byte, error) {
		s.query(v)
		return nil, nil
	}
	var err error
	s.Store, err = rules.Open(dir)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	s.probe().OnCharge(func(c storeprobe.Charge) { s.charged = c.Written })
	return s
}

func inMemory(t testing.TB) *store { return open(t, statedb.InMemory, state.Config{}) }

func (s *store) probe() storeprobe.Store {
	p, _ := extension.As[storeprobe.Store](s.Store)
	return p
}

func (s *store) do(f func(*state.Tx) error) error {
	s.next = f
	s.block.Seq++
	_, err := result.Decode(s.Execute(&pbft.Block{Seq: s.block.Seq, Version: s.block.Version, Ops: []pbft.Op{{}}})[0], nil)
	return err
}

func (s *store) read(f func(*state.View)) error {
	s.query = f
	_, err := s.Query(pbft.Query{})
	return err
}

type wide struct {
	ID     wideKey          `json:"id"`
	Amount big.Int          `json:"amount"`
	At     time.Time        `json:"at"`
	Tags   map[string]int16 `json:"tags"`
	List   []string         `cbor:"l"`
	Next   *uint8
	Later  string `json:"later,omitzero"`
}

type wideKey struct {
	Name  string
	Delta int
	Hash  [2]byte
	On    bool
}

var (
	wides  = table.New("wides", func(w wide) wideKey { return w.ID })
	byTime = table.NewUnique(wides, "time", func(w wide) time.Time { return w.At })
)

func sample() wide {
	w := wide{
		ID: wideKey{"a\x00\xff", -2, [2]byte{1, 0}, true}, At: time.Date(2030, 1, 2, 3, 4, 5, 6, time.UTC),
		Tags: map[string]int16{"bb": -300, "c": 1}, List: []string{"\x1b[2J\u202e"},
	}
	w.Amount.Lsh(big.NewInt(1), 64)
	return w
}

// These bytes and charges are part of applications' rules. Never update them.
func TestFormatIsPinned(t *testing.T) {
	s := inMemory(t)
	w := sample()
	w.At = w.At.In(time.FixedZone("", 3600))

	require.NoError(t, s.do(func(tx *state.Tx) error {
		require.EqualValues(t, 1, wides.Next(tx))
		return wides.Put(tx, w)
	}))

	got := make(map[string]string)
	for key, value := range s.probe().Entries() {
		if name, ok := strings.CutPrefix(key, "k"); ok {
			got[name] = string(value)
		}
	}
	const primary = "sa\x00\xff\xff\x00\x00\x01" + "i\x7e" + "x\x01\x00\xff\x00\x01" + "n\x01\x01"
	require.Equal(t, map[string]string{
		"wides": "1",
		"wides.time/n\x04\x70\xdd\x55\x25n\x01\x06": primary,
		"wides/" + primary: "\xa6" +
			"\x61l\x81\x67\x1b[2J\u202e" +
			"\x62at\x78\x1e2030-01-02T03:04:05.000000006Z" +
			"\x62id\xa4\x62On\xf5\x64Hash\x42\x01\x00\x64Name\x63a\x00\xff\x65Delta\x21" +
			"\x64Next\xf6" +
			"\x64tags\xa2\x61c\x01\x62bb\x39\x01\x2b" +
			"\x66amount\xc2\x49\x01\x00\x00\x00\x00\x00\x00\x00\x00",
	}, got)
	require.Equal(t, 572, s.charged)
	require.NoError(t, s.read(func(v *state.View) {
		back, _ := byTime.Get(v, w.At)
		require.Equal(t, sample(), back)
	}))
}

func TestReportsPrintRecords(t *testing.T) {
	s := inMemory(t)
	require.NoError(t, s.do(func(tx *state.Tx) error { return wides.Put(tx, sample()) }))

	var lines []string
	for _, d := range s.probe().Differences(nil, s.probe().Entries()) {
		lines = append(lines, d.Write())
	}

	require.Equal(t, []string{
		`sets key wides.time(1893553445,6) = "wides(\"a\\x00\\xff\",-2,0x0100,1)"`,
		`sets key wides("a\x00\xff",-2,0x0100,1) = {"Next":null,"amount":18446744073709551616,"at":"2030-01-02T03:04:05.000000006Z",` +
			`"id":{"Delta":-2,"Hash":"0x0100","Name":{"base64":"YQD/"},"On":true},"l":["\u001b[2J\u202e"],"tags":{"bb":-300,"c":1}}`,
	}, lines)
}

func FuzzDescribe(f *testing.F) {
	f.Add("wides/n\x01\x01", []byte("\xa1\x61a\x81\x01"))
	f.Add("wides.time/sa\x00\x01", []byte("i\x7e"))
	f.Fuzz(func(t *testing.T, key string, value []byte) {
		name, record := storeprobe.Entry(key, value)
		require.Regexp(t, `^[ -~]*$`, name+string(record))
	})
}

// These texts are results. Never update them.
func TestErrorsArePinned(t *testing.T) {
	late := table.New("late", func(n int) int { return n })
	unbuilt := table.NewIndex(late, "new", func(n int) int { return n }).Since(1)
	other, far := sample(), sample()
	other.ID.Delta, far.At = 5, far.At.AddDate(8000, 0, 0)
	for want, f := range map[string]func(*state.Tx) error{
		"table: another record has this key (wides.time)":               func(tx *state.Tx) error { return wides.Put(tx, other) },
		"table: a time is outside the years 0 to 9999 (wides)":          func(tx *state.Tx) error { return wides.Put(tx, far) },
		"table: the index is not built yet (late.new)":                  func(tx *state.Tx) error { unbuilt.Get(tx, 1); return nil },
		"table: the prefix does not match the type of the keys (wides)": func(tx *state.Tx) error { wides.All(tx, 1); return nil },
		"table: the cursor is invalid (wides)": func(tx *state.Tx) error {
			_, err := wides.Page(tx, table.Cursor{After: "?"})
			return err
		},
		"table: a stored record does not match its Go type (wides)": func(tx *state.Tx) error {
			table.New("wides", func(string) wideKey { return wideKey{} }).Get(tx, sample().ID)
			return nil
		},
	} {
		s := inMemory(t)
		require.NoError(t, s.do(func(tx *state.Tx) error { return wides.Put(tx, sample()) }))
		require.EqualError(t, s.do(f), want)
	}
	require.ErrorIs(t, inMemory(t).read(func(v *state.View) { unbuilt.All(v) }), table.ErrNotReady)
}

func declare[R any]() { table.New("t", func(R) int { return 0 }) }

func TestUnfitDeclarationsPanic(t *testing.T) {
	type node struct{ Next *node }
	type Inner struct{ A int }
	for i, f := range []func(){
		declare[float64], declare[any], declare[struct{ hidden int }], declare[node], declare[struct{ Inner }], declare[map[bool]int],
		declare[struct {
			A int `json:"-"`
		}],
		declare[struct {
			A int
			B int `cbor:"A"`
		}],
		func() { table.New("a/b", func(int) int { return 0 }) },
		func() { table.New("t", func(int) []int { return nil }) },
		func() { table.New("t", func(int) struct{} { return struct{}{} }) },
		func() { table.NewIndex(wides, "time", func(wide) int { return 0 }) },
	} {
		func() {
			defer func() { require.Contains(t, fmt.Sprint(recover()), "table: ", i) }()
			f()
		}()
	}
}

func TestPageEndsBeforeItIsTooLong(t *testing.T) {
	s, texts := inMemory(t), table.New("texts", func(text string) int { return len(text) })
	for n := range 10 {
		require.NoError(t, s.do(func(tx *state.Tx) error { return texts.Put(tx, strings.Repeat("x", 30_000+n)) }))
	}
	require.NoError(t, s.read(func(v *state.View) {
		p, err := texts.Page(v, table.Cursor{})
		require.NoError(t, err)
		require.Len(t, p.Records, 3)
		require.NotEmpty(t, p.Next)
	}))
}

// These keys and values happen to be valid encodings.
func TestPlainKeyIsNoRecord(t *testing.T) {
	for key, value := range map[string]string{"next/id": "7", "balance/iris": "5", "tax/it": "0"} {
		name, record := storeprobe.Entry(key, []byte(value))
		require.Equal(t, fmt.Sprintf("%q ", key), name+" "+string(record), "the value is %q", value)
	}
}

// An entry that was added for the record as given could not be removed for the record as decoded.
func TestIndexOfRecordThatComesBackChanged(t *testing.T) {
	type doc struct {
		ID   uint64   `json:"id"`
		Tags []string `json:"tags,omitempty"`
	}
	docs := table.New("docs", func(d doc) uint64 { return d.ID })
	tagged := table.NewIndex(docs, "tagged", func(d doc) uint64 { return d.ID }).Where(func(d doc) bool { return d.Tags != nil })
	s := inMemory(t)
	require.NoError(t, s.do(func(tx *state.Tx) error { return docs.Put(tx, doc{1, []string{}}) })) // JSON: "tags": []
	require.NoError(t, s.do(func(tx *state.Tx) error { docs.Delete(tx, 1); return nil }))
	require.NoError(t, s.read(func(v *state.View) { require.Empty(t, slices.Collect(tagged.All(v))) }))
}

// A faulty member's entry is shown as a record only as far as it is one.
func TestMalformedEntryIsNoRecord(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"wides/n\x01\x01", "\x01", "wides(1) 1"},
		{"wides/n\x01\x01", "\x82\x01\xc0\x01", "wides(1) "},
		{"wides/n\x01\x01", "\xa2\x01\x01\x80\x01", "wides(1) "},
		{"wides/n\x01\x01?", "\x01", `"wides/n\x01\x01?" `},
		{"wides.time/n\x01\x01", "?", "wides.time(1) "},
	} {
		name, record := storeprobe.Entry(c.key, []byte(c.value))

		require.Equal(t, c.want, name+" "+string(record), "%q = %q", c.key, c.value)
	}
}

// A client's cursor cannot lift the limit of a page.
func TestLimitOfAPage(t *testing.T) {
	s, numbers := inMemory(t), table.New("numbers", func(n int) int { return n })
	for n := range 3 {
		require.NoError(t, s.do(func(tx *state.Tx) error { return numbers.Put(tx, n) }))
	}
	require.NoError(t, s.read(func(v *state.View) {
		p, err := numbers.Page(v, table.Cursor{Limit: 2})
		require.NoError(t, err)
		require.Equal(t, []int{0, 1}, p.Records)

		_, err = numbers.Page(v, table.Cursor{Limit: -1})
		require.ErrorIs(t, err, table.ErrCursor)
	}))
}
