package configfile

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
)

// Address is a network address of the form HOST:PORT, with an IPv6 host in brackets. The host may be empty, and ""
// means no address. Use ParseAddress to create one.
type Address string

var serviceName = regexp.MustCompile(`^[a-z][a-z-]*$`)

// ParseAddress validates and normalizes an address. It does not resolve names.
func ParseAddress(s string) (Address, error) {
	s = strings.TrimSpace(s)
	if s == "" {
		return "", nil
	}
	if quote.Line(s) != s { // commands print addresses, and another organization may have written this one
		return "", errors.New("it has a control character or an invisible one; expected HOST:PORT, such as 127.0.0.1:7600")
	}
	if strings.Contains(s, "://") {
		return "", errors.New("expected HOST:PORT without a scheme, such as 127.0.0.1:7600")
	}
	host, port, err := net.SplitHostPort(s)
	switch bare := strings.Trim(s, "[]"); {
	case err == nil:
	case strings.Trim(s, "0123456789") == "":
		return "", fmt.Errorf("missing host; expected HOST:PORT, such as 127.0.0.1:%s", s)
	case isIP(bare) || !strings.ContainsAny(s, ":[]"):
		return "", fmt.Errorf("missing port; expected HOST:PORT, such as %s", net.JoinHostPort(bare, "7600"))
	case strings.Count(s, ":") > 1 && !strings.Contains(s, "]"):
		return "", errors.New("an IPv6 address must be in brackets, followed by the port, such as [::1]:7600")
	default:
		return "", errors.New("expected HOST:PORT, such as 127.0.0.1:7600")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		port = strconv.FormatUint(n, 10)
	} else if !serviceName.MatchString(port) {
		return "", fmt.Errorf("port %q is not a number from 0 to 65535", port)
	}
	if err := checkHost(host); err != nil {
		return "", err
	}
	return Address(net.JoinHostPort(host, port)), nil
}

func isIP(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}

// checkHost rejects a host that is neither an IP address nor a plausible name.
func checkHost(host string) error {
	switch {
	case host == "" || isIP(host):
		return nil
	case strings.Trim(host, "0123456789.") == "":
		return fmt.Errorf("%s is not a valid IP address", host)
	case strings.ContainsAny(host, " \t,;/\\@:[]\"'<>"):
		return fmt.Errorf("%q is not a valid host name", host)
	}
	return nil
}

// Host returns the host, which may be empty.
func (a Address) Host() string {
	host, _, _ := net.SplitHostPort(string(a))
	return host
}

// Port returns the port.
func (a Address) Port() string {
	_, port, _ := net.SplitHostPort(string(a))
	return port
}

// Loopback reports whether the address is reachable only from this machine.
func (a Address) Loopback() bool {
	ip, err := netip.ParseAddr(a.Host())
	return strings.EqualFold(a.Host(), "localhost") || err == nil && ip.IsLoopback()
}

// WithHost returns the address with host filled in if it has none.
func (a Address) WithHost(host string) Address {
	if a == "" || a.Host() != "" {
		return a
	}
	return Address(net.JoinHostPort(host, a.Port()))
}

// Path is a path in a configuration file. It may begin with "~" and contain environment variables. A relative path is
// relative to the configuration file.
type Path string

var (
	variable = regexp.MustCompile(`\$(\w+|\{\w+\})`)
	drive    = regexp.MustCompile(`^[A-Za-z]:[\\/]`)
)

// Beside resolves a path that appears in file. env looks up environment variables, like os.LookupEnv. If the path
// exists without expansion, it is used as it is, because release 0.1 created a directory named "~" for "~/log".
func (p Path) Beside(file string, env func(string) (string, bool)) (string, error) {
	s := strings.TrimSpace(string(p))
	if s == "" {
		return "", nil
	}
	as := filepath.Join(filepath.Dir(file), s)
	if strings.ContainsAny(s, `~$\`) && !filepath.IsAbs(s) {
		if _, err := os.Lstat(as); err == nil {
			return as, nil
		}
	}
	if runtime.GOOS != "windows" && (strings.Contains(s, `\`) || drive.MatchString(s)) {
		return "", errors.New("this is a Windows path; use / to separate directories")
	}
	if rest, ok := strings.CutPrefix(s, "~"); ok {
		if rest != "" && !os.IsPathSeparator(rest[0]) {
			return "", errors.New("cannot expand another user's home directory; write the full path")
		}
		s = "${" + home() + "}" + rest
	}
	var missing string
	s = variable.ReplaceAllStringFunc(s, func(v string) string {
		name := strings.Trim(v, "${}")
		value, _ := env(name)
		if value == "" {
			missing = name
		}
		return value
	})
	if missing != "" {
		return "", fmt.Errorf("the environment variable %s is not set", missing)
	}
	return resolve(file, s)
}

// resolve joins an expanded path to the directory of file. It refuses two mistakes, unless an earlier release has
// created something under such a name.
func resolve(file, s string) (string, error) {
	path := s
	if !filepath.IsAbs(s) {
		path = filepath.Join(filepath.Dir(file), s)
	}
	switch _, err := os.Lstat(path); {
	case err == nil:
	case strings.ContainsAny(s, "\r\n"):
		return "", errors.New(`the path contains a line break; remove it, and note that \n and \r in double quotes mean one`)
	case s == "-":
		return "", errors.New("a standard stream cannot be used here; name a file or directory")
	}
	return path, nil
}

// home returns the name of the environment variable that holds the home directory.
func home() string {
	if runtime.GOOS == "windows" {
		return "USERPROFILE"
	}
	return "HOME"
}
