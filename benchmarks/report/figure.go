package report

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// figure is a chart: rows of panels above one legend.
type figure struct {
	name    string // file name without an extension
	title   string
	caption []string  // paragraphs below it on the page
	rows    [][]panel // no row is longer than the first

	panelHeight int // in points, or 0 for the default
}

// panel is a pair of axes with lines in it.
type panel struct {
	title string
	x, y  axis
	lines []line
	marks []mark
}

// axis describes how values are placed and formatted.
type axis struct {
	label    string
	log      bool      // logarithmic; only positive values are drawn
	from, to float64   // range of a linear axis if to > from; otherwise it runs from zero to the highest value
	at       []float64 // tick positions; nil for evenly spaced ticks
	format   func(float64) string
}

// line connects points in order. Lines with the same name share a legend entry.
type line struct {
	name   string
	color  int // index into the palette
	dashed bool
	dots   bool
	pieces [][]xy // connected segments
}

type xy struct{ x, y float64 }

// mark is an instant or, if to > from, a shaded period.
type mark struct {
	from, to float64
	label    string
}

// pieces splits a line wherever a point cannot be drawn on the axes.
func pieces(x, y axis, points []xy) [][]xy {
	var all [][]xy
	begin := true
	for _, p := range points {
		if x.log && p.x <= 0 || y.log && p.y <= 0 {
			begin = true
			continue
		}
		if begin {
			all = append(all, nil)
			begin = false
		}
		all[len(all)-1] = append(all[len(all)-1], p)
	}
	return all
}

// manyfold is the ratio of the largest to the smallest value at which an axis becomes logarithmic.
const manyfold = 20

// wide reports whether the positive values span that ratio.
func wide(values []float64) bool {
	low, high := math.Inf(1), 0.0
	for _, v := range values {
		if v > 0 {
			low, high = min(low, v), max(high, v)
		}
	}
	return high > manyfold*low
}

// number formats 12500 as "12.5 k".
func number(v float64) string {
	if math.IsNaN(v) {
		return "unknown"
	}
	for _, s := range []struct {
		size float64
		unit string
	}{{1e12, " T"}, {1e9, " G"}, {1e6, " M"}, {1e3, " k"}} {
		if math.Abs(v) >= s.size {
			return digits(v/s.size) + s.unit
		}
	}
	return digits(v)
}

// digits formats three significant digits, without trailing zeros.
func digits(v float64) string {
	s := fmt.Sprintf("%.3g", v)
	if strings.Contains(s, "e") {
		s = fmt.Sprintf("%.0f", v)
		if math.Abs(v) < 1 {
			s = fmt.Sprintf("%.1e", v)
		}
	}
	return s
}

// duration formats nanoseconds in a suitable unit.
func duration(ns float64) string {
	if math.IsNaN(ns) {
		return "unknown"
	}
	for _, s := range []struct {
		size time.Duration
		unit string
	}{{time.Second, " s"}, {time.Millisecond, " ms"}, {time.Microsecond, " us"}} {
		if math.Abs(ns) >= float64(s.size) {
			return digits(ns/float64(s.size)) + s.unit
		}
	}
	return digits(ns) + " ns"
}

// size formats a number of bytes.
func size(b float64) string {
	if math.IsNaN(b) {
		return "unknown"
	}
	if math.Abs(b) < 1000 {
		return digits(b) + " B"
	}
	return number(b) + "B"
}

// fileName joins words into a file name.
func fileName(words ...string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.':
			return r
		}
		return '-'
	}, strings.Join(words, "-"))
}
