package report

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// config identifies the system that was measured, with its settings but without the load.
type config struct {
	class   string
	system  string // the first word of the name
	n       int    // number of replicas, or 0 if the name does not include it
	payload payload
	key     string // the settings as one comparable string
	set     []setting
}

// payload is the size of an operation in bytes, or supplied.
type payload int

// supplied stands for a user's operations. Their mean size differs between runs that belong on one curve.
const supplied payload = -1

func payloadOf(r *benchmarks.Result) payload {
	if r.OpBytes > 0 {
		return supplied
	}
	return payload(r.Load.Payload)
}

func (p payload) String() string {
	if p == supplied {
		return "supplied operations"
	}
	return strconv.Itoa(int(p)) + " B"
}

// word returns the payload as part of a file name.
func (p payload) word() string { return strings.ReplaceAll(p.String(), " B", "B") }

type setting struct{ name, value string }

// replicasMax is the highest value accepted as a number of replicas.
const replicasMax = 1 << 16

// configOf parses a system's name, such as twothirds/n=4/link=tls, and adds the other properties that distinguish
// results.
func configOf(r *benchmarks.Result) config {
	c := config{class: r.Class, payload: payloadOf(r)}
	parts := strings.Split(r.System+r.Load.ReadsName(), "/")
	c.system = parts[0]
	for _, part := range parts[1:] {
		name, value, _ := strings.Cut(part, "=")
		if n, err := strconv.Atoi(value); name == "n" && err == nil && n > 0 && n <= replicasMax {
			c.n = n
			continue
		}
		c.set = append(c.set, setting{name, value})
	}
	for _, flag := range []string{"delay", "quota", "procs"} { // settings that the name may omit
		if v := flagOf(r.Machine.Args, flag); v != "" && v != "0" && c.value(flag) == "" {
			c.set = append(c.set, setting{flag, v})
		}
	}
	loop := "closed"
	if r.Load.Rate > 0 {
		loop = "open"
	}
	if r.Fault == nil && r.Load.Fault != "" { // a fault that was injected before the load
		c.set = append(c.set, setting{"fault", r.Load.Fault})
	}
	c.set = append(c.set, setting{"loop", loop}, setting{"machine", machineOf(&r.Machine)}, setting{"commit", shortCommit(r.Machine.Commit)})
	for _, s := range c.set {
		c.key += "/" + s.name + "=" + s.value
	}
	return c
}

// value returns the value of a setting, or "".
func (c *config) value(name string) string {
	for _, s := range c.set {
		if s.name == name {
			return s.value
		}
	}
	return ""
}

// without returns a copy of the configuration that lacks a setting.
func (c *config) without(name string) *config {
	o := *c
	o.key = strings.Replace(c.key, "/"+name+"="+c.value(name), "", 1)
	o.set = slices.DeleteFunc(slices.Clone(c.set), func(s setting) bool { return s.name == name })
	return &o
}

// flagOf returns the value of a flag in a command line, or "".
func flagOf(args []string, name string) string {
	for i, a := range args {
		if v, ok := strings.CutPrefix(a, "--"+name+"="); ok {
			return v
		}
		if a == "--"+name && i+1 < len(args) {
			return args[i+1]
		}
	}
	return ""
}

func machineOf(m *benchmarks.Machine) string {
	return strconv.Itoa(m.Cores) + " x " + m.CPU + ", " + m.OS + "/" + m.Arch + " " + m.Kernel
}

// commitDigits is the length of an abbreviated commit hash.
const commitDigits = 9

func shortCommit(commit string) string {
	if commit == "" {
		return "unknown"
	}
	hash, dirty, _ := strings.Cut(commit, "+")
	short := hash[:min(len(hash), commitDigits)]
	if len(dirty) > 0 || len(hash) < len(commit) {
		short += "+"
	}
	return short
}

// labels names each configuration by its system and the settings in which it differs from another of the same system.
func labels(all []config) []string {
	var out []string
	for _, c := range all {
		same := func(o config) bool { return o.system == c.system }
		words := []string{c.system}
		for _, s := range c.set {
			if slices.ContainsFunc(all, func(o config) bool { return same(o) && o.value(s.name) != s.value }) {
				words = append(words, s.name+"="+s.value)
			}
		}
		out = append(out, plain(strings.Join(words, " ")))
	}
	return out
}

// labelMax is the maximum length of a label, in characters.
const labelMax = 90

// plain shortens a label and replaces control characters, which SVG does not allow.
func plain(text string) string {
	runes := []rune(text)
	for i, r := range runes {
		if !unicode.IsGraphic(r) {
			runes[i] = '?'
		}
	}
	if len(runes) > labelMax {
		return string(runes[:labelMax-3]) + "..."
	}
	return string(runes)
}

// common describes the settings that all configurations of a system share, a line for each system.
func common(all []config) []string {
	var out []string
	var seen []string
	for _, c := range all {
		if slices.Contains(seen, c.system) {
			continue
		}
		seen = append(seen, c.system)
		var words []string
		for _, s := range c.set {
			if s.name != "machine" && !slices.ContainsFunc(all, func(o config) bool { return o.system == c.system && o.value(s.name) != s.value }) {
				words = append(words, s.name+"="+s.value)
			}
		}
		if len(words) > 0 {
			out = append(out, c.system+": "+strings.Join(words, ", "))
		}
	}
	return out
}
