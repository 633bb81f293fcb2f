package cli

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// Forever is the upper limit for durations without one.
const Forever = time.Duration(math.MaxInt64)

// Value lists the types that a flag can have.
type Value interface {
	int | uint64 | float64 | time.Duration | string
}

// ParseValue parses a number, a duration or a string. It rejects numbers with a leading 0: they usually come from
// splitting a list such as 1,000 at the comma, and Go would parse them as octal.
func ParseValue[T Value](s string) (v T, err error) {
	s = strings.TrimSpace(s)
	zero := len(s) > 1 && s[0] == '0' && s[1] >= '0' && s[1] <= '9'
	switch p := any(&v).(type) {
	case *int:
		var n int64
		n, err = strconv.ParseInt(s, 0, strconv.IntSize)
		*p = int(n)
	case *uint64:
		*p, err = strconv.ParseUint(s, 0, 64)
	case *float64:
		if *p, err = strconv.ParseFloat(s, 64); math.IsNaN(*p) || math.IsInf(*p, 0) {
			err = strconv.ErrRange
		}
	case *time.Duration:
		if *p, err = time.ParseDuration(s); err != nil {
			return v, fmt.Errorf("%q is not a duration; write a number with a unit, such as 10s or 500ms", s)
		}
		return v, nil
	case *string:
		*p, zero = s, false
	}
	if err != nil || zero {
		return v, fmt.Errorf("%q is not a valid number; write it without commas or leading zeros, such as 1000", s)
	}
	return v, nil
}

// one is a flag with a single value within limits.
type one[T Value] struct {
	p           *T
	least, most T
}

// Number declares a flag for a number or duration between least and most, inclusive. Its default is normal.
func Number[T Value](cmd *cobra.Command, p *T, name string, normal, least, most T, usage string) {
	*p = normal
	cmd.Flags().Var(&one[T]{p, least, most}, name, usage)
	if flag := cmd.Flags().Lookup(name); flag.DefValue == "0s" {
		flag.DefValue = "" // as with other flags, no default is shown
	}
}

func (o *one[T]) Set(s string) error {
	v, err := ParseValue[T](s)
	switch {
	case err != nil:
		return err
	case v < o.least:
		return fmt.Errorf("must be at least %v", o.least)
	case v > o.most:
		return fmt.Errorf("must be at most %v", o.most)
	}
	*o.p = v
	return nil
}

func (o *one[T]) String() string {
	if o.p == nil {
		return "" // pflag calls String on a zero value to recognize the default
	}
	return fmt.Sprint(*o.p)
}

func (o *one[T]) Type() string { return typeName[T]() }

// many is a flag with a list of values.
type many[T Value] struct {
	words bool // white space separates values too
	p     *[]T
	set   bool
}

// List declares a flag with several values, separated by commas or given in repeated flags.
func List[T Value](cmd *cobra.Command, p *[]T, name string, normal []T, usage string) {
	*p = normal
	cmd.Flags().Var(&many[T]{p: p}, name, usage)
}

// Words is like List for values that have no spaces, such as hosts, so spaces and line breaks separate them too.
func Words(cmd *cobra.Command, p *[]string, name, usage string) {
	cmd.Flags().Var(&many[string]{p: p, words: true}, name, usage)
}

func (m *many[T]) Set(s string) error {
	var all []T
	if m.words {
		s = strings.Join(strings.Fields(strings.TrimPrefix(s, "\ufeff")), ",")
	}
	for part := range strings.SplitSeq(s, ",") {
		v, err := ParseValue[T](part)
		if err != nil {
			return err
		}
		if strings.TrimSpace(part) != "" { // an empty string gives an empty list
			all = append(all, v)
		}
	}
	if m.set {
		all = append(*m.p, all...)
	}
	*m.p, m.set = all, true
	return nil
}

func (m *many[T]) String() string {
	if m.p == nil || len(*m.p) == 0 {
		return ""
	}
	return "[" + strings.Join(m.GetSlice(), ",") + "]"
}

// GetSlice returns the values as text, as the lists of pflag do.
func (m *many[T]) GetSlice() []string {
	words := make([]string, len(*m.p))
	for i, v := range *m.p {
		words[i] = fmt.Sprint(v)
	}
	return words
}

func (m *many[T]) Type() string { return typeName[T]() + "s" }

func typeName[T Value]() string {
	var v T
	switch any(v).(type) {
	case uint64:
		return "uint"
	case float64:
		return "float"
	case time.Duration:
		return "duration"
	}
	return fmt.Sprintf("%T", v)
}
