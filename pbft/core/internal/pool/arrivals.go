package pool

// arrivals lists the obligations that came directly from their clients, oldest first (spec T11). Its links are in the
// requests, so it allocates nothing.
type arrivals struct{ first, last *pending }

func (l *arrivals) push(x *pending) {
	x.earlier, x.later = l.last, nil
	if l.last == nil {
		l.first = x
	} else {
		l.last.later = x
	}
	l.last = x
}

func (l *arrivals) has(x *pending) bool { return x == l.first || x.earlier != nil }

func (l *arrivals) remove(x *pending) {
	if !l.has(x) {
		return
	}
	if x.earlier == nil {
		l.first = x.later
	} else {
		x.earlier.later = x.later
	}
	if x.later == nil {
		l.last = x.earlier
	} else {
		x.later.earlier = x.earlier
	}
	x.earlier, x.later = nil, nil
}

// listIfDirect is called when a request becomes an obligation, and when it arrives again.
func (p *Pool) listIfDirect(x *pending) {
	if x.direct && x.age != nil && !p.fromClients.has(x) {
		x.stamp = p.judge.Stamp(p.Now)
		p.fromClients.push(x)
	}
}
