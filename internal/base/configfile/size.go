package configfile

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Size is a number of bytes, written with its unit, such as "1GiB" or "500MB", or as Kubernetes writes it: "1Gi" or
// "500M".
type Size int64

// units lists the units in the order in which MarshalText tries them.
var units = []struct {
	name  string
	bytes float64
}{
	{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"kB", 1e3}, {"B", 1},
}

// size parses a number of bytes. Every value except zero needs a unit.
func size(v any) (Size, string) {
	const want = `expected a number and a unit in quotes, such as "1GiB" or "500MB"`
	text, ok := v.(string)
	if text = strings.ReplaceAll(text, " ", ""); ok && text == "" || text == "0" || v == int64(0) {
		return 0, ""
	}
	number := strings.TrimRight(text, "BKMGTIbkmgti")
	n, err := strconv.ParseFloat(number, 64)
	for _, u := range units {
		if err != nil || math.IsNaN(n) || !isUnit(text[len(number):], u.name) {
			continue
		}
		n *= u.bytes
		if n < 0 || n >= math.MaxInt64 {
			return 0, "must be between 0 and 8000000TB"
		}
		return Size(n), ""
	}
	return 0, want
}

// isUnit reports whether suffix is the name of a unit, in any case, or that name without the B. The short form is case
// sensitive as in Kubernetes, where "500m" means half a byte.
func isUnit(suffix, name string) bool {
	return strings.EqualFold(suffix, name) || suffix != "" && suffix+"B" == name
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(text []byte) error {
	n, what := size(string(text))
	if what != "" {
		return errors.New(what)
	}
	*s = n
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (s Size) MarshalText() ([]byte, error) {
	for _, u := range units {
		if n := float64(s) / u.bytes; s != 0 && n == math.Trunc(n) {
			return fmt.Appendf(nil, "%.0f%s", n, u.name), nil
		}
	}
	return []byte("0"), nil
}
