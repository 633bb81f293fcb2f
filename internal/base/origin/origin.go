// Package origin keeps web pages away from HTTP ports, and checks the origins and hosts that an operator lists.
package origin

import (
	"fmt"
	"regexp"
	"strconv"
)

// Mobile apps and browser extensions have schemes of their own.
var syntax = regexp.MustCompile(`^([a-z][a-z0-9+.-]*)://(?:[a-z0-9_.-]+|\[[0-9a-f:]+\])(?::([1-9][0-9]*))?$`)

var defaultPorts = map[string]int{"http": 80, "https": 443}

// Check returns an error unless each origin is spelled as in a browser's Origin header, with which it will be compared.
func Check(origins ...string) error {
	for _, o := range origins {
		if !valid(o) {
			return fmt.Errorf("%q is not an origin such as https://shop.example, http://localhost:8080 or capacitor://localhost; "+
				"write it in lower-case ASCII, without a wildcard, a default port, a path or a final slash", o)
		}
	}
	return nil
}

func valid(origin string) bool {
	match := syntax.FindStringSubmatch(origin)
	if match == nil || match[1] == "file" { // a file has the origin "null"
		return false
	}
	if match[2] == "" {
		return true
	}
	port, _ := strconv.Atoi(match[2]) // the largest int if it overflows
	return port < 1<<16 && port != defaultPorts[match[1]]
}
