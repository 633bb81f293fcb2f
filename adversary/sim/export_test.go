package sim

// Bounds holds the permitted values of the keys in a scenario file.
var Bounds = bounds

// MayNeglect reports whether T11 allows a replica to suspect its primary.
func (w *World) MayNeglect(i int) bool { return w.oracle.received[i].mayNeglect(w.hosts[i]) }

// ShortTermSuspicions returns how many SUSPECTs T13 has allowed so far.
func (w *World) ShortTermSuspicions() int { return int(w.marks[shortTermSuspected]) }
