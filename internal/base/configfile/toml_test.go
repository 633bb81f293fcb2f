package configfile_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

type shop struct {
	Name   string             `toml:"name"`
	Count  uint32             `toml:"count"`
	Open   bool               `toml:"open"`
	Wait   time.Duration      `toml:"wait"`
	Listen configfile.Address `toml:"listen"`
	Store  configfile.Path    `toml:"store"`
	Owner  owner              `toml:"owner"`
	Items  []item             `toml:"item"`
}

type owner struct {
	Age int64 `toml:"age"`
}

type item struct {
	ID    int   `toml:"id"`
	Sizes []int `toml:"sizes"`
}

var rules = configfile.Rules{
	"name": configfile.Need, "count": configfile.Bounds(1, 100), "wait": configfile.Bounds(0, time.Minute), "item.id": configfile.Need,
	"owner.age": configfile.Bounds(-3, 3), "item.sizes": configfile.Bounds(1, 9), "former": configfile.Ignore[[]int](),
}

func read(text string) (shop, error) {
	var s shop
	_, err := configfile.ReadTOML("dir/shop.toml", []byte(text), rules, &s)
	return s, err
}

const whole = `name = "corner"
count = 7
open = true
wait = "1.5s"
listen = "127.0.0.1:80"
store = "data"

[owner]
age = -3

[[item]]
id = 1
sizes = [1, 2]

[[item]]
id = 2
`

var meant = shop{
	Name: "corner", Count: 7, Open: true, Wait: 1500 * time.Millisecond, Listen: "127.0.0.1:80", Store: "dir/data", Owner: owner{-3},
	Items: []item{{1, []int{1, 2}}, {2, nil}},
}

// Equivalent notations and encodings decode to the same value.
func TestOneMeaning(t *testing.T) {
	for name, text := range map[string]string{
		"as it is":      whole,
		"mark":          "\ufeff" + whole,
		"Windows":       strings.ReplaceAll(whole, "\n", "\r\n"),
		"CR CR LF":      strings.ReplaceAll(whole, "\n", "\r\r\n"),
		"two marks":     "\ufeff\ufeff" + whole,
		"no last line":  strings.TrimSpace(whole),
		"UTF-16":        "\xff\xfe" + wide(whole, 0),
		"UTF-16 big":    "\xfe\xff" + wide(whole, 1),
		"another case":  strings.NewReplacer("count", "Count", "[owner]", "[OWNER]").Replace(whole),
		"spaces":        strings.NewReplacer(`"127.0.0.1:80"`, `" 127.0.0.1:80 "`, `"data"`, `"data "`, `"1.5s"`, `"1.5 s"`).Replace(whole),
		"ignored key":   "former = [1, 2]\n" + whole,
		"another unit":  strings.ReplaceAll(whole, "1.5s", "1500ms"),
		"inline tables": strings.Split(whole, "\n[owner]")[0] + "owner = {age = -3}\nitem = [{id = 1, sizes = [1, 2]}, {id = 2}]\n",
		"dotted":        strings.ReplaceAll(whole, "\n[owner]\nage", "owner.age"),
	} {
		got, err := read(text)
		require.NoError(t, err, name)
		require.Equal(t, meant, got, name)
	}
}

// wide encodes ASCII as UTF-16. at is the index of the low byte.
func wide(s string, at int) string {
	b := make([]byte, 2*len(s))
	for i := range len(s) {
		b[2*i+at] = s[i]
	}
	return string(b)
}

// Each mistake is rejected with its line, its key and advice.
func TestRefused(t *testing.T) {
	for _, c := range []struct{ old, put, want string }{
		{"count = 7", "count = -7", "dir/shop.toml, line 2: count: negative integer value -7"},
		{"count = 7", "count = 0", "line 2: count = 0: must be between 1 and 100"},
		{"count = 7", "count = 7.0", "line 2: count = 7.0: expected an integer, without quotes"},
		{"count = 7", `count = "7"`, `line 2: count = "7": expected an integer`},
		{"count = 7", "count = 7\nCount = 8", `line 3: "count" and "Count" are the same key; remove one of them`},
		{"count = 7", "count = 7\ncount = 8", "line 3: count: key count is already defined"},
		{"count = 7", "count = 7,5", "line 2: invalid TOML"},
		{"count = 7", "cuont = 7", `line 2: unknown key "cuont"`},
		{"count = 7", `"\u001b[2J" = 7`, `line 2: unknown key "\x1b[2J"`},
		{"count = 7", "count.x = 7", "line 2: count: expected an integer"},
		{"count = 7", "count: 7", "line 2: invalid TOML"},
		{"count = 7", "// seven\ncount = 7", "line 2: invalid TOML"},
		{"open = true", "open = True", "line 3: invalid TOML"},
		{"open = true", "open = 1", "line 3: open = 1: expected true or false"},
		{`"1.5s"`, "1500", `line 4: wait = 1500: expected a number and a unit in quotes, such as "1500ms" or "1.5s"`},
		{`"1.5s"`, `"1500"`, "line 4: wait"},
		{`"1.5s"`, `"1,5s"`, "line 4: wait"},
		{`"1.5s"`, `["1s"]`, "line 4: wait"},
		{`"1.5s"`, `"-1s"`, `line 4: wait = -1s: must be between 0s and 1m0s`},
		{`"127.0.0.1:80"`, `"127.0.0.1"`, "line 5: listen = \"127.0.0.1\": missing port; expected HOST:PORT, such as 127.0.0.1:7600"},
		{`"127.0.0.1:80"`, `80`, "line 5: listen = 80: expected a string in quotes"},
		{`"data"`, `"~other/data"`, "line 6: store = \"~other/data\": cannot expand another user's home"},
		{`"data"`, "“data”", "line 6: invalid TOML: unexpected character U+201C '“'"},
		{`"data"`, `"C:\net\data"`, `line 6: invalid TOML: invalid escape`},
		{`name = "corner"`, "", "dir/shop.toml: name is missing"},
		{`"corner"`, `" "`, `line 1: name = " ": must not be empty`},
		{"[owner]", "[[owner]]", "line 8: owner: expected a table"},
		{"[owner]", "[Owner]\n[owner]", `line 9: "Owner" and "owner" are the same key`},
		{"age = -3", "age = -3\nopen = true", `line 10: unknown key "owner.open"`},
		{"[[item]]\nid = 1", "[item]\nid = 1", "line 11: item: expected tables that each begin with [[item]]"},
		{"[[item]]\nid = 2", "[[ITEM]]\nid = 2", `line 15: "item" and "ITEM" are the same key`},
		{"id = 2", "", "line 15: item: id is missing"},
		{"id = 2", "id = 2\nID = 3", `line 17: "id" and "ID" are the same key`},
		{"id = 2", "id = 2\nsizes = 5", "line 17: item.sizes = 5: expected a list"},
		{"id = 2", "id = 2\nsizes = [5, \"6\"]", "line 17: item.sizes = \"6\": expected an integer"},
		{"id = 2", "id = 2\nsizes = [5, 60]", "line 17: item 2: sizes = 60: must be between 1 and 9"},
		{"id = 2", "id = 9223372036854775808", "line 16: "},
	} {
		require.Contains(t, whole, c.old)
		_, err := read(strings.Replace(whole, c.old, c.put, 1))
		require.ErrorContains(t, err, c.want, "%s", c.put)
	}
	_, err := read(strings.NewReplacer("count = 7", "count = 700", "id = 2", "").Replace(whole))
	require.ErrorContains(t, err, "line 2: count = 700: must be between 1 and 100\ndir/shop.toml, line 15: item: id is missing", "all errors are reported")
	_, err = read("\n# nothing\n")
	require.EqualError(t, err, "dir/shop.toml: the file is empty")
	_, err = read("name = \"M\xfcller\"\n")
	require.ErrorContains(t, err, "dir/shop.toml: the file is truncated or not UTF-8")
	_, err = read("name = \"a\"\nitem = [{id = 1}, {id = 2, Id = 3}]")
	require.ErrorContains(t, err, `line 2: "id" and "Id" are the same key`)
	_, err = read("name = \"a\"\nitem = [\n{id = 1},\n{sizes = []},\n]")
	require.ErrorContains(t, err, "line 4: item: id is missing")
}

func TestCheck(t *testing.T) {
	require.NoError(t, rules.Check(shop{Name: "a", Count: 7, Items: meant.Items}))
	require.NoError(t, rules.Check(shop{}), "zero fields count as unset")
	require.EqualError(t, rules.Check(shop{Count: 101}), "count = 101: must be between 1 and 100")
	require.EqualError(t, rules.Check(shop{Wait: -1}), "wait = -1ns: must be between 0s and 1m0s")
	require.EqualError(t, rules.Check(shop{Owner: owner{4}}), "owner: age = 4: must be between -3 and 3")
}

func TestAddress(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "127.0.0.1:80": "127.0.0.1:80", " [::1]:80 ": "[::1]:80", "localhost:080": "localhost:80", ":80": ":80", "[fe80::1%eth0]:1": "[fe80::1%eth0]:1",
		"node-1.example.net:7600": "node-1.example.net:7600", "here:redis": "here:redis", "0.0.0.0:0": "0.0.0.0:0",
	} {
		a, err := configfile.ParseAddress(text)
		require.NoError(t, err, text)
		require.Equal(t, configfile.Address(want), a)
	}
	for text, want := range map[string]string{
		"::1": "such as [::1]:7600", "[::1]": "such as [::1]:7600", "localhost": "such as localhost:7600", "7600": "such as 127.0.0.1:7600", "::1:18600": "in brackets",
		"http://localhost:80": "expected HOST:PORT without a scheme", "127.0.0.1:76OO": `port "76OO" is not a number`, "127.0.0.1:65536": "not a number from 0 to 65535",
		"127.0.0.1:-1": "not a number", "127.0.0.256:80": "is not a valid IP address", "127.0.0.1 :80": "is not a valid host", "a:1,b:2": "such as", "a:": "not a number",
		"a\nb:1": "control character", "[fe80::1%\x1b]:1": "control character", "a\u202eb:1": "invisible",
	} {
		_, err := configfile.ParseAddress(text)
		require.ErrorContains(t, err, want, text)
	}
	for a, here := range map[configfile.Address]bool{"localhost:1": true, "127.9.9.9:1": true, "[::1]:1": true, ":1": false, "0.0.0.0:1": false, "10.0.0.1:1": false, "": false} {
		require.Equal(t, here, a.Loopback(), a)
	}
	require.Equal(t, configfile.Address("127.0.0.1:1"), configfile.Address(":1").WithHost("127.0.0.1"))
	require.Equal(t, configfile.Address("[::]:1"), configfile.Address("[::]:1").WithHost("127.0.0.1"))
}

func TestPath(t *testing.T) {
	env := func(name string) (string, bool) {
		v, ok := map[string]string{"HOME": "/h", "USERPROFILE": "/h", "DATA": "d"}[name]
		return v, ok
	}
	for path, want := range map[configfile.Path]string{
		"": "", "log": "net/log", "/var/log": "/var/log", "../log": "log", "~/log": "/h/log", "~": "/h", "$HOME/log": "/h/log", "${HOME}/log": "/h/log",
		"$DATA/log ": "net/d/log", "./a~b": "net/a~b",
	} {
		got, err := path.Beside("net/node.toml", env)
		require.NoError(t, err, path)
		require.Equal(t, want, got)
	}
	for path, want := range map[configfile.Path]string{
		"~bob/log": "another user's home", "$NONE/log": "NONE is not set", `data\log`: "Windows path", "C:/log": "Windows path",
	} {
		_, err := path.Beside("net/node.toml", env)
		require.ErrorContains(t, err, want, path)
	}
}
