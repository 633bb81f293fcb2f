package report

import (
	"bytes"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// PageFile is the name of the HTML file that Write creates.
const PageFile = "index.html"

// Write saves a report in dir, which it creates if necessary. The report consists of the page and of each chart as SVG
// and PNG. Existing files with the same names are overwritten.
func Write(dir string, results []*benchmarks.Result) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	r := newReport(results)
	for i := range r.sections {
		for k := range r.sections[i].Figures {
			if err := r.sections[i].Figures[k].write(dir); err != nil {
				return err
			}
		}
	}
	var b bytes.Buffer
	if err := r.html(&b); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, PageFile), b.Bytes(), 0o644) //nolint:gosec // the report is meant to be shared
}

func (f *figure) write(dir string) error {
	svg, err := f.SVG()
	if err != nil {
		return err
	}
	png, err := f.PNG()
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, f.name+".svg"), svg, 0o644); err != nil { //nolint:gosec // shared like the page
		return err
	}
	return os.WriteFile(filepath.Join(dir, f.name+".png"), png, 0o644) //nolint:gosec // shared like the page
}

// report holds the contents of the page.
type report struct {
	results   []*benchmarks.Result
	shares    []share
	sections  []section
	losses    []loss
	exponents []exponent
}

// section is a part of the page that has figures.
type section struct {
	ID, Title, How string
	Figures        []figure
}

func newReport(results []*benchmarks.Result) *report {
	all := seriesOf(results)
	grown, exponents := growth(familiesOf(all))
	faults := faultsOf(results)
	return &report{
		results: results, shares: sharesOf(all), exponents: exponents, losses: lossesOf(faults),
		sections: []section{
			{"curves", "Latency against throughput", "Each line connects increasing loads. Throughput grows until the cluster is saturated; after that, only latency grows.", curves(all)},
			{"overview", "Faults side by side", "The panels of a figure have the same configuration, load and scale. In an open loop, throughput above the offered rate clears a backlog.", overviews(results)},
			{"faults", "Faults", "Throughput and latency in intervals of 100 ms. In the table, retained is the throughput during the fault relative to that before it, and the gap is the longest time without a completed operation. Values other than the worst gap are medians.", faultFigures(faults)},
			{"growth", "Growth with the number of replicas", "Both axes are logarithmic, so a straight line is a power of n. The table gives the exponents.", grown},
			{"links", "Throughput on limited links", "Each point is the load with the highest throughput. Classes share a chart here, which is fair only while the links are the limit, and not the processors.", linkFigures(all)},
			{"memory", "Memory over time", "Memory use in runs of at least one minute. A flat line means that it is not growing.", memoryFigures(results)},
		},
	}
}
