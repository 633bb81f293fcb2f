package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// linkFigures plots throughput against n for runs on limited links between namespaces, with one figure for each
// payload. Throughput is a share of the link, so a line may join sizes that were measured at different bandwidths. The
// links are the limit, so it also compares classes.
func linkFigures(all []series) (figures []figure) {
	all = slices.DeleteFunc(slices.Clone(all), func(s series) bool {
		c := &s.config
		return c.value("place") != "namespaces" || !(c.megabits() > 0) || c.n < 2 || c.payload <= 0 || c.value("fault")+c.value("reads") != ""
	})
	for _, g := range groups(all, func(a, b *config) bool { return a.payload == b.payload }) {
		if x := linkAxis(g); len(x.at) > 1 {
			figures = append(figures, linkFigure(g, x))
		}
	}
	return figures
}

// megabits returns the bandwidth of each replica, or 0 if it has no limit.
func (c *config) megabits() float64 {
	v, _ := strconv.ParseFloat(c.value("bandwidth"), 64)
	return v
}

// linkAxis labels each n with the bandwidths at which it was measured.
func linkAxis(all []series) axis {
	rates := make(map[float64][]string)
	for _, s := range all {
		if n, rate := float64(s.config.n), fmt.Sprint(s.config.megabits()); !slices.Contains(rates[n], rate) {
			rates[n] = append(rates[n], rate)
		}
	}
	return axis{label: "replicas (bandwidth of each)", log: true, at: slices.Sorted(maps.Keys(rates)), format: func(n float64) string {
		return fmt.Sprintf("%g (%s Mbit/s)", n, strings.Join(rates[n], ", "))
	}}
}

func linkFigure(all []series, x axis) figure {
	p := panel{x: x, y: axis{label: "bytes of operations, as a share of one link", to: 100, format: func(v float64) string { return digits(v) + "%" }}}
	var systems []config
	for i, g := range groups(all, func(a, b *config) bool { return a.without("bandwidth").is(*b.without("bandwidth")) }) {
		var points []xy
		for _, s := range g {
			bits := s.best().median(perSec) * float64(s.config.payload) * 8
			points = append(points, xy{float64(s.config.n), 100 * bits / (s.config.megabits() * 1e6)})
		}
		slices.SortStableFunc(points, func(a, b xy) int { return cmp.Compare(a.x, b.x) })
		systems = append(systems, *g[0].config.without("bandwidth"))
		p.lines = append(p.lines, line{color: i, dots: true, pieces: [][]xy{points}})
	}
	for i, name := range labels(systems) {
		p.lines[i].name = name
	}
	var link, whole []xy
	for _, n := range x.at {
		link, whole = append(link, xy{n, 100}), append(whole, xy{n, 100 / (n - 1)})
	}
	p.lines = append(p.lines,
		line{name: "limit of the link", color: len(palette) - 2, dashed: true, pieces: [][]xy{link}},
		line{name: "limit if a leader sends n-1 copies", color: len(palette) - 1, dashed: true, pieces: [][]xy{whole}})
	size := all[0].config.payload
	return figure{
		name: fileName("links", size.word()), title: fmt.Sprintf("Throughput by number of replicas, with operations of %v", size),
		caption: common(systems), rows: [][]panel{{p}},
	}
}
