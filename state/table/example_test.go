package table_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/state/table"
)

func Example() {
	type book struct {
		ID            uint64
		Author, Title string
	}
	books := table.New("books", func(b book) uint64 { return b.ID })
	byAuthor := table.NewIndex(books, "author", func(b book) string { return b.Author })

	_ = state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			author, title, _ := strings.Cut(string(op.Data), ": ")
			return nil, books.Put(tx, book{ID: books.Next(tx), Author: author, Title: title})
		},
		Query: func(v *state.View, q pbft.Query) ([]byte, error) {
			newest, err := byAuthor.Page(v, table.Cursor{Limit: 10, Descending: true}, string(q.Data))
			return fmt.Append(nil, newest.Records), err
		},
	}
}

// A field with omitzero that stays zero in version 0 leaves that version's bytes as they were.
func TestAddingAField(t *testing.T) {
	longtest.Slow(t)
	type oldNote struct{ Name string }
	type note struct {
		Name  string
		Edits int `json:",omitzero"`
	}
	oldNotes, notes := table.New("notes", func(n oldNote) string { return n.Name }), table.New("notes", func(n note) string { return n.Name })
	old := state.Config{Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) { return nil, oldNotes.Put(tx, oldNote{string(op.Data)}) }}
	next := state.Config{NewestVersion: 1, Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		n := note{Name: string(op.Data)}
		if tx.Version() >= 1 { // reads count, so version 0 must not make this one
			stored, _ := notes.Get(tx, n.Name)
			n.Edits = stored.Edits + 1
		}
		return nil, notes.Put(tx, n)
	}}

	statetest.Upgrade(t, old, next, statetest.Test{Runs: 4, Workload: func(d *statetest.Draw, _ *state.View) []byte { return []byte(d.OneOf("a", "b")) }})
}

type order struct {
	ID     uint64
	Owner  string
	Amount uint64
	Note   string
	At     time.Time
}

var (
	orders = table.New("orders", func(o order) uint64 { return o.ID })
	_      = table.NewIndex(orders, "owner", func(o order) string { return o.Owner })
)

var placed = time.Date(2030, 1, 2, 3, 4, 5, 6, time.UTC)

func transferInTable(tx *state.Tx, id uint64, owner string) error {
	o, _ := orders.Get(tx, id)
	return orders.Put(tx, order{id, owner, o.Amount + 1, "a note of about forty bytes, as users write", placed})
}

func transferByHand(tx *state.Tx, id uint64, owner string) error {
	number := string(binary.BigEndian.AppendUint64(nil, id))
	var amount uint64
	if stored := tx.Get("orders/" + number); stored != nil {
		amount = binary.BigEndian.Uint64(stored)
		previous, _, _ := strings.Cut(string(stored[16:]), "/")
		tx.Delete("owners/" + previous + "/" + number)
	}
	head := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, amount+1), uint64(placed.UnixNano()))
	tx.Set("orders/"+number, append(head, owner+"/a note of about forty bytes, as users write"...))
	tx.Set("owners/"+owner+"/"+number, nil)
	return nil
}

// BenchmarkTransfer gives one of 100,000 records another owner, and updates an index. Run it with -cpu 1, so that the time
// includes the hashing and Pebble's work.
func BenchmarkTransfer(b *testing.B) {
	const records, perBlock = 100_000, 200
	for name, transfer := range map[string]func(*state.Tx, uint64, string) error{"table": transferInTable, "hand": transferByHand} {
		b.Run(name, func(b *testing.B) {
			random, count := rand.New(rand.NewPCG(1, 2)), uint64(0)
			s, err := state.Config{Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
				count++
				return nil, transfer(tx, count*7919%records, fmt.Sprintf("%064x", random.IntN(1000)))
			}}.Open(b.TempDir())
			require.NoError(b, err)
			defer s.Close()
			block := func() { s.Execute(&pbft.Block{Seq: message.Seq(count/perBlock + 1), Ops: make([]pbft.Op, perBlock)}) }
			for count < records {
				block()
			}
			for b.Loop() {
				block()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*perBlock), "ns/transfer")
		})
	}
}
