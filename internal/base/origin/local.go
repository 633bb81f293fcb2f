package origin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// A browser lets any web page send requests to a port on loopback, in two ways. The page can name that port, as in the
// address of an image. The browser then marks the request as coming from another origin (Cross). Or the page's own host
// name can begin to resolve to loopback (DNS rebinding). The request then has the page's origin, but a foreign name in
// its Host header (CheckHost).

var errPage = errors.New("a web page of another origin cannot use this port; to see it in a browser, type its address")

// CheckCaller returns an error if a web page may have sent a request to a port on loopback.
func CheckCaller(r *http.Request, hosts []string) error {
	if Cross(r) {
		return errPage
	}
	if r.Host == "" { // some load balancers send such probes, and no browser does
		return nil
	}
	return CheckHost(r, hosts)
}

// Cross reports whether a web page of another origin has sent a request.
func Cross(r *http.Request) bool {
	if r.TLS != nil && r.Header.Get("Sec-Fetch-Site") == "" && strings.HasPrefix(r.Header.Get("Origin"), "http://") {
		return true // Without that header, the check below compares only the hosts.
	}
	// The check lets any GET pass, but a GET may submit a transaction or hold a stream open.
	return new(http.CrossOriginProtection).Check(&http.Request{Method: http.MethodPost, Host: r.Host, Header: r.Header}) != nil
}

// CheckHost returns an error unless a request names loopback or one of the hosts.
func CheckHost(r *http.Request, hosts []string) error {
	name := hostName(r.Host)
	if listed(name, hosts) || Loopback(r.Host) {
		return nil
	}
	return fmt.Errorf("this port answers only at localhost or a loopback address; if a proxy passes the name %.100q on, list it with --allow-host", name)
}

// CheckProxy returns an error if a proxy that shows itself has sent a request, unless the request names one of the hosts.
// Such a proxy may name loopback, or let its own callers do so.
func CheckProxy(r *http.Request, hosts []string) error {
	name := hostName(r.Host)
	if listed(name, hosts) || !proxied(r) {
		return nil
	}
	return fmt.Errorf("the request has come through a proxy; if the proxy is yours, list the name %.100q with --allow-host", name)
}

func listed(name string, hosts []string) bool {
	return slices.ContainsFunc(hosts, func(host string) bool { return strings.EqualFold(strings.Trim(host, "[]"), name) })
}

func proxied(r *http.Request) bool {
	headers := []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Real-Ip"}
	return slices.ContainsFunc(headers, func(header string) bool { return r.Header.Get(header) != "" })
}

// Local reports whether a request comes from a program or a person on this machine, as far as that can be known: not
// from a web page, and not through a proxy that shows itself.
func Local(r *http.Request) bool {
	return !proxied(r) && Loopback(r.RemoteAddr) && Loopback(r.Host) && !Cross(r)
}

// Loopback reports whether a host, with or without a port, is on the loopback interface. An IPv4 address in IPv6
// notation does not count, because browsers need not mark the origin of their requests to it.
func Loopback(host string) bool {
	name := hostName(host)
	ip, err := netip.ParseAddr(name)
	return strings.EqualFold(name, "localhost") || err == nil && ip.IsLoopback() && !ip.Is4In6()
}

func hostName(host string) string { return (&url.URL{Host: host}).Hostname() }

var hostSyntax = regexp.MustCompile(`^([\w.-]+|\[[0-9A-Fa-f:]+\])$`)

// CheckNames returns an error unless each host can be compared with the name in a Host header.
func CheckNames(hosts ...string) error {
	for _, host := range hosts {
		if !hostSyntax.MatchString(host) {
			return fmt.Errorf("%q is not a host such as node.example, 192.0.2.1 or [2001:db8::1]; write it without a scheme, a port or a wildcard", host)
		}
	}
	return nil
}

type hostsKey struct{}

// WithHosts returns a context with which a replica's admin server also answers at these hosts.
func WithHosts(ctx context.Context, hosts []string) context.Context {
	return context.WithValue(ctx, hostsKey{}, hosts)
}

// Hosts returns the hosts that WithHosts has put into a context.
func Hosts(ctx context.Context) []string {
	hosts, _ := ctx.Value(hostsKey{}).([]string)
	return hosts
}
