// Package novel measures the coverage of random simulation runs, by counting the state changes of replicas that no
// earlier run showed. When the count levels off, a search has seen most of what its scenarios can show.
//
// The scenarios are purely random. Mutating those that showed something new, as coverage-guided fuzzers do, finds
// seeded bugs no sooner, because a few dozen random runs reach most bugs.
package novel
