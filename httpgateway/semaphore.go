package httpgateway

// semaphore hands out places in the order of arrival, so requests for few cannot starve one for many. Unlike with
// golang.org/x/sync/semaphore, the number that a request needs may change while it waits.
type semaphore struct {
	turn chan struct{} // holds a value while a request collects its places
	held chan struct{}
}

func newSemaphore(places int) semaphore {
	return semaphore{make(chan struct{}, 1), make(chan struct{}, places)}
}

// take takes as many places as need returns, or all if there are fewer, and returns their number. It returns 0 if it
// has to wait, and giveUp or stop is closed.
func (s semaphore) take(need func() int, giveUp, stop <-chan struct{}) (taken int) {
	if !occupy(s.turn, giveUp, stop) {
		return 0
	}
	defer func() { <-s.turn }()
	for taken < min(need(), cap(s.held)) {
		if !occupy(s.held, giveUp, stop) {
			s.release(taken)
			return 0
		}
		taken++
	}
	return taken
}

func (s semaphore) release(places int) {
	for range places {
		<-s.held
	}
}

// occupy sends a value, unless it has to wait and giveUp or stop is closed.
func occupy(c chan<- struct{}, giveUp, stop <-chan struct{}) bool {
	if tryOccupy(c) {
		return true
	}
	select {
	case c <- struct{}{}:
		return true
	case <-giveUp:
	case <-stop:
	}
	return false
}

func tryOccupy(c chan<- struct{}) bool {
	select {
	case c <- struct{}{}:
		return true
	default:
		return false
	}
}
