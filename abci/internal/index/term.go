package index

import (
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/cometbft/cometbft/libs/pubsub/query/syntax"
)

// term is what one attribute must meet: a condition, or all comparisons on its tag. It has the same meaning as in
// CometBFT's indexer, except that every bound applies.
type term struct {
	tag    string
	op     syntax.Token
	text   string  // the argument of = or CONTAINS
	bounds []bound // the comparisons
}

type bound struct {
	op    syntax.Token
	limit *big.Float
}

func termsOf(conditions syntax.Query) ([]term, error) {
	if len(conditions) == 0 {
		return nil, errors.New("the search has no condition on events")
	}
	var terms []term
	for _, c := range conditions {
		if c.Op == syntax.TEq || c.Op == syntax.TContains || c.Op == syntax.TExists {
			terms = append(terms, term{tag: c.Tag, op: c.Op, text: c.Arg.Value()})
			continue
		}
		limit := c.Arg.Number()
		if limit == nil {
			return nil, fmt.Errorf("the condition %v must compare with a number", c)
		}
		i := slices.IndexFunc(terms, func(t term) bool { return t.tag == c.Tag && t.bounds != nil })
		if i < 0 {
			i = len(terms)
			terms = append(terms, term{tag: c.Tag, op: c.Op})
		}
		terms[i].bounds = append(terms[i].bounds, bound{c.Op, limit})
	}
	return terms, nil
}

// keys returns a range that has all entries which meet the term in some heights. It may have others too.
func (t term) keys(first, last int64) (from, to []byte) {
	if t.op != syntax.TEq {
		return key(kindEvent, []byte(t.tag+"/")), key(kindEvent, []byte(t.tag+"0")) // '0' follows '/'
	}
	at := func(height int64) []byte {
		return fmt.Appendf(nil, "%c%s/%s/%d", kindEvent, t.tag, t.text, heightBase+height)
	}
	return at(first), at(last + 1)
}

// accepts reports whether TAG/VALUE meets the term.
func (t term) accepts(attribute string) bool {
	tag, value, _ := strings.Cut(attribute, "/")
	if tag != t.tag {
		return false
	}
	switch t.op {
	case syntax.TExists:
		return true
	case syntax.TEq:
		return value == t.text
	case syntax.TContains:
		return strings.Contains(strings.TrimSpace(value), t.text)
	default:
		n, ok := parseNumber(strings.TrimSpace(value))
		return ok && !slices.ContainsFunc(t.bounds, func(b bound) bool { return !b.admits(n) })
	}
}

func (b bound) admits(n *big.Float) bool {
	switch n.Cmp(b.limit) {
	case -1:
		return b.op == syntax.TLt || b.op == syntax.TLeq
	case 1:
		return b.op == syntax.TGt || b.op == syntax.TGeq
	default:
		return b.op == syntax.TLeq || b.op == syntax.TGeq
	}
}

const (
	// digitsMax bounds the numbers that package big parses, which takes quadratic time. No query has a longer one.
	digitsMax = 512
	// fractionBits is the precision that CometBFT gives to a fraction in a query.
	fractionBits = 125
)

func parseNumber(text string) (*big.Float, bool) {
	if len(text) > digitsMax {
		text = shorten(text)
	}
	if n, ok := new(big.Int).SetString(text, 10); ok {
		return new(big.Float).SetInt(n), true
	}
	f, _, err := big.ParseFloat(text, 10, fractionBits, big.ToNearestEven)
	return f, err == nil
}

// shorten keeps the first digitsMax significant digits of a decimal number. It returns "" for any other text.
func shorten(text string) string {
	mantissa, power := text, "0"
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		mantissa, power = text[:i], text[i+1:]
	}
	exponent, err := strconv.ParseInt(power, 10, 32)
	unsigned := strings.TrimLeft(mantissa, "+-")
	sign := strings.TrimSuffix(mantissa, unsigned)
	whole, fraction, _ := strings.Cut(unsigned, ".")
	digits := whole + fraction
	if err != nil || len(sign) > 1 || digits == "" || strings.TrimLeft(digits, "0123456789") != "" {
		return ""
	}
	digits = strings.TrimLeft(digits, "0")
	kept := digits[:min(len(digits), digitsMax)]
	exponent += int64(len(digits) - len(kept) - len(fraction))
	if exponent == 0 { // an integer is not rounded
		return sign + "0" + kept
	}
	return fmt.Sprintf("%s0%se%d", sign, kept, exponent)
}
