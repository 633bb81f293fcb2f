package overview

import "slices"

// findAvoided lists who avoids whom, and notes whether that takes effect (spec V10). It does not change the verdict.
func (j *judge) findAvoided() {
	skipped := make([]bool, len(j.Members))
	for k, m := range j.Members {
		avoids := func(i int) bool { return j.avoids(i, k) }
		a := Avoided{Replica: m.Replica, Effective: avoids(k) || j.power(avoids) >= j.quorums.Weak()}
		for i := range j.Members {
			if avoids(i) {
				a.By = append(a.By, j.Members[i].Replica)
			}
		}
		if a.By != nil {
			skipped[k] = a.Effective
			j.Avoided = append(j.Avoided, a)
			j.noteAvoided(k, &a)
		}
	}
	if power := j.power(func(i int) bool { return skipped[i] || !j.works(i) }); power > j.quorums.F() && slices.Contains(skipped, true) {
		j.notef("Members with voting power %d are avoided or do not work, which is more than f = %d. "+
			"If their turns follow each other, the timeout rises, and an avoided member may lead.", power, j.quorums.F())
	}
}

// avoids reports whether the member with index i says that it avoids the one with index k.
func (j *judge) avoids(i, k int) bool {
	h := j.seen[i].Health
	return h != nil && h.Epoch == j.Epoch && h.Avoided.Has(k)
}

// avoidedByOthers reports whether the member with index k loses its turns even if it does not cooperate.
func (j *judge) avoidedByOthers(k int) bool {
	return j.power(func(i int) bool { return i != k && j.avoids(i, k) }) >= j.quorums.Weak()
}

func (j *judge) noteAvoided(k int, a *Avoided) {
	switch {
	case !a.Effective:
		j.notef("Replica %d is avoided by the replicas %v, and still leads. It loses its turns once it avoids itself, or members with voting power %d do.",
			a.Replica, a.By, j.quorums.Weak())
	case j.isSlow(k) && !j.avoidedByOthers(k):
		j.notef("Replica %d says that it avoids itself. A faulty member can say so and still lead, so list it on the other members too.", a.Replica)
	case j.Primary != nil && *j.Primary == a.Replica:
		j.notef("Replica %d is avoided by the replicas %v. It leads this view anyway, which happens when several views in a row have failed.", a.Replica, a.By)
	default:
		j.notef("Replica %d is avoided by the replicas %v, so it does not lead.", a.Replica, a.By)
	}
}
