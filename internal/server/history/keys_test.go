package history

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestKeyAsTyped(t *testing.T) {
	for name, c := range map[string]struct{ hits, misses []string }{
		`a("M\u00fcller",7)`: {
			[]string{`a`, `a("Müller",7)`, "a(Mu\u0308ller)", ` a ( 'Müller' , 7 ) `, `a(“Müller”)`, `a("Mül`, `a(Mül`, `a(M\u00fcller,"7")`, `a(Müller, `},
			[]string{`b(Müller)`, `a(Mül)`, `a("Mül"`, `a(Müller,70)`, `a(Müller,7,1)`, `a(müller)`, `a()`},
		},
		`a("Mu\u0308ller")`:          {[]string{`a(Müller)`}, []string{`a(Muller)`}},
		`a("x, (y)","O'Neil")`:       {[]string{`a('x, (y)', O'Neil)`, `a("x, (y)", 'O'Neil')`}, []string{`a(x)`}},
		`a(0xab01,"3b6a27bc","Ada")`: {[]string{`a(0XAB01, 3B6A27BC)`, `a(AB01)`, `a(0xA`}, []string{`a(0xAB)`, `a(ab01,3b6a27bc,ada)`}},
		`a(-70,1,0)`:                 {[]string{`a(-70, true, false)`}, []string{`a(-7)`, `a(-70,false)`}},
		`a.due(1893553445,6,9)`: {
			[]string{`a.due(2030-01-02)`, `a.due(2030-01-02 03:04, 9)`, `a.due("2030-01-02T04:04:05+01:00")`, `a.due(2030-01-02T03:04:05.000000006Z)`},
			[]string{`a(2030-01-02)`, `a.due(2030-01-01)`, `a.due(2030-01-03)`, `a.due(2030-01-02,6)`, `a.due(2030-01-02T03:04:05.000000005Z)`},
		},
	} {
		for _, typed := range c.hits {
			assert.True(t, parseKey(typed).matches("", name), "%s misses %s", typed, name)
		}
		for _, typed := range c.misses {
			assert.False(t, parseKey(typed).matches("", name), "%s matches %s", typed, name)
		}
	}
}

// Users choose the keys. Whatever they choose, an auditor can paste it from the output.
func FuzzKeyAsPrinted(f *testing.F) {
	for _, key := range []string{"", "plain\xff", "Mu\u0308ller", `a("\`, "',\n)"} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		printed := strconv.QuoteToASCII(key)
		assert.True(t, parseKey(key).matches(key, ""))
		assert.True(t, parseKey(printed).matches(key, ""))
		assert.True(t, parseKey("a("+strconv.Quote(key)+", 1)").matches("", "a("+printed+",1)"))
	})
}
