package state_test

import (
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// Edition 1 is frozen (spec X21). Never update these scenarios or their transcripts in testdata/edition1.

func tableRules(indexes ...state.Index) state.Config {
	return state.Config{
		NewestVersion: 1,
		Indexes:       indexes,
		Expire:        func(*state.Tx, string) error { return nil },
		Migrate: func(tx *state.Tx) error {
			tx.AdoptEdition(1)
			return nil
		},
	}
}

// singleton returns a table with one record. All such tables share its key.
func singleton[R any]() *table.Table[int, R] { return table.New("one", func(R) int { return 0 }) }

// putAndGet stores a record, and shows how it comes back.
func putAndGet[R any](s *transcript, title string, r R) {
	s.do(title, func(tx *state.Tx) (any, error) {
		err := singleton[R]().Put(tx, r)
		if err == nil {
			r, _ = singleton[R]().Get(tx, 0)
		}
		return r, err
	})
}

// readAs reads the same CBOR first as a record of edition 0, and then with the mark of edition 1.
func readAs[R any](s *transcript, title, stored string) {
	for edition, mark := range []string{"", "\xd9\xd9\xf7"} {
		s.do(fmt.Sprintf("%s, stored in edition %d", title, edition), func(tx *state.Tx) (any, error) {
			tx.Set("one/n\x00", []byte(mark+stored))
			r, _ := singleton[R]().Get(tx, 0)
			return r, nil
		})
	}
}

type selfEncoded uint8

func (*selfEncoded) MarshalCBOR() ([]byte, error) { return []byte{9}, nil }

func (e *selfEncoded) UnmarshalCBOR([]byte) error {
	*e = 9
	return nil
}

func TestFormatOfEdition1Records(t *testing.T) {
	type tagged struct {
		Both   bool         `cbor:"cb" json:"js"`
		Number bool         `cbor:"1,keyasint"`
		Empty  []int8       `json:"e,omitempty"`
		Nil    []int8       `json:"n,omitempty"`
		Zero   [1]time.Time `json:"z,omitzero"`
		Own    selfEncoded
	}
	type pair struct{ A, B int8 }
	s := newTranscript(t, tableRules())
	zone := time.FixedZone("", 3600)
	first, end := time.Date(0, 1, 1, 1, 0, 0, 0, zone), time.Date(10000, 1, 1, 1, 0, 0, 0, zone)
	largest, beyond := new(big.Int).SetUint64(math.MaxUint64), new(big.Int).Lsh(big.NewInt(1), 64)

	putAndGet(s, "unsigned integers", []uint64{0, 23, 24, 255, 256, 65535, 65536, 1<<32 - 1, 1 << 32, math.MaxUint64})
	putAndGet(s, "signed integers", []int64{1, -1, -24, -25, math.MinInt64, math.MaxInt64})
	putAndGet(s, "big integers", []*big.Int{nil, new(big.Int), largest, beyond, new(big.Int).Not(largest), new(big.Int).Not(beyond)})
	putAndGet(s, "bytes under strings", map[string][]byte{"aa": nil, "b": {}, "\xff": {1}})
	putAndGet(s, "arrays under integers", map[int16][1]byte{-1: {1}, 0: {2}, 256: {3}})
	putAndGet(s, "times", []time.Time{{}, first, end.Add(-1), time.Unix(0, 5e8)})
	putAndGet(s, "a time that is too early", first.Add(-1))
	putAndGet(s, "a time that is too late", end)
	putAndGet(s, "the lowest key decides between two faults", map[string]*[]time.Time{"aa": {end}, "b": new([]time.Time)})
	putAndGet(s, "tags and methods", tagged{Both: true, Empty: []int8{}, Zero: [1]time.Time{time.Time{}.In(zone)}, Own: 1})

	readAs[pair](s, "an added field", "\xa1\x61B\x01")
	readAs[pair](s, "a removed field", "\xa3\x61A\x01\x61B\x02\x61C\x03")
	readAs[struct{ In pair }](s, "a renamed field", "\xa1\x62In\xa2\x61A\x01\x62é\x02")
	readAs[struct{}](s, "a removed field with a name of 201 bytes", "\xa1\x78\xc9"+strings.Repeat("n", 201)+"\x01")
	readAs[pair](s, "an overflow", "\xa1\x61A\x18\x80")
	readAs[pair](s, "nil for an integer", "\xa1\x61A\xf6")
	readAs[[2]int8](s, "a shorter array", "\x81\x01")
	readAs[selfEncoded](s, "a type with UnmarshalCBOR", "\x01")

	s.check("edition1/records.txt")
}

type tenant struct {
	ID         uint16
	Mail, Note string
}

type tenantTable struct{ *table.Table[uint16, tenant] }

func newTenants() tenantTable {
	return tenantTable{table.New("tenants", func(r tenant) uint16 { return r.ID })}
}

// byMail declares a unique index of version 1. It omits an empty address, and panics on one without "@".
func (t tenantTable) byMail() *table.Index[string, tenant] {
	key := func(r tenant) string { return strings.Split(r.Mail, "@")[1] }
	return table.NewUnique(t.Table, "mail", key).Where(func(r tenant) bool { return r.Mail != "" }).Since(1)
}

// put returns an operation that stores tenants with consecutive ids.
func (t tenantTable) put(first uint16, mails ...string) func(*state.Tx) (any, error) {
	return func(tx *state.Tx) (any, error) {
		for i, mail := range mails {
			if err := t.Put(tx, tenant{ID: first + uint16(i), Mail: mail}); err != nil {
				return "", err
			}
		}
		return "", nil
	}
}

func TestFormatOfEdition1Indexes(t *testing.T) {
	tenants := newTenants()
	byMail := tenants.byMail()
	byID := table.NewIndex(tenants.Table, "id", func(r tenant) uint16 { return r.ID }).Since(1)
	ofEmptyTable := table.NewIndex(singleton[bool](), "self", func(b bool) bool { return b }).Since(1)
	s := newTranscript(t, tableRules(byMail, ofEmptyTable, byID))
	longest := "@" + strings.Repeat("m", 4080) // its entry has a key of 4,096 bytes
	list := func(tx *state.Tx) (any, error) {
		return slices.Collect(byMail.All(tx, table.Range{From: "b", To: "d"})), nil
	}

	s.do("duplicates, a panic, the longest key, a longer one, no key", tenants.put(1, "@a", "@a", "@a", "bad", longest, longest+"m", ""))
	s.do("a record with a number for its address", func(tx *state.Tx) (any, error) {
		tx.Set("tenants/n\x01\x08", []byte("\xd9\xd9\xf7\xa3\x62ID\x08\x64Mail\x01\x64Note\x68salvaged"))
		return "", nil
	})
	s.version++
	s.block("the scans begin")
	s.do("a new key is refused during the scan", tenants.put(9, "@z"))
	s.do("a record of another type cannot be replaced before the scan reaches it", tenants.put(8, ""))
	s.block("the scans end")
	s.do("the index cannot be read yet", list)
	s.do("a new key is accepted", tenants.put(9, "@z"))
	s.do("a new duplicate is refused", tenants.put(10, "@a"))
	s.do("a new record that panics is refused", tenants.put(10, "bad"))
	s.do("a new key that is too long is refused", tenants.put(10, longest+"m"))
	s.do("a skipped record may keep its key", tenants.put(2, "other@a"))
	s.do("delete the record whose key is too long", func(tx *state.Tx) (any, error) {
		tenants.Delete(tx, 6)
		return "", nil
	})
	s.do("the skipped records", func(tx *state.Tx) (any, error) { return byMail.Skipped(tx, table.Cursor{}) })
	s.do("a duplicate gets the key that becomes free", tenants.put(1, "@b"))
	s.do("correct a duplicate and the panic", tenants.put(3, "@c", "@d"))
	s.do("correct the last skipped record", tenants.put(8, "@e"))
	s.do("read the range from b to d", list)
	s.do("a bound of another type", func(tx *state.Tx) (any, error) { return byMail.Page(tx, table.Cursor{}, table.Range{To: 1}) })

	s.check("edition1/indexes.txt")
}

// An index that is not listed goes on with deadlines, and its scan begins again in edition 1.
func TestFormatOfEdition1UnlistedIndex(t *testing.T) {
	tenants := newTenants()
	byMail := tenants.byMail()
	s := newTranscript(t, state.Config{NewestVersion: 2, Expire: byMail.Build, Migrate: func(tx *state.Tx) error {
		if tx.Version() == 2 {
			tx.AdoptEdition(1)
		}
		return nil
	}})
	build := func(tx *state.Tx) (any, error) { return "", byMail.Build(tx, "build") }

	s.do("records of edition 0", tenants.put(1, "@a", "@a", "@c", "@d"))
	s.version++
	s.do("the build of edition 0 stops at a duplicate", build)
	s.version++
	s.do("in edition 1, a write only removes its old entry", tenants.put(1, "@b"))
	s.do("the build begins again", build)
	s.do("a write takes the key of a record that the scan has not reached", tenants.put(5, "@d"))

	s.check("edition1/unlisted.txt")
}

// Each case runs a scan to its end, and counts the records that each block has read. A record counts with its key, its value
// and 128 bytes. Here that is 159 bytes and its note, and 4 more for the length of a long note.
func TestFormatOfEdition1ScanSteps(t *testing.T) {
	idle := func(*state.Tx) {}
	write := func(tx *state.Tx) { tx.Set("", make([]byte, 112)) }                // counts 240 bytes
	expire := func(tx *state.Tx) { tx.SetDeadline("twelve bytes", time.Time{}) } // counts 280, and again when it expires
	for _, c := range []struct {
		name  string
		notes []int // the length of each record's note
		work  func(*state.Tx)
		want  []int
	}{
		{"steps double up to 1,024 records", make([]int, 3072), idle, []int{1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 1024, 1}},
		{"a step goes on below 1 MiB", []int{0, 1<<20 - 164, 0}, idle, []int{1, 2}},
		{"a step ends at 1 MiB", []int{0, 1<<20 - 163, 0}, idle, []int{1, 1, 1}},
		{"a block goes on at twice its writes", []int{0, 0, 3, 0}, write, []int{4}},
		{"a block ends above twice its writes", []int{0, 0, 4, 0}, write, []int{3, 1}},
		{"deadlines run first, and their writes count", make([]int, 16), expire, []int{15, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.want, scanSteps(t, c.notes, c.work, len(c.want)))
		})
	}
}

func scanSteps(t *testing.T, notes []int, work func(*state.Tx), blocks int) (counts []int) {
	tenants := newTenants()
	counting := tenants.byMail().Where(func(tenant) bool {
		counts[len(counts)-1]++
		return false
	})
	s := newScripted(t, tableRules(counting))
	require.NoError(t, s.do(func(tx *state.Tx) {
		for i, length := range notes {
			require.NoError(t, tenants.Put(tx, tenant{ID: uint16(i + 1), Note: strings.Repeat("n", length)}))
		}
	}))
	s.block.Version++
	for range blocks {
		counts = append(counts, 0)
		require.NoError(t, s.do(work))
	}
	return counts
}
