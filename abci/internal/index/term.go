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
	// exactBytesMax bounds the numbers that package big parses, which takes quadratic time. A longer one is rounded to
	// a float64, which may be infinite.
	exactBytesMax = 512
	// fractionBits is the precision that CometBFT gives to a fraction in a query.
	fractionBits = 125
)

func parseNumber(text string) (*big.Float, bool) {
	if len(text) > exactBytesMax {
		f, err := strconv.ParseFloat(text, 64)
		return big.NewFloat(f), !errors.Is(err, strconv.ErrSyntax)
	}
	if n, ok := new(big.Int).SetString(text, 10); ok {
		return new(big.Float).SetInt(n), true
	}
	f, _, err := big.ParseFloat(text, 10, fractionBits, big.ToNearestEven)
	return f, err == nil
}
