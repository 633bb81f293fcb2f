package sim

// event is a scheduled event.
type event struct {
	host *host // the process that the event needs, or nil; the event is discarded if that process has died
	life int
	action
}

// action calls run or, if run is nil, delivers a packet to a replica. Nearly all events are deliveries, and this form
// saves a closure for each.
type action struct {
	run    func()
	to     *host
	packet *packet
}

func (d *action) do() {
	if d.run != nil {
		d.run()
	} else {
		d.to.arrive(d.packet)
	}
}
