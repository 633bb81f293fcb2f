package admin

import (
	"net"
	"net/http"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
)

// CheckCaller protects a server that listens on loopback from the web pages that a browser on its machine shows. It
// returns an error, which the server should send with status 403, if a page of another origin has sent the request, or
// if the request names a host other than localhost, a loopback address or one of hosts, as after DNS rebinding. hosts has
// the names that a proxy passes on, without ports. If listen is not a loopback address, CheckCaller returns nil.
//
// The server at the admin address makes this check. The handler from New does not, because it does not know its address.
func CheckCaller(listen net.Addr, r *http.Request, hosts []string) error {
	if !origin.Loopback(listen.String()) {
		return nil
	}
	return origin.CheckCaller(r, hosts)
}
