package limits

import "net/netip"

// Network returns what a limit by address counts as one party: an IPv4 address, or the /64 that a single IPv6 host
// commonly has to itself. It returns the zero prefix unless remote is an IP address with a port.
func Network(remote string) netip.Prefix {
	addr, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Prefix{}
	}
	ip, bits := addr.Addr().Unmap().WithZone(""), 64
	if ip.Is4() {
		bits = 32
	}
	return netip.PrefixFrom(ip, bits).Masked()
}
