package benchmarks

// rotating is a Faulty whose primaries hand over at the end of a term.
type rotating interface {
	// Handovers returns the number of planned hand-overs, and by how much they have increased the view. The two differ
	// if members were skipped.
	Handovers() (count, views uint64)
}

// changes counts the changes of the primary.
type changes struct {
	views     uint64 // without planned hand-overs
	handovers uint64
}

// changesOf returns the changes since a system's start, or zero if it does not report them.
func changesOf(system any) (c changes) {
	if f, ok := system.(Faulty); ok {
		c.views = f.View()
	}
	if r, ok := system.(rotating); ok {
		count, views := r.Handovers()
		c = changes{views: less(c.views, views), handovers: count}
	}
	return c
}

func (c changes) since(before changes) (views, handovers uint64) {
	return less(c.views, before.views), less(c.handovers, before.handovers)
}
