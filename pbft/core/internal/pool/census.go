package pool

// census counts a full list by source. It is immutable, and is cached until the list changes, so that refusing a
// request costs no pass over the list (spec D2).
type census struct {
	counts map[source]int
	victim int // index of the newest evictable entry of the largest source
	most   int // entries of that source, 0 if nothing may be evicted
}

// takeCensus counts a list of n entries. at returns the source of an entry, and whether it may be evicted.
func takeCensus(n int, at func(int) (source, bool)) *census {
	c := &census{counts: make(map[source]int)}
	for i := range n {
		s, _ := at(i)
		c.counts[s]++
	}
	for i := n - 1; i >= 0; i-- {
		if s, ok := at(i); ok && c.counts[s] > c.most {
			c.victim, c.most = i, c.counts[s]
		}
	}
	return c
}

// victimFor returns the index of the entry to evict for a request from source by, or -1. The victim's source keeps at
// least as many entries as by then has.
func (c *census) victimFor(by source) int {
	if c.most <= c.counts[by]+1 {
		return -1
	}
	return c.victim
}
