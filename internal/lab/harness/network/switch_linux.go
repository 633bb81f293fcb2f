package network

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// open creates the namespaces and their devices, and starts to forward.
func (s *Switch) open() error {
	var (
		devices = slices.Repeat([]unix.PollFd{{Fd: -1, Events: unix.POLLIN}}, len(s.namespaces)) // by end
		running sync.WaitGroup
		closed  atomic.Bool
		failure error
	)
	s.stop = sync.OnceValue(func() error {
		closed.Store(true)
		running.Wait()
		for end, d := range devices {
			if d.Fd >= 0 {
				failure = errors.Join(failure, unix.Close(int(d.Fd)), s.namespaces[end].Close())
			}
		}
		return failure
	})
	attach := func(end int, name string) error {
		fd, err := openTUN(name, s.Addr(end))
		if err == nil {
			devices[end].Fd = int32(fd)
			s.namespaces[end], err = currentNamespace()
		}
		return err
	}
	hosts := len(devices) - 1
	err := s.claimSubnet(func(name string) error { return attach(hosts, name) })
	for end := 0; end < hosts && err == nil; end++ {
		err = inNamespace(nil, func() error { return errors.Join(configure("lo", deviceUp), attach(end, "wan")) })
	}
	if err != nil {
		return errors.Join(err, s.stop())
	}
	s.chance = rand.Float64
	s.deliver = func(to int, f frame) {
		_, _ = unix.Write(int(devices[to].Fd), f) // a host whose device is down loses the packet
	}
	running.Go(func() { failure = s.forward(devices, &closed) })
	return nil
}

// claimSubnet chooses the subnet and creates the clients' device. The device is named after the subnet and the kernel
// keeps names unique, so concurrent runs cannot choose the same. The order is random, so that a run is unlikely to
// receive the last packets of the previous one.
func (s *Switch) claimSubnet(create func(device string) error) error {
	taken, err := routed()
	if err != nil {
		return fmt.Errorf("list the routes: %w", err)
	}
	for _, i := range rand.Perm(512) {
		s.subnet = [3]byte{198, 18 + byte(i>>8), byte(i)}
		if slices.ContainsFunc(taken, netip.PrefixFrom(s.Addr(0), 24).Overlaps) {
			continue
		}
		if err := create(fmt.Sprint("twothirds", i)); !errors.Is(err, unix.EBUSY) {
			return err
		}
	}
	return errors.New("this machine uses all of 198.18.0.0/15; run the command under 'unshare -n'")
}

const (
	pollMax  = 50 * time.Millisecond // how long Close may have to wait
	batchMax = 64                    // frames that are read from one device before the others have their turn
)

// forward moves frames between the devices and the fabric. It waits in ppoll, because Go's timers can be a millisecond
// late.
func (s *Switch) forward(devices []unix.PollFd, closed *atomic.Bool) error {
	start, buffer := time.Now(), make(frame, atIP+1<<16)
	for !closed.Load() {
		next := s.advance(time.Since(start))
		timeout := unix.NsecToTimespec(int64(min(max(next-time.Since(start), 0), pollMax)))
		if _, err := unix.Ppoll(devices, &timeout, nil); err != nil && !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("wait for packets: %w", err)
		}
		for from, d := range devices {
			for i := 0; i < batchMax && d.Revents != 0; i++ {
				n, err := unix.Read(int(d.Fd), buffer)
				if errors.Is(err, unix.EAGAIN) {
					break
				} else if err != nil {
					return fmt.Errorf("read a packet of host %d: %w", from, err)
				}
				if f := buffer[:n]; f.valid() && [3]byte(f[atDestination:]) == s.subnet {
					if to := int(f[atDestination+3] - 1); to < len(devices) {
						s.send(time.Since(start), path{from, to}, f)
					}
				}
			}
		}
	}
	return nil
}
