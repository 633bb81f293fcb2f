package genesis

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

// CheckAddresses records an error for each member whose address is that of an earlier one, however the two are spelled.
// It does not resolve host names, because a file must be valid or invalid regardless of what DNS answers at the moment.
func CheckAddresses(members []Member, about *configfile.TOML) {
	owners := make(map[endpoint]Member)
	for i, m := range members {
		list := endpoints(m.Address)
		if k := slices.IndexFunc(list, func(e endpoint) bool { return owners[e].Address != "" }); k >= 0 {
			other := owners[list[k]]
			about.Wrong(fmt.Sprintf("member[%d].address", i),
				"member %d: address = %q is the same as the address of member %d, %q; give each member its own host or port",
				m.ID, m.Address, other.ID, other.Address)
			continue
		}
		for _, e := range list {
			owners[e] = m
		}
	}
}

// endpoint is an address in its canonical spelling.
type endpoint struct {
	host string
	port int
}

// endpoints returns where a connection to an address may arrive. It returns nothing for port 0, which names no
// particular port, and for an address that is incomplete.
func endpoints(a configfile.Address) []endpoint {
	port, err := net.LookupPort("tcp", a.Port())
	if err != nil || port == 0 || a.Host() == "" {
		return nil
	}
	host := strings.TrimSuffix(strings.ToLower(a.Host()), ".")
	local := host == "localhost"
	if ip, err := netip.ParseAddr(a.Host()); err == nil {
		host, local = ip.Unmap().String(), ip.Unmap().IsUnspecified()
	}
	if local {
		return []endpoint{{"127.0.0.1", port}, {"::1", port}}
	}
	return []endpoint{{host, port}}
}

// SameAddress reports whether two addresses lead to the same port, however they are spelled.
func SameAddress(a, b configfile.Address) bool {
	return slices.ContainsFunc(endpoints(a), func(e endpoint) bool { return slices.Contains(endpoints(b), e) })
}
