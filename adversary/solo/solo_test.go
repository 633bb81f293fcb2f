package solo_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// hall is a correct application that assigns seats. Operations are "take SEAT NAME", "free SEAT" and "list".
type hall struct {
	Seats map[string]string
	Sales int
}

func newHall() hall { return hall{Seats: map[string]string{}} }

func (h *hall) Execute(b *pbft.Block) [][]byte { return each(b, h.do) }

func each(b *pbft.Block, do func(op []byte) string) [][]byte {
	out := make([][]byte, len(b.Ops))
	for i := range b.Ops {
		out[i] = []byte(do(b.Ops[i].Data))
	}
	return out
}

func (h *hall) do(op []byte) string {
	switch f := strings.Fields(string(op)); {
	case len(f) == 3 && f[0] == "take":
		if who := h.Seats[f[1]]; who != "" {
			return "taken by " + who
		}
		h.Seats[f[1]] = f[2]
		h.Sales++
		return "ok"
	case len(f) == 2 && f[0] == "free":
		delete(h.Seats, f[1])
		return "ok"
	}
	return strings.Join(slices.Sorted(maps.Keys(h.Seats)), " ")
}

func (h *hall) Digest() pbft.Digest { return sha256.Sum256(fmt.Append(nil, h.Seats, h.Sales)) }

func (h *hall) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(h) }
func (h *hall) Restore(r io.Reader) error  { return json.NewDecoder(r).Decode(h) }

// Each of the following applications has one bug, in the marked line.

type ordered struct{ hall }

func (h *ordered) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		if string(op) != "list" {
			return h.do(op)
		}
		var out []string
		for seat := range h.Seats { // fault: ordered
			out = append(out, seat)
		}
		return strings.Join(out, " ")
	})
}

type lucky struct{ hall }

func (h *lucky) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string { return h.do(op) + h.ticket() })
}

func (h *lucky) ticket() string {
	return fmt.Sprint(" ticket ", rand.Uint32()) // fault: lucky
}

var sold int

type global struct{ hall }

func (h *global) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		sold++ // fault: global
		return fmt.Sprint(h.do(op), " number ", sold)
	})
}

type expiring struct {
	hall
	Until map[string]time.Time
}

func (h *expiring) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		f := strings.Fields(string(op))
		if f[0] != "take" {
			return h.do(op)
		}
		if time.Now().After(h.Until[f[1]]) { // fault: expiring
			delete(h.Seats, f[1])
		}
		h.Until[f[1]] = time.Now().Add(10 * time.Minute)
		return h.do(op)
	})
}

func (h *expiring) Digest() pbft.Digest { return pbft.Digest{} }

type keeping struct {
	hall
	Last []byte
}

func (h *keeping) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		before := string(h.Last)
		h.Last = op[:4] // fault: keeping
		return h.do(op) + " after " + before
	})
}

type forgetful struct {
	hall
	Visits map[string]int `json:"-"` // fault: forgetful
}

func (h *forgetful) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		h.Visits[string(op)]++
		return fmt.Sprint(h.do(op), " visit ", h.Visits[string(op)])
	})
}

type unsorted struct{ hall }

func (h *unsorted) Snapshot(w io.Writer) error {
	return gob.NewEncoder(w).Encode(h.hall) // fault: unsorted
}
func (h *unsorted) Restore(r io.Reader) error { return gob.NewDecoder(r).Decode(&h.hall) }

type sharing struct {
	hall
	buf []byte
}

func (h *sharing) Execute(b *pbft.Block) [][]byte {
	out := make([][]byte, len(b.Ops))
	for i := range b.Ops {
		h.buf = append(h.buf[:0], h.do(b.Ops[i].Data)...)
		out[i] = h.buf // fault: sharing
	}
	return out
}

type counting struct {
	hall
	asked int
}

func (h *counting) Digest() pbft.Digest {
	h.asked++ // fault: counting
	return h.hall.Digest()
}

func (h *counting) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string { return fmt.Sprint(h.do(op), h.asked) })
}

type panicking struct{ hall }

func (h *panicking) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		return strings.Fields(string(op))[1] // fault: panicking
	})
}

type aborting struct{ hall }

func (h *aborting) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		if string(op) == "list" {
			b.Abort(io.ErrUnexpectedEOF) // fault: aborting
		}
		return h.do(op)
	})
}

type trusting struct{ hall }

func (h *trusting) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		if op[3] == 'X' { // fault: trusting
			return "reserved"
		}
		return h.do(op)
	})
}

type hasty struct{ hall }

func (h *hasty) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		if op[0] == 'X' { // fault: hasty
			return "reserved"
		}
		return h.do(op)
	})
}

type blind struct {
	hall
	Lists int
}

func (h *blind) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		if string(op) == "list" {
			h.Lists++ // fault: blind
		}
		return h.do(op)
	})
}

func (h *blind) Digest() pbft.Digest { return h.hall.Digest() }

func (h *blind) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(h) }
func (h *blind) Restore(r io.Reader) error  { return json.NewDecoder(r).Decode(h) }

type parallel struct{ hall }

func (h *parallel) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		ch := make(chan string, 3)
		for _, clerk := range []string{"Ann", "Bob", "Eve"} {
			go func() { ch <- clerk }() // fault: parallel
		}
		return h.do(op) + " by " + <-ch
	})
}

// careful iterates over a map without harm, and has a bug elsewhere.
type careful struct{ hall }

func (h *careful) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		var seats []string
		for seat := range h.Seats {
			seats = append(seats, seat)
		}
		slices.Sort(seats)
		return fmt.Sprint(h.do(op), seats, maphash.String(maphash.MakeSeed(), string(op))) // fault: careful
	})
}

// hashing also iterates over the map in Execute, where the order does not matter.
type hashing struct{ hall }

func (h *hashing) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		n := 0
		for range h.Seats {
			n++
		}
		return fmt.Sprint(h.do(op), n)
	})
}

func (h *hashing) Digest() pbft.Digest {
	d := sha256.New()
	for seat, who := range h.Seats { // fault: hashing
		fmt.Fprint(d, seat, who)
	}
	return pbft.Digest(d.Sum(nil))
}

type dated struct{ hall }

func (h *dated) Digest() pbft.Digest {
	return sha256.Sum256(fmt.Append(nil, h.Seats, time.Now().Format(time.DateOnly))) // fault: dated
}

// draw returns blocks of operations.
func draw() (blocks [][]solo.Op) {
	src := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		var b []solo.Op
		for range 1 + src.IntN(3) {
			op := []string{"take %c Ann", "take %c Bob", "free %c", "list"}[src.IntN(4)]
			if strings.Contains(op, "%c") {
				op = fmt.Sprintf(op, 'A'+rune(src.IntN(5)))
			}
			b = append(b, solo.Op{Client: src.IntN(2), Data: []byte(op)})
		}
		blocks = append(blocks, b)
	}
	return blocks
}

func TestCorrectApplicationsPass(t *testing.T) {
	require.Nil(t, solo.Find(t, func() pbft.Application { h := newHall(); return &h }, draw(), time.Minute))
}

// Each fault is found by its cause, and the report names the method at fault, with the line of its declaration.
func TestFaultsAreNamed(t *testing.T) {
	longtest.Slow(t)
	for _, x := range []struct {
		app   pbft.Application
		begin func() pbft.Application
		cause solo.Cause
		first string // the method that the report names first
		what  string
		text  string // without line breaks
	}{
		{&ordered{}, func() pbft.Application { return &ordered{newHall()} }, solo.Chance, "ordered.Execute", `^Execute is not deterministic: replicas return different results for "list"$`, `the same bytes in a different order`},
		{&lucky{}, func() pbft.Application { return &lucky{newHall()} }, solo.Chance, "lucky.Execute", `^Execute is not deterministic: replicas return different results for ".*"$`, `random numbers`},
		{&global{}, func() pbft.Application { return &global{newHall()} }, solo.Chance, "global.Execute", `^Execute is not deterministic: `, `package variables`},
		{&expiring{}, func() pbft.Application { return &expiring{newHall(), map[string]time.Time{}} }, solo.Time, "expiring.Execute", `^Execute depends on the clock: replicas return different results for "take .*"$`, `by a day .* at once: "taken by \w+" a day later: "ok"`},
		{&keeping{}, func() pbft.Application { return &keeping{hall: newHall()} }, solo.Borrowed, "keeping.Execute", `^Execute keeps an operation's bytes without copying them: `, `keeping.Last points into .* overwritten: ".* after ####"`},
		{&forgetful{}, func() pbft.Application { return &forgetful{newHall(), map[string]int{}} }, solo.Restored, "hall.Restore", `^Restore does not reproduce the state: `, `forgetful.Visits is wrong after Restore.*kept running: ".* visit 2" restarted: ".* visit 1"`},
		{&unsorted{}, func() pbft.Application { return &unsorted{newHall()} }, solo.Written, "unsorted.Snapshot", `^Snapshot is not deterministic: replicas write different snapshots after ".*"$`, `snapshot one replica: `},
		{&sharing{}, func() pbft.Application { return &sharing{hall: newHall()} }, solo.Misuse, "sharing.Execute", `^Execute overwrites a result that it has returned: the result of "`, `sharing.buf shares memory .* the result of ".*" when returned: ".*" later: "`},
		{&counting{}, func() pbft.Application { return &counting{hall: newHall()} }, solo.Asked, "counting.Digest", `^Digest changes the state: replicas return different results for ".*"$`, `counting.asked Digest not called: 0 Digest called: 1`},
		{&panicking{}, func() pbft.Application { return &panicking{newHall()} }, solo.Misuse, "panicking.Execute", `^Execute panics on "list": runtime error: index out of range`, `panic solo_test.go:\d+ .* // fault: panicking .* return a result that rejects it`},
		{&aborting{}, func() pbft.Application { return &aborting{newHall()} }, solo.Misuse, "aborting.Execute", `^Execute calls Block.Abort on "list": unexpected EOF$`, `Abort solo_test.go:\d+ .* // fault: aborting .* a failure of one replica`},
		{&trusting{}, func() pbft.Application { return &trusting{newHall()} }, solo.Misuse, "trusting.Execute", `^Execute panics on .*: runtime error: index out of range \[3\]`, `// fault: trusting .* \(a malformed copy of ".*": clients can send any bytes\)`},
		{&hasty{}, func() pbft.Application { return &hasty{newHall()} }, solo.Misuse, "hasty.Execute", `^Execute panics on an empty operation: runtime error: index out of range \[0\]`, `// fault: hasty .* 1. \(an empty operation\)`},
		{&blind{}, func() pbft.Application { return &blind{hall: newHall()} }, solo.Omitted, "blind.Digest", `^Digest omits a part of the state: "list" changes the snapshot but not the digest$`, `blind.Lists before the operation: 0 after it: 1`},
		{&parallel{}, func() pbft.Application { return &parallel{newHall()} }, solo.Chance, "parallel.Execute", `^Execute is not deterministic: `, `Execute starts goroutines.* one replica: ".* by \w+"`},
		{&hashing{}, func() pbft.Application { return &hashing{newHall()} }, solo.Chance, "hashing.Digest", `^Digest is not deterministic: replicas in the same state have different digests after ".*"$`, `map iteration order`},
		{&dated{}, func() pbft.Application { return &dated{newHall()} }, solo.Time, "dated.Digest", `^Digest depends on the clock: replicas in the same state have different digests after ".*"$`, `twothirds/agreed`},
		{&careful{}, func() pbft.Application { return &careful{newHall()} }, solo.Chance, "careful.Execute", `^Execute is not deterministic: `, `Execute solo_test.go:\d+ steps to reproduce`},
	} {
		name := strings.TrimPrefix(fmt.Sprintf("%T", x.app), "*solo_test.")
		t.Run(name, func(t *testing.T) {
			f := solo.Find(t, x.begin, draw(), time.Minute)
			require.NotNil(t, f)
			t.Logf("%s\n%s", f.What, f.Text)
			require.Equal(t, x.cause, f.Cause)
			require.Regexp(t, x.what, f.What)
			receiver, method, _ := strings.Cut(x.first, ".")
			require.Regexp(t, `^where to look\n +`+method+` +solo_test.go:`+line(t, "func (h *"+receiver+") "+method+"(")+`\n`, f.Text)
			require.Regexp(t, x.text, strings.Join(strings.Fields(f.Text), " "))
			if name == "parallel" {
				return // it may not show again soon
			}
			require.Contains(t, f.Text, "steps to reproduce (confirmed by a replay)")
			require.LessOrEqual(t, len(regexp.MustCompile(`(?m)^ *\d+\. `).FindAllString(f.Text, -1)), 3, "operations")
		})
	}
}

// fickle sometimes gives another list if two seats are taken. It begins to do so once any instance has been restored.
type fickle struct {
	hall

	chance **rand.Rand
}

func (h *fickle) Restore(r io.Reader) error {
	if *h.chance == nil {
		*h.chance = rand.New(rand.NewPCG(1, 2))
	}
	return h.hall.Restore(r)
}

func (h *fickle) Execute(b *pbft.Block) [][]byte {
	return each(b, func(op []byte) string {
		if string(op) == "list" && len(h.Seats) >= 2 && *h.chance != nil && (*h.chance).IntN(20) == 0 {
			return "unlucky"
		}
		return h.do(op)
	})
}

// Nondeterminism may first show in a trial that runs each script only once, and that cannot reduce it fully.
func TestChanceInAnotherTrialIsReduced(t *testing.T) {
	longtest.Slow(t)
	var chance *rand.Rand

	f := solo.Find(t, func() pbft.Application { return &fickle{newHall(), &chance} }, draw(), time.Minute)

	require.NotNil(t, f)
	require.Equal(t, solo.Chance, f.Cause)
	require.Len(t, regexp.MustCompile(`(?m)^ *\d+\. `).FindAllString(f.Text, -1), 3, f.Text)
}

// line returns the number of the line of this file that begins with a text.
func line(t *testing.T, text string) string {
	b, err := os.ReadFile("solo_test.go")
	require.NoError(t, err)
	before, _, ok := bytes.Cut(b, []byte("\n"+text))
	require.True(t, ok, text)
	return fmt.Sprint(2 + bytes.Count(before, []byte("\n")))
}
