package caller

// list is an intrusive doubly linked list. A call is in at most one list.
type list struct {
	front, back *Call
	len         int
}

// pushBack adds a call that is in no list.
func (l *list) pushBack(x *Call) { l.insert(l.back, x) }

// insertByAge adds a call in front, but after the postponed calls that are older.
func (l *list) insertByAge(x *Call) {
	var at *Call
	for y := l.front; y != nil && y.age != 0 && (x.age == 0 || y.age < x.age); y = y.next {
		at = y
	}
	l.insert(at, x)
}

// insertOrdered adds a call before those that were launched after it.
func (l *list) insertOrdered(x *Call) {
	at := l.back
	if l.front != nil && x.order < l.front.order {
		at = nil // the common case: the oldest call was retransmitted and is deferred again
	}
	for at != nil && at.order > x.order {
		at = at.prev
	}
	l.insert(at, x)
}

// insert adds a call after another, or in front if that is nil.
func (l *list) insert(at, x *Call) {
	x.in, x.prev = l, at
	if at == nil {
		x.next, l.front = l.front, x
	} else {
		x.next, at.next = at.next, x
	}
	if x.next == nil {
		l.back = x
	} else {
		x.next.prev = x
	}
	l.len++
}

// unlink removes a call from its list, if it is in one.
func (x *Call) unlink() {
	l := x.in
	if l == nil {
		return
	}
	if x.prev == nil {
		l.front = x.next
	} else {
		x.prev.next = x.next
	}
	if x.next == nil {
		l.back = x.prev
	} else {
		x.next.prev = x.prev
	}
	l.len--
	x.in, x.prev, x.next = nil, nil, nil
}
