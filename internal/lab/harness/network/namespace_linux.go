package network

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// currentNamespace opens the network namespace of the calling thread.
func currentNamespace() (*os.File, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	return os.Open("/proc/thread-self/ns/net")
}

// inNamespace calls f with the calling thread in a network namespace, or in a new one if ns is nil. The thread returns
// afterwards and does not exit, because its exit would send the parent-death signal to the processes that f started.
func inNamespace(ns *os.File, f func() error) (err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := currentNamespace()
	if err != nil {
		return err
	}
	defer home.Close()
	if ns == nil {
		err = unix.Unshare(unix.CLONE_NEWNET)
	} else {
		err = enter(ns)
	}
	if err != nil {
		return fmt.Errorf("enter a network namespace: %w", err)
	}
	defer func() {
		if stuck := enter(home); stuck != nil {
			runtime.LockOSThread() // no other goroutine may inherit this thread
			err = errors.Join(err, fmt.Errorf("leave a network namespace: %w", stuck))
		}
	}()
	return f()
}

func enter(ns *os.File) error {
	raw, err := ns.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { err = unix.Setns(int(fd), unix.CLONE_NEWNET) })
	return errors.Join(closed, err)
}

// setting is an ioctl on a network device, with an argument of type uint16, uint32 or netip.Addr.
type setting struct {
	request uint
	value   any
}

var deviceUp = setting{unix.SIOCSIFFLAGS, uint16(unix.IFF_UP)}

func (s setting) apply(fd int, device string) error {
	req, err := unix.NewIfreq(device)
	if err != nil {
		return err
	}
	switch v := s.value.(type) {
	case uint16:
		req.SetUint16(v)
	case uint32:
		req.SetUint32(v)
	case netip.Addr:
		_ = req.SetInet4Addr(v.AsSlice()) // fails only for IPv6
	}
	if err := unix.IoctlIfreq(fd, s.request, req); err != nil {
		return fmt.Errorf("configure device %s (ioctl %#x): %w", device, s.request, err)
	}
	return nil
}

// configure changes a device in the calling thread's namespace.
func configure(device string, settings ...setting) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	for _, s := range settings {
		if err := s.apply(fd, device); err != nil {
			return err
		}
	}
	return nil
}

// openTUN creates a device with an address in a /24 subnet, in the calling thread's namespace. The device and its route
// last as long as the descriptor. If the name is taken, the error is EBUSY.
func openTUN(name string, addr netip.Addr) (int, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	err = setting{unix.TUNSETIFF, uint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR | unix.IFF_TUN_EXCL)}.apply(fd, name)
	if err == nil {
		err = unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4)
	}
	if err == nil {
		err = configure(name,
			setting{unix.SIOCSIFADDR, addr},
			setting{unix.SIOCSIFNETMASK, netip.AddrFrom4([4]byte{255, 255, 255, 0})},
			setting{unix.SIOCSIFTXQLEN, uint32(8192)}, // packets wait here while the switch waits for a processor
			deviceUp)
	}
	if err != nil {
		return 0, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

// routed returns the IPv4 networks in all routing tables of the calling thread's namespace. It leaves out default
// routes, and the few very wide routes into which VPNs split them.
func routed() ([]netip.Prefix, error) {
	dump, err := syscall.NetlinkRIB(unix.RTM_GETROUTE, unix.AF_INET)
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseNetlinkMessage(dump)
	var list []netip.Prefix
	for _, m := range messages {
		attrs, _ := syscall.ParseNetlinkRouteAttr(&m) // fails for the message that ends the dump
		for _, a := range attrs {
			bits := int(m.Data[1]) // rtm_dst_len
			if addr, ok := netip.AddrFromSlice(a.Value); ok && a.Attr.Type == unix.RTA_DST && bits >= 8 {
				list = append(list, netip.PrefixFrom(addr, bits))
			}
		}
	}
	return list, err
}
