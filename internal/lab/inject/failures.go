package inject

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// lossRate is the probability that a lossy link drops a frame.
const lossRate = 0.01

// weathers maps each link failure to the change that it makes to the network conditions.
var weathers = map[benchmarks.Failure]func(r *Replica, w *weather){
	benchmarks.Isolation: func(_ *Replica, w *weather) { w.mute, w.deaf = true, true },
	benchmarks.Muteness:  func(_ *Replica, w *weather) { w.mute = true },
	benchmarks.Loss:      func(_ *Replica, w *weather) { w.loss = lossRate },
	benchmarks.Regions:   func(r *Replica, w *weather) { w.delay, w.far = r.worldwide(r.cfg.Self), true },
}

// world places the replicas for the five-regions fault.
var world = func() *regions.Places {
	p, err := regions.Config{Map: "world"}.Places(4)
	if err != nil {
		panic(err) // the map is a constant
	}
	return p
}()

// worldwide returns the delays from a replica's region to those of the current members.
func (r *Replica) worldwide(self message.ReplicaID) Delay {
	return func(to transport.Peer, _ int) time.Duration {
		members := (*r.members.Load())()
		for i := range members.Len() {
			if m := members.At(i); m.Key == to {
				return world.Delay(world.Replica(int(self)), world.Replica(int(m.ID)))
			}
		}
		return 0
	}
}

// conditions returns the current network conditions, or nil if frames pass unchanged. r.mu is held.
func (r *Replica) conditions() *weather {
	if r.weather == nil && r.Delay != nil {
		return &weather{delay: r.Delay}
	}
	return r.weather
}

// Supports returns an error that matches errors.ErrUnsupported unless Replica.Fail can inject the failure. signed says
// whether clients sign their requests, and files whether the log is in Replica.FS.
func Supports(how benchmarks.Failure, signed, files bool) error {
	switch {
	case how == benchmarks.MemberFlood && !signed:
		return fmt.Errorf("%w: %s needs signed requests, because replicas forward no others; remove --signed=false", errors.ErrUnsupported, how)
	case how == benchmarks.StalledDisk && !files:
		return fmt.Errorf("%w: cannot inject %s into this log; disk faults need --log wal, and no Log of the program's own", errors.ErrUnsupported, how)
	case strings.HasPrefix(string(how), faulty.Prefix), strings.HasPrefix(string(how), behaviourPrefix):
		return nil
	case how == benchmarks.MemberFlood, how == benchmarks.StalledDisk, how == benchmarks.ClockStep, weathers[how] != nil, lies[how] != nil:
		return nil
	}
	return fmt.Errorf("%w: cannot inject %q inside a replica", errors.ErrUnsupported, how)
}

// behaviourPrefix begins a failure that names a behaviour of package liar.
const behaviourPrefix = "liar:"

// Behaviour returns the failure in which a replica has a behaviour of package liar, written as for --liar.
func Behaviour(expression string) benchmarks.Failure {
	return benchmarks.Failure(behaviourPrefix + expression)
}

// supports is Supports for this replica. r.mu is held.
func (r *Replica) supports(how benchmarks.Failure) error {
	return Supports(how, !r.cfg.Genesis.Unsigned, r.disk.FS != nil)
}

// Fail injects a failure that lasts until Heal. A failure of the links replaces an earlier one, and so does a Byzantine
// behaviour.
func (r *Replica) Fail(how benchmarks.Failure) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.face == nil {
		return errors.New("the replica has not started yet")
	}
	door, err := r.door()
	if err = cmp.Or(err, r.supports(how)); err != nil {
		return err
	}
	r.effects.Store(0)
	parameters, isMember := strings.CutPrefix(string(how), faulty.Prefix)
	expression, isBehaviour := strings.CutPrefix(string(how), behaviourPrefix)
	switch {
	case isBehaviour:
		b, err := liar.Parse(expression)
		if err != nil {
			return err
		}
		r.corrupt = r.behave(func(*lie) liar.Behaviour { return *b })
		r.face.become(r.corrupt, door)
	case isMember && !r.Member:
		return fmt.Errorf("%w: this replica was not started as a faulty member", errors.ErrUnsupported)
	case isMember:
		m, err := faulty.Parse(parameters, door.Members().Len())
		if err != nil {
			return err
		}
		r.corrupt = r.actAs(&m)
		r.face.become(r.corrupt, door)
	case weathers[how] != nil:
		r.weather = &weather{delay: r.Delay}
		weathers[how](r, r.weather)
		r.face.now.Store(r.weather)
	case how == benchmarks.ClockStep:
		r.ahead.Add(int64(clockStep))
		r.effects.Add(1)
	case how == benchmarks.StalledDisk:
		r.disk.stall()
	default:
		r.corrupt = r.corruption(how)
		r.face.become(r.corrupt, door)
	}
	return nil
}

// Effects returns the count that Remote.Effects describes.
func (r *Replica) Effects() uint64 { return r.effects.Load() }

// Heal ends all failures. A clock that has jumped stays ahead. A replica cannot close while its disk is stalled.
func (r *Replica) Heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.weather, r.corrupt = nil, nil
	if r.face != nil {
		r.face.now.Store(r.conditions())
		r.face.honest()
	}
	r.disk.goOn()
}
