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

// UnmarshalText implements encoding.TextUnmarshaler. Every value except zero needs a unit.
func (s *Size) UnmarshalText(b []byte) error {
	text := strings.Join(strings.Fields(string(b)), "")
	if text == "" || text == "0" {
		text = "0B"
	}
	number := strings.TrimRight(text, "BKMGTIbkmgti")
	n, err := strconv.ParseFloat(number, 64)
	for _, u := range units {
		if err != nil || math.IsNaN(n) || !isUnit(text[len(number):], u.name) {
			continue
		}
		n *= u.bytes
		if n < 0 || n >= math.MaxInt64 {
			return errors.New("must be between 0 and 8000000TB")
		}
		*s = Size(n)
		return nil
	}
	return errors.New("expected " + wantSize)
}

// isUnit reports whether suffix is the name of a unit, in any case, or that name without the B. The short form is case
// sensitive as in Kubernetes, where "500m" means half a byte.
func isUnit(suffix, name string) bool {
	return strings.EqualFold(suffix, name) || suffix != "" && suffix+"B" == name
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
