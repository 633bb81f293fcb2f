package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if !longtest.Enabled() {
		_ = flag.Set("test.short", "true") // for the adversary
	}
	os.Exit(m.Run())
}

func TestAdversary(t *testing.T) {
	longtest.Slow(t)
	name := func(src adversary.Source) string { return fmt.Sprint("user", src.Draw("user", 3)) }
	write := func(src adversary.Source) []byte {
		if src.Draw("kind", 3) == 0 {
			return fmt.Appendf(nil, "open [%q, %d]", name(src), src.Draw("balance", 100))
		}
		return fmt.Appendf(nil, "transfer [%q, %q, %d]", name(src), name(src), src.Draw("amount", 40))
	}
	read := func(src adversary.Source) []byte {
		if src.Draw("kind", 2) == 0 {
			return fmt.Appendf(nil, "balance [%q]", name(src))
		}
		return fmt.Appendf(nil, "accounts [%q, 2]", name(src))
	}
	open := func(dir string) (*database, error) {
		d, err := openDatabase(dir)
		if err != nil {
			return nil, err
		}
		return d, d.writer.Exec("PRAGMA synchronous = OFF") // a killed process loses no write, and syncs take most of the time
	}
	adversary.Check(t, adversary.ForDir(open), adversary.Workload(write), adversary.QueryWorkload(read))
}

func newDatabase(t *testing.T) *database {
	d, err := openDatabase(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d
}

// execute executes the next block, and returns the last result.
func execute(t *testing.T, d *database, ops ...string) string {
	applied, err := d.Applied()
	require.NoError(t, err)
	b := &pbft.Block{Seq: applied + 1}
	for _, op := range ops {
		b.Ops = append(b.Ops, pbft.Op{Data: []byte(op)})
	}
	return string(d.Execute(b)[len(ops)-1])
}

func query(t *testing.T, d *database, q string) string {
	answer, err := d.Query(pbft.Query{Data: []byte(q)})
	require.NoError(t, err)
	return string(answer)
}

// rows returns a result for an exact comparison, because JSONEq would round large integers.
func rows(list string) string { return `{"rows":[` + list + `]}` }

func refused(r refusal) string { return `{"error":"` + string(r) + `"}` }

func TestRefusedWritesChangeNothing(t *testing.T) {
	d := newDatabase(t)
	execute(t, d, `open ["ann", 10]`, `open ["max", 9223372036854775807]`)
	for op, want := range map[string]refusal{
		"":                              errStatement,
		"\xff\x00":                      errStatement,
		"DROP TABLE accounts":           errStatement,
		`balance ["ann"]`:               errStatement,
		`open ["bob"]`:                  errParams,
		`open ["bob", 1.5]`:             errParams,
		`open ["bob", [1]]`:             errParams,
		"open [\"\xff\", 1]":            errParams,
		`open ["ann", 1]`:               errExists,
		`open [null, 1]`:                errValue,
		`open ["bob", "much"]`:          errValue,
		`transfer ["ann", "nobody", 1]`: errMissing,
		`transfer ["ann", "max", -1]`:   errValue,
		`transfer ["ann", "max", 11]`:   errValue,
		`transfer ["ann", "max", 1]`:    errValue,
	} {
		require.Equal(t, refused(want), execute(t, d, op), op)
	}
	require.Equal(t, rows(`["ann",10],["max",9223372036854775807]`), query(t, d, `accounts ["", 10]`))
	require.Equal(t, rows("[1]"), execute(t, d, `transfer ["max", "ann", 1]`))
	require.Equal(t, rows("[1]"), query(t, d, `routes ["max", 5]`))
	require.Equal(t, refused(errStatement), query(t, d, `open ["bob", 1]`))
	require.Equal(t, refused(errValue), query(t, d, `accounts ["", "all"]`))
}

// The error of json/v2 would become the answer to a query, and each process words it at random.
func TestRowsThatAreNotJSONAreRefused(t *testing.T) {
	d := newDatabase(t)
	for _, sql := range []string{"SELECT 1e999", "SELECT CAST(x'ff' AS TEXT)"} {
		result, isRefusal, err := d.writer.call(map[string]statement{"odd": {0, []string{sql}}}, []byte("odd []"))

		require.NoError(t, err)
		require.True(t, isRefusal)
		require.Equal(t, refused(errValue), string(result))
	}
}

func TestRowsAreBounded(t *testing.T) {
	d := newDatabase(t)
	var ops []string
	for i := range rowsMax + 1 {
		ops = append(ops, fmt.Sprintf(`open ["%d", 0]`, i))
	}
	execute(t, d, ops...)
	require.Equal(t, rowsMax, strings.Count(query(t, d, `accounts ["0", -1]`), ",0]"))
	require.Equal(t, refused(errRows), query(t, d, `accounts ["", -1]`))
}

func TestFullDiskIsNoResult(t *testing.T) {
	d := newDatabase(t)
	require.NoError(t, d.writer.Exec("PRAGMA max_page_count = 1"))
	var err error
	for i := 0; err == nil; i++ {
		var refused bool
		_, refused, err = d.writer.call(writes, fmt.Appendf(nil, `open ["%064d", 0]`, i))
		require.False(t, refused)
	}
	require.ErrorIs(t, err, sqlite3.FULL)
	require.Panics(t, func() { execute(t, d, fmt.Sprintf(`open ["%s", 0]`, strings.Repeat("9", 64))) })
}

func TestRestore(t *testing.T) {
	d := newDatabase(t)
	execute(t, d, `open ["a\u0000'é", 9007199254740993]`, `open ["7", 0]`, `transfer ["a\u0000'é", "7", 2]`)
	var snapshot bytes.Buffer
	require.NoError(t, d.Snapshot(&snapshot))
	other := newDatabase(t)
	execute(t, other, `open ["old", 1]`)
	before := other.Digest()

	for _, tail := range []string{`["meta", 1, "x"]`, `["accounts", "7", 1]`, `["accounts", "cut`, `{}`} {
		require.Error(t, other.Restore(strings.NewReader(snapshot.String()+tail)), tail)
		require.Equal(t, before, other.Digest())
	}
	require.NoError(t, other.Restore(&snapshot))
	require.Equal(t, d.Digest(), other.Digest())
	require.Equal(t, rows("[9007199254740991]"), query(t, other, `balance ["a\u0000'é"]`))
}

// endless is a query that does not end after the writes of circle.
const endless = `["ann", 64]`

var circle = []string{`open ["ann", 10]`, `transfer ["ann", "ann", 1]`, `transfer ["ann", "ann", 1]`}

// countdown is a context that ends when SQLite has polled it often enough to be within a statement.
type countdown struct {
	context.Context
	polls int
}

func (c *countdown) Err() error {
	c.polls--
	if c.polls < 0 {
		return context.Canceled
	}
	return nil
}

func TestViewKeepsItsState(t *testing.T) {
	d := newDatabase(t)
	execute(t, d, circle...)
	v, err := d.View()
	require.NoError(t, err)
	execute(t, d, `open ["bob", 1]`)

	_, err = v.Query(&countdown{t.Context(), 100}, pbft.Query{Data: []byte("routes " + endless)})
	require.ErrorIs(t, err, sqlite3.INTERRUPT)
	answer, err := v.Query(t.Context(), pbft.Query{Data: []byte(`accounts ["", 10]`)})
	require.NoError(t, err)
	require.Equal(t, rows(`["ann",10]`), string(answer))
	require.NoError(t, v.Close())

	next, err := d.View()
	require.NoError(t, err)
	require.Same(t, v.(*view).reader.Conn, next.(*view).reader.Conn)
	answer, err = next.Query(t.Context(), pbft.Query{Data: []byte(`balance ["bob"]`)})
	require.NoError(t, err)
	require.Equal(t, rows("[1]"), string(answer))
	require.NoError(t, next.Close())
}

func TestViewReportsALocalFailure(t *testing.T) {
	d := newDatabase(t)
	require.NoError(t, d.writer.Exec("DROP TABLE transfers"))
	v, err := d.View()
	require.NoError(t, err)
	_, err = v.Query(t.Context(), pbft.Query{Data: []byte("routes " + endless)})
	require.Error(t, err)
	require.ErrorIs(t, v.Close(), err)
}
