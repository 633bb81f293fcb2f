package pbft_test

import (
	"strings"
	"testing"

	"github.com/twothirds-bft/twothirds/pbft"
)

// speaker describes as its fields say; a nil one has no words.
type speaker struct {
	pbft.Application
	op, state func() string
}

func (s speaker) DescribeOp([]byte) string { return s.op() }
func (s speaker) DescribeResult(op, result []byte) string {
	return string(op) + " came to " + string(result)
}
func (s speaker) DescribeState() string { return s.state() }

// What an application has no words for is shown as text if it is text, else in hex.
func TestDescribePlainly(t *testing.T) {
	for _, x := range []struct{ op, want string }{
		{"hold 30", `"hold 30"`},
		{"", `""`},
		{"Übertrag\n", `"Übertrag\n"`},
		{`{"kind":"hold"}`, "`{\"kind\":\"hold\"}`"},
		{"\x00\x03\x02\x1e", "0x0003021e"},
		{"\x04seat\x0312A", `"\x04seat\x0312A"`},
		{strings.Repeat("a", 300), `"` + strings.Repeat("a", 200) + `"... (300 bytes, SHA-256 9835fa6b)`},
		{strings.Repeat("a", 199) + strings.Repeat("ü", 9), `"` + strings.Repeat("a", 199) + `"... (217 bytes, SHA-256 6c663fcc)`},
		{strings.Repeat("\xff", 101), "0x" + strings.Repeat("ff", 100) + "... (101 bytes, SHA-256 bbaca37d)"},
	} {
		if got := pbft.DescribeOp(nil, []byte(x.op)); got != x.want {
			t.Errorf("%q is shown as %s, want %s", x.op, got, x.want)
		}
	}
}

func TestDescribeInWords(t *testing.T) {
	say := func(s string) func() string { return func() string { return s } }
	app := speaker{op: say("hold 30 of account 2"), state: say("a\nb")}
	if got := pbft.DescribeOp(app, []byte("x")); got != "hold 30 of account 2" {
		t.Error(got)
	}
	if got := pbft.DescribeResult(app, []byte("x"), []byte("y")); got != "x came to y" {
		t.Error(got)
	}
	if got := pbft.DescribeState(app); got != "a\nb" {
		t.Error(got)
	}
	app.op = say(strings.Repeat("a", 201))
	if got := pbft.DescribeOp(app, []byte("x")); got != strings.Repeat("a", 200)+"... (1 bytes, SHA-256 2d711642)" {
		t.Error(got)
	}
}

// A description is for people: an application that has none, or fails in it, is shown without.
func TestDescribeWithoutWords(t *testing.T) {
	app := speaker{op: func() string { return "" }, state: func() string { panic("planted") }}
	if got := pbft.DescribeOp(app, []byte("x")); got != `"x"` {
		t.Error(got)
	}
	app.op = func() string { panic("planted") }
	if got := pbft.DescribeOp(app, []byte("x")); got != `"x"` {
		t.Error(got)
	}
	if got := pbft.DescribeState(app); got != "" {
		t.Error(got)
	}
}
